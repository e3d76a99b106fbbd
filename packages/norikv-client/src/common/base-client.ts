import {
  CLIENT_READS,
  checkCall,
  DELETE_PREFIX,
  DELETE_RANGE,
  GET_MANY,
  LIVE_MAP,
  LOCK,
  NO_OPTIONS,
  SNAPSHOT,
  TRANSACT,
  UPDATE,
  WATCH,
} from './call-options.js';
import { checkFlag, checkSignal, checkTimeout, toConsistency, toMaxStaleness, toTxnConsistency } from './checks.js';
import type { ClientScope } from './client-scope.js';
import { checkDeletePrefix, checkDeleteRange, deleteKeys } from './delete-prefix.js';
import { invalidArgument } from './errors.js';
import type { FunctionGuard } from './function-guard.js';
import { getAtOneInstant } from './get-many.js';
import { InstantPages } from './instant-pages.js';
import { type LiveMap, type LiveMapOptions, WatchedMap } from './live-map.js';
import { LockAcquisition } from './lock.js';
import type { LockSession } from './lock-session.js';
import type { Lock, LockOptions } from './lock-types.js';
import { checkBounds, checkPrefix } from './range-checks.js';
import { type AnyScan, type AnyScanOptions, RangeReader } from './range-reader.js';
import type { RecipeClient } from './recipe-client.js';
import type { RowBuilders } from './rows.js';
import { type ScanRange, type ScanSource, scanRange } from './scan-pages.js';
import { SnapshotReader, SnapshotView } from './snapshot.js';
import { runTransact } from './transact.js';
import type { Transactions } from './transactions.js';
import type {
  Counter,
  ExpiryIncrementOptions,
  IncrementOptions,
  TouchOptions,
  Txn,
  TxnResult,
  TxnWrite,
} from './txn-types.js';
import type {
  ActionUpdater,
  AnyFormat,
  As,
  Bytes,
  CountOptions,
  CurrentReadOptions,
  Decoded,
  DeleteOptions,
  DeletePrefixOptions,
  DeleteRangeOptions,
  DeleteResult,
  Format,
  GetManyOptions,
  GetOptions,
  GetResult,
  JsonResult,
  JsonUpdater,
  KeyScanOptions,
  OperationOptions,
  Page,
  Paged,
  PutOptions,
  PutResult,
  ScanEntry,
  ScanKey,
  ScanOptions,
  UpdateOptions,
  Updater,
} from './types.js';
import { jsonUpdater, runUpdate, type UpdateHost } from './update.js';
import { decodeValue, encodeJson, namingKeys, toFormat } from './values.js';
import type { ViewHost } from './view-reader.js';
import type {
  Committed,
  Snapshot,
  SnapshotOptions,
  Transaction,
  TransactOptions,
  VersionedTransactOptions,
} from './view-types.js';
import type { Change, Watch, WatchOptions } from './watch-types.js';

/** @inline */
type Work<Result> = (tx: Transaction) => Result | PromiseLike<Result>;

const STALE = toConsistency('stale');

/** Whether a read of several keys shows one instant. @throws NoriError `INVALID_ARGUMENT` */
const showsOneInstant = (snapshot: boolean | undefined, consistency: number): boolean => {
  if (snapshot === undefined) return consistency !== STALE;
  if (checkFlag('snapshot', snapshot) && consistency === STALE)
    throw invalidArgument('A snapshot is never stale; omit consistency');
  return snapshot;
};

/** What the shared methods need from the transport of a client. */
interface ClientBackend {
  readonly scope: ClientScope;
  readonly rows: RowBuilders;
  readonly transactions: Transactions;
  readonly locks: LockSession;
  readonly watch: RecipeClient['watch'];
  /** Checks the options, and reads the key as bytes. */
  get(key: Bytes, options: AnyFormat<GetOptions>, extra: unknown): Promise<GetResult | undefined>;
  /** @throws NoriError `RESOURCE_EXHAUSTED` if that many gets would not fit in the queue */
  checkRoom(count: number): void;
  /** The active trace context. */
  traceparent(): string;
  /** Returns the operations for one update. They all join the trace that is active at this call. */
  updateHost(): UpdateHost;
  /** The same for the pages of one scan. `timeoutMs` defaults to the client's. */
  scanSource(range: ScanRange, timeoutMs: number | undefined, traceparent?: string): ScanSource;
}

/**
 * The methods that the Node.js and web clients have in common.
 *
 * Overloaded methods repeat their plain form, because an argument of type `any` selects the first overload, and
 * `ReturnType` the last.
 */
export abstract class BaseClient {
  readonly #backend: ClientBackend;
  readonly #guard: FunctionGuard;
  readonly #recipes: RecipeClient;
  readonly #transactions: Transactions;
  readonly #ranges: RangeReader;

  protected constructor(backend: ClientBackend) {
    this.#backend = backend;
    this.#guard = backend.scope.guard;
    this.#transactions = backend.transactions;
    this.#ranges = new RangeReader(backend.rows, backend.scope.clock, CLIENT_READS, (range, options) =>
      this.#scanSource(range, options),
    );
    this.#recipes = {
      scope: backend.scope,
      delete: (...args) => this.outside(() => this.delete(...args)),
      locks: backend.locks,
      watch: backend.watch,
    };
  }

  /**
   * Writes a value and resolves to its version.
   *
   * @throws NoriError `ALREADY_EXISTS` or `VERSION_MISMATCH` if the condition fails, `OUTCOME_UNKNOWN` if the write may
   *   or may not have been applied
   */
  abstract put(key: Bytes, value: Bytes, options?: PutOptions, extra?: never): Promise<PutResult>;

  /**
   * Like {@link put}, but stores the value as JSON.
   *
   * @throws NoriError `INVALID_ARGUMENT` if any part of the value would be lost, such as NaN, a Map or a promise
   */
  async putJson<T>(key: Bytes, value: T, options?: PutOptions, extra?: never): Promise<PutResult> {
    return this.put(key, encodeJson(key, value), options, extra);
  }

  /** Reads a value, or undefined if the key does not exist. The client caches nothing. */
  get(key: Bytes, options?: GetOptions, extra?: never): Promise<GetResult | undefined>;
  /** With `as`, the value is parsed JSON or a string. An invalid one is `INVALID_ARGUMENT`. */
  get<T = unknown, F extends Format = 'json'>(
    key: Bytes,
    options: As<GetOptions, F>,
    extra?: never,
  ): Promise<GetResult<Decoded<F, T>> | undefined>;
  get(key: Bytes, options?: GetOptions, extra?: never): Promise<GetResult | undefined>;
  get(key: Bytes, options: AnyFormat<GetOptions> = NO_OPTIONS, extra?: never): Promise<unknown> {
    return options?.as === undefined ? this.#get(key, options, extra) : this.#getAs(key, options, extra);
  }

  #get(key: Bytes, options: AnyFormat<GetOptions>, extra: unknown): Promise<GetResult | undefined> {
    return this.#guard.rejection() ?? this.#backend.get(key, options, extra);
  }

  async #getAs(key: Bytes, options: AnyFormat<GetOptions>, extra: unknown): Promise<unknown> {
    const format = toFormat(options.as);
    const found = await this.#get(key, options, extra);
    return found && { ...found, value: decodeValue(key, found.value, format) };
  }

  /**
   * Reads many values at one instant, in the order of `keys`. With `snapshot: false` or a stale level, each key is read
   * separately, and the first failure rejects the call.
   */
  getMany(keys: readonly Bytes[], options?: GetManyOptions, extra?: never): Promise<(GetResult | undefined)[]>;
  /** With `as`, the values are parsed JSON or strings. An invalid one is `INVALID_ARGUMENT`. */
  getMany<T = unknown, F extends Format = 'json'>(
    keys: readonly Bytes[],
    options: As<GetManyOptions, F>,
    extra?: never,
  ): Promise<(GetResult<Decoded<F, T>> | undefined)[]>;
  getMany(keys: readonly Bytes[], options?: GetManyOptions, extra?: never): Promise<(GetResult | undefined)[]>;
  async getMany(
    keys: readonly Bytes[],
    options: AnyFormat<GetManyOptions> = NO_OPTIONS,
    extra?: never,
  ): Promise<unknown> {
    this.#guard.check();
    if (!Array.isArray(keys)) throw invalidArgument('getMany takes an array of keys');
    const { snapshot, consistency, maxStalenessMs, as, timeoutMs, signal } = checkCall(options, GET_MANY, extra);
    const format = toFormat(as);
    const each = { consistency, maxStalenessMs, as, timeoutMs, signal };
    this.#backend.checkRoom(keys.length);
    if (!showsOneInstant(snapshot, toConsistency(consistency)) || keys.length <= 1)
      return Promise.all(Array.from(keys, (key: Bytes) => this.get(key, each as GetOptions)));
    // Refuses a bound on a read that is not stale.
    toMaxStaleness(each);
    const copies = Array.from(keys, (key: Bytes) => this.#backend.rows.toKey(key));
    const entries = await getAtOneInstant(this.#viewHost(), copies, each as CurrentReadOptions);
    return entries.map((entry, at) =>
      entry && format ? { ...entry, value: decodeValue(copies[at]!, entry.value, format) } : entry,
    );
  }

  /**
   * Reads a value as a string, or undefined if the key does not exist.
   *
   * @throws NoriError `INVALID_ARGUMENT` if the value is not valid UTF-8
   */
  async getString(key: Bytes, options: GetOptions = NO_OPTIONS, extra?: never): Promise<string | undefined> {
    const found = await this.#get(key, options, extra);
    return found === undefined ? undefined : (decodeValue(key, found.value, 'text') as string);
  }

  /**
   * Reads a value and parses it as JSON, or undefined if the key does not exist.
   *
   * @throws NoriError `INVALID_ARGUMENT` if the value is not valid JSON
   */
  async getJson<T = unknown>(key: Bytes, options: GetOptions = NO_OPTIONS, extra?: never): Promise<T | undefined> {
    const found = await this.#get(key, options, extra);
    return found === undefined ? undefined : (decodeValue(key, found.value, 'json') as T);
  }

  /**
   * Deletes a key. A missing key is not an error: `deleted` is false.
   *
   * @throws NoriError `VERSION_MISMATCH` or `OUTCOME_UNKNOWN`, as for {@link put}
   */
  abstract delete(key: Bytes, options?: DeleteOptions, extra?: never): Promise<DeleteResult>;

  /**
   * Replaces a value with the result of `updater`, atomically, and resolves to the stored entry. `updater` receives
   * undefined for an absent key, and runs again if another write came first. If it throws, nothing is written. The key
   * keeps its TTL, unless an option sets one. `updater` cannot call this client, except through {@link outside}.
   *
   * @throws NoriError `DEADLINE_EXCEEDED` if the update was not applied in time, `OUTCOME_UNKNOWN` as for {@link put}
   */
  update(key: Bytes, updater: Updater, options?: UpdateOptions, extra?: never): Promise<GetResult>;
  /** `updater` may also return `DELETE` or `KEEP`. The result is undefined if the key is then absent. */
  update(
    key: Bytes,
    updater: ActionUpdater<GetResult, Bytes>,
    options?: UpdateOptions,
    extra?: never,
  ): Promise<GetResult | undefined>;
  update(key: Bytes, updater: Updater, options?: UpdateOptions, extra?: never): Promise<GetResult>;
  async update(
    key: Bytes,
    updater: ActionUpdater<GetResult, Bytes>,
    options: UpdateOptions = NO_OPTIONS,
    extra?: never,
  ): Promise<GetResult | undefined> {
    this.#guard.check();
    return runUpdate(this.#backend.scope, this.#backend.updateHost(), key, updater, checkCall(options, UPDATE, extra));
  }

  /** Like {@link update}, for a value that is stored as JSON. `updater` receives and returns the parsed value. */
  updateJson<T = unknown>(
    key: Bytes,
    updater: JsonUpdater<T>,
    options?: UpdateOptions,
    extra?: never,
  ): Promise<JsonResult<T>>;
  /** `updater` may also return `DELETE` or `KEEP`. The result is undefined if the key is then absent. */
  updateJson<T = unknown>(
    key: Bytes,
    updater: ActionUpdater<T, T>,
    options?: UpdateOptions,
    extra?: never,
  ): Promise<JsonResult<T> | undefined>;
  updateJson<T = unknown>(
    key: Bytes,
    updater: JsonUpdater<T>,
    options?: UpdateOptions,
    extra?: never,
  ): Promise<JsonResult<T>>;
  async updateJson<T>(
    key: Bytes,
    updater: ActionUpdater<T, T>,
    options?: UpdateOptions,
    extra?: never,
  ): Promise<unknown> {
    const entry = await this.update(key, jsonUpdater(key, updater), options, extra);
    return entry && { value: decodeValue(key, entry.value, 'json'), version: entry.version };
  }

  /**
   * Runs `work` as one strictly serializable transaction, and resolves to its result. `work` runs again if something
   * that it has read changes before the commit, so it should have no other effects. If it throws, nothing is written.
   * `work` must use `tx`: a call of this client fails with `INVALID_ARGUMENT`, except through {@link outside}.
   *
   * @throws NoriError `DEADLINE_EXCEEDED` if it did not commit in time, `VERSION_MISMATCH` or `ALREADY_EXISTS` if a
   *   `tx.check` fails, `CONFLICT` after `maxAttempts` runs, `OUTCOME_UNKNOWN` as for {@link put}
   */
  transact<Result>(work: Work<Result>, options?: TransactOptions, extra?: never): Promise<Result>;
  /** With `withVersions: true`, resolves to the result and the versions that the commit wrote. */
  transact<Result>(work: Work<Result>, options: VersionedTransactOptions, extra?: never): Promise<Committed<Result>>;
  transact<Result>(work: Work<Result>, options?: TransactOptions, extra?: never): Promise<Result>;
  async transact<Result>(
    work: Work<Result>,
    options: TransactOptions | VersionedTransactOptions = NO_OPTIONS,
    extra?: never,
  ): Promise<unknown> {
    this.#guard.check();
    const checked = checkCall(options, TRANSACT, extra);
    const host = this.#viewHost(toTxnConsistency(checked.consistency));
    const withVersions = checkFlag('withVersions', checked.withVersions);
    const committed = await runTransact(host, work, checked);
    return withVersions ? committed : committed.result;
  }

  /**
   * Calls `work` and returns its result. Inside the function of `transact` or `update`, this lets `work` call the
   * client. Those calls are no part of the transaction: the commit does not check their reads, and their writes are
   * applied at once, again in each run, and despite a rollback.
   */
  outside<Result>(work: () => Result, extra?: never): Result {
    if (typeof work === 'function' && extra === undefined) return this.#guard.outside(work);
    throw invalidArgument('outside takes one function: db.outside(() => db.get(key))');
  }

  /**
   * Opens a snapshot of all keys, or of a `prefix`, which has every write acknowledged before this call. Close it soon,
   * because the nodes keep overwritten values for it.
   *
   * @throws NoriError `RESOURCE_EXHAUSTED` if too many are open
   */
  async snapshot(options: SnapshotOptions = NO_OPTIONS, extra?: never): Promise<Snapshot> {
    this.#guard.check();
    const host = this.#viewHost();
    checkPrefix(checkCall(options, SNAPSHOT, extra).prefix);
    const view = await SnapshotView.open(host, options);
    return new SnapshotReader(host, view) as unknown as Snapshot;
  }

  /** @param consistency applies to all requests, because a view does not remember it */
  #viewHost(consistency?: 'lease'): ViewHost {
    const { scope, rows } = this.#backend;
    const traceparent = this.#backend.traceparent();
    return {
      scope,
      rows,
      convert: this.#transactions.convert,
      send: async (fields, options) =>
        this.#transactions.run(consistency ? { ...fields, consistency } : fields, options, traceparent),
      scanSource: (range, timeoutMs) =>
        this.#backend.scanSource(
          consistency ? { ...range, consistency: toConsistency(consistency) } : range,
          timeoutMs,
          traceparent,
        ),
    };
  }

  /**
   * Checks, reads and writes any keys atomically. If a condition does not hold, nothing is written and the result has
   * `ok: false`.
   *
   * @throws NoriError `OUTCOME_UNKNOWN` as for {@link put}
   */
  txn<const Writes extends readonly TxnWrite[] = []>(
    txn: Txn<Writes>,
    options: CurrentReadOptions = NO_OPTIONS,
    extra?: never,
  ): Promise<TxnResult<Writes>> {
    return this.#guard.rejection() ?? (this.#transactions.txn(txn, options, extra) as Promise<TxnResult<Writes>>);
  }

  /**
   * Adds `by` to a counter, atomically, and resolves to the new value. An absent key counts as 0.
   *
   * @throws NoriError `OUT_OF_RANGE` if the result would be outside `min` and `max`, `NOT_A_NUMBER` if the key holds
   *   something else, `OUTCOME_UNKNOWN` as for {@link put}
   */
  increment<By extends number | bigint = number>(
    key: Bytes,
    options?: IncrementOptions<By>,
    extra?: never,
  ): Promise<Counter<By>>;
  /** With `withExpiry: true`, resolves to the counter's entry, which has its expiry. */
  increment<By extends number | bigint = number>(
    key: Bytes,
    options: ExpiryIncrementOptions<By>,
    extra?: never,
  ): Promise<GetResult<Counter<By>>>;
  increment<By extends number | bigint = number>(
    key: Bytes,
    options?: IncrementOptions<By>,
    extra?: never,
  ): Promise<Counter<By>>;
  increment(
    key: Bytes,
    options: IncrementOptions | ExpiryIncrementOptions = NO_OPTIONS,
    extra?: never,
  ): Promise<unknown> {
    return this.#guard.rejection() ?? this.#transactions.increment(key, options, extra);
  }

  /**
   * Replaces the expiry of a key, and keeps its value and version. Resolves to false if the key does not exist.
   *
   * @throws NoriError `VERSION_MISMATCH` or `OUTCOME_UNKNOWN`, as for {@link put}
   */
  touch(key: Bytes, options: TouchOptions, extra?: never): Promise<boolean> {
    return this.#guard.rejection() ?? this.#transactions.touch(key, options, extra);
  }

  /**
   * Iterates over keys in byte order, as they were at one instant. With `snapshot: false` or a stale level, each page
   * has current data instead. Leaving the loop ends the scan. The iterator can be consumed once.
   *
   * The iterator throws `COMPACTED`, `UNAVAILABLE` or `DEADLINE_EXCEEDED` if the node that holds that instant is lost
   * after the first entry. `details.lastKey` is then the last key that it delivered.
   */
  scan(options?: ScanOptions, extra?: never): AsyncGenerator<ScanEntry, void, undefined>;
  /** With `keysOnly: true`, the entries are `{ key }`, and the nodes read no values. */
  scan(options: KeyScanOptions, extra?: never): AsyncGenerator<ScanKey, void, undefined>;
  /**
   * With `as`, keys are strings, and values are parsed JSON or strings. A binary key or an invalid value is
   * `INVALID_ARGUMENT`.
   */
  scan<T = unknown, F extends Format = 'json'>(
    options: As<ScanOptions, F>,
    extra?: never,
  ): AsyncGenerator<ScanEntry<Decoded<F, T>, string>, void, undefined>;
  /** With `keysOnly: true` and `as`, the keys are strings. A binary key is `INVALID_ARGUMENT`. */
  scan(options: As<KeyScanOptions>, extra?: never): AsyncGenerator<ScanKey<string>, void, undefined>;
  scan(options?: ScanOptions, extra?: never): AsyncGenerator<ScanEntry, void, undefined>;
  scan(options: AnyScanOptions = NO_OPTIONS, extra?: never): AnyScan {
    this.#guard.check();
    return this.#ranges.scan(options, extra);
  }

  /**
   * Reads up to `limit` entries of a scan, with cursors for the next and previous ones. A cursor does not expire, and
   * cannot select keys outside the prefix and bounds, so it may come from an untrusted caller.
   *
   * @throws NoriError `INVALID_ARGUMENT` if the cursor is damaged, or from another prefix or direction
   */
  page(options?: Paged, extra?: never): Promise<Page>;
  /** With `keysOnly: true`, the entries have no value or version. */
  page(options: Paged<KeyScanOptions>, extra?: never): Promise<Page<ScanKey>>;
  /**
   * With `as`, keys are strings, and values are parsed JSON or strings. A binary key or an invalid value is
   * `INVALID_ARGUMENT`.
   */
  page<T = unknown, F extends Format = 'json'>(
    options: Paged<As<ScanOptions, F>>,
    extra?: never,
  ): Promise<Page<ScanEntry<Decoded<F, T>, string>>>;
  /** With `keysOnly: true` and `as`, the keys are strings. A binary key is `INVALID_ARGUMENT`. */
  page(options: Paged<As<KeyScanOptions>>, extra?: never): Promise<Page<ScanKey<string>>>;
  page(options?: Paged, extra?: never): Promise<Page>;
  page(options: Paged<AnyScanOptions> = NO_OPTIONS, extra?: never): Promise<unknown> {
    return this.#guard.rejection() ?? this.#ranges.page(options, extra);
  }

  /** Counts the keys that a scan with these options would yield, without transferring them or reading their values. */
  count(options: CountOptions = NO_OPTIONS, extra?: never): Promise<number> {
    return this.#guard.rejection() ?? this.#ranges.count(options, extra);
  }

  /**
   * Deletes the keys that a prefix has at one instant, and resolves to their number. A key that is written later stays.
   * Up to 1,000 keys go atomically, and more in steps. An empty prefix needs `{ all: true }`.
   *
   * @throws NoriError `PERMISSION_DENIED` unless one write grant covers the prefix. After a failure, `details.deleted`
   *   is the number of keys that were deleted, and another call deletes the rest
   */
  async deletePrefix(prefix: Bytes, options: DeletePrefixOptions = NO_OPTIONS, extra?: never): Promise<number> {
    this.#guard.check();
    const { rows } = this.#backend;
    const { all } = checkCall(options, DELETE_PREFIX, extra);
    const bytes = rows.toBytes('prefix', prefix);
    checkDeletePrefix(bytes, all);
    return this.#deleteKeys('deletePrefix', scanRange({ prefix: bytes }, rows.toBytes), options);
  }

  /**
   * Like {@link deletePrefix}, for the keys that a scan of this range would yield. It needs a prefix or both bounds,
   * and refuses one that is undefined or empty.
   */
  async deleteRange(options: DeleteRangeOptions, extra?: never): Promise<number> {
    this.#guard.check();
    checkDeleteRange(checkCall(options ?? {}, DELETE_RANGE, extra));
    const range = scanRange(options, this.#backend.rows.toBytes);
    checkBounds(range);
    return this.#deleteKeys('deleteRange', range, options);
  }

  #deleteKeys(method: string, range: ScanRange, { timeoutMs, signal }: OperationOptions): Promise<number> {
    if (timeoutMs !== undefined) checkTimeout(timeoutMs);
    return deleteKeys(method, this.#viewHost(), range, { timeoutMs, signal: checkSignal(signal) });
  }

  #scanSource(range: ScanRange, { timeoutMs, snapshot }: CountOptions): ScanSource {
    if (timeoutMs !== undefined) checkTimeout(timeoutMs);
    return showsOneInstant(snapshot, range.consistency)
      ? new InstantPages(this.#viewHost(), range, timeoutMs)
      : this.#backend.scanSource(range, timeoutMs);
  }

  /** Iterates over the changes of keys and prefixes, as bytes. */
  watch(options?: WatchOptions, extra?: never): Watch;
  /**
   * With `as`, keys are strings, and values are parsed JSON or strings. A change that cannot be decoded has
   * `invalid`.
   */
  watch<T = unknown, F extends Format = 'json'>(
    options: As<WatchOptions, F>,
    extra?: never,
  ): Watch<Change<Decoded<F, T>, string>>;
  /**
   * Iterates over the changes of keys and prefixes, in batches of whole transactions. The watch starts at this call, so
   * it has every later write of this client. It reconnects by itself. Leaving the loop or closing the client ends it.
   *
   * The iterator throws `COMPACTED` if the changes after its cursor are no longer available.
   */
  watch(options?: WatchOptions, extra?: never): Watch;
  watch(options: AnyFormat<WatchOptions> = NO_OPTIONS, extra?: never): Watch<Change<unknown, Bytes>> {
    this.#guard.check();
    return this.#recipes.watch(checkCall(options as WatchOptions, WATCH, extra), { startsAtCall: true });
  }

  /**
   * Keeps a copy of the watched keys in memory, and drops those that expire. Resolves when it has the initial state.
   * Close it when you no longer need it.
   *
   * @throws NoriError `DEADLINE_EXCEEDED` if the load makes no progress for the client's timeout
   */
  liveMap(options?: LiveMapOptions, extra?: never): Promise<LiveMap>;
  /** With `as`, the values are parsed JSON or strings. */
  liveMap<T = unknown, F extends Format = 'json'>(
    options: As<LiveMapOptions, F>,
    extra?: never,
  ): Promise<LiveMap<Decoded<F, T>>>;
  liveMap(options?: LiveMapOptions, extra?: never): Promise<LiveMap>;
  async liveMap(options: AnyFormat<LiveMapOptions> = NO_OPTIONS, extra?: never): Promise<LiveMap<unknown>> {
    this.#guard.check();
    return WatchedMap.open(this.#recipes, checkCall(options, LIVE_MAP, extra));
  }

  /**
   * Waits until it has the lock on `key`, also through an outage. The lock renews itself until it is released or lost.
   * Waiters are served in order. A holder can be paused beyond its TTL, so protect its writes with `lock.check`.
   *
   * @throws NoriError `DEADLINE_EXCEEDED` or `CANCELLED` if `timeoutMs` or `signal` ends the wait
   */
  async lock(key: Bytes, options: LockOptions = NO_OPTIONS, extra?: never): Promise<Lock> {
    this.#guard.check();
    const acquisition = new LockAcquisition(this.#recipes, key, checkCall(options, LOCK, extra));
    const lock = (limits: LockOptions): Promise<Lock> => this.#recipes.locks.track(acquisition.lock(limits));
    return this.#afterWatchStarts(options, lock).catch(namingKeys([key]));
  }

  /** Like {@link lock}, but resolves to undefined if the lock is held or has waiters. */
  async tryLock(key: Bytes, options: LockOptions = NO_OPTIONS, extra?: never): Promise<Lock | undefined> {
    this.#guard.check();
    const acquisition = new LockAcquisition(this.#recipes, key, checkCall(options, LOCK, extra));
    return this.#afterWatchStarts(options, (limits) => acquisition.tryLock(limits)).catch(namingKeys([key]));
  }

  #afterWatchStarts<Result>(options: LockOptions, acquire: (limits: LockOptions) => Promise<Result>): Promise<Result> {
    const { watchStarts } = this.#backend.scope;
    if (!watchStarts.isPending) return acquire(options);
    const { timeoutMs, signal } = options;
    return watchStarts.hold(options, (leftMs) => acquire({ timeoutMs: timeoutMs && leftMs, signal }));
  }
}
