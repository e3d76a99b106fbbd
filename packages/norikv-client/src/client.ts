// The public API. Methods validate their arguments and submit operations to the dispatcher.
import { Consistency, type KeyHasher, loadKeyHasher, type TxnFields, type TxnResultFields } from 'norikv-protocol';
import { ClusterWatch } from './cluster-watch.js';
import { BaseClient } from './common/base-client.js';
import { BATCH, checkCall, DELETE, GET, NO_OPTIONS, PUT, WATCH_CLUSTER } from './common/call-options.js';
import { ChangeFeed } from './common/change-feed.js';
import { checkKeyCount, checkSignal, checkTimeout, toConsistency, toMaxStaleness } from './common/checks.js';
import { ClientScope, type Clock } from './common/client-scope.js';
import { detailsOf, errorText, invalidArgument, NoriError } from './common/errors.js';
import { LockSession } from './common/lock-session.js';
import { FIRST_SHARD_KEY, NO_KEY, Transactions } from './common/transactions.js';
import type {
  AnyFormat,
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
  OperationOptions,
  PutOptions,
  PutResult,
} from './common/types.js';
import type { UpdateHost } from './common/update.js';
import { Dispatcher } from './dispatcher.js';
import { localWatches } from './local/local-watches.js';
import { LockDispatcher } from './lock-dispatcher.js';
import { ALL_SHARDS, Operation, type OperationRow, UNKNOWN_SHARD } from './operation.js';
import { type NoriClientOptions, type ResolvedOptions, resolveOptions } from './options.js';
import {
  batchRows,
  checkAtomicSize,
  deleteRow,
  getRow,
  pendingSizeCheck,
  pooledRows,
  putRow,
  txnRow,
} from './requests.js';
import { WatchRoutes } from './routing/watch-routes.js';
import { Scanner } from './scan.js';
import { warn } from './warn.js';

/**
 * A client for one NoriKV cluster. Share one instance per process: it batches concurrent operations.
 *
 * Every operation settles by its deadline (`timeoutMs`), even while queued or disconnected. Every failure is a
 * {@link NoriError}. Retries are idempotent: a write is applied at most once.
 *
 * @privateRemarks
 * The `extra` parameters exist only to reject a surplus argument, which JavaScript would drop silently.
 */
export class NoriClient extends BaseClient implements AsyncDisposable {
  readonly #dispatcher: Dispatcher;
  readonly #hasher: KeyHasher;
  readonly #scope: ClientScope;
  readonly #watchRoutes: WatchRoutes;
  readonly #locks: LockSession;
  readonly #transactions: Transactions;

  private constructor(dispatcher: Dispatcher, hasher: KeyHasher) {
    // `private` is not enforced for JavaScript callers.
    if (!(dispatcher instanceof Dispatcher)) throw invalidArgument('Use await NoriClient.connect(…) instead of new');
    const scope = new ClientScope(scopeClock(dispatcher.options), dispatcher.options.timeoutMs, warn);
    const watchRoutes = new WatchRoutes(dispatcher.link, dispatcher.options, hasher, () =>
      dispatcher.lazyStart?.started(),
    );
    const { local } = dispatcher.options;
    const locks = new LockSession(new LockDispatcher(dispatcher, hasher));
    const transactions = new Transactions(
      (...args) => this.#sendTxn(...args),
      pooledRows,
      scope,
      (key) => this.#shardOf(key),
    );
    super({
      scope,
      locks,
      rows: pooledRows,
      transactions,
      watch: (...args) =>
        local ? new ChangeFeed(scope, localWatches(local), ...args) : new ChangeFeed(scope, watchRoutes.open, ...args),
      get: (key, options, extra) => this.#read(key, options, extra),
      checkRoom: (count) => checkKeyCount(count, dispatcher.options.pendingOperationsMax),
      traceparent: () => dispatcher.options.traceparent(),
      updateHost: () => this.#updateHost(),
      scanSource: (range, timeoutMs, traceparent) =>
        new Scanner(dispatcher, range, timeoutMs, (key) => this.#shardOf(key), traceparent),
    });
    this.#dispatcher = dispatcher;
    this.#hasher = hasher;
    this.#scope = scope;
    this.#watchRoutes = watchRoutes;
    this.#locks = locks;
    this.#transactions = transactions;
  }

  /**
   * Connects to a cluster. Resolves soon after the first endpoint responds; the others are retried in the background.
   * With `lazy: true` it only checks the options, and the first operation connects.
   *
   * @throws NoriError `UNAVAILABLE` if no endpoint is reachable with a valid certificate, `UNAUTHENTICATED` if the
   *   token is refused, `CLUSTER_MISMATCH` if a node belongs to another cluster or is of an earlier release,
   *   `INVALID_ARGUMENT` for invalid options
   */
  static async connect(options: NoriClientOptions): Promise<NoriClient> {
    return NoriClient.connectThrough({}, options);
  }

  /**
   * Like `connect`, but through something else than TCP. `openStore` and the command use it.
   * @internal
   */
  static async connectThrough(
    way: Partial<Pick<ResolvedOptions, 'dial' | 'local'>>,
    options: NoriClientOptions,
  ): Promise<NoriClient> {
    const resolved = { ...resolveOptions(options), ...way };
    const hasher = await loadKeyHasher();
    const dispatcher = new Dispatcher(resolved);
    try {
      if (resolved.lazy) dispatcher.startLazily(hasher);
      else await dispatcher.start();
    } catch (error) {
      dispatcher.close();
      throw error;
    }
    return new NoriClient(dispatcher, hasher);
  }

  put(key: Bytes, value: Bytes, options: PutOptions = NO_OPTIONS, extra?: never): Promise<PutResult> {
    const makeRow = (): OperationRow => putRow(key, value, checkCall(options, PUT, extra));
    return this.#scope.guard.rejection() ?? (this.#write(makeRow, options) as Promise<PutResult>);
  }

  delete(key: Bytes, options: DeleteOptions = NO_OPTIONS, extra?: never): Promise<DeleteResult> {
    const makeRow = (): OperationRow => deleteRow(key, checkCall(options, DELETE, extra).ifVersion);
    return this.#scope.guard.rejection() ?? (this.#write(makeRow, options) as Promise<DeleteResult>);
  }

  /**
   * Writes several keys and resolves to their results, in the order of `operations`.
   *
   * By default the batch is atomic. With `atomic: false` the operations are independent. If any fails, the call rejects
   * with the code of the first failure, and `details.results` has the outcome of each.
   */
  async batch(
    operations: readonly BatchOperation[],
    options: BatchOptions = NO_OPTIONS,
    extra?: never,
  ): Promise<BatchResult[]> {
    this.#scope.guard.check();
    const { atomic } = checkCall(options, BATCH, extra);
    if (atomic !== undefined && typeof atomic !== 'boolean') throw invalidArgument('atomic must be true or false');
    const rows = batchRows(operations, atomic === false ? pendingSizeCheck(this.#dispatcher.options) : checkAtomicSize);
    if (rows.length === 0) return [];
    if (atomic === false) return this.#batchSeparately(rows, options);
    // The leader of the highest shard coordinates a batch over several Raft groups.
    const shard = Math.max(...rows.map(({ key }) => this.#shardOf(key)));
    const operation = new Operation(rows[0]!, Consistency.UNSPECIFIED, rows);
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
    throw new NoriError(first.code, message, { ...detailsOf(first), results }, { cause: first });
  }

  /** Yields the current cluster map and then each newer one. Ends when the client closes. */
  watchCluster(
    options: { readonly signal?: AbortSignal | undefined } = NO_OPTIONS,
    extra?: never,
  ): AsyncIterableIterator<ClusterView> {
    this.#scope.guard.check();
    return new ClusterWatch(this.#dispatcher, checkSignal(checkCall(options, WATCH_CLUSTER, extra).signal));
  }

  /**
   * Why no node is reachable, or undefined if one is. Every known node must have failed three attempts to connect, or
   * have been silent for `connectTimeoutMs`. Operations still wait for a node until their deadline, so check this first
   * if you have a fallback.
   */
  get connectionError(): NoriError | undefined {
    return this.#dispatcher.link.connectionError;
  }

  /**
   * Gives the next write this sequence number, by which `norikv undo` marks its writes. No write may be in flight.
   * @internal
   */
  skipToSequence(sequence: number): void {
    this.#dispatcher.identity.skipTo(sequence);
  }

  /**
   * Sends a transaction in the form of the protocol, which lets `norikv undo` commit several times in one view.
   * @internal
   */
  async sendTxn(fields: TxnFields): Promise<TxnResultFields> {
    return this.#transactions.run(fields, { timeoutMs: this.#scope.timeoutMs });
  }

  /** Returns counters and latencies since `connect`, and the current state of queues and connections. */
  stats(): ClientStats {
    return this.#dispatcher.stats();
  }

  /**
   * Rejects pending operations with `CLIENT_CLOSED` (`OUTCOME_UNKNOWN` for writes that were sent), ends all watches and
   * snapshots, loses all locks without releasing them, and closes all connections and timers. Idempotent. Await your
   * operations first if you need their results.
   */
  async close(): Promise<void> {
    this.#scope.close();
    this.#watchRoutes.close();
    const { cleanups } = this.#scope;
    if (cleanups !== undefined) await cleanups;
    await this.#locks.close(this.#scope.clock);
    await this.#dispatcher.options.local?.release();
  }

  /** Closes the client at the end of an `await using` block. */
  async [Symbol.asyncDispose](): Promise<void> {
    await this.close();
  }

  #read(
    key: Bytes,
    options: AnyFormat<GetOptions>,
    extra: unknown,
    traceparent?: string,
  ): Promise<GetResult | undefined> {
    if (this.#dispatcher.isFull) return this.#dispatcher.rejectOverload();
    try {
      const operation = new Operation(getRow(key), toConsistency(checkCall(options, GET, extra).consistency));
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
      const row = makeRow();
      return this.#submit(new Operation(row), this.#shardOf(row.key), options, traceparent);
    } catch (error) {
      return Promise.reject(asNoriError(error));
    }
  }

  #updateHost(): UpdateHost {
    const traceparent = this.#dispatcher.options.traceparent();
    return {
      get: (bytes, limits) => this.#read(bytes, limits, undefined, traceparent),
      delete: (bytes, options) => this.#write(() => deleteRow(bytes, options.ifVersion), options, traceparent),
      put: (bytes, value, put) => this.#write(() => putRow(bytes, value, put), put, traceparent) as Promise<PutResult>,
    };
  }

  #sendTxn(
    key: Uint8Array,
    request: Uint8Array,
    isWrite: boolean,
    options: OperationOptions,
    traceparent?: string,
    queuedMs = 0,
  ): Promise<TxnResultFields> {
    const operation = new Operation(txnRow(key, request, isWrite));
    operation.queuedMs = queuedMs;
    const shard = key === NO_KEY ? ALL_SHARDS : key === FIRST_SHARD_KEY ? 0 : this.#shardOf(key);
    return this.#submit(operation, shard, options, traceparent) as Promise<TxnResultFields>;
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
    const { watchStarts } = this.#scope;
    if (watchStarts.isPending && operation.write)
      return watchStarts.hold({ timeoutMs, signal }, (leftMs) => dispatcher.submit(operation, leftMs, signal));
    return dispatcher.submit(operation, timeout, checkSignal(signal));
  }

  #shardOf(key: Uint8Array): number {
    const { shardCount } = this.#dispatcher.map;
    return shardCount === 0 ? UNKNOWN_SHARD : this.#hasher.shardOf(key, shardCount);
  }
}

const scopeClock = ({ clock, random, local }: ResolvedOptions): Clock => ({
  timeHolds: local?.timeHolds,
  now: () => clock.monotonic(),
  wallNow: () => clock.now(),
  after: (delayMs, callback, options) => {
    const timer = clock.setTimer(delayMs, callback, options);
    return () => timer.cancel();
  },
  random,
});

const asNoriError = (error: unknown): NoriError =>
  error instanceof NoriError ? error : new NoriError('INTERNAL', errorText(error), {}, { cause: error });
