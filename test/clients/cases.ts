// The conformance cases, as requests to an SDK's driver (see clients/README.md) and the expected responses. Keys and
// values are plain strings here. A returned version can be named with `saveAs` and used later as `$name`.

export interface Step {
  readonly op:
    | 'get'
    | 'getMany'
    | 'put'
    | 'delete'
    | 'batch'
    | 'scan'
    | 'count'
    | 'deletePrefix'
    | 'update'
    | 'setToken';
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
    name: 'an empty getMany returns an empty list',
    steps: [{ request: { op: 'getMany', keys: [] }, returns: { values: [] } }],
  },
  {
    name: 'an empty batch returns an empty list',
    steps: [true, false].map((atomic) => ({
      request: { op: 'batch', atomic, operations: [] },
      returns: { results: [] },
    })),
  },
  {
    name: 'update creates an absent key, and returns the stored entry',
    steps: [
      { request: { op: 'update', key: 'count' }, returns: { value: '1' } },
      { request: { op: 'update', key: 'count' }, returns: { value: '2' }, saveAs: 'two' },
      { request: { op: 'get', key: 'count' }, returns: { value: '2', version: '$two' } },
      { request: { op: 'delete', key: 'count' } },
      { request: { op: 'update', key: 'count' }, returns: { value: '1' } },
    ],
  },
  {
    name: 'update passes on the error of its function, and writes nothing',
    steps: [
      { request: { op: 'update', key: 'failing', fail: true }, fails: 'CALLBACK' },
      { request: { op: 'put', key: 'failing', value: '1', ifAbsent: true }, saveAs: 'one' },
      { request: { op: 'update', key: 'failing', fail: true }, fails: 'CALLBACK' },
      { request: { op: 'update', key: 'failing', ttlMs: -1 }, fails: 'INVALID_ARGUMENT' },
      { request: { op: 'get', key: 'failing' }, returns: { value: '1', version: '$one' } },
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
