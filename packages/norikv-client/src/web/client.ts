// The public API of the web client. Requests go to any node, which forwards their operations to the leaders.
import { decodeTxnResponse, type TxnResultFields } from 'norikv-protocol';
import { AbortRegistry } from '../common/abort-registry.js';
import { activeTraceparent } from '../common/active-span.js';
import { BaseClient } from '../common/base-client.js';
import { checkCall, DELETE, GET, NO_OPTIONS, PUT } from '../common/call-options.js';
import { ChangeFeed, type StreamOpener } from '../common/change-feed.js';
import { checkKeyCount, checkSignal, checkTimeout, toConsistency, toMaxStaleness } from '../common/checks.js';
import { ClientScope, type Clock } from '../common/client-scope.js';
import { invalidArgument, NoriError } from '../common/errors.js';
import { LockSession } from '../common/lock-session.js';
import { unpooledRows } from '../common/rows.js';
import type { ScanPage, ScanRange, ScanSource } from '../common/scan-pages.js';
import { Transactions, withOwnValues } from '../common/transactions.js';
import type {
  AnyFormat,
  Bytes,
  DeleteOptions,
  DeleteResult,
  GetOptions,
  GetResult,
  OperationOptions,
  PutOptions,
  PutResult,
} from '../common/types.js';
import type { UpdateHost } from '../common/update.js';
import { Batches, type CallSettings } from './batches.js';
import { Call, type Rpc } from './call.js';
import { CallContext, type PendingCall } from './call-context.js';
import { LockCalls } from './lock-calls.js';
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

const { getRow, putRow, deleteRow } = unpooledRows;
const warn = (message: string): void => console.warn(message);

const after: Clock['after'] = (delayMs, callback, options) => {
  const timer = setTimeout(callback, delayMs);
  // In a browser, a timer is a number.
  if (options?.unref) timer.unref?.();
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
export class NoriClient extends BaseClient {
  readonly #context: CallContext;
  readonly #aborts = new AbortRegistry<PendingCall>((call, reason) =>
    call.fail('CANCELLED', 'The operation was cancelled', {}, reason),
  );
  readonly #batches = new Batches((...args) => this.#call(...args));
  readonly #locks: LockSession;
  readonly #scope: ClientScope;

  private constructor(context: CallContext) {
    // `private` is not enforced for JavaScript callers.
    if (!(context instanceof CallContext)) throw invalidArgument('Use await NoriClient.connect(…) instead of new');
    const scope = new ClientScope(CLOCK, context.options.timeoutMs, warn);
    const open: StreamOpener<FetchWatchStream> = (...args) => new FetchWatchStream(context, ...args);
    const locks = new LockSession(
      new LockCalls(context, (key, request, isWrite, options, via) =>
        this.#sendTxn(key, request, isWrite, options, activeTraceparent(), 0, via),
      ),
    );
    const transactions = new Transactions(
      (key, request, isWrite, options, traceparent = activeTraceparent(), queuedMs) => {
        const send = (limits: OperationOptions): Promise<TxnResultFields> =>
          this.#sendTxn(key, request, isWrite, limits, traceparent, queuedMs);
        return isWrite ? this.#write(options, send) : send(options);
      },
      unpooledRows,
      scope,
    );
    super({
      scope,
      locks,
      rows: unpooledRows,
      transactions,
      watch: (...args) => new ChangeFeed(scope, open, ...args),
      get: async (key, options, extra) => this.#get(key, checkCall(options, GET, extra), activeTraceparent()),
      checkRoom: (count) => {
        checkKeyCount(count, context.options.pendingOperationsMax);
        context.checkRoom(count, 0);
      },
      traceparent: activeTraceparent,
      updateHost: () => this.#updateHost(),
      scanSource: (...args) => this.#pages(...args),
    });
    this.#context = context;
    this.#locks = locks;
    this.#scope = scope;
  }

  /**
   * Creates a client without sending a request. The first operation reports an unreachable or foreign cluster.
   *
   * @throws NoriError `INVALID_ARGUMENT` for invalid options
   */
  static async connect(options: NoriClientOptions): Promise<NoriClient> {
    return new NoriClient(new CallContext(resolveOptions(options)));
  }

  async put(key: Bytes, value: Bytes, options: PutOptions = NO_OPTIONS, extra?: never): Promise<PutResult> {
    this.#scope.guard.check();
    return this.#put(key, value, checkCall(options, PUT, extra), activeTraceparent());
  }

  async delete(key: Bytes, options: DeleteOptions = NO_OPTIONS, extra?: never): Promise<DeleteResult> {
    this.#scope.guard.check();
    return this.#delete(key, checkCall(options, DELETE, extra), activeTraceparent());
  }

  /**
   * Rejects pending operations with `CLIENT_CLOSED` (`OUTCOME_UNKNOWN` for writes that were sent), ends all watches,
   * and loses all locks without releasing them. Await your operations first if you need their results.
   */
  async close(): Promise<void> {
    this.#scope.close();
    const { cleanups } = this.#scope;
    if (cleanups !== undefined) await cleanups;
    await this.#locks.close(CLOCK);
  }

  async #get(given: Bytes, options: AnyFormat<GetOptions>, traceparent: string): Promise<GetResult | undefined> {
    const row = {
      ...getRow(given),
      consistency: toConsistency(options.consistency),
      maxStalenessMs: toMaxStaleness(options),
    };
    const { key } = row;
    const request = getRequest(key, row.consistency, row.maxStalenessMs);
    const decode = (response: Uint8Array) => responses.get(response);
    const found = await this.#batches.send(row, { method: 'Get', key, request, decode }, options, traceparent);
    return found && { ...found, value: new Uint8Array(found.value) };
  }

  async #put(key: Bytes, value: Bytes, options: PutOptions, traceparent: string): Promise<PutResult> {
    const row = putRow(key, value, options);
    const request = (identity: Identity) => putRequest(row, identity);
    const decode = (response: Uint8Array) => responses.put(response);
    const rpc = { method: 'Put', key: row.key, value: row.value, request, decode } as const;
    return this.#write(options, (limits) => this.#batches.send(row, rpc, limits, traceparent));
  }

  #delete(key: Bytes, options: DeleteOptions, traceparent: string): Promise<DeleteResult> {
    const row = deleteRow(key, options.ifVersion);
    const request = (identity: Identity) => deleteRequest(row, identity);
    const decode = (response: Uint8Array) => responses.delete(response);
    const rpc = { method: 'Delete', key: row.key, request, decode } as const;
    return this.#write(options, (limits) => this.#batches.send(row, rpc, limits, traceparent));
  }

  #write<Result>(options: OperationOptions, send: (options: OperationOptions) => Promise<Result>): Promise<Result> {
    const { watchStarts } = this.#scope;
    const { signal } = options;
    return watchStarts.isPending
      ? watchStarts.hold(options, (timeoutMs) => send({ timeoutMs, signal }))
      : send(options);
  }

  #updateHost(): UpdateHost {
    // Browsers lose the active span at the first `await`.
    const traceparent = activeTraceparent();
    return {
      get: (...args) => this.#get(...args, traceparent),
      put: (...args) => this.#put(...args, traceparent),
      delete: (...args) => this.#delete(...args, traceparent),
    };
  }

  #sendTxn(
    key: Uint8Array,
    value: Uint8Array,
    isWrite: boolean,
    options: OperationOptions,
    traceparent: string,
    queuedMs = 0,
    context?: CallContext,
  ): Promise<TxnResultFields> {
    const request = isWrite ? (identity: Identity) => txnRequest(value, identity) : txnRequest(value, undefined);
    const decode = (response: Uint8Array) => withOwnValues(decodeTxnResponse(response));
    return this.#call({ method: 'Txn', key, value, request, decode, queuedMs }, options, traceparent, { context });
  }

  #pages(range: ScanRange, timeoutMs: number | undefined, traceparent: string = activeTraceparent()): ScanSource {
    const key = range.prefix.length > 0 ? range.prefix : (range.start ?? range.prefix);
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

  async #call<Result>(
    rpc: Rpc<Result>,
    { timeoutMs, signal }: OperationOptions,
    traceparent: string,
    { context = this.#context, origin, onCall }: CallSettings<Result> = {},
  ): Promise<Result> {
    checkSignal(signal);
    const wholeMs = timeoutMs === undefined ? undefined : checkTimeout(timeoutMs);
    if (context.isClosed) throw new NoriError('CLIENT_CLOSED', 'The client is closed');
    if (signal?.aborted) {
      throw new NoriError('CANCELLED', 'The operation was cancelled before it was sent', {}, { cause: signal.reason });
    }
    const call = new Call(context, rpc, wholeMs, traceparent, origin);
    onCall?.(call);
    if (signal === undefined) return call.promise;
    this.#aborts.add(signal, call);
    try {
      return await call.promise;
    } finally {
      this.#aborts.remove(signal, call);
    }
  }
}
