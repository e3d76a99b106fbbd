import { frameMessage, LIMITS, MESSAGE_PREFIX_BYTES } from 'norikv-protocol';
import type { WatchStream } from '../common/change-feed.js';
import { NoriError } from '../common/errors.js';
import { isTransient } from '../common/retry.js';
import type { WatchRequest } from '../common/watch-request.js';
import type { CallContext } from './call-context.js';
import type { Endpoint } from './endpoints.js';
import { Exchange } from './exchange.js';
import { Handshake } from './handshake.js';
import { join, watchRequest } from './messages.js';
import { RequestLimiter } from './request-limiter.js';
import { detailOf, END_OF_STREAM, type Failure, firstMessageEnd, isStream, readResponse } from './response.js';

const toError = ({ code, message }: Failure): NoriError => new NoriError(code, message);

/** One `Kv.Watch` call over `fetch`, in the Connect protocol. It reads from the response only when it is asked to. */
export class FetchWatchStream implements WatchStream {
  readonly startTimeoutMs: number;
  readonly #context: CallContext;
  readonly #endpoint: Endpoint;
  /** The endpoints that the feed has used in this round. */
  readonly #tried: ReadonlySet<Endpoint>;
  readonly #opened: Promise<ReadableStreamDefaultReader<Uint8Array>>;
  #exchange: Exchange | undefined;
  #isClosed = false;
  /** What has arrived of the next responses. The first chunk has the whole prefix, if that has arrived. */
  #chunks: Uint8Array[] = [];
  #bytes = 0;

  constructor(context: CallContext, request: WatchRequest, previous: FetchWatchStream | undefined) {
    const { endpoints } = context;
    let tried = previous === undefined ? [] : [...previous.#tried];
    if (tried.length === endpoints.all.length) tried = tried.slice(1);
    this.startTimeoutMs = Math.ceil(context.options.timeoutMs / (endpoints.all.length > 1 ? 3 : 2));
    this.#context = context;
    this.#endpoint = endpoints.pick(new Set(tried));
    this.#tried = new Set([...tried, this.#endpoint]);
    this.#opened = this.#open(request);
  }

  async read(): Promise<Uint8Array | undefined> {
    const reader = await this.#opened;
    const buffered = this.#take();
    if (buffered !== undefined) return buffered;
    const { value } = await reader.read();
    if (value === undefined) throw new Error(`${this.#endpoint.url} ended the stream`);
    this.#chunks.push(value);
    if (this.#bytes < MESSAGE_PREFIX_BYTES && this.#chunks.length > 1) this.#chunks = [join(this.#chunks)];
    this.#bytes += value.length;
    return this.#take();
  }

  mismatch(): NoriError | undefined {
    const failure = this.#context.cluster.mismatch(this.#context.endpoints.all);
    return failure && toError(failure);
  }

  onSynced(): void {
    if (!this.#isClosed) this.#endpoint.watches.add(this);
  }

  onSlow(): void {
    this.#context.endpoints.demote(this.#endpoint);
  }

  leaveFrozen(): void {
    this.#endpoint.watches.delete(this);
    try {
      this.#exchange?.abort();
    } catch {
      // An edge runtime lets only the incoming request that opened the stream abort it.
    }
  }

  close(failure?: NoriError): void {
    this.#endpoint.watches.delete(this);
    if (failure !== undefined && isTransient(failure.code)) this.#context.endpoints.demote(this.#endpoint);
    this.#isClosed = true;
    this.#exchange?.abort();
  }

  async #open(request: WatchRequest): Promise<ReadableStreamDefaultReader<Uint8Array>> {
    const context = this.#context;
    const endpoint = this.#endpoint;
    const token = await context.options.token?.();
    const exchange = new Exchange(context, endpoint, { token, bytes: 0, timeLeftMs: () => context.options.timeoutMs });
    this.#exchange = exchange;
    // A watch is not among the attempts that an operation may be waiting behind.
    exchange.release();
    if (this.#isClosed) exchange.abort();
    const key = request.keys[0] ?? request.prefixes[0]!;
    const refusal = await new Handshake(exchange, RequestLimiter.shared()).prepare(key, true);
    if (refusal !== undefined) throw toError(refusal);

    let body: ReadableStream<Uint8Array> | null | undefined;
    const message = frameMessage(watchRequest(request)) as Uint8Array<ArrayBuffer>;
    const { result, clusterId } = await exchange.watch(message, async (url, response, onProgress) => {
      if (!isStream(response)) return readResponse(url, response, onProgress);
      body = response.body;
      return new Uint8Array(0);
    });
    endpoint.clusterId = clusterId ?? endpoint.clusterId;
    const mismatch = clusterId === undefined ? undefined : context.cluster.admit(endpoint, clusterId);
    if (mismatch !== undefined) throw toError(mismatch);
    if (!(result instanceof Uint8Array)) throw toError(result);
    if (!body) throw new NoriError('UNIMPLEMENTED', 'A watch needs a fetch that streams responses; pass one as fetch');
    return body.getReader();
  }

  /** Returns the next response if it is complete. Throws the error that ends the stream. */
  #take(): Uint8Array | undefined {
    if (this.#bytes < MESSAGE_PREFIX_BYTES) return undefined;
    const { url } = this.#endpoint;
    const end = firstMessageEnd(this.#chunks[0]!);
    if (end > MESSAGE_PREFIX_BYTES + LIMITS.responseBytesMax) throw new Error(`${url} announced ${end} bytes`);
    if (this.#bytes < end) return undefined;
    const received = this.#chunks.length === 1 ? this.#chunks[0]! : join(this.#chunks);
    this.#bytes -= end;
    this.#chunks = this.#bytes === 0 ? [] : [received.subarray(end)];
    const message = received.subarray(MESSAGE_PREFIX_BYTES, end);
    if (received[0] === 0) return message;
    const detail = received[0] === END_OF_STREAM ? detailOf(new TextDecoder().decode(message)) : undefined;
    throw detail === undefined ? new Error(`${url} ended the stream`) : toError(detail);
  }
}
