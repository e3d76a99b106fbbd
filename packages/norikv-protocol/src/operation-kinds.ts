// The kinds of operations that a frame can carry, and what each requires.
//
// A frame stores its rows as columns, and most columns have an element only for the rows of some kinds. Its writer,
// its validation and its reader must agree on those kinds, or every later row gets its neighbour's element. So they all
// read one table, as do the node's access rules and metrics. Code that must differ for each kind, such as executing
// it, is a `switch` that ends with `satisfies never`. See ADDING-AN-OPERATION.md of this package.
import type { Kv } from './gen/norikv/v1/kv_pb.js';

/** The values of the `kinds` column. `readTxn` is a transaction without writes. */
export const OPERATION_KIND = Object.freeze({ get: 1, put: 2, delete: 3, scan: 4, txn: 5, readTxn: 6 } as const);

/** A key of {@link OPERATION_KIND}. */
export type OperationName = keyof typeof OPERATION_KIND;

/** A value of {@link OPERATION_KIND}. */
export type OperationKind = (typeof OPERATION_KIND)[OperationName];

/** What a write row may have besides its key and request. `atomic`: it may be part of an atomic batch. */
export type WriteOption = 'ttl' | 'ifAbsent' | 'ifVersion' | 'atomic';

/** What the rows of one kind have in common. */
export interface OperationRule {
  /** The operation's name in error messages. */
  readonly title: string;
  /** The `operation` label in metrics, traces and the slow log. Kinds may share one. */
  readonly label: string;
  /** Whether it may change data. It then has an element in `sequences` and `ages_ms`, which deduplicate its retries. */
  readonly isWrite: boolean;
  /** Whether it acts on the row's key. Otherwise its request names the keys. */
  readonly hasKey: boolean;
  /** Whether it has an element in `consistencies` and `max_stalenesses_ms`. */
  readonly hasConsistency: boolean;
  /** The column that has its value or encoded request. */
  readonly column: 'values' | 'scans' | 'txns' | 'none';
  /** Empty for a read. */
  readonly options: readonly WriteOption[];
  /** Whether a result with the status `done` has an element in the result frame's `values`. */
  readonly returnsValue: boolean;
  /** The unary method of `Kv` that does the same, if there is one. */
  readonly method: keyof (typeof Kv)['method'] | 'none';
}

/** The rule of each kind of operation. */
export const OPERATIONS = {
  // Keep the fields of all rows in one order: V8 then gives the rows one shape, which hot paths read fastest.
  get: {
    title: 'get',
    label: 'get',
    isWrite: false,
    hasKey: true,
    hasConsistency: true,
    column: 'none',
    options: [],
    returnsValue: true,
    method: 'get',
  },
  put: {
    title: 'put',
    label: 'put',
    isWrite: true,
    hasKey: true,
    hasConsistency: false,
    column: 'values',
    options: ['ttl', 'ifAbsent', 'ifVersion', 'atomic'],
    returnsValue: false,
    method: 'put',
  },
  delete: {
    title: 'delete',
    label: 'delete',
    isWrite: true,
    hasKey: true,
    hasConsistency: false,
    column: 'none',
    options: ['ifVersion', 'atomic'],
    returnsValue: false,
    method: 'delete',
  },
  scan: {
    title: 'scan',
    label: 'scan',
    isWrite: false,
    hasKey: false,
    hasConsistency: false,
    column: 'scans',
    options: [],
    returnsValue: true,
    method: 'scan',
  },
  txn: {
    title: 'transaction',
    label: 'txn',
    isWrite: true,
    hasKey: false,
    hasConsistency: false,
    column: 'txns',
    options: [],
    returnsValue: true,
    method: 'txn',
  },
  readTxn: {
    title: 'read-only transaction',
    label: 'txn',
    isWrite: false,
    hasKey: false,
    hasConsistency: false,
    column: 'txns',
    options: [],
    returnsValue: true,
    method: 'txn',
  },
} as const satisfies Readonly<Record<OperationName, OperationRule>>;

/** The kinds that an atomic batch may contain. */
export type AtomicKind = {
  [Name in OperationName]: 'atomic' extends (typeof OPERATIONS)[Name]['options'][number]
    ? (typeof OPERATION_KIND)[Name]
    : never;
}[OperationName];

/** The further bytes of a put in the `kinds` column. They say what its element of `ttls_ms` means. */
export const PUT_KIND = Object.freeze({ keepTtl: 7, expiresAt: 8 } as const);

/** A byte of the `kinds` column. */
export type RowKind = OperationKind | (typeof PUT_KIND)[keyof typeof PUT_KIND];

const indexRules = (): readonly (OperationRule | undefined)[] => {
  const rules = new Array<OperationRule | undefined>(256).fill(undefined);
  for (const [name, kind] of Object.entries(OPERATION_KIND)) rules[kind] = OPERATIONS[name as OperationName];
  rules[PUT_KIND.keepTtl] = { ...OPERATIONS.put, title: 'put that keeps the TTL', options: ['ifVersion', 'atomic'] };
  rules[PUT_KIND.expiresAt] = { ...OPERATIONS.put, title: 'put with an absolute expiry' };
  return rules;
};

/** The rules by their byte in the `kinds` column, for hot paths. Undefined for a kind that this release lacks. */
export const RULE_OF_KIND = /* @__PURE__ */ indexRules();
