// The specification of access control: for each RPC method and HTTP route, sample requests and who may make them.
import { create, toBinary } from '@bufbuild/protobuf';
import { GetMany, OPERATION_KIND, ScanRequestSchema, TxnRequestSchema, ViewKind } from 'norikv-protocol';

/** `stranger` may write another prefix than `shop:`, and `viewer` has no grants. */
const USERS = ['viewer', 'stranger', 'reader', 'writer', 'admin', 'root'] as const;
const WITHOUT_USER = ['none', 'malformed', 'unknown', 'dropped'] as const;
/** `plaintext` is root's token without TLS. */
export const CREDENTIALS = ['plaintext', ...WITHOUT_USER, ...USERS] as const;
export type Credential = (typeof CREDENTIALS)[number];

const ALLOWED = {
  probe: CREDENTIALS,
  public: [...WITHOUT_USER, ...USERS],
  user: USERS,
  anyGrant: ['stranger', 'reader', 'writer', 'admin', 'root'],
  read: ['reader', 'writer', 'admin', 'root'],
  write: ['writer', 'admin', 'root'],
  admin: ['admin', 'root'],
} as const satisfies Record<string, readonly Credential[]>;

export interface Sample<Request> {
  readonly name?: string;
  readonly allowed: keyof typeof ALLOWED;
  /** @param key exists, starts with `shop:`, has a hash tag, and is used by no other request */
  readonly request: (key: string) => Request;
  /** Whether the request changes the key. */
  readonly writes?: true;
  /** The result for a caller that is allowed. Default: `OK`. */
  readonly result?: string;
}

export const expectedResult = ({ allowed, result = 'OK' }: Sample<unknown>, credential: Credential): string => {
  if ((ALLOWED[allowed] as readonly Credential[]).includes(credential)) return result;
  return (USERS as readonly Credential[]).includes(credential) ? 'PERMISSION_DENIED' : 'UNAUTHENTICATED';
};

const utf8 = (text: string) => new TextEncoder().encode(text);
/** A key in the same shard that only admins may write together with `key`. */
const foreign = (key: string) => key.replace('shop:', 'other:');
const value = utf8('new');
/** Grants are checked first, so only an allowed caller learns that it is malformed. */
const view = utf8('view');

const frame = (kind: keyof typeof OPERATION_KIND, ...keys: string[]) => ({
  kinds: new Uint8Array(keys.length).fill(OPERATION_KIND[kind]),
  keys: keys.map(utf8),
  values: kind === 'put' ? keys.map(() => value) : [],
});
const scanFrame = (prefix: string, forDelete = false) => ({
  ...frame('scan', ''),
  scans: [toBinary(ScanRequestSchema, create(ScanRequestSchema, { prefix: utf8(prefix), limit: 1, forDelete }))],
});
const atomicFrame = (key: string) => ({ ...frame('put', key, foreign(key)), atomicStarts: [0], atomicCounts: [2] });
const putTxn = (key: string) => ({ writes: [{ kind: 1, key: utf8(key), value }] });
const txnFrame = (kind: 'txn' | 'readTxn', key: string, txn: object) => ({
  ...frame(kind, key),
  txns: [toBinary(TxnRequestSchema, create(TxnRequestSchema, txn))],
});

const FRAMES: readonly Sample<object>[] = [
  { name: 'get', allowed: 'read', request: (key) => frame('get', key) },
  { name: 'put', allowed: 'write', writes: true, request: (key) => frame('put', key) },
  { name: 'delete', allowed: 'write', writes: true, request: (key) => frame('delete', key) },
  { name: 'atomic', allowed: 'admin', writes: true, request: atomicFrame },
  { name: 'scan', allowed: 'read', request: () => scanFrame('shop:') },
  { name: 'wide scan', allowed: 'admin', request: () => scanFrame('shop') },
  { name: 'scan for delete', allowed: 'write', request: () => scanFrame('shop:', true) },
  { name: 'txn', allowed: 'write', writes: true, request: (key) => txnFrame('txn', key, putTxn(key)) },
  // The row's own key grants nothing.
  { name: 'read txn', allowed: 'read', request: (key) => txnFrame('readTxn', foreign(key), { reads: [utf8(key)] }) },
];

const empty = (allowed: keyof typeof ALLOWED): Sample<object>[] => [{ allowed, request: () => ({}) }];
const REFLECTION: Sample<object>[] = [
  { allowed: 'public', request: () => ({ messageRequest: { case: 'listServices', value: '' } }) },
];

const onMember = (fields: object = {}): Sample<object>[] => [
  { allowed: 'admin', request: () => ({ target: { nodeId: 'n1' }, session: 'session', ...fields }) },
];

/** By service and method. */
export const RPC_SAMPLES: Readonly<Record<string, readonly Sample<object>[]>> = {
  'norikv.v1.Kv/Get': [{ allowed: 'read', request: (key) => ({ key: utf8(key) }) }],
  'norikv.v1.Kv/Put': [{ allowed: 'write', writes: true, request: (key) => ({ key: utf8(key), value }) }],
  'norikv.v1.Kv/Delete': [{ allowed: 'write', writes: true, request: (key) => ({ key: utf8(key) }) }],
  'norikv.v1.Kv/Scan': [
    { name: 'one shard', allowed: 'read', request: (key) => ({ prefix: utf8(key) }) },
    { name: 'for delete', allowed: 'write', request: (key) => ({ prefix: utf8(key), forDelete: true }) },
    { name: 'wide count', allowed: 'admin', request: () => ({ prefix: utf8('shop'), countOnly: true, limit: 1 }) },
    { name: 'wide', allowed: 'admin', request: () => ({ start: utf8('shop:'), limit: 1 }) },
  ],
  'norikv.v1.Kv/Txn': [
    { name: 'read', allowed: 'read', request: (key) => ({ reads: [utf8(key)] }) },
    { name: 'write', allowed: 'write', writes: true, request: putTxn },
    { name: 'many reads', allowed: 'read', request: (key) => ({ reads: [utf8(key)], getMany: GetMany.LAST }) },
    { name: 'range delete', allowed: 'write', request: (key) => ({ deleteRange: { prefix: utf8(key) } }) },
    { name: 'wide range delete', allowed: 'admin', request: () => ({ deleteRange: { prefix: utf8('shop') } }) },
    { name: 'first read', allowed: 'read', request: (key) => ({ reads: [utf8(key)], openView: ViewKind.TRANSACTION }) },
    {
      name: 'wide range',
      allowed: 'admin',
      result: 'INVALID_ARGUMENT',
      request: (key) => ({ ...putTxn(key), view, unchanged: [{ start: utf8('shop:') }] }),
    },
    {
      name: 'foreign check',
      allowed: 'admin',
      writes: true,
      request: (key) => ({ ...putTxn(key), checks: [{ kind: 2, key: utf8(foreign(key)) }] }),
    },
  ],
  'norikv.v1.Kv/OpenView': [{ allowed: 'anyGrant', request: () => ({ kind: ViewKind.TRANSACTION }) }],
  'norikv.v1.Kv/CloseView': [{ allowed: 'user', result: 'INVALID_ARGUMENT', request: () => ({ view }) }],
  'norikv.v1.Kv/Watch': [
    { name: 'key', allowed: 'read', request: (key) => ({ keys: [utf8(key)] }) },
    { name: 'wide', allowed: 'admin', request: () => ({ prefixes: [utf8('shop')] }) },
  ],
  'norikv.v1.Kv/Batch': FRAMES,
  'norikv.v1.Kv/Pipeline': FRAMES,
  'norikv.v1.Meta/WatchCluster': empty('user'),
  'norikv.v1.Admin/Status': empty('user'),
  'norikv.v1.Admin/Init': [{ allowed: 'admin', result: 'ALREADY_EXISTS', request: () => ({}) }],
  'norikv.v1.Admin/Flush': empty('admin'),
  'norikv.v1.Admin/Decommission': [{ allowed: 'admin', request: () => ({ nodeId: 'n1', cancel: true }) }],
  'norikv.v1.Admin/Check': [{ allowed: 'admin', request: () => ({ groups: [0] }) }],
  'norikv.v1.Admin/Compact': [{ allowed: 'admin', request: () => ({ nodeIds: ['n1'], runId: 'access' }) }],
  'norikv.v1.Admin/Split': [{ allowed: 'admin', result: 'INVALID_ARGUMENT', request: () => ({ groups: 1 }) }],
  'norikv.v1.Admin/GetSplit': empty('admin'),
  'norikv.v1.Admin/SetReplicas': [
    { allowed: 'admin', result: 'INVALID_ARGUMENT', request: () => ({ replicationFactor: 4 }) },
  ],
  'norikv.v1.Admin/SetLeaderZones': empty('admin'),
  'norikv.v1.Admin/GetTopology': empty('admin'),
  'norikv.v1.Users/ListUsers': empty('admin'),
  'norikv.v1.Users/ChangeUser': [
    {
      allowed: 'admin',
      request: () => ({ changeId: 99n, name: 'reader', change: { case: 'remove', value: {} } }),
      // The revision is out of date.
      result: 'VERSION_MISMATCH',
    },
  ],
  'norikv.v1.Users/AwaitUsers': empty('admin'),
  'norikv.v1.Backup/GetLayout': empty('admin'),
  'norikv.v1.Backup/StartGroups': empty('admin'),
  'norikv.v1.Backup/TakeCut': empty('admin'),
  'norikv.v1.Backup/RecordBackup': empty('admin'),
  'norikv.v1.Backup/SurveyNode': onMember(),
  'norikv.v1.Backup/SetFence': onMember(),
  // Only an admin learns that the request names no successor.
  'norikv.v1.Backup/Reinstate': onMember().map((sample) => ({ ...sample, result: 'INVALID_ARGUMENT' })),
  'norikv.v1.Backup/HoldReplicas': onMember(),
  'norikv.v1.Backup/ReadLogs': onMember(),
  'norikv.v1.Backup/ReadSnapshot': onMember({ group: 1, position: { term: 1n, index: 1n } }),
  'norikv.v1.Backup/ReadReplica': onMember().map((sample) => ({ ...sample, result: 'INVALID_ARGUMENT' })),
  'norikv.v1.Backup/CloseSnapshots': onMember(),
  'norikv.v1.Backup/RenewSession': onMember(),
  'norikv.v1.Backup/ReleaseSession': onMember(),
  'grpc.health.v1.Health/Check': empty('probe'),
  'grpc.health.v1.Health/List': empty('public'),
  'grpc.health.v1.Health/Watch': empty('public'),
  'grpc.reflection.v1.ServerReflection/ServerReflectionInfo': REFLECTION,
  'grpc.reflection.v1alpha.ServerReflection/ServerReflectionInfo': REFLECTION,
};

export interface HttpRequest {
  readonly search?: string;
  readonly headers?: Readonly<Record<string, string>>;
  readonly body?: string;
}

const batch = (op: string, ...keys: string[]): HttpRequest => ({
  body: JSON.stringify(keys.map((key) => ({ op, key, ...(op === 'put' && { value: 'new' }) }))),
});
const json = (body: object) => ({ body: JSON.stringify(body) });
const jsonPut = (key: string) => ({ type: 'put', key, value: 'new' });

/** By method and route. */
export const HTTP_SAMPLES: Readonly<Record<string, readonly Sample<HttpRequest>[]>> = {
  'GET /kv/': [
    { allowed: 'read', request: () => ({ search: '?prefix=shop:&limit=1&reverse=true' }) },
    { name: 'foreign after', allowed: 'read', request: () => ({ search: '?prefix=shop:&limit=1&after=other:' }) },
    { name: 'wide', allowed: 'admin', request: () => ({ search: '?limit=1&after=shop:' }) },
    { name: 'count', allowed: 'read', request: (key) => ({ search: `?count=true&prefix=${encodeURIComponent(key)}` }) },
  ],
  'DELETE /kv/': [
    { allowed: 'write', writes: true, request: (key) => ({ search: `?prefix=${encodeURIComponent(key)}` }) },
    { name: 'no keys', allowed: 'admin', request: () => ({ search: '?prefix=unused:' }) },
  ],
  'POST /kv/': [
    { name: 'get', allowed: 'read', request: (key) => batch('get', key) },
    { name: 'put', allowed: 'write', writes: true, request: (key) => batch('put', key) },
    { name: 'delete', allowed: 'write', writes: true, request: (key) => batch('delete', key) },
    {
      name: 'atomic',
      allowed: 'admin',
      writes: true,
      request: (key) => ({ ...batch('put', key, foreign(key)), search: '?atomic=true' }),
    },
  ],
  'GET /kv/{key}': empty('read'),
  'PUT /kv/{key}': [
    { allowed: 'write', writes: true, request: () => ({ body: 'new' }) },
    {
      name: 'If-Match',
      allowed: 'write',
      writes: true,
      request: () => ({ body: 'new', headers: { 'if-match': '*' } }),
    },
  ],
  'DELETE /kv/{key}': [{ allowed: 'write', writes: true, request: () => ({}) }],
  'POST /txn': [
    { name: 'read', allowed: 'read', request: (key) => json({ reads: [key] }) },
    { name: 'write', allowed: 'write', writes: true, request: (key) => json({ writes: [jsonPut(key)] }) },
    {
      name: 'foreign read',
      allowed: 'admin',
      writes: true,
      request: (key) => json({ reads: [foreign(key)], writes: [jsonPut(key)] }),
    },
  ],
  'POST /view': [{ allowed: 'anyGrant', request: () => ({ search: '?kind=transaction' }) }],
  'DELETE /view': [{ allowed: 'user', result: 'HTTP 400', request: () => ({ search: '?view=AAAA' }) }],
  // The key holds no number.
  'POST /increment/{key}': [{ allowed: 'write', result: 'HTTP 409', request: () => ({}) }],
  'POST /touch/{key}': [{ allowed: 'write', request: () => ({ search: '?persist=true' }) }],
  'GET /watch': [
    { allowed: 'read', request: () => ({ search: '?prefix=shop:' }) },
    { name: 'wide', allowed: 'admin', request: () => ({ search: '?prefix=shop' }) },
  ],
  'POST /watch': [
    { allowed: 'read', request: (key) => json({ keys: [key] }) },
    { name: 'foreign', allowed: 'admin', request: (key) => json({ keys: [key, foreign(key)] }) },
  ],
  'GET /': empty('public'),
  'GET /livez': empty('probe'),
  'OPTIONS /livez': empty('probe'),
  'GET /readyz': empty('probe'),
  'OPTIONS /readyz': empty('probe'),
  'GET /health': empty('user'),
  'OPTIONS /health': empty('user'),
  'GET /metrics': empty('user'),
  'GET /meta/cluster': empty('user'),
  'GET /meta/contention': empty('admin'),
  'GET /meta/activity': [{ allowed: 'admin', request: () => ({ search: '?duration_ms=1' }) }],
  'GET /openapi.json': empty('public'),
  'GET /ws/events': [
    { allowed: 'user', request: () => ({}) },
    { name: 'cluster', allowed: 'user', request: () => ({ search: '?scope=cluster' }) },
  ],
};
