// The public API. Methods validate their arguments and submit operations to the dispatcher.
import { type KeyHasher, loadKeyHasher, type TxnResultFields } from 'norikv-protocol';
import { ClusterWatch } from './cluster-watch.js';
import { BATCH, DELETE, GET, LIVE_MAP, LOCK, PUT, SCAN, UPDATE, WATCH, WATCH_CLUSTER } from './common/call-options.js';
import { ChangeFeed } from './common/change-feed.js';
import { checkKeyCount, checkSignal, checkTimeout, toConsistency, toMaxStaleness } from './common/checks.js';
import { ClientScope, type Clock } from './common/client-scope.js';
import { errorText, invalidArgument, NoriError } from './common/errors.js';
import { type LiveMap, type LiveMapOptions, WatchedMap } from './common/live-map.js';
import { LockAcquisition } from './common/lock.js';
import type { Lock, LockOptions } from './common/lock-types.js';
import type { RecipeClient } from './common/recipe-client.js';
import { Transactions } from './common/transactions.js';
import type { Counter, IncrementOptions, TouchOptions, Txn, TxnResult, TxnWrite } from './common/txn-types.js';
import type {
  BatchOperation,
  BatchOptions,
  BatchResult,
  Bytes,
  ClientStats,
  ClusterView,
  DeleteOptions,
  DeleteResult,
  GetOptions,
  GetResult,
  JsonResult,
  JsonUpdater,
  OperationOptions,
  PutOptions,
  PutResult,
  ScanEntry,
  ScanOptions,
  UpdateOptions,
  Updater,
} from './common/types.js';
import { jsonUpdater, runUpdate, type UpdateHost } from './common/update.js';
import { toJson, toText } from './common/values.js';
import type { Watch, WatchOptions } from './common/watch-types.js';
import { Dispatcher } from './dispatcher.js';
import { Operation, type OperationRow } from './operation.js';
import { type NoriClientOptions, type ResolvedOptions, resolveOptions } from './options.js';
import { batchRows, checkAtomic, deleteRow, getRow, pooledRows, putRow, txnRow } from './requests.js';
import { WatchRoutes } from './routing/watch-routes.js';
import { scan } from './scan.js';
import { checkCall, warn } from './warn.js';

const NO_OPTIONS = Object.freeze({});

/**
 * A client for one NoriKV cluster. Share one instance per process: it batches concurrent operations.
 *
 * Every operation settles by its deadline (`timeoutMs`), even while queued or disconnected. Every failure is a
 * {@link NoriError}. Retries are idempotent: a write is applied at most once.
 *
 * The `extra` parameters exist only to reject a surplus argument, which JavaScript would drop silently.
 */
export class NoriClient implements AsyncDisposable {
  readonly #dispatcher: Dispatcher;
  readonly #hasher: KeyHasher;
  readonly #scope: ClientScope;
  readonly #recipes: RecipeClient;
  readonly #watchRoutes: WatchRoutes;
  readonly #transactions = new Transactions(this.#sendTxn.bind(this), pooledRows, checkCall);

  private constructor(dispatcher: Dispatcher, hasher: KeyHasher) {
    // `private` is not enforced for JavaScript callers.
    if (!(dispatcher instanceof Dispatcher)) throw invalidArgument('Use await NoriClient.connect(…) instead of new');
    this.#dispatcher = dispatcher;
    this.#hasher = hasher;
    this.#scope = new ClientScope(scopeClock(dispatcher.options), dispatcher.options.timeoutMs, warn);
    this.#watchRoutes = new WatchRoutes(dispatcher.link, dispatcher.options, hasher);
    this.#recipes = {
      scope: this.#scope,
      get: (...args) => this.get(...args),
      delete: (...args) => this.delete(...args),
      txn: (...args) => this.txn(...args),
      watch: (...args) => new ChangeFeed(this.#scope, this.#watchRoutes.open, ...args),
    };
  }

  /**
   * Connects to a cluster. Resolves soon after the first endpoint responds; the others are retried in the background.
   *
   * @throws NoriError `UNAVAILABLE` if no endpoint is reachable with a valid certificate, `UNAUTHENTICATED` if the
   *   token is refused, `CLUSTER_MISMATCH` if a node belongs to another cluster or uses an unsupported key hash,
   *   `INVALID_ARGUMENT` for invalid options
   */
  static async connect(options: NoriClientOptions): Promise<NoriClient> {
    const resolved = resolveOptions(options);
    const hasher = await loadKeyHasher();
    const dispatcher = new Dispatcher(resolved);
    try {
      await dispatcher.start();
    } catch (error) {
      dispatcher.close();
      throw error;
    }
    return new NoriClient(dispatcher, hasher);
  }

  /**
   * Writes a value and resolves to its version.
   *
   * @throws NoriError `ALREADY_EXISTS` or `VERSION_MISMATCH` if the condition fails, `OUTCOME_UNKNOWN` if the write may
   *   or may not have been applied
   */
  put(key: Bytes, value: Bytes, options: PutOptions = NO_OPTIONS, extra?: never): Promise<PutResult> {
    return this.#write(() => putRow(key, value, checkCall(options, PUT, extra)), options) as Promise<PutResult>;
  }

  /** Reads a value, or undefined if the key does not exist. The client caches nothing. */
  get(key: Bytes, options: GetOptions = NO_OPTIONS, extra?: never): Promise<GetResult | undefined> {
    return this.#read(key, options, extra);
  }

  /**
   * Reads a value as a string, or undefined if the key does not exist.
   *
   * @throws NoriError `INVALID_ARGUMENT` if the value is not valid UTF-8
   */
  async getString(key: Bytes, options: GetOptions = NO_OPTIONS, extra?: never): Promise<string | undefined> {
    const found = await this.get(key, options, extra);
    return found === undefined ? undefined : toText(found.value);
  }

  /**
   * Reads a value and parses it as JSON, or undefined if the key does not exist.
   *
   * @throws NoriError `INVALID_ARGUMENT` if the value is not valid JSON
   */
  async getJson<T = unknown>(key: Bytes, options: GetOptions = NO_OPTIONS, extra?: never): Promise<T | undefined> {
    const found = await this.get(key, options, extra);
    return found === undefined ? undefined : (toJson(found.value) as T);
  }

  /** Reads many values, in the order of `keys`. The reads are independent, and the first failure rejects the call. */
  async getMany(
    keys: readonly Bytes[],
    options: GetOptions = NO_OPTIONS,
    extra?: never,
  ): Promise<(GetResult | undefined)[]> {
    if (!Array.isArray(keys)) throw invalidArgument('getMany takes an array of keys');
    checkCall(options, GET, extra);
    checkKeyCount(keys.length, this.#dispatcher.options.pendingOperationsMax);
    return Promise.all(Array.from(keys, (key: Bytes) => this.get(key, options)));
  }

  /**
   * Deletes a key. A missing key is not an error: `deleted` is false.
   *
   * @throws NoriError `VERSION_MISMATCH` or `OUTCOME_UNKNOWN`, as for {@link put}
   */
  delete(key: Bytes, options: DeleteOptions = NO_OPTIONS, extra?: never): Promise<DeleteResult> {
    return this.#write(
      () => deleteRow(key, checkCall(options, DELETE, extra).ifVersion),
      options,
    ) as Promise<DeleteResult>;
  }

  /**
   * Replaces a value with the result of `updater`, atomically, and resolves to the stored entry. `updater` receives
   * undefined for an absent key, and runs again if another write came first. If it throws, nothing is written.
   *
   * @throws NoriError `DEADLINE_EXCEEDED` if the update was not applied in time, `OUTCOME_UNKNOWN` as for {@link put}
   */
  async update(key: Bytes, updater: Updater, options: UpdateOptions = NO_OPTIONS, extra?: never): Promise<GetResult> {
    const traceparent = this.#dispatcher.options.traceparent();
    const host: UpdateHost = {
      get: (bytes, limits) => this.#read(bytes, limits, undefined, traceparent),
      put: (bytes, value, put) => this.#write(() => putRow(bytes, value, put), put, traceparent) as Promise<PutResult>,
    };
    return runUpdate(this.#scope, host, key, updater, checkCall(options, UPDATE, extra));
  }

  /** Like {@link update}, for a value that is stored as JSON. `updater` receives and returns the parsed value. */
  async updateJson<T = unknown>(
    key: Bytes,
    updater: JsonUpdater<T>,
    options: UpdateOptions = NO_OPTIONS,
    extra?: never,
  ): Promise<JsonResult<T>> {
    const { value, version } = await this.update(key, jsonUpdater(updater), options, extra);
    return { value: toJson(value) as T, version };
  }

  /**
   * Writes several keys and resolves to their results, in the order of `operations`.
   *
   * By default the batch is atomic, and its keys must be in one shard (`CROSS_SHARD` otherwise). With `atomic: false`
   * the operations are independent. If any fails, the call rejects with the code of the first failure, and
   * `details.results` has the outcome of each.
   */
  async batch(
    operations: readonly BatchOperation[],
    options: BatchOptions = NO_OPTIONS,
    extra?: never,
  ): Promise<BatchResult[]> {
    const { atomic } = checkCall(options, BATCH, extra);
    if (atomic !== undefined && typeof atomic !== 'boolean') throw invalidArgument('atomic must be true or false');
    const rows = batchRows(operations);
    if (rows.length === 0) return [];
    if (atomic === false) return this.#batchSeparately(rows, options);
    const shard = checkAtomic(rows, (key) => this.#shardOf(key));
    const operation = new Operation(rows[0]!, true, 0, rows);
    return this.#submit(operation, shard, options) as Promise<BatchResult[]>;
  }

  async #batchSeparately(rows: readonly OperationRow[], options: OperationOptions): Promise<BatchResult[]> {
    const settled = await Promise.allSettled(
      rows.map((row) => this.#write(() => row, options) as Promise<BatchResult>),
    );
    const results = settled.map((each) => (each.status === 'fulfilled' ? each.value : asNoriError(each.reason)));
    const failed = results.filter((result) => result instanceof NoriError);
    const [first] = failed;
    if (first === undefined) return results as BatchResult[];
    const message = `${failed.length} of ${rows.length} operations failed; the first: ${first.message}`;
    throw new NoriError(first.code, message, { ...first.details, results }, { cause: first });
  }

  /**
   * Checks, reads and writes keys of one shard atomically. If a condition does not hold, nothing is written and the
   * result has `ok: false`.
   *
   * @throws NoriError `CROSS_SHARD` if the keys lack a common hash tag, `OUTCOME_UNKNOWN` as for {@link put}
   */
  txn<const Writes extends readonly TxnWrite[] = []>(
    txn: Txn<Writes>,
    options: OperationOptions = NO_OPTIONS,
    extra?: never,
  ): Promise<TxnResult<Writes>> {
    return this.#transactions.txn(txn, options, extra) as Promise<TxnResult<Writes>>;
  }

  /**
   * Adds `by` to a counter, atomically, and resolves to the new value. An absent key counts as 0.
   *
   * @throws NoriError `OUT_OF_RANGE` if the result would be outside `min` and `max`, `NOT_A_NUMBER` if the key holds
   *   something else, `OUTCOME_UNKNOWN` as for {@link put}
   */
  increment<By extends number | bigint = number>(
    key: Bytes,
    options: IncrementOptions<By> = NO_OPTIONS,
    extra?: never,
  ): Promise<Counter<By>> {
    return this.#transactions.increment(key, options, extra) as Promise<Counter<By>>;
  }

  /**
   * Replaces the expiry of a key, and keeps its value and version. Resolves to false if the key does not exist.
   *
   * @throws NoriError `VERSION_MISMATCH` or `OUTCOME_UNKNOWN`, as for {@link put}
   */
  touch(key: Bytes, options: TouchOptions, extra?: never): Promise<boolean> {
    return this.#transactions.touch(key, options, extra);
  }

  /**
   * Iterates over keys in byte order. By default each key is read linearizably with its page, but a scan is not a
   * snapshot. Leaving the loop ends the scan. The iterator can be consumed once.
   */
  scan(options: ScanOptions = NO_OPTIONS, extra?: never): AsyncGenerator<ScanEntry, void, undefined> {
    return scan(this.#dispatcher, checkCall(options, SCAN, extra), (key) => this.#shardOf(key));
  }

  /**
   * Iterates over the changes of keys and prefixes, in batches and in order per shard. The watch starts with the first
   * `next()`, and reconnects by itself. Leaving the loop or closing the client ends it. Expiry causes no change.
   *
   * The iterator throws `COMPACTED` if the changes after its cursor are no longer available.
   */
  watch(options: WatchOptions, extra?: never): Watch {
    return this.#recipes.watch(checkCall(options, WATCH, extra), {});
  }

  /**
   * Keeps a copy of the watched keys in memory, and drops those that expire. Resolves when it has the initial state.
   * Close it when you no longer need it.
   */
  async liveMap(options: LiveMapOptions, extra?: never): Promise<LiveMap> {
    return WatchedMap.open(this.#recipes, checkCall(options, LIVE_MAP, extra));
  }

  /**
   * Waits until it has the lock on `key`, also through an outage. The lock renews itself until it is released or lost.
   * A holder can be paused beyond its TTL, so protect its writes with `lock.check`.
   *
   * @throws NoriError `DEADLINE_EXCEEDED` or `CANCELLED` if `timeoutMs` or `signal` ends the wait
   */
  async lock(key: Bytes, options: LockOptions = NO_OPTIONS, extra?: never): Promise<Lock> {
    return new LockAcquisition(this.#recipes, key, checkCall(options, LOCK, extra)).lock(options);
  }

  /** Like {@link lock}, but resolves to undefined if the lock is held. */
  async tryLock(key: Bytes, options: LockOptions = NO_OPTIONS, extra?: never): Promise<Lock | undefined> {
    return new LockAcquisition(this.#recipes, key, checkCall(options, LOCK, extra)).tryLock(options);
  }

  /** Yields the current cluster view and then each newer one. Ends when the client closes. */
  watchCluster(
    options: { readonly signal?: AbortSignal | undefined } = NO_OPTIONS,
  ): AsyncIterableIterator<ClusterView> {
    return new ClusterWatch(this.#dispatcher, checkSignal(checkCall(options, WATCH_CLUSTER).signal));
  }

  /** Returns counters since `connect`, and the current state of queues and connections. */
  stats(): ClientStats {
    return this.#dispatcher.stats();
  }

  /**
   * Rejects pending operations with `CLIENT_CLOSED` (`OUTCOME_UNKNOWN` for writes that were sent), ends all watches,
   * loses all locks without releasing them, and closes all connections and timers. Idempotent. Await your operations
   * first if you need their results.
   */
  async close(): Promise<void> {
    this.#scope.close();
    this.#watchRoutes.close();
    this.#dispatcher.close();
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await this.close();
  }

  #read(key: Bytes, options: GetOptions, extra: unknown, traceparent?: string): Promise<GetResult | undefined> {
    if (this.#dispatcher.isFull) return this.#dispatcher.rejectOverload();
    try {
      const operation = new Operation(getRow(key), false, toConsistency(checkCall(options, GET, extra).consistency));
      operation.maxStalenessMs = toMaxStaleness(options);
      const shard = this.#shardOf(operation.key);
      return this.#submit(operation, shard, options, traceparent) as Promise<GetResult | undefined>;
    } catch (error) {
      return Promise.reject(asNoriError(error));
    }
  }

  #write(makeRow: () => OperationRow, options: OperationOptions, traceparent?: string): Promise<unknown> {
    if (this.#dispatcher.isFull) return this.#dispatcher.rejectOverload();
    try {
      const operation = new Operation(makeRow(), true, 0);
      return this.#submit(operation, this.#shardOf(operation.key), options, traceparent);
    } catch (error) {
      return Promise.reject(asNoriError(error));
    }
  }

  #sendTxn(
    key: Uint8Array,
    request: Uint8Array,
    isWrite: boolean,
    options: OperationOptions,
  ): Promise<TxnResultFields> {
    const operation = new Operation(txnRow(key, request, isWrite), isWrite, 0);
    return this.#submit(operation, this.#shardOf(key), options) as Promise<TxnResultFields>;
  }

  #submit(
    operation: Operation,
    shard: number,
    { timeoutMs, signal }: OperationOptions,
    traceparent?: string,
  ): Promise<unknown> {
    const dispatcher = this.#dispatcher;
    operation.shard = shard;
    operation.traceparent = traceparent ?? dispatcher.options.traceparent();
    const timeout = timeoutMs === undefined ? dispatcher.options.timeoutMs : checkTimeout(timeoutMs);
    return dispatcher.submit(operation, timeout, checkSignal(signal));
  }

  #shardOf(key: Uint8Array): number {
    return this.#hasher.shardOf(key, this.#dispatcher.map.shardCount);
  }
}

const scopeClock = ({ clock, random }: ResolvedOptions): Clock => ({
  now: () => clock.monotonic(),
  wallNow: () => clock.now(),
  after: (delayMs, callback) => {
    const timer = clock.setTimer(delayMs, callback);
    return () => timer.cancel();
  },
  random,
});

const asNoriError = (error: unknown): NoriError =>
  error instanceof NoriError ? error : new NoriError('INTERNAL', errorText(error), {}, { cause: error });
