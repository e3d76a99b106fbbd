// The public API of the web client. Each operation is one request to any node, which forwards it to the leader.
import { decodeTxnResponse, type TxnResultFields } from 'norikv-protocol';
import { AbortRegistry } from '../common/abort-registry.js';
import { activeTraceparent } from '../common/active-span.js';
import { DELETE, GET, LIVE_MAP, LOCK, optionChecker, PUT, SCAN, UPDATE, WATCH } from '../common/call-options.js';
import { ChangeFeed, type StreamOpener } from '../common/change-feed.js';
import { checkKeyCount, checkSignal, checkTimeout, toConsistency, toMaxStaleness } from '../common/checks.js';
import { ClientScope, type Clock } from '../common/client-scope.js';
import { invalidArgument, NoriError } from '../common/errors.js';
import { type LiveMap, type LiveMapOptions, WatchedMap } from '../common/live-map.js';
import { LockAcquisition } from '../common/lock.js';
import type { Lock, LockOptions } from '../common/lock-types.js';
import type { RecipeClient } from '../common/recipe-client.js';
import { unpooledRows } from '../common/rows.js';
import { runScan, type ScanPage, type ScanRange, type ScanSource, scanRange } from '../common/scan-pages.js';
import { Transactions, withOwnValues } from '../common/transactions.js';
import type { Counter, IncrementOptions, TouchOptions, Txn, TxnResult, TxnWrite } from '../common/txn-types.js';
import type {
  Bytes,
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
} from '../common/types.js';
import { jsonUpdater, runUpdate, type UpdateHost } from '../common/update.js';
import { toJson, toText } from '../common/values.js';
import type { Watch, WatchOptions } from '../common/watch-types.js';
import { Call, type Rpc } from './call.js';
import { CallContext, type PendingCall } from './call-context.js';
import {
  deleteRequest,
  getRequest,
  type Identity,
  putRequest,
  responses,
  scanRequest,
  txnRequest,
} from './messages.js';
import { type NoriClientOptions, resolveOptions } from './options.js';
import { FetchWatchStream } from './watch-stream.js';

const NO_OPTIONS = Object.freeze({});
const { toBytes, getRow, putRow, deleteRow } = unpooledRows;
const warn = (message: string): void => console.warn(message);
const checkCall = optionChecker(warn);

const after = (delayMs: number, callback: () => void): (() => void) => {
  const timer = setTimeout(callback, delayMs);
  return () => clearTimeout(timer);
};

const CLOCK: Clock = { now: () => performance.now(), wallNow: () => Date.now(), after, random: () => Math.random() };

/**
 * A client for one NoriKV cluster, over `fetch`. Share one instance per page, worker or isolate. It holds no
 * connection, except one request for each open watch.
 *
 * Every operation settles by its deadline (`timeoutMs`). Every failure is a {@link NoriError}. Retries are idempotent:
 * a write is applied at most once.
 *
 * The `extra` parameters exist only to reject a surplus argument, which JavaScript would drop silently.
 */
export class NoriClient {
  readonly #context: CallContext;
  readonly #aborts = new AbortRegistry<PendingCall>((call, reason) =>
    call.fail('CANCELLED', 'The operation was cancelled', {}, reason),
  );
  readonly #transactions = new Transactions(this.#sendTxn.bind(this), unpooledRows, checkCall);
  readonly #scope: ClientScope;
  readonly #recipes: RecipeClient;

  private constructor(context: CallContext) {
    // `private` is not enforced for JavaScript callers.
    if (!(context instanceof CallContext)) throw invalidArgument('Use await NoriClient.connect(…) instead of new');
    this.#context = context;
    this.#scope = new ClientScope(CLOCK, context.options.timeoutMs, warn);
    const open: StreamOpener<FetchWatchStream> = (...args) => new FetchWatchStream(context, ...args);
    this.#recipes = {
      scope: this.#scope,
      get: (...args) => this.get(...args),
      delete: (...args) => this.delete(...args),
      txn: (...args) => this.txn(...args),
      watch: (...args) => new ChangeFeed(this.#scope, open, ...args),
    };
  }

  /**
   * Creates a client without sending a request. The first operation reports an unreachable or foreign cluster.
   *
   * @throws NoriError `INVALID_ARGUMENT` for invalid options
   */
  static async connect(options: NoriClientOptions): Promise<NoriClient> {
    return new NoriClient(new CallContext(resolveOptions(options)));
  }

  /**
   * Writes a value and resolves to its version.
   *
   * @throws NoriError `ALREADY_EXISTS` or `VERSION_MISMATCH` if the condition fails, `OUTCOME_UNKNOWN` if the write may
   *   or may not have been applied
   */
  async put(key: Bytes, value: Bytes, options: PutOptions = NO_OPTIONS, extra?: never): Promise<PutResult> {
    return this.#put(key, value, checkCall(options, PUT, extra), activeTraceparent());
  }

  /** Reads a value, or undefined if the key does not exist. The client caches nothing. */
  async get(key: Bytes, options: GetOptions = NO_OPTIONS, extra?: never): Promise<GetResult | undefined> {
    return this.#get(key, checkCall(options, GET, extra), activeTraceparent());
  }

  /**
   * Reads a value as a string, or undefined if the key does not exist.
   *
   * @throws NoriError `INVALID_ARGUMENT` if the value is not valid UTF-8
   */
  async getString(key: Bytes, options: GetOptions = NO_OPTIONS, extra?: never): Promise<string | undefined> {
    const found = await this.get(key, options, extra);
    return found && toText(found.value);
  }

  /**
   * Reads a value and parses it as JSON, or undefined if the key does not exist.
   *
   * @throws NoriError `INVALID_ARGUMENT` if the value is not valid JSON
   */
  async getJson<T = unknown>(key: Bytes, options: GetOptions = NO_OPTIONS, extra?: never): Promise<T | undefined> {
    const found = await this.get(key, options, extra);
    return found && (toJson(found.value) as T);
  }

  /** Reads many values, in the order of `keys`, with one request each. The first failure rejects the call. */
  async getMany(
    keys: readonly Bytes[],
    options: GetOptions = NO_OPTIONS,
    extra?: never,
  ): Promise<(GetResult | undefined)[]> {
    if (!Array.isArray(keys)) throw invalidArgument('getMany takes an array of keys');
    checkCall(options, GET, extra);
    checkKeyCount(keys.length, this.#context.options.pendingOperationsMax);
    this.#context.checkRoom(keys.length, 0);
    const traceparent = activeTraceparent();
    return Promise.all(Array.from(keys, (key: Bytes) => this.#get(key, options, traceparent)));
  }

  /**
   * Deletes a key. A missing key is not an error: `deleted` is false.
   *
   * @throws NoriError `VERSION_MISMATCH` or `OUTCOME_UNKNOWN`, as for {@link put}
   */
  async delete(key: Bytes, options: DeleteOptions = NO_OPTIONS, extra?: never): Promise<DeleteResult> {
    const row = deleteRow(key, checkCall(options, DELETE, extra).ifVersion);
    const request = (identity: Identity) => deleteRequest(row, identity);
    const decode = (response: Uint8Array) => responses.delete(response);
    return this.#call({ method: 'Delete', key: row.key, request, decode }, options, activeTraceparent());
  }

  /**
   * Replaces a value with the result of `updater`, atomically, and resolves to the stored entry. `updater` receives
   * undefined for an absent key, and runs again if another write came first. If it throws, nothing is written.
   *
   * @throws NoriError `DEADLINE_EXCEEDED` if the update was not applied in time, `OUTCOME_UNKNOWN` as for {@link put}
   */
  async update(key: Bytes, updater: Updater, options: UpdateOptions = NO_OPTIONS, extra?: never): Promise<GetResult> {
    // Browsers lose the active span at the first `await`.
    const traceparent = activeTraceparent();
    const host: UpdateHost = {
      get: (...args) => this.#get(...args, traceparent),
      put: (...args) => this.#put(...args, traceparent),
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
    const range = scanRange(checkCall(options, SCAN, extra), toBytes);
    const { timeoutMs } = options;
    if (timeoutMs !== undefined) checkTimeout(timeoutMs);
    return runScan(this.#pages(range, timeoutMs), options);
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

  /**
   * Rejects pending operations with `CLIENT_CLOSED` (`OUTCOME_UNKNOWN` for writes that were sent), ends all watches,
   * and loses all locks without releasing them. Await your operations first if you need their results.
   */
  async close(): Promise<void> {
    this.#scope.close();
    for (const call of [...this.#context.pending]) call.fail('CLIENT_CLOSED', 'The client was closed');
  }

  async #get(given: Bytes, options: GetOptions, traceparent: string): Promise<GetResult | undefined> {
    const { key } = getRow(given);
    const request = getRequest(key, toConsistency(options.consistency), toMaxStaleness(options));
    const decode = (response: Uint8Array) => responses.get(response);
    const found = await this.#call({ method: 'Get', key, request, decode }, options, traceparent);
    return found && { ...found, value: new Uint8Array(found.value) };
  }

  async #put(key: Bytes, value: Bytes, options: PutOptions, traceparent: string): Promise<PutResult> {
    const row = putRow(key, value, options);
    const request = (identity: Identity) => putRequest(row, identity);
    const decode = (response: Uint8Array) => responses.put(response);
    return this.#call({ method: 'Put', key: row.key, value: row.value, request, decode }, options, traceparent);
  }

  #sendTxn(key: Uint8Array, value: Uint8Array, isWrite: boolean, options: OperationOptions): Promise<TxnResultFields> {
    const request = isWrite ? (identity: Identity) => txnRequest(value, identity) : txnRequest(value, undefined);
    const decode = (response: Uint8Array) => withOwnValues(decodeTxnResponse(response));
    return this.#call({ method: 'Txn', key, value, request, decode }, options, activeTraceparent());
  }

  #pages(range: ScanRange, timeoutMs: number | undefined): ScanSource {
    const key = range.prefix.length > 0 ? range.prefix : (range.start ?? range.prefix);
    const traceparent = activeTraceparent();
    const stopped = new AbortController();
    return {
      page: (token, limit): Promise<ScanPage> => {
        const request = scanRequest(range, token, limit);
        const decode = (response: Uint8Array) => responses.scan(response);
        return this.#call({ method: 'Scan', key, request, decode }, { timeoutMs, signal: stopped.signal }, traceparent);
      },
      stop: (reason) => stopped.abort(reason),
      stopWith: (signal) => {
        const stop = () => stopped.abort(signal.reason);
        if (signal.aborted) stop();
        signal.addEventListener('abort', stop);
        return () => signal.removeEventListener('abort', stop);
      },
    };
  }

  async #call<Result>(rpc: Rpc<Result>, { timeoutMs, signal }: OperationOptions, traceparent: string): Promise<Result> {
    checkSignal(signal);
    if (timeoutMs !== undefined) checkTimeout(timeoutMs);
    if (this.#scope.isClosed) throw new NoriError('CLIENT_CLOSED', 'The client is closed');
    if (signal?.aborted) {
      throw new NoriError('CANCELLED', 'The operation was cancelled before it was sent', {}, { cause: signal.reason });
    }
    const call = new Call(this.#context, rpc, timeoutMs, traceparent);
    if (signal === undefined) return call.promise;
    this.#aborts.add(signal, call);
    try {
      return await call.promise;
    } finally {
      this.#aborts.remove(signal, call);
    }
  }
}
