// The conformance cases, as requests to an SDK's driver (see clients/README.md) and the expected responses. Keys and
// values are plain strings here. A returned version can be named with `saveAs` and used later as `$name`.

export interface Step {
  readonly op: 'get' | 'getMany' | 'put' | 'delete' | 'batch' | 'scan' | 'setToken';
  /** The arguments of the operation. */
  readonly [field: string]: unknown;
}

export interface Case {
  readonly name: string;
  readonly steps: readonly {
    readonly request: Step;
    /** Fields that the response must have. */
    readonly returns?: Readonly<Record<string, unknown>>;
    /** The expected error code. Without it, the request must succeed. */
    readonly fails?: string;
    /** What the error's message must match. */
    readonly says?: RegExp;
    /** A name for the returned version. */
    readonly saveAs?: string;
  }[];
}

const LONG = 'x'.repeat(1024 * 1024);

export const CASES: readonly Case[] = [
  {
    name: 'put, get and delete',
    steps: [
      { request: { op: 'get', key: 'a' }, returns: { value: null } },
      { request: { op: 'put', key: 'a', value: 'one' }, saveAs: 'first' },
      { request: { op: 'get', key: 'a' }, returns: { value: 'one', version: '$first' } },
      { request: { op: 'delete', key: 'a' }, returns: { deleted: true } },
      { request: { op: 'delete', key: 'a' }, returns: { deleted: false } },
      { request: { op: 'get', key: 'a' }, returns: { value: null } },
    ],
  },
  {
    name: 'keys and values are any bytes, and a value may be empty',
    steps: [
      { request: { op: 'put', key: '\u0000/ ?%é\uFFFD😀', value: '' } },
      { request: { op: 'get', key: '\u0000/ ?%é\uFFFD😀' }, returns: { value: '' } },
    ],
  },
  {
    name: 'a value of the maximum size round-trips',
    steps: [
      { request: { op: 'put', key: 'large', value: LONG } },
      { request: { op: 'get', key: 'large' }, returns: { value: LONG } },
      { request: { op: 'put', key: 'large', value: `${LONG}x` }, fails: 'INVALID_ARGUMENT' },
      { request: { op: 'delete', key: 'large' } },
    ],
  },
  {
    name: 'ifVersion succeeds only for the current version',
    steps: [
      { request: { op: 'put', key: 'cas', value: '1' }, saveAs: 'one' },
      { request: { op: 'put', key: 'cas', value: '2', ifVersion: '$one' }, saveAs: 'two' },
      {
        request: { op: 'put', key: 'cas', value: '3', ifVersion: '$one' },
        fails: 'VERSION_MISMATCH',
        returns: { current: '$two' },
      },
      { request: { op: 'delete', key: 'cas', ifVersion: '$one' }, fails: 'VERSION_MISMATCH' },
      { request: { op: 'delete', key: 'cas', ifVersion: '$two' }, returns: { deleted: true } },
    ],
  },
  {
    name: 'ifAbsent succeeds only for a new key',
    steps: [
      { request: { op: 'put', key: 'new', value: '1', ifAbsent: true }, saveAs: 'one' },
      {
        request: { op: 'put', key: 'new', value: '2', ifAbsent: true },
        fails: 'ALREADY_EXISTS',
        returns: { current: '$one' },
      },
      { request: { op: 'get', key: 'new' }, returns: { value: '1' } },
    ],
  },
  {
    name: 'a key expires after its TTL',
    steps: [
      { request: { op: 'put', key: 'soon gone', value: '1', ttlMs: 1 } },
      { request: { op: 'put', key: 'not yet', value: '1', ttlMs: 3_600_000 } },
      { request: { op: 'get', key: 'soon gone' }, returns: { value: null } },
      { request: { op: 'get', key: 'not yet' }, returns: { value: '1' } },
    ],
  },
  {
    name: 'reads at every consistency level',
    steps: [
      { request: { op: 'put', key: 'read', value: '1' } },
      { request: { op: 'get', key: 'read', consistency: 'linearizable' }, returns: { value: '1' } },
      { request: { op: 'get', key: 'read', consistency: 'lease' }, returns: { value: '1' } },
      { request: { op: 'get', key: 'read', consistency: 'stale' } },
    ],
  },
  {
    name: 'getMany keeps the order of its keys',
    steps: [
      { request: { op: 'put', key: 'm1', value: '1' } },
      { request: { op: 'put', key: 'm3', value: '3' } },
      { request: { op: 'getMany', keys: ['m3', 'm2', 'm1'] }, returns: { values: ['3', null, '1'] } },
    ],
  },
  {
    name: 'an atomic batch is applied entirely or not at all',
    steps: [
      {
        request: {
          op: 'batch',
          atomic: true,
          operations: [
            { op: 'put', key: '{b}1', value: '1' },
            { op: 'put', key: '{b}2', value: '2' },
            { op: 'delete', key: '{b}3' },
          ],
        },
        returns: { results: [{}, {}, { deleted: false }] },
      },
      {
        request: {
          op: 'batch',
          atomic: true,
          operations: [
            { op: 'put', key: '{b}1', value: 'changed' },
            { op: 'put', key: '{b}2', value: 'changed', ifAbsent: true },
          ],
        },
        fails: 'ALREADY_EXISTS',
      },
      { request: { op: 'getMany', keys: ['{b}1', '{b}2'] }, returns: { values: ['1', '2'] } },
      {
        request: {
          op: 'batch',
          atomic: true,
          operations: ['one shard', 'another', 'a third', 'a fourth'].map((key) => ({ op: 'put', key, value: '1' })),
        },
        fails: 'CROSS_SHARD',
      },
    ],
  },
  {
    name: 'a non-atomic batch spans shards',
    steps: [
      {
        request: {
          op: 'batch',
          atomic: false,
          operations: Array.from({ length: 200 }, (_, i) => ({ op: 'put', key: `batch ${i}`, value: `${i}` })),
        },
      },
      { request: { op: 'getMany', keys: ['batch 0', 'batch 199'] }, returns: { values: ['0', '199'] } },
    ],
  },
  {
    name: 'scans in order, with bounds, limits and in reverse',
    steps: [
      ...['s:1', 's:2', 's:3', 't'].map((key) => ({ request: { op: 'put', key, value: key } as const })),
      { request: { op: 'scan', prefix: 's:' }, returns: { entries: ['s:1', 's:2', 's:3'] } },
      { request: { op: 'scan', start: 's:2', end: 't' }, returns: { entries: ['s:2', 's:3'] } },
      { request: { op: 'scan', prefix: 's:', limit: 2 }, returns: { entries: ['s:1', 's:2'] } },
      { request: { op: 'scan', prefix: 's:', limit: 2, reverse: true }, returns: { entries: ['s:3', 's:2'] } },
      { request: { op: 'scan', prefix: 'nothing' }, returns: { entries: [] } },
    ],
  },
  {
    name: 'a scan spans many pages',
    steps: [
      {
        request: {
          op: 'batch',
          atomic: false,
          operations: Array.from({ length: 2500 }, (_, i) => ({ op: 'put', key: `page ${10_000 + i}`, value: 'v' })),
        },
      },
      {
        request: { op: 'scan', prefix: 'page ' },
        returns: { entries: Array.from({ length: 2500 }, (_, i) => `page ${10_000 + i}`) },
      },
    ],
  },
  {
    name: 'invalid keys are rejected',
    steps: [
      { request: { op: 'get', key: '' }, fails: 'INVALID_ARGUMENT' },
      { request: { op: 'put', key: 'k'.repeat(1025), value: '1' }, fails: 'INVALID_ARGUMENT' },
    ],
  },
];

const put = (script: string, fails: string): Case['steps'][number] => ({
  request: { op: 'put', key: script, value: script, timeoutMs: 1_500 },
  fails,
});

const REJECTIONS = ['UNAVAILABLE', 'NOT_LEADER', 'QUORUM_UNAVAILABLE', 'RESOURCE_EXHAUSTED', 'DEADLINE_EXCEEDED'];

/** Against scripted-node.ts. The steps of a case run concurrently. */
export const SCRIPTED_CASES: readonly Case[] = [
  {
    name: 'a scan follows empty and short pages, up to its limit',
    steps: [
      { request: { op: 'scan' }, returns: { entries: ['a', 'b', 'c', 'd'] } },
      { request: { op: 'scan', limit: 1 }, returns: { entries: ['a'] } },
      { request: { op: 'scan', limit: 2 }, returns: { entries: ['a', 'b'] } },
      { request: { op: 'scan', limit: 4 }, returns: { entries: ['a', 'b', 'c', 'd'] } },
      { request: { op: 'scan', limit: 5 }, returns: { entries: ['a', 'b', 'c', 'd'] } },
    ],
  },
  {
    name: 'a write that may have been applied is never reported as not applied',
    steps: [
      put('SILENCE', 'OUTCOME_UNKNOWN'),
      put('COMMIT_TIMEOUT', 'OUTCOME_UNKNOWN'),
      ...[...REJECTIONS, 'CANCELLED', 'STALE_SEQUENCE', 'UNAUTHENTICATED', 'PERMISSION_DENIED'].map((code) =>
        put(`COMMIT_TIMEOUT ${code}`, 'OUTCOME_UNKNOWN'),
      ),
    ],
  },
];

/** What the secured cases know about their cluster of three nodes. */
export interface SecuredSetup {
  /** `host:port` of one node. The certificates also cover `localhost`. */
  readonly address: string;
  readonly caFile: string;
  readonly caPem: string;
  readonly foreignCaFile: string;
  /** All but `unknown` belong to a user who may write `shop:` and read `shared:`. Only `kept` is never dropped. */
  readonly tokens: Readonly<Record<'kept' | 'rotated' | 'fixed' | 'inFile' | 'unknown', string>>;
}

/** A step that the test executes itself. `dropToken` waits until all nodes know. */
export type SetupStep = { readonly dropToken: string } | { readonly writeTokenFile: string };

export interface SecuredCase {
  readonly name: string;
  /** What the SDK must offer besides tokens: TLS options, or the `NORIKV_*` variables. */
  readonly needs?: 'tls' | 'variables';
  /** The fields of a `connect` request. Absent for the client that is configured by the variables. */
  readonly connect?: Readonly<Record<string, unknown>>;
  /** If the first step must fail, `connect` may fail in its place. */
  readonly steps: readonly (Case['steps'][number] | SetupStep)[];
}

const asSavedOnWindows = (text: string): string => `\uFEFF${text.trim()}\n`.replaceAll('\n', '\r\n');

/** Enough keys to need a leader on every node. */
const SPREAD = Array.from({ length: 12 }, (_, i) => `shop:${i}`);

const works = (value: string): Case['steps'] => [
  { request: { op: 'put', key: 'shop:works', value } },
  { request: { op: 'get', key: 'shop:works' }, returns: { value } },
];

const refused = (fails: string, says?: RegExp): Case['steps'] => [
  { request: { op: 'get', key: 'shop:works' }, fails, ...(says && { says }) },
];

const denied = (request: Step): Case['steps'][number] => ({ request, fails: 'PERMISSION_DENIED' });

export const securedCases = ({ address, caFile, caPem, foreignCaFile, tokens }: SecuredSetup): SecuredCase[] => {
  const token = tokens.kept;
  const anonymous = { endpoints: [`https://${address}`], caFile };
  const secure = { ...anonymous, token };
  const bare = { endpoints: [address], token };
  const withTlsOptions: Omit<SecuredCase, 'needs'>[] = [
    {
      name: 'a CA as PEM with a BOM and CRLF selects TLS',
      connect: { ...bare, caPem: asSavedOnWindows(caPem) },
      steps: works('pem'),
    },
    { name: 'a server name is verified', connect: { ...secure, serverName: 'localhost' }, steps: works('name') },
    ...Object.entries({
      'another CA': { ...secure, caFile: foreignCaFile },
      "the system's CAs": { ...bare, tls: true },
      'a server name that the certificate lacks': { ...secure, serverName: 'other.test' },
    }).map(([what, connect]) => ({ name: `${what} fails`, connect, steps: refused('UNAVAILABLE', /certificate/i) })),
    ...Object.entries({
      'http:// with a CA': { ...secure, endpoints: [`http://${address}`] },
      'https:// without TLS': { endpoints: secure.endpoints, token, tls: false },
      'http:// beside https://': { endpoints: [`http://${address}`, `https://${address}`], token },
    }).map(([what, connect]) => ({ name: `${what} is invalid`, connect, steps: refused('INVALID_ARGUMENT') })),
  ];
  return [
    {
      name: 'a token with a BOM and CRLF works on every node',
      connect: { ...secure, token: asSavedOnWindows(token) },
      steps: [
        ...SPREAD.map((key) => ({ request: { op: 'put', key, value: key } as const })),
        { request: { op: 'getMany', keys: SPREAD }, returns: { values: SPREAD } },
        { request: { op: 'get', key: 'shop:1', consistency: 'stale' } },
        { request: { op: 'scan', prefix: 'shop:1' }, returns: { entries: ['shop:1', 'shop:10', 'shop:11'] } },
      ],
    },
    ...withTlsOptions.map((each) => ({ ...each, needs: 'tls' as const })),
    { name: 'no token is refused', connect: anonymous, steps: refused('UNAUTHENTICATED', /token/i) },
    {
      name: 'an unknown token is refused',
      connect: { ...secure, token: tokens.unknown },
      steps: refused('UNAUTHENTICATED', /token/i),
    },
    { name: 'plaintext is refused', connect: bare, steps: refused('UNAUTHENTICATED', /TLS/) },
    {
      name: 'a token with a space is invalid',
      connect: { ...secure, token: `Bearer ${token}` },
      steps: refused('INVALID_ARGUMENT'),
    },
    {
      name: 'a denied operation fails alone',
      connect: secure,
      steps: [
        denied({ op: 'put', key: 'shared:a', value: '1' }),
        denied({ op: 'delete', key: 'shared:a' }),
        denied({ op: 'get', key: 'other:a' }),
        denied({ op: 'scan', prefix: 'sh' }),
        { request: { op: 'get', key: 'shared:a' }, returns: { value: null } },
        ...works('after denials'),
      ],
    },
    {
      name: 'one denied key fails a whole atomic batch',
      connect: secure,
      steps: [
        { request: { op: 'get', key: 'shop:{t}' }, returns: { value: null } },
        denied({
          op: 'batch',
          atomic: true,
          operations: ['shop:{t}', 'shared:{t}'].map((key) => ({ op: 'put', key, value: '1' })),
        }),
        { request: { op: 'get', key: 'shop:{t}' }, returns: { value: null } },
      ],
    },
    {
      name: "a callback's new token replaces a dropped one",
      connect: { ...secure, token: tokens.rotated, callback: true },
      steps: [...works('old'), { request: { op: 'setToken', token } }, { dropToken: tokens.rotated }, ...works('new')],
    },
    {
      name: 'a dropped token is refused on an open connection',
      connect: { ...secure, token: tokens.fixed },
      steps: [...works('fixed'), { dropToken: tokens.fixed }, ...refused('UNAUTHENTICATED')],
    },
    {
      name: 'NORIKV_CERTS_DIR selects TLS, and NORIKV_TOKEN_FILE is reread',
      needs: 'variables',
      steps: [
        ...works('old'),
        { writeTokenFile: asSavedOnWindows(token) },
        { dropToken: tokens.inFile },
        ...works('new'),
      ],
    },
  ];
};
