// The objects of `snapshot` and `transact`. See docs/snapshots.md and docs/transactions.md.
import type { AsyncDisposal } from './lock-types.js';
import type { Increment, TouchOptions, TxnCheck } from './txn-types.js';
import type {
  As,
  Bytes,
  CountOptions,
  Decoded,
  Format,
  GetResult,
  KeyScanOptions,
  OperationOptions,
  Page,
  Paged,
  PutOptions,
  ScanEntry,
  ScanKey,
  Version,
} from './types.js';

/** @inline */
type Bounds = Pick<CountOptions, 'prefix' | 'gte' | 'gt' | 'lte' | 'lt'>;
/** @inline */
type AsBytes = Pick<KeyScanOptions, 'as'>;
/** @inline */
type Keys<More> = Bounds & Pick<KeyScanOptions, 'limit' | 'reverse' | 'keysOnly' | 'as'> & More;
/** @inline */
type Entries<More> = Keys<More> & { readonly keysOnly?: false | undefined };
type Scan<Entry> = AsyncGenerator<Entry, void, undefined>;
/** @inline */
type Found<Meta, Value> = (Meta & { readonly value: Value }) | undefined;

/** The client's reads, at one instant. A get returns `Meta`. All take `Options`, scans also `More`, and gets `Get`. */
interface Reads<Meta, Options, More, Get = Options> {
  get(key: Bytes, options?: Get & AsBytes): Promise<Found<Meta, Uint8Array>>;
  get<T = unknown, F extends Format = 'json'>(key: Bytes, options: As<Get, F>): Promise<Found<Meta, Decoded<F, T>>>;
  getString(key: Bytes, options?: Options): Promise<string | undefined>;
  getJson<T = unknown>(key: Bytes, options?: Options): Promise<T | undefined>;
  getMany(keys: readonly Bytes[], options?: Get & AsBytes): Promise<Found<Meta, Uint8Array>[]>;
  getMany<T = unknown, F extends Format = 'json'>(
    keys: readonly Bytes[],
    options: As<Get, F>,
  ): Promise<Found<Meta, Decoded<F, T>>[]>;
  scan(options?: Entries<Options & More>): Scan<ScanEntry>;
  scan(options: Keys<Options & More>): Scan<ScanKey>;
  scan<T = unknown, F extends Format = 'json'>(
    options: As<Entries<Options & More>, F>,
  ): Scan<ScanEntry<Decoded<F, T>, string>>;
  scan(options: As<Keys<Options & More>>): Scan<ScanKey<string>>;
  page(options?: Paged<Entries<Options & More>>): Promise<Page>;
  page(options: Paged<Keys<Options & More>>): Promise<Page<ScanKey>>;
  page<T = unknown, F extends Format = 'json'>(
    options: Paged<As<Entries<Options & More>, F>>,
  ): Promise<Page<ScanEntry<Decoded<F, T>, string>>>;
  page(options: Paged<As<Keys<Options & More>>>): Promise<Page<ScanKey<string>>>;
  count(options?: Bounds & Options): Promise<number>;
}

/** Options of `snapshot`. The deadline and the signal apply only to opening it. */
export interface SnapshotOptions extends OperationOptions {
  /**
   * Limits the snapshot to the keys with this prefix. Other reads fail with `INVALID_ARGUMENT`. With a whole hash tag
   * in it, the snapshot needs only that tag's Raft group.
   */
  readonly prefix?: Bytes | undefined;
}

/**
 * All keys, or those with a prefix, at one instant. It ends with `close`, which `await using` calls, or a minute after
 * its last read. Reads fail with `COMPACTED` if the cluster has ended or lost it.
 */
export interface Snapshot
  extends Reads<Omit<GetResult, 'value'>, OperationOptions, Pick<KeyScanOptions, 'withExpiry'>>,
    AsyncDisposal {
  /** Lets the nodes free the snapshot's space. It is idempotent and never fails. */
  close(): Promise<void>;
}

/** @inline */
type Expiry = Pick<PutOptions, 'ttlMs' | 'keepTtl'>;

/** Options of `transact`. The deadline covers all runs of the function. */
export interface TransactOptions extends OperationOptions {
  /** How often the function may run before the call fails with `CONFLICT`. Default: unlimited. */
  readonly maxAttempts?: number | undefined;
  readonly withVersions?: false | undefined;
}

/** Makes `transact` resolve to a {@link Committed}. */
export interface VersionedTransactOptions extends Omit<TransactOptions, 'withVersions'> {
  readonly withVersions: true;
}

/** The result of a `transact` function, with the versions that its commit wrote. */
export interface Committed<Result> {
  readonly result: Result;
  /** The version of the key's write, as `txn` reports it. Undefined if the function did not write the key. */
  versionOf(key: Bytes): Version | undefined;
}

/** @inline */
type WithExpiry = Pick<KeyScanOptions, 'withExpiry'>;
/**
 * `expiresAtMs` is present only with `withExpiry`, for a key that expires.
 * @inline
 */
type TxMeta = Pick<GetResult, 'expiresAtMs'> & { readonly version: Version | undefined };

/**
 * The argument of a `transact` function. Writes are buffered until the function returns. A read sees the puts and
 * deletes that were made before it began. Such a put has no version yet: a get returns undefined for it, and a scan
 * 0.0. Parallel branches of one function share these writes, and are not isolated from each other.
 */
export interface Transaction extends Reads<TxMeta, unknown, WithExpiry, WithExpiry> {
  put(key: Bytes, value: Bytes, options?: Expiry): void;
  putJson<T = unknown>(key: Bytes, value: T, options?: Expiry): void;
  delete(key: Bytes): void;
  /** Adds to a counter without reading it, so it causes no conflict. Its bounds fail the call with `OUT_OF_RANGE`. */
  increment(key: Bytes, options?: Increment): void;
  /** Replaces a key's expiry. If the key does not exist, the call fails with `VERSION_MISMATCH`. */
  touch(key: Bytes, options: Pick<TouchOptions, 'ttlMs'>): void;
  /** Adds a condition, such as `lock.check`. If it does not hold at the commit, the call fails without a rerun. */
  check(check: TxnCheck): void;
}
