// What every client can do, as data: steps that are told to the client's program (clients/README.md), and what it must answer.
// Keys and values are text here. A version that is answered can be named with `as` and used later as `$name`.

export interface Step {
  readonly op: 'get' | 'getMany' | 'put' | 'delete' | 'batch' | 'scan';
  /** What else is told. */
  readonly [field: string]: unknown;
}

export interface Case {
  readonly name: string;
  readonly steps: readonly {
    readonly tell: Step;
    /** Fields that the answer must have; default: none, but it must be no error. */
    readonly gives?: Readonly<Record<string, unknown>>;
    /** Code of the error that must come. */
    readonly fails?: string;
    /** Gives the answered version a name. */
    readonly as?: string;
  }[];
}

const LONG = 'x'.repeat(1024 * 1024);

export const CASES: readonly Case[] = [
  {
    name: 'what was put is found, until it is deleted',
    steps: [
      { tell: { op: 'get', key: 'a' }, gives: { value: null } },
      { tell: { op: 'put', key: 'a', value: 'one' }, as: 'first' },
      { tell: { op: 'get', key: 'a' }, gives: { value: 'one', version: '$first' } },
      { tell: { op: 'delete', key: 'a' }, gives: { deleted: true } },
      { tell: { op: 'delete', key: 'a' }, gives: { deleted: false } },
      { tell: { op: 'get', key: 'a' }, gives: { value: null } },
    ],
  },
  {
    name: 'keys and values are any bytes, and a value may be empty',
    steps: [
      { tell: { op: 'put', key: '\u0000/ ?%é\uFFFD😀', value: '' } },
      { tell: { op: 'get', key: '\u0000/ ?%é\uFFFD😀' }, gives: { value: '' } },
    ],
  },
  {
    name: 'the largest value comes back whole',
    steps: [
      { tell: { op: 'put', key: 'large', value: LONG } },
      { tell: { op: 'get', key: 'large' }, gives: { value: LONG } },
      { tell: { op: 'put', key: 'large', value: `${LONG}x` }, fails: 'INVALID_ARGUMENT' },
      { tell: { op: 'delete', key: 'large' } },
    ],
  },
  {
    name: 'a write on condition of a version is done once',
    steps: [
      { tell: { op: 'put', key: 'cas', value: '1' }, as: 'one' },
      { tell: { op: 'put', key: 'cas', value: '2', ifVersion: '$one' }, as: 'two' },
      {
        tell: { op: 'put', key: 'cas', value: '3', ifVersion: '$one' },
        fails: 'VERSION_MISMATCH',
        gives: { current: '$two' },
      },
      { tell: { op: 'delete', key: 'cas', ifVersion: '$one' }, fails: 'VERSION_MISMATCH' },
      { tell: { op: 'delete', key: 'cas', ifVersion: '$two' }, gives: { deleted: true } },
    ],
  },
  {
    name: 'a write on condition that there is no such key',
    steps: [
      { tell: { op: 'put', key: 'new', value: '1', ifAbsent: true }, as: 'one' },
      {
        tell: { op: 'put', key: 'new', value: '2', ifAbsent: true },
        fails: 'ALREADY_EXISTS',
        gives: { current: '$one' },
      },
      { tell: { op: 'get', key: 'new' }, gives: { value: '1' } },
    ],
  },
  {
    name: 'a value with a time to live is there, and gone then',
    steps: [
      { tell: { op: 'put', key: 'soon gone', value: '1', ttlMs: 1 } },
      { tell: { op: 'put', key: 'not yet', value: '1', ttlMs: 3_600_000 } },
      { tell: { op: 'get', key: 'soon gone' }, gives: { value: null } },
      { tell: { op: 'get', key: 'not yet' }, gives: { value: '1' } },
    ],
  },
  {
    name: 'reads of all consistencies',
    steps: [
      { tell: { op: 'put', key: 'read', value: '1' } },
      { tell: { op: 'get', key: 'read', consistency: 'linearizable' }, gives: { value: '1' } },
      { tell: { op: 'get', key: 'read', consistency: 'lease' }, gives: { value: '1' } },
      { tell: { op: 'get', key: 'read', consistency: 'stale' } },
    ],
  },
  {
    name: 'many keys at once, in their order',
    steps: [
      { tell: { op: 'put', key: 'm1', value: '1' } },
      { tell: { op: 'put', key: 'm3', value: '3' } },
      { tell: { op: 'getMany', keys: ['m3', 'm2', 'm1'] }, gives: { values: ['3', null, '1'] } },
    ],
  },
  {
    name: 'an atomic batch happens as a whole or not at all',
    steps: [
      {
        tell: {
          op: 'batch',
          atomic: true,
          operations: [
            { op: 'put', key: '{b}1', value: '1' },
            { op: 'put', key: '{b}2', value: '2' },
            { op: 'delete', key: '{b}3' },
          ],
        },
        gives: { results: [{}, {}, { deleted: false }] },
      },
      {
        tell: {
          op: 'batch',
          atomic: true,
          operations: [
            { op: 'put', key: '{b}1', value: 'changed' },
            { op: 'put', key: '{b}2', value: 'changed', ifAbsent: true },
          ],
        },
        fails: 'ALREADY_EXISTS',
      },
      { tell: { op: 'getMany', keys: ['{b}1', '{b}2'] }, gives: { values: ['1', '2'] } },
      {
        tell: {
          op: 'batch',
          atomic: true,
          operations: ['one shard', 'another', 'a third', 'a fourth'].map((key) => ({ op: 'put', key, value: '1' })),
        },
        fails: 'CROSS_SHARD',
      },
    ],
  },
  {
    name: 'a plain batch writes keys of any shards',
    steps: [
      {
        tell: {
          op: 'batch',
          atomic: false,
          operations: Array.from({ length: 200 }, (_, i) => ({ op: 'put', key: `batch ${i}`, value: `${i}` })),
        },
      },
      { tell: { op: 'getMany', keys: ['batch 0', 'batch 199'] }, gives: { values: ['0', '199'] } },
    ],
  },
  {
    name: 'scans in order, with bounds, limits and backwards',
    steps: [
      ...['s:1', 's:2', 's:3', 't'].map((key) => ({ tell: { op: 'put', key, value: key } as const })),
      { tell: { op: 'scan', prefix: 's:' }, gives: { entries: ['s:1', 's:2', 's:3'] } },
      { tell: { op: 'scan', start: 's:2', end: 't' }, gives: { entries: ['s:2', 's:3'] } },
      { tell: { op: 'scan', prefix: 's:', limit: 2 }, gives: { entries: ['s:1', 's:2'] } },
      { tell: { op: 'scan', prefix: 's:', limit: 2, reverse: true }, gives: { entries: ['s:3', 's:2'] } },
      { tell: { op: 'scan', prefix: 'nothing' }, gives: { entries: [] } },
    ],
  },
  {
    name: 'a scan goes on over many pages',
    steps: [
      {
        tell: {
          op: 'batch',
          atomic: false,
          operations: Array.from({ length: 2500 }, (_, i) => ({ op: 'put', key: `page ${10_000 + i}`, value: 'v' })),
        },
      },
      {
        tell: { op: 'scan', prefix: 'page ' },
        gives: { entries: Array.from({ length: 2500 }, (_, i) => `page ${10_000 + i}`) },
      },
    ],
  },
  {
    name: 'what can never succeed is refused by name',
    steps: [
      { tell: { op: 'get', key: '' }, fails: 'INVALID_ARGUMENT' },
      { tell: { op: 'put', key: 'k'.repeat(1025), value: '1' }, fails: 'INVALID_ARGUMENT' },
    ],
  },
];

const put = (script: string, fails: string): Case['steps'][number] => ({
  tell: { op: 'put', key: script, value: script, timeoutMs: 1_500 },
  fails,
});

const REFUSALS = ['UNAVAILABLE', 'NOT_LEADER', 'QUORUM_UNAVAILABLE', 'RESOURCE_EXHAUSTED', 'DEADLINE_EXCEEDED'];

/** Against scripted-node.ts. The steps of a case run concurrently. */
export const SCRIPTED_CASES: readonly Case[] = [
  {
    name: 'a scan follows empty and short pages, up to its limit',
    steps: [
      { tell: { op: 'scan' }, gives: { entries: ['a', 'b', 'c', 'd'] } },
      { tell: { op: 'scan', limit: 1 }, gives: { entries: ['a'] } },
      { tell: { op: 'scan', limit: 2 }, gives: { entries: ['a', 'b'] } },
      { tell: { op: 'scan', limit: 4 }, gives: { entries: ['a', 'b', 'c', 'd'] } },
      { tell: { op: 'scan', limit: 5 }, gives: { entries: ['a', 'b', 'c', 'd'] } },
    ],
  },
  {
    name: 'a write that may have been applied is never reported as not applied',
    steps: [
      put('SILENCE', 'OUTCOME_UNKNOWN'),
      put('COMMIT_TIMEOUT', 'OUTCOME_UNKNOWN'),
      ...[...REFUSALS, 'CANCELLED', 'STALE_SEQUENCE'].map((code) => put(`COMMIT_TIMEOUT ${code}`, 'OUTCOME_UNKNOWN')),
    ],
  },
];
