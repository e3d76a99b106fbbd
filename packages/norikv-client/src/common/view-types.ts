// The objects of `snapshot` and `transact`. See docs/snapshots.md and docs/transactions.md.
import type { AsyncDisposal } from './lock-types.js';
import type { Increment, TouchOptions, TxnCheck } from './txn-types.js';
import type {
  As,
  Bytes,
  CurrentReadOptions,
  Decoded,
  Format,
  GetOptions,
  KeyRange,
  KeyScanOptions,
  OperationOptions,
  Page,
  Paged,
  PutOptions,
  ResultBytes,
  ScanEntry,
  ScanKey,
  Version,
} from './types.js';

/** @inline */
type AsBytes = Pick<GetOptions, 'as'>;

/** Options of a scan in a snapshot or transaction that may omit the values. */
export interface ViewKeyScanOptions
  extends KeyRange,
    Pick<KeyScanOptions, 'limit' | 'reverse' | 'withExpiry' | 'keysOnly' | 'as'> {}

/** Options of a scan with values in a snapshot or transaction. */
export interface ViewScanOptions extends ViewKeyScanOptions {
  /** For `true`, see {@link ViewKeyScanOptions}. */
  readonly keysOnly?: false | undefined;
}

/** The result of a get in a snapshot or transaction, for an existing key. */
export type ViewGetResult<Value = ResultBytes, V = Version> = {
  readonly value: Value;
  /** Undefined for a value that the transaction itself has written. */
  readonly version: V;
  /** When the key expires, in Unix milliseconds. Absent if it does not, and in a transaction without `withExpiry`. */
  readonly expiresAtMs?: number;
};

/** The client's reads, at one instant. Gets take `Get` and return versions of type `V`. The others take `Options`. */
interface Reads<V, Options, Get = Options> {
  /** Reads a value with its version, or undefined if the key does not exist. */
  get(key: Bytes, options?: Get & AsBytes): Promise<ViewGetResult<ResultBytes, V> | undefined>;
  /** With `as`, the value is parsed JSON or a string. An invalid one is `INVALID_ARGUMENT`. */
  get<T = unknown, F extends Format = 'json'>(
    key: Bytes,
    options: As<Get, F>,
  ): Promise<ViewGetResult<Decoded<F, T>, V> | undefined>;
  /** Reads a value as a string, or undefined if the key does not exist. Invalid UTF-8 is `INVALID_ARGUMENT`. */
  getString(key: Bytes, options?: Options): Promise<string | undefined>;
  /** Reads a value as parsed JSON, or undefined if the key does not exist. Invalid JSON is `INVALID_ARGUMENT`. */
  getJson<T = unknown>(key: Bytes, options?: Options): Promise<T | undefined>;
  /** Reads many values, in the order of `keys`, with undefined for each key that does not exist. */
  getMany(keys: readonly Bytes[], options?: Get & AsBytes): Promise<(ViewGetResult<ResultBytes, V> | undefined)[]>;
  /** With `as`, the values are parsed JSON or strings. An invalid one is `INVALID_ARGUMENT`. */
  getMany<T = unknown, F extends Format = 'json'>(
    keys: readonly Bytes[],
    options: As<Get, F>,
  ): Promise<(ViewGetResult<Decoded<F, T>, V> | undefined)[]>;
  /** Iterates over a range of keys in byte order. Leaving the loop ends the scan. */
  scan(options?: ViewScanOptions & Options): AsyncGenerator<ScanEntry, void, undefined>;
  /** With `keysOnly: true`, the entries have no value or version. */
  scan(options: ViewKeyScanOptions & Options): AsyncGenerator<ScanKey, void, undefined>;
  /**
   * With `as`, keys are strings, and values are parsed JSON or strings. A binary key or an invalid value is
   * `INVALID_ARGUMENT`.
   */
  scan<T = unknown, F extends Format = 'json'>(
    options: As<ViewScanOptions & Options, F>,
  ): AsyncGenerator<ScanEntry<Decoded<F, T>, string>, void, undefined>;
  /** With `keysOnly: true` and `as`, the keys are strings. A binary key is `INVALID_ARGUMENT`. */
  scan(options: As<ViewKeyScanOptions & Options>): AsyncGenerator<ScanKey<string>, void, undefined>;
  /** Reads up to `limit` entries of a scan, with cursors for the next and previous ones. */
  page(options?: Paged<ViewScanOptions & Options>): Promise<Page>;
  /** With `keysOnly: true`, the entries have no value or version. */
  page(options: Paged<ViewKeyScanOptions & Options>): Promise<Page<ScanKey>>;
  /**
   * With `as`, keys are strings, and values are parsed JSON or strings. A binary key or an invalid value is
   * `INVALID_ARGUMENT`.
   */
  page<T = unknown, F extends Format = 'json'>(
    options: Paged<As<ViewScanOptions & Options, F>>,
  ): Promise<Page<ScanEntry<Decoded<F, T>, string>>>;
  /** With `keysOnly: true` and `as`, the keys are strings. A binary key is `INVALID_ARGUMENT`. */
  page(options: Paged<As<ViewKeyScanOptions & Options>>): Promise<Page<ScanKey<string>>>;
  /** Counts the keys that a scan of this range would yield. */
  count(options?: KeyRange & Options): Promise<number>;
}

/** The reads that a client, a snapshot and a transaction all have. A helper that takes one works with each of them. */
export interface Reader extends Reads<Version | undefined, unknown> {}

/** Options of `snapshot`. The deadline and the signal apply only to opening it. */
export interface SnapshotOptions extends CurrentReadOptions {
  /**
   * Limits the snapshot to the keys with this prefix. Other reads fail with `INVALID_ARGUMENT`. With a whole hash tag
   * in it, the snapshot needs only that tag's Raft group.
   */
  readonly prefix?: Bytes;
}

/**
 * All keys, or those with a prefix, at one instant. It ends with `close`, which `await using` calls, or a minute after
 * its last read. Reads fail with `COMPACTED` if the cluster has ended or lost it.
 */
export interface Snapshot extends Reads<Version, OperationOptions>, AsyncDisposal {
  /** Lets the nodes free the snapshot's space. It is idempotent and never fails. */
  close(): Promise<void>;
}

/** @inline */
type Expiry = Pick<PutOptions, 'ttlMs' | 'expiresAtMs' | 'keepTtl'>;
/** @inline */
type NewExpiry = Pick<TouchOptions, 'ttlMs'>;

/** Options of `transact`. The deadline covers all runs of the function. */
export interface TransactOptions extends CurrentReadOptions {
  /** How often the function may run before the call fails with `CONFLICT`. Default: unlimited. */
  readonly maxAttempts?: number | undefined;
  /** For `true`, see {@link VersionedTransactOptions}. */
  readonly withVersions?: false | undefined;
}

/** Makes `transact` resolve to a {@link Committed}. */
export interface VersionedTransactOptions extends Omit<TransactOptions, 'withVersions'> {
  /** Also return the versions that the commit wrote. */
  readonly withVersions: true;
}

/** The result of a `transact` function, with the versions that its commit wrote. */
export interface Committed<Result> {
  /** What the function returned in the run that committed. */
  readonly result: Result;
  /** The version of the key's write, as `txn` reports it. Undefined if the function did not write the key. */
  versionOf(key: Bytes): Version | undefined;
}

/** @inline */
type WithExpiry = Pick<KeyScanOptions, 'withExpiry'>;

/**
 * The argument of a `transact` function. Writes are buffered until the function returns. A read sees the puts and
 * deletes that were made before it began. Such a put has no version yet: a get returns undefined for it, and a scan
 * 0.0. Parallel branches of one function share these writes, and are not isolated from each other.
 */
export interface Transaction extends Reads<Version | undefined, unknown, WithExpiry> {
  /** Writes a value at the commit. */
  put(key: Bytes, value: Bytes, options?: Expiry): void;
  /** Like {@link put}, but stores the value as JSON. */
  putJson<T = unknown>(key: Bytes, value: T, options?: Expiry): void;
  /** Deletes a key at the commit. A missing key is not an error. */
  delete(key: Bytes): void;
  /**
   * Adds to a counter without reading it, so it causes no conflict. Its bounds fail the call with `OUT_OF_RANGE`. It
   * has no result, and using one fails the call. To number records, get the counter and put the next number.
   */
  increment(key: Bytes, options?: Increment): void;
  /** Replaces a key's expiry. If the key does not exist, the call fails with `VERSION_MISMATCH`. */
  touch(key: Bytes, options: NewExpiry): void;
  /**
   * Adds a condition, such as `lock.check`. If it does not hold at the commit, the call fails without a rerun. It sees
   * the stored state, unless the function has put, deleted or incremented the key since its previous check.
   */
  check(check: TxnCheck): void;
}
