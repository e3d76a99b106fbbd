// The public API of the web client. Each operation is one request to any node, which forwards it to the leader.
import { AbortRegistry } from '../common/abort-registry.js';
import { checkOptions, checkSignal, checkTimeout, toConsistency, toMaxStaleness } from '../common/checks.js';
import { invalidArgument, NoriError } from '../common/errors.js';
import { rowBuilders } from '../common/rows.js';
import { runScan, type ScanPage, type ScanRange, type ScanSource, scanRange } from '../common/scan-pages.js';
import type {
  Bytes,
  DeleteOptions,
  DeleteResult,
  GetOptions,
  GetResult,
  OperationOptions,
  PutOptions,
  PutResult,
  ScanEntry,
  ScanOptions,
} from '../common/types.js';
import { toJson, toText } from '../common/values.js';
import { Call, CallContext, type Rpc } from './call.js';
import { deleteRequest, getRequest, putRequest, responses, scanRequest } from './messages.js';
import { type NoriClientOptions, resolveOptions } from './options.js';

const NO_OPTIONS = Object.freeze({});
const encoder = new TextEncoder();
const { toBytes, getRow, putRow, deleteRow } = rowBuilders({
  copy: (source) => new Uint8Array(source),
  encode: (text) => encoder.encode(text),
});

/**
 * A client for one NoriKV cluster, over `fetch`. Share one instance per page, worker or isolate. It holds no
 * connection.
 *
 * Every operation settles by its deadline (`timeoutMs`). Every failure is a {@link NoriError}. Retries are idempotent:
 * a write is applied at most once.
 */
export class NoriClient {
  readonly #context: CallContext;
  readonly #aborts = new AbortRegistry<Pick<Call<unknown>, 'fail'>>((call, reason) =>
    call.fail('CANCELLED', 'The operation was cancelled', {}, reason),
  );
  #isClosed = false;

  private constructor(context: CallContext) {
    // `private` is not enforced for JavaScript callers.
    if (!(context instanceof CallContext)) throw invalidArgument('Use await NoriClient.connect(…) instead of new');
    this.#context = context;
  }

  /**
   * Creates a client without sending a request. An unreachable cluster is reported by the first operation.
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
  async put(key: Bytes, value: Bytes, options: PutOptions = NO_OPTIONS): Promise<PutResult> {
    const row = putRow(key, value, checkOptions(options));
    const decode = (response: Uint8Array) => responses.put(response);
    return this.#call({ method: 'Put', key: row.key, write: (identity) => putRequest(row, identity), decode }, options);
  }

  /** Reads a value, or undefined if the key does not exist. The client caches nothing. */
  async get(key: Bytes, options: GetOptions = NO_OPTIONS): Promise<GetResult | undefined> {
    const { consistency } = checkOptions(options);
    const read = getRequest(getRow(key).key, toConsistency(consistency), toMaxStaleness(options));
    const found = await this.#call({ method: 'Get', read, decode: (response) => responses.get(response) }, options);
    return found && { ...found, value: new Uint8Array(found.value) };
  }

  /**
   * Reads a value as a string, or undefined if the key does not exist.
   *
   * @throws NoriError `INVALID_ARGUMENT` if the value is not valid UTF-8
   */
  async getString(key: Bytes, options: GetOptions = NO_OPTIONS): Promise<string | undefined> {
    const found = await this.get(key, options);
    return found && toText(found.value);
  }

  /**
   * Reads a value and parses it as JSON, or undefined if the key does not exist.
   *
   * @throws NoriError `INVALID_ARGUMENT` if the value is not valid JSON
   */
  async getJson<T = unknown>(key: Bytes, options: GetOptions = NO_OPTIONS): Promise<T | undefined> {
    const found = await this.get(key, options);
    return found && (toJson(found.value) as T);
  }

  /** Reads many values, in the order of `keys`, with one request each. The first failure rejects the call. */
  async getMany(keys: readonly Bytes[], options: GetOptions = NO_OPTIONS): Promise<(GetResult | undefined)[]> {
    if (!Array.isArray(keys)) throw invalidArgument('getMany takes an array of keys');
    return Promise.all(Array.from(keys, (key: Bytes) => this.get(key, options)));
  }

  /**
   * Deletes a key. A missing key is not an error: `deleted` is false.
   *
   * @throws NoriError `VERSION_MISMATCH` or `OUTCOME_UNKNOWN`, as for {@link put}
   */
  async delete(key: Bytes, options: DeleteOptions = NO_OPTIONS): Promise<DeleteResult> {
    const row = deleteRow(key, checkOptions(options).ifVersion);
    const decode = (response: Uint8Array) => responses.delete(response);
    return this.#call(
      { method: 'Delete', key: row.key, write: (identity) => deleteRequest(row, identity), decode },
      options,
    );
  }

  /**
   * Iterates over keys in byte order. By default each key is read linearizably with its page, but a scan is not a
   * snapshot. Leaving the loop ends the scan. The iterator can be consumed once.
   */
  scan(options: ScanOptions = NO_OPTIONS): AsyncGenerator<ScanEntry, void, undefined> {
    const range = scanRange(checkOptions(options), toBytes);
    const { timeoutMs } = options;
    if (timeoutMs !== undefined) checkTimeout(timeoutMs);
    return runScan(this.#pages(range, timeoutMs), options);
  }

  /**
   * Rejects pending operations with `CLIENT_CLOSED` (`OUTCOME_UNKNOWN` for writes that were sent). Await your
   * operations first if you need their results.
   */
  async close(): Promise<void> {
    this.#isClosed = true;
    for (const call of [...this.#context.pending]) call.fail('CLIENT_CLOSED', 'The client was closed');
  }

  #pages(range: ScanRange, timeoutMs: number | undefined): ScanSource {
    const stopped = new AbortController();
    return {
      page: (token, limit): Promise<ScanPage> => {
        const read = scanRequest(range, token, limit);
        const decode = (response: Uint8Array) => responses.scan(response);
        return this.#call({ method: 'Scan', read, decode }, { timeoutMs, signal: stopped.signal });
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

  async #call<Result>(rpc: Rpc<Result>, { timeoutMs, signal }: OperationOptions): Promise<Result> {
    checkSignal(signal);
    if (timeoutMs !== undefined) checkTimeout(timeoutMs);
    if (this.#isClosed) throw new NoriError('CLIENT_CLOSED', 'The client is closed');
    if (signal?.aborted) {
      throw new NoriError('CANCELLED', 'The operation was cancelled before it was sent', {}, { cause: signal.reason });
    }
    const call = new Call(this.#context, rpc, timeoutMs);
    if (signal === undefined) return call.promise;
    this.#aborts.add(signal, call);
    try {
      return await call.promise;
    } finally {
      this.#aborts.remove(signal, call);
    }
  }
}
