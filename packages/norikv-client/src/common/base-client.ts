import { LIMITS } from 'norikv-protocol';
import { type CallChecker, COUNT, DELETE_PREFIX, LIVE_MAP, LOCK, SCAN, UPDATE, WATCH } from './call-options.js';
import { checkInteger, checkSignal, checkTimeout } from './checks.js';
import type { ClientScope } from './client-scope.js';
import { checkDeletePrefix, deleteKeys } from './delete-prefix.js';
import { type LiveMap, type LiveMapOptions, WatchedMap } from './live-map.js';
import { LockAcquisition } from './lock.js';
import type { LockSession } from './lock-session.js';
import type { Lock, LockOptions } from './lock-types.js';
import type { RecipeClient } from './recipe-client.js';
import type { RowBuilders } from './rows.js';
import { iterateScan } from './scan-iterator.js';
import { countKeys, type ScanRange, type ScanSource, scanRange } from './scan-pages.js';
import { type ShardOf, Transactions, type TxnSender } from './transactions.js';
import type { Counter, IncrementOptions, TouchOptions, Txn, TxnResult, TxnWrite } from './txn-types.js';
import type {
  Bytes,
  CountOptions,
  DeleteOptions,
  DeletePrefixOptions,
  DeleteResult,
  GetOptions,
  GetResult,
  JsonResult,
  JsonUpdater,
  KeyScanOptions,
  OperationOptions,
  PutOptions,
  PutResult,
  ScanEntry,
  ScanKey,
  ScanOptions,
  UpdateOptions,
  Updater,
} from './types.js';
import { jsonUpdater, runUpdate, type UpdateHost } from './update.js';
import { toJson, toText } from './values.js';
import type { ChangeOrExpiry, ExpiryWatchOptions, Watch, WatchOptions } from './watch-types.js';

export const NO_OPTIONS = Object.freeze({});

/** What the shared methods need from the transport of a client. */
interface ClientBackend {
  readonly scope: ClientScope;
  readonly checkCall: CallChecker;
  readonly rows: RowBuilders;
  readonly sendTxn: TxnSender;
  /** Absent if the client does not route to leaders. */
  readonly shardOf?: ShardOf;
  readonly locks: LockSession;
  readonly watch: RecipeClient['watch'];
  /** Returns the operations for one update. They all join the trace that is active at this call. */
  updateHost(): UpdateHost;
  /** The same for the pages of one scan. `timeoutMs` defaults to the client's. */
  scanSource(range: ScanRange, timeoutMs: number | undefined): ScanSource;
  /** The same for the deletes of one `deletePrefix`. */
  deleter(options: OperationOptions): (key: Uint8Array) => Promise<DeleteResult>;
  /** How many of those may be in flight. */
  readonly deleteBatchSize: number;
}

/** The methods that the Node.js and web clients have in common. */
export abstract class BaseClient {
  readonly #backend: ClientBackend;
  readonly #recipes: RecipeClient;
  readonly #transactions: Transactions;

  protected constructor(backend: ClientBackend) {
    this.#backend = backend;
    this.#transactions = new Transactions(backend.sendTxn, backend.rows, backend.checkCall, backend.shardOf);
    this.#recipes = {
      scope: backend.scope,
      get: (...args) => this.get(...args),
      delete: (...args) => this.delete(...args),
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

  /** Reads a value, or undefined if the key does not exist. The client caches nothing. */
  abstract get(key: Bytes, options?: GetOptions, extra?: never): Promise<GetResult | undefined>;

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

  /**
   * Deletes a key. A missing key is not an error: `deleted` is false.
   *
   * @throws NoriError `VERSION_MISMATCH` or `OUTCOME_UNKNOWN`, as for {@link put}
   */
  abstract delete(key: Bytes, options?: DeleteOptions, extra?: never): Promise<DeleteResult>;

  /**
   * Replaces a value with the result of `updater`, atomically, and resolves to the stored entry. `updater` receives
   * undefined for an absent key, and runs again if another write came first. If it throws, nothing is written.
   *
   * @throws NoriError `DEADLINE_EXCEEDED` if the update was not applied in time, `OUTCOME_UNKNOWN` as for {@link put}
   */
  async update(key: Bytes, updater: Updater, options: UpdateOptions = NO_OPTIONS, extra?: never): Promise<GetResult> {
    const host = this.#backend.updateHost();
    return runUpdate(this.#backend.scope, host, key, updater, this.#backend.checkCall(options, UPDATE, extra));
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
   * Checks, reads and writes any keys atomically. If a condition does not hold, nothing is written and the result has
   * `ok: false`.
   *
   * @throws NoriError `OUTCOME_UNKNOWN` as for {@link put}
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
  scan(options?: ScanOptions, extra?: never): AsyncGenerator<ScanEntry, void, undefined>;
  /** With `keysOnly: true`, the entries are `{ key }`, and the nodes read no values. */
  scan(options: KeyScanOptions, extra?: never): AsyncGenerator<ScanKey, void, undefined>;
  // Repeated, because an argument of type `any` selects the first overload, and `ReturnType` the last.
  scan(options?: ScanOptions, extra?: never): AsyncGenerator<ScanEntry, void, undefined>;
  scan(options: KeyScanOptions = NO_OPTIONS, extra?: never): AsyncGenerator<ScanKey, void, undefined> {
    const range = scanRange(this.#backend.checkCall(options, SCAN, extra), this.#backend.rows.toBytes);
    const { limit } = options;
    return iterateScan(this.#scanSource(range, options), range, {
      total: limit === undefined ? Number.POSITIVE_INFINITY : checkInteger('limit', limit, 0, LIMITS.integerMax),
      page: range.keysOnly ? LIMITS.scanLimitMax : LIMITS.scanLimitDefault,
      signal: checkSignal(options.signal),
    });
  }

  /** Counts the keys that a scan with these options would yield, without transferring them or reading their values. */
  async count(options: CountOptions = NO_OPTIONS, extra?: never): Promise<number> {
    const range = scanRange(this.#backend.checkCall(options, COUNT, extra), this.#backend.rows.toBytes);
    return countKeys(this.#scanSource({ ...range, countOnly: true }, options), checkSignal(options.signal));
  }

  /**
   * Deletes the keys with a prefix, and resolves to their number. It is not atomic: readers and watchers see each
   * deletion, and a key that is written meanwhile may remain. An empty prefix needs `{ all: true }`.
   *
   * @throws NoriError `PERMISSION_DENIED` unless one write grant covers the prefix. After a failure, `details.deleted`
   *   is the number of keys that were deleted, and another call deletes the rest
   */
  async deletePrefix(prefix: Bytes, options: DeletePrefixOptions = NO_OPTIONS, extra?: never): Promise<number> {
    const { checkCall, rows, deleteBatchSize } = this.#backend;
    const { all, timeoutMs, signal } = checkCall(options, DELETE_PREFIX, extra);
    const bytes = rows.toBytes('prefix', prefix);
    checkDeletePrefix(bytes, all);
    const range = { ...scanRange({ prefix: bytes, keysOnly: true }, rows.toBytes), forDelete: true };
    const limits = { total: Number.POSITIVE_INFINITY, page: LIMITS.scanLimitDefault, signal: checkSignal(signal) };
    const keys = iterateScan(this.#scanSource(range, options), range, limits);
    return deleteKeys(keys, this.#backend.deleter({ timeoutMs, signal }), deleteBatchSize, signal);
  }

  #scanSource(range: ScanRange, { timeoutMs }: OperationOptions): ScanSource {
    return this.#backend.scanSource(range, timeoutMs === undefined ? undefined : checkTimeout(timeoutMs));
  }

  /**
   * A watch that also delivers one change of kind `expire` for each key that expires.
   *
   * The iterator throws `UNIMPLEMENTED` if a node is too old for that, or holds the feature level.
   */
  watch(options: ExpiryWatchOptions, extra?: never): Watch<ChangeOrExpiry>;
  /**
   * Iterates over the changes of keys and prefixes, in batches and in order per shard. The watch starts with the first
   * `next()`, and reconnects by itself. Leaving the loop or closing the client ends it. For expiry events, pass
   * `expiries: true`.
   *
   * The iterator throws `COMPACTED` if the changes after its cursor are no longer available.
   */
  watch(options: WatchOptions, extra?: never): Watch;
  watch(options: WatchOptions, extra?: never): Watch<ChangeOrExpiry> {
    return this.#recipes.watch(this.#backend.checkCall(options, WATCH, extra), {});
  }

  /**
   * Keeps a copy of the watched keys in memory, and drops those that expire. Resolves when it has the initial state.
   * Close it when you no longer need it.
   *
   * @throws NoriError `DEADLINE_EXCEEDED` if the load makes no progress for the client's timeout
   */
  async liveMap(options: LiveMapOptions, extra?: never): Promise<LiveMap> {
    return WatchedMap.open(this.#recipes, this.#backend.checkCall(options, LIVE_MAP, extra));
  }

  /**
   * Waits until it has the lock on `key`, also through an outage. The lock renews itself until it is released or lost.
   * Waiters are served in order. A holder can be paused beyond its TTL, so protect its writes with `lock.check`.
   *
   * @throws NoriError `DEADLINE_EXCEEDED` or `CANCELLED` if `timeoutMs` or `signal` ends the wait
   */
  async lock(key: Bytes, options: LockOptions = NO_OPTIONS, extra?: never): Promise<Lock> {
    const acquisition = new LockAcquisition(this.#recipes, key, this.#backend.checkCall(options, LOCK, extra));
    return this.#recipes.locks.track(acquisition.lock(options));
  }

  /** Like {@link lock}, but resolves to undefined if the lock is held or has waiters. */
  async tryLock(key: Bytes, options: LockOptions = NO_OPTIONS, extra?: never): Promise<Lock | undefined> {
    return new LockAcquisition(this.#recipes, key, this.#backend.checkCall(options, LOCK, extra)).tryLock(options);
  }
}
