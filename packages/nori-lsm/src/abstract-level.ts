// Entry point `nori-lsm/abstract-level`: a drop-in replacement for classic-level. Its helpers are in level-adapter/.

import {
  type AbstractBatchOperation,
  type AbstractBatchOptions,
  type AbstractChainedBatch,
  type AbstractChainedBatchPutOptions,
  type AbstractClearOptions,
  type AbstractDatabaseOptions,
  type AbstractDelOptions,
  type AbstractGetManyOptions,
  type AbstractGetOptions,
  type AbstractHasManyOptions,
  type AbstractHasOptions,
  type AbstractIterator,
  type AbstractIteratorOptions,
  type AbstractKeyIterator,
  type AbstractKeyIteratorOptions,
  AbstractLevel,
  type AbstractOpenOptions,
  type AbstractPutOptions,
  AbstractSnapshot,
  type AbstractValueIterator,
  type AbstractValueIteratorOptions,
} from 'abstract-level';
import { type Clock, systemClock } from 'nori-io';
import type { Bytes } from './base/bytes.js';
import type { LsmError } from './base/errors.js';
import { rangeOf } from './base/key-range.js';
import type { LsmOptions } from './base/options.js';
import type { Snapshot } from './base/read-types.js';
import type { BatchOperation, WriteOptions } from './base/write-types.js';
import { LevelChainedBatch } from './level-adapter/chained-batch.js';
import type { Format, Stored } from './level-adapter/encoding.js';
import { decode, keyOf, ownArgument, ownBytes, ownOperations, storedValueOf } from './level-adapter/encoding.js';
import {
  checkClear,
  checkOpen,
  checkPrefix,
  checkWrite,
  guardSublevel,
  writeRefusal,
} from './level-adapter/guarded-level.js';
import { asLevelSync, levelError, levelErrorOf } from './level-adapter/level-error.js';
import { LevelIterator, type LevelIteratorOptions, type LevelRange } from './level-adapter/level-iterator.js';
import { arePlainOptions, deletionOf, plainBatch, putOf } from './level-adapter/plain-batch.js';
import { Lsm } from './lsm.js';
import { STEPS_MAX } from './read/scan.js';

/** Added to the lock error when the caller passed `multithreading: true`. */
const ONE_THREAD =
  'NoriLevel does not support multithreading. Only one thread can write; other ' +
  'threads can open the database with readOnly: true.';
const NO_SETTINGS: NoriLevelWriteOptions = {};
/** Methods inherited from abstract-level. The wrappers check options, and copy arguments while it opens. */
const INHERITED = ['getMany', 'has', 'hasMany', 'iterator', 'keys', 'values'] as const;
/** LevelDB's lower limit for `maxOpenFiles`. */
const OPEN_FILES_MIN = 64;
/** Keys that `clear` deletes per batch. */
const CLEAR_KEYS = 1000;
/** `clear` writes a range tombstone for this many keys or more. Fewer are cheaper to delete one by one. */
const CLEAR_RANGE_KEYS = 64;
/** `clear` also writes a range tombstone if it has to skip this many deleted entries between two keys. */
const CLEAR_STEPS = 1000;

/** Options of classic-level that are accepted for compatibility and have no effect. */
export interface IgnoredOpenOptions {
  readonly cacheSize?: number | undefined;
  readonly writeBufferSize?: number | undefined;
  readonly blockSize?: number | undefined;
  readonly blockRestartInterval?: number | undefined;
  readonly maxFileSize?: number | undefined;
  /** Only one thread can open a database for writing. If true, the lock error of a second thread explains this. */
  readonly multithreading?: boolean | undefined;
}
/** Read options of classic-level that are accepted and have no effect. */
export interface IgnoredReadOptions {
  readonly fillCache?: boolean | undefined;
  /** For iterators. */
  readonly highWaterMarkBytes?: number | undefined;
}

/** Options of {@link NoriLevel.open}: those of abstract-level and those of nori-lsm. */
export interface NoriLevelOpenOptions
  extends AbstractOpenOptions,
    IgnoredOpenOptions,
    Omit<
      LsmOptions,
      | 'dir'
      | 'wal'
      | 'collectMarks'
      | 'onDurable'
      | 'createIfMissing'
      | 'errorIfExists'
      | 'compression'
      | 'maxOpenFiles'
    > {
  /** As {@link LsmOptions.compression}. Also accepts true for `lz4` and false for `none`. Default `none`. */
  readonly compression?: LsmOptions['compression'] | boolean | undefined;
  /** As {@link LsmOptions.maxOpenFiles}, but values below 64 are raised to 64, as in classic-level. */
  readonly maxOpenFiles?: number | undefined;
}

/** Options of the constructor: encodings, and those of {@link NoriLevel.open}. */
export interface NoriLevelOptions<K, V> extends AbstractDatabaseOptions<K, V>, Omit<NoriLevelOpenOptions, 'passive'> {}

/** Options of `put`, `del` and `batch`, in addition to the encodings. */
export interface NoriLevelWriteOptions {
  /**
   * If true, the write is acknowledged after an fdatasync. If false, once the operating system has it. Default: the
   * database's `durability`, which defaults to an fdatasync.
   */
  readonly sync?: boolean | undefined;
  /** Time to live of a `put`, in milliseconds. Default: no expiry. */
  readonly ttlMs?: number | undefined;
}

interface ReadForm {
  readonly keyEncoding: Format;
  readonly valueEncoding: Format;
  readonly snapshot?: LevelSnapshot | undefined;
}

interface PrivateOperation extends NoriLevelWriteOptions {
  readonly type: 'put' | 'del';
  readonly key: Stored;
  readonly value: Stored;
}

/** An operation of {@link NoriLevel.batch}. */
export type NoriLevelOperation<TDatabase, K, V> = AbstractBatchOperation<TDatabase, K, V> &
  Pick<NoriLevelWriteOptions, 'ttlMs'>;

/** The chained batch that {@link NoriLevel.batch} returns when called without arguments. */
export interface NoriLevelChainedBatch<TDatabase, KDefault, VDefault>
  extends AbstractChainedBatch<TDatabase, KDefault, VDefault> {
  put(key: KDefault, value: VDefault): this;
  put<K = KDefault, V = VDefault>(
    key: K,
    value: V,
    options: AbstractChainedBatchPutOptions<TDatabase, K, V> & Pick<NoriLevelWriteOptions, 'ttlMs'>,
  ): this;
}

// Widens the option types of inherited methods to accept the options of classic-level.
export interface NoriLevel<KDefault = string, VDefault = string> {
  getSync(key: KDefault): VDefault | undefined;
  getSync<K = KDefault, V = VDefault>(key: K, options: AbstractGetOptions<K, V> & IgnoredReadOptions): V | undefined;
  getMany(keys: KDefault[]): Promise<(VDefault | undefined)[]>;
  getMany<K = KDefault, V = VDefault>(
    keys: K[],
    options: AbstractGetManyOptions<K, V> & IgnoredReadOptions,
  ): Promise<(V | undefined)[]>;
  has(key: KDefault): Promise<boolean>;
  has<K = KDefault>(key: K, options: AbstractHasOptions<K> & IgnoredReadOptions): Promise<boolean>;
  hasMany(keys: KDefault[]): Promise<boolean[]>;
  hasMany<K = KDefault>(keys: K[], options: AbstractHasManyOptions<K> & IgnoredReadOptions): Promise<boolean[]>;
  iterator(): AbstractIterator<this, KDefault, VDefault>;
  iterator<K = KDefault, V = VDefault>(
    options: AbstractIteratorOptions<K, V> & IgnoredReadOptions,
  ): AbstractIterator<this, K, V>;
  keys(): AbstractKeyIterator<this, KDefault>;
  keys<K = KDefault>(options: AbstractKeyIteratorOptions<K> & IgnoredReadOptions): AbstractKeyIterator<this, K>;
  values(): AbstractValueIterator<this, KDefault, VDefault>;
  values<K = KDefault, V = VDefault>(
    options: AbstractValueIteratorOptions<K, V> & IgnoredReadOptions,
  ): AbstractValueIterator<this, K, V>;
}

/**
 * An abstract-level database stored in a directory, with keys in bytewise order. The README of nori-lsm describes its
 * guarantees, and the README of abstract-level its methods.
 */
// biome-ignore lint/suspicious/noUnsafeDeclarationMerging: the interface declares only inherited members
export class NoriLevel<KDefault = string, VDefault = string> extends AbstractLevel<Stored, KDefault, VDefault> {
  readonly #location: string;
  #lsm: Lsm | undefined;
  #clock: Clock = systemClock;
  readonly #writes = new SharedPromises();

  static {
    for (const name of INHERITED) {
      const inherited = AbstractLevel.prototype[name] as (...call: unknown[]) => unknown;
      const isIterator = name === 'iterator' || name === 'keys' || name === 'values';
      const value = function (this: NoriLevel, ...call: unknown[]): unknown {
        // An iterator attaches itself to the database before it reaches `_iterator`, and could then not be closed.
        if (isIterator) checkPrefix(call[0]);
        if (this.status === 'opening' && call.length > 0) call[0] = ownArgument(call[0]);
        return inherited.apply(this, call);
      };
      Object.defineProperty(NoriLevel.prototype, name, { value, writable: true, configurable: true });
    }
  }

  /** @param location the directory; created if missing */
  constructor(location: string, options?: NoriLevelOptions<KDefault, VDefault>) {
    if (typeof location !== 'string' || location === '') {
      throw new TypeError("The first argument 'location' must be a non-empty string");
    }
    super(
      {
        encodings: { buffer: true, utf8: true, view: true },
        has: true,
        getSync: true,
        createIfMissing: true,
        errorIfExists: true,
        explicitSnapshots: true,
        signals: { iterators: true },
        additionalMethods: { approximateSize: true, compactRange: true },
        // The types of abstract-level do not declare getSync in the manifest.
      } as object,
      options,
    );
    this.#location = location;
  }

  /** The directory, as passed to the constructor. */
  get location(): string {
    return this.#location;
  }

  /**
   * The underlying store, for methods that abstract-level lacks, such as `stats`, `verify` and `checkpoint`. Throws
   * unless the database is open.
   */
  get lsm(): Lsm {
    if (this.#lsm === undefined) throw levelError('LEVEL_DATABASE_NOT_OPEN', 'The database is not open');
    return this.#lsm;
  }

  // These overrides add nori-lsm's options to the types.

  override open(options?: NoriLevelOpenOptions): Promise<void> {
    return options === undefined ? super.open() : super.open(options);
  }

  override put(key: KDefault, value: VDefault): Promise<void>;
  override put<K = KDefault, V = VDefault>(
    key: K,
    value: V,
    options: AbstractPutOptions<K, V> & NoriLevelWriteOptions,
  ): Promise<void>;
  override put(...call: unknown[]): Promise<void> {
    const done = writeRefusal(call[2], this) ?? this.#plainPut(call[0], call[1], call[2]);
    return done ?? super.put(...(this.#kept(call) as Parameters<AbstractLevel<Stored, KDefault, VDefault>['put']>));
  }

  override del(key: KDefault): Promise<void>;
  override del<K = KDefault>(
    key: K,
    options: AbstractDelOptions<K> & Omit<NoriLevelWriteOptions, 'ttlMs'>,
  ): Promise<void>;
  override del(...call: unknown[]): Promise<void> {
    return (
      writeRefusal(call[1], this) ??
      super.del(...(this.#kept(call) as Parameters<AbstractLevel<Stored, KDefault, VDefault>['del']>))
    );
  }

  /** As in abstract-level. While reads block, it skips the inner promise, which costs as much as a cached read. */
  override get(key: KDefault): Promise<VDefault | undefined>;
  override get<K = KDefault, V = VDefault>(
    key: K,
    options: AbstractGetOptions<K, V> & IgnoredReadOptions,
  ): Promise<V | undefined>;
  override async get(key: KDefault, options?: AbstractGetOptions<KDefault, VDefault>): Promise<never> {
    const given = options as AbstractGetOptions<KDefault, VDefault>;
    if (this.status !== 'open') return super.get(ownBytes(key), given) as never;
    return (this.lsm.readsAreAsync ? super.get(key, given) : super.getSync(key, given)) as never;
  }

  override batch(operations: NoriLevelOperation<typeof this, KDefault, VDefault>[]): Promise<void>;
  override batch<K = KDefault, V = VDefault>(
    operations: NoriLevelOperation<typeof this, K, V>[],
    options: AbstractBatchOptions<K, V> & NoriLevelWriteOptions,
  ): Promise<void>;
  override batch(): NoriLevelChainedBatch<typeof this, KDefault, VDefault>;
  override batch(...call: unknown[]): never {
    if (this.status === 'opening' && call.length > 0) call[0] = ownOperations(call[0]);
    return (this.#plainBatch(call[0], call[1]) ?? super.batch(...(call as []))) as never;
  }

  /** As in abstract-level, which would encode an undefined bound as text. */
  override clear(): Promise<void>;
  override clear<K = KDefault>(options: AbstractClearOptions<K>): Promise<void>;
  override async clear(options: AbstractClearOptions<KDefault> = {}): Promise<void> {
    checkClear(this, options);
    return super.clear(this.status === 'opening' ? (ownArgument(options) as typeof options) : options);
  }

  /** @internal */
  _sublevel(...call: unknown[]): unknown {
    const { _sublevel: create } = AbstractLevel.prototype as unknown as { _sublevel(...call: unknown[]): NoriLevel };
    return guardSublevel(create.apply(this, call));
  }

  /** Copies byte arguments if the call will be deferred until the database is open. */
  #kept(call: unknown[]): unknown[] {
    return this.status === 'opening' ? call.map(ownBytes) : call;
  }

  /** Fast path: writes a plain batch directly. Returns undefined if abstract-level must handle the call. */
  #plainBatch(operations: unknown, options: unknown): Promise<void> | undefined {
    const settings = this.#plainSettings(options);
    if (settings === undefined || !Array.isArray(operations) || operations.length === 0) return undefined;
    try {
      checkWrite(settings);
      const batch = plainBatch(operations, this.keyEncoding(), this.valueEncoding());
      return batch && this.#writes.of(this.lsm.batch(batch, writeOptions(settings)));
    } catch {
      // An encoding threw, or an option was refused. Fall back to abstract-level, which reports the error in its usual form.
      return undefined;
    }
  }

  /** The fast path of `put`; see `#plainBatch`. */
  #plainPut(key: unknown, value: unknown, options: unknown): Promise<void> | undefined {
    const settings = this.#plainSettings(options);
    if (settings === undefined || key == null || value == null) return undefined;
    try {
      checkWrite(settings);
      const itsKey = this.keyEncoding().encode(key as KDefault);
      const itsValue = this.valueEncoding().encode(value as VDefault);
      return this.#writes.of(this.lsm.put(keyOf(itsKey), storedValueOf(itsValue), writeOptions(settings)));
    } catch {
      return undefined;
    }
  }

  /** Returns the write options, or undefined if the write cannot take the fast path. */
  #plainSettings(options: unknown): NoriLevelWriteOptions | undefined {
    if (!this.#isPlain) return undefined;
    if (typeof options !== 'object' || options === null) return NO_SETTINGS;
    return arePlainOptions(options) ? options : undefined;
  }

  get #hasPrewriteHook(): boolean {
    return (this.hooks.prewrite as unknown as { readonly noop?: boolean }).noop !== true;
  }

  /** True if the database is open and no hook or listener observes writes. */
  get #isPlain(): boolean {
    return !this.#hasPrewriteHook && this.status === 'open' && this.listenerCount('write') === 0;
  }

  /** Estimates the bytes that the keys from `start` to before `end` take. As in classic-level, recent writes may be missing. */
  async approximateSize<K = KDefault>(
    start: K,
    end: K,
    options?: Pick<AbstractClearOptions<K>, 'keyEncoding'>,
  ): Promise<number> {
    if (this.status === 'opening') return this.deferAsync(() => this.approximateSize(start, end, options));
    const encoding = this.keyEncoding(options?.keyEncoding as 'utf8');
    const [gte, lt] = [start, end].map((bound) => keyOf(encoding.encode(bound as string)));
    return asLevelSync(() => this.lsm.approximateSize({ gte, lt }));
  }

  /**
   * Compacts everything into the last level, which frees the space of deleted and expired entries. The range is
   * accepted for compatibility with classic-level and ignored.
   */
  async compactRange(_start: unknown, _end: unknown, _options?: object): Promise<void> {
    if (this.status === 'opening') return this.deferAsync(() => this.compactRange(_start, _end));
    return asLevel(() => this.lsm.compact());
  }

  /** @internal */
  async _open(options: NoriLevelOpenOptions & Record<string, unknown>): Promise<void> {
    const { passive: _passive, compression, maxOpenFiles, multithreading, ...rest } = options;
    this.#clock = options.clock ?? systemClock;
    const own = { ...compressionOption(compression), ...openFilesOption(maxOpenFiles) };
    try {
      checkOpen(rest);
      this.#lsm = await Lsm.openChecked({ ...(rest as object), dir: this.#location, ...own });
    } catch (error) {
      if (multithreading !== true || (error as LsmError).code !== 'LSM_LOCKED') throw levelErrorOf(error);
      throw levelError('LEVEL_LOCKED', `${ONE_THREAD} ${(error as LsmError).message}`, error);
    }
  }

  /** @internal */
  async _close(): Promise<void> {
    const lsm = this.#lsm;
    // The store is closed even if close() fails, so a second close() succeeds.
    this.#lsm = undefined;
    if (lsm !== undefined) await asLevel(() => lsm.close());
  }

  /** @internal */
  async _get(key: Stored, options: ReadForm): Promise<Stored | undefined> {
    const { valueEncoding, snapshot } = options;
    const value = await asLevel(() => this.lsm.get(keyOf(key), readOptions(snapshot)));
    return value === undefined ? undefined : decode(value, valueEncoding);
  }

  /** @internal */
  _getSync(key: Stored, options: ReadForm): Stored | undefined {
    const { valueEncoding, snapshot } = options;
    let value: Uint8Array | undefined;
    try {
      value = this.lsm.getSync(keyOf(key), readOptions(snapshot));
    } catch (error) {
      throw levelErrorOf(error);
    }
    return value === undefined ? undefined : decode(value, valueEncoding);
  }

  /** @internal */
  async _getMany(keys: readonly Stored[], options: ReadForm): Promise<(Stored | undefined)[]> {
    const { valueEncoding, snapshot } = options;
    const values: (Stored | undefined)[] = await asLevel(() =>
      this.lsm.getMany(keys.map(keyOf), readOptions(snapshot)),
    );
    for (let i = 0; i < values.length; i++) {
      const value = values[i];
      if (value !== undefined) values[i] = decode(value as Uint8Array, valueEncoding);
    }
    return values;
  }

  /** @internal */
  async _has(key: Stored, options: ReadForm): Promise<boolean> {
    const { snapshot } = options;
    const found = asLevelSync(() => this.lsm.readEntry(keyOf(key), readOptions(snapshot)));
    return (found instanceof Promise ? await asLevel(() => found) : found) !== undefined;
  }

  /** @internal */
  async _hasMany(keys: readonly Stored[], options: ReadForm): Promise<boolean[]> {
    const { snapshot } = options;
    // abstract-level holds the snapshot only until this method returns, unlike in its other reads.
    snapshot?.ref();
    try {
      const values = await asLevel(() => this.lsm.getMany(keys.map(keyOf), readOptions(snapshot)));
      return values.map((value) => value !== undefined);
    } finally {
      snapshot?.unref();
    }
  }

  /** @internal */
  _put(key: Stored, value: Stored, options: NoriLevelWriteOptions): Promise<void> {
    checkWrite(options);
    return this.#writes.of(this.lsm.put(keyOf(key), storedValueOf(value), writeOptions(options)));
  }

  /** @internal */
  _del(key: Stored, options: NoriLevelWriteOptions): Promise<void> {
    checkWrite(options);
    return this.#writes.of(this.lsm.delete(keyOf(key), writeOptions(options)));
  }

  /** @internal */
  _batch(operations: readonly PrivateOperation[], options: NoriLevelWriteOptions): Promise<void> {
    checkWrite(options);
    operations.forEach(checkWrite);
    const batch = operations.map(
      ({ type, key, value, ttlMs }): BatchOperation => (type === 'del' ? deletionOf(key) : putOf(key, value, ttlMs)),
    );
    return this.#writes.of(this.lsm.batch(batch, writeOptions(options)));
  }

  /** @internal */
  _chainedBatch(): LevelChainedBatch<this, KDefault, VDefault, NoriLevelWriteOptions> {
    return new LevelChainedBatch(this, (operations, options: NoriLevelWriteOptions) =>
      this.#writes.of(this.lsm.batch(operations, writeOptions(options))),
    );
  }

  /** @internal */
  async _clear(options: LevelRange & { readonly limit: number; readonly snapshot?: LevelSnapshot }): Promise<void> {
    await asLevel(async () => {
      const { snapshot, reverse } = options;
      const limit = Math.max(options.limit, -1);
      const { lower, upper } = rangeOf(rangeOptions(options));
      const range = { gte: lower, ...(upper && { lt: upper }) };
      if (limit < 0 && snapshot == null && this.#holdsMany(options)) return this.lsm.deleteRange(range);
      let batch: BatchOperation[] = [];
      for await (const [key] of this.lsm.scan({ ...range, ...readOptions(snapshot), limit, reverse })) {
        batch.push({ type: 'delete', key });
        if (batch.length < CLEAR_KEYS) continue;
        await this.lsm.batch(batch);
        batch = [];
      }
      if (batch.length > 0) await this.lsm.batch(batch);
    });
  }

  /**
   * True if the range has many keys, or so many deleted entries that a range delete is cheaper than finding the keys.
   */
  #holdsMany(options: LevelRange): boolean {
    const cursor = this.lsm.openCursor({ ...rangeOptions(options), stepsMax: CLEAR_STEPS });
    try {
      let keys = 0;
      for (; cursor.valid && keys < CLEAR_RANGE_KEYS; cursor.next()) keys++;
      return keys === CLEAR_RANGE_KEYS || cursor.isUnderWay;
    } finally {
      cursor.close();
    }
  }

  /** @internal */
  _iterator(
    options: LevelIteratorOptions & { readonly snapshot?: LevelSnapshot },
  ): LevelIterator<this, KDefault, VDefault> {
    // Open the cursor first. An iterator attaches itself to the database when constructed, so a later failure would
    // leak it.
    const range = rangeOptions(options);
    const how = {
      ...range,
      ...readOptions(options.snapshot),
      unpositioned: true,
      stepsMax: STEPS_MAX,
      asyncReads: true,
    };
    const cursor = asLevelSync(() => (options.values ? this.lsm.openCursor(how) : this.lsm.openKeyCursor(how)));
    return new LevelIterator(this, { cursor, range: rangeOf(range), clock: this.#clock }, options);
  }

  /** @internal */
  _snapshot(options: object): LevelSnapshot {
    return new LevelSnapshot(this.lsm.snapshot(), options);
  }
}

/** An explicit snapshot. */
class LevelSnapshot extends AbstractSnapshot {
  readonly at: Snapshot;
  isClosed = false;

  constructor(at: Snapshot, options: object) {
    // The types of abstract-level do not declare the constructor's options.
    super(...([options] as unknown as []));
    this.at = at;
  }

  /** @internal */
  async _close(): Promise<void> {
    this.isClosed = true;
    this.at.close();
  }
}

/** Picks the bounds and the direction. abstract-level specifies that `gte` overrides `gt`, and `lte` overrides `lt`. */
const rangeOptions = ({ gte, gt, lte, lt, reverse }: LevelRange): LevelRange => ({
  gte: boundOf(gte),
  gt: gte === undefined ? boundOf(gt) : undefined,
  lte: boundOf(lte),
  lt: lte === undefined ? boundOf(lt) : undefined,
  reverse,
});

const boundOf = (bound: Bytes | undefined): Bytes | undefined => bound && keyOf(bound);

const compressionOption = (chosen: NoriLevelOpenOptions['compression']): Pick<LsmOptions, 'compression'> => {
  if (chosen === undefined) return {};
  return { compression: typeof chosen === 'boolean' ? (chosen ? 'lz4' : 'none') : chosen };
};

const openFilesOption = (max: unknown): Pick<LsmOptions, 'maxOpenFiles'> => {
  if (typeof max !== 'number' || Number.isNaN(max)) return {};
  return { maxOpenFiles: Math.min(Math.max(Math.trunc(max), OPEN_FILES_MIN), Number.MAX_SAFE_INTEGER) };
};

/** An iterator can be created with a closed snapshot. abstract-level rejects its reads. */
const readOptions = (snapshot: LevelSnapshot | null | undefined): { readonly snapshot: Snapshot } | undefined =>
  snapshot == null || snapshot.isClosed ? undefined : { snapshot: snapshot.at };

const writeOptions = ({ sync, ttlMs }: NoriLevelWriteOptions): WriteOptions | undefined => {
  if (sync === undefined && ttlMs === undefined) return undefined;
  return {
    ...(sync === undefined ? {} : { durability: sync ? 'batch' : 'os' }),
    ...(ttlMs === undefined ? {} : { ttlMs }),
  };
};

/**
 * Translates the errors of write promises. Writes of one group share a promise, so they share the translated one too.
 */
class SharedPromises {
  #given: Promise<void> | undefined;
  #made: Promise<void> = Promise.resolve();

  of(given: Promise<void>): Promise<void> {
    if (given !== this.#given) {
      this.#given = given;
      this.#made = given.catch((thrown) => {
        throw levelErrorOf(thrown);
      });
    }
    return this.#made;
  }
}

const asLevel = async <T>(work: () => Promise<T>): Promise<T> => {
  try {
    return await work();
  } catch (error) {
    throw levelErrorOf(error);
  }
};
