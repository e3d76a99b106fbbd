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

type Bounds = Pick<CountOptions, 'prefix' | 'gte' | 'gt' | 'lte' | 'lt'>;
type AsBytes = Pick<KeyScanOptions, 'as'>;
type Keys<More> = Bounds & Pick<KeyScanOptions, 'limit' | 'reverse' | 'keysOnly' | 'as'> & More;
type Entries<More> = Keys<More> & { readonly keysOnly?: false | undefined };
type Scan<Entry> = AsyncGenerator<Entry, void, undefined>;
type Found<Meta, Value> = (Meta & { readonly value: Value }) | undefined;

/** The client's reads, at one instant. A get returns `Meta`. All take `Options`, and scans also take `More`. */
interface Reads<Meta, Options, More> {
  get(key: Bytes, options?: Options & AsBytes): Promise<Found<Meta, Uint8Array>>;
  get<T = unknown, F extends Format = 'json'>(key: Bytes, options: As<Options, F>): Promise<Found<Meta, Decoded<F, T>>>;
  getString(key: Bytes, options?: Options): Promise<string | undefined>;
  getJson<T = unknown>(key: Bytes, options?: Options): Promise<T | undefined>;
  getMany(keys: readonly Bytes[], options?: Options & AsBytes): Promise<Found<Meta, Uint8Array>[]>;
  getMany<T = unknown, F extends Format = 'json'>(
    keys: readonly Bytes[],
    options: As<Options, F>,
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

/**
 * All keys at one instant. It ends with `close`, which `await using` calls, or a minute after its last read. Reads fail
 * with `COMPACTED` if the cluster has ended or lost it.
 */
export interface Snapshot
  extends Reads<Omit<GetResult, 'value'>, OperationOptions, Pick<KeyScanOptions, 'withExpiry'>>,
    AsyncDisposal {
  /** Lets the nodes free the snapshot's space. It is idempotent and never fails. */
  close(): Promise<void>;
}

type Expiry = Pick<PutOptions, 'ttlMs' | 'keepTtl'>;

/**
 * The argument of a `transact` function. Writes are buffered until the function returns. Gets see its puts, which have
 * no version yet, and its deletes. Scan and count a range before you write in it.
 */
export interface Transaction extends Reads<{ readonly version: Version | undefined }, unknown, unknown> {
  put(key: Bytes, value: Bytes, options?: Expiry): void;
  putJson(key: Bytes, value: unknown, options?: Expiry): void;
  delete(key: Bytes): void;
  /** Adds to a counter without reading it, so it causes no conflict. Its bounds fail the call with `OUT_OF_RANGE`. */
  increment(key: Bytes, options?: Increment): void;
  /** Replaces a key's expiry. If the key does not exist, the call fails with `VERSION_MISMATCH`. */
  touch(key: Bytes, options: Pick<TouchOptions, 'ttlMs'>): void;
  /** Adds a condition, such as `lock.check`. If it does not hold at the commit, the call fails without a rerun. */
  check(check: TxnCheck): void;
}
