// Sends OTLP/HTTP requests through opentelemetry-js, which maintains the transport and the span and log encodings.
// Loading it takes about 0.2 s and 15 MiB.
//
// This assembles an exporter from the same exported parts as the library's `OTLPTraceExporter` and `OTLPLogExporter`.
// Those classes cannot send our encoded metrics, and they merge `process.env` into explicit options, which would send
// one collector's headers to another. The parts may change in any release, so their versions are pinned.
import { Buffer } from 'node:buffer';
import { type Agent, type ClientRequest, type IncomingMessage, STATUS_CODES } from 'node:http';
import { BinaryReader, WireType } from '@bufbuild/protobuf/wire';
import { OTLPExporterBase } from '@opentelemetry/otlp-exporter-base';
import { createOtlpHttpExportDelegate, httpAgentFactoryFromOptions } from '@opentelemetry/otlp-exporter-base/node-http';
import { clearTimeout, now, setTimeout } from '../../time.js';
import type { CollectorTls } from '../endpoint.js';
import type { Batches, Resource, Signal } from '../records.js';
import { SERIALIZERS } from './serializers.js';

export interface SenderSettings {
  readonly url: string;
  readonly headers: Readonly<Record<string, string>>;
  readonly tls: CollectorTls;
  readonly compress: boolean;
  /** 0 for none. */
  readonly timeoutMs: number;
}

/** The result of one request. */
export interface Delivery {
  /** `partial`: accepted with a warning, or except for `rejectedCount` items. Only `unavailable` is retryable. */
  readonly outcome: 'accepted' | 'partial' | 'rejected' | 'unavailable';
  /** May contain text from the collector, and so the request's secrets. */
  readonly reason?: string;
  readonly rejectedCount?: number;
  readonly retryAfterMs?: number;
}

/** Sends one request, without retries. Never rejects. Calls must not overlap. */
export type Send<S extends Signal> = (batch: Batches[S], resource: Resource) => Promise<Delivery>;

/** The HTTP statuses that OTLP defines as retryable. */
const RETRYABLE_STATUSES = [429, 502, 503, 504];
const BODY_BYTES_MAX = 64 * 1024;

export function createSender<S extends Signal>(signal: S, settings: SenderSettings): Send<S> {
  const { url, headers, tls, compress, timeoutMs } = settings;
  const serializer = SERIALIZERS[signal];
  const createAgent = httpAgentFactoryFromOptions({ ...tls, keepAlive: true });
  let exchange: Exchange;
  const delegate = createOtlpHttpExportDelegate(
    {
      url,
      headers: async () => ({ ...headers, 'content-type': 'application/x-protobuf' }),
      userAgent: 'nori-observe',
      compression: compress ? 'gzip' : 'none',
      // The library counts a request until just after its callback, when the next one may already have started.
      concurrencyLimit: Number.POSITIVE_INFINITY,
      // Leaves the library no time for retries, whose timers would keep the process alive. `Exchange` has the timeout.
      timeoutMillis: 0,
      agentFactory: async (protocol) => observed(await createAgent(protocol), (request) => exchange.watch(request)),
    },
    // `Exchange` reads the response. The library would only write it to its diagnostic log, secrets included.
    { serializeRequest: (bytes: Uint8Array) => bytes, deserializeResponse: () => ({}) },
    'nori-observe',
    { name: 'span', countItems: () => 0 },
    undefined,
  );
  const exporter = new OTLPExporterBase(delegate);

  return async (batch, resource) => {
    let bytes: Uint8Array;
    try {
      bytes = serializer.encode(batch, resource);
    } catch (error) {
      return { outcome: 'rejected', reason: `the data is invalid: ${(error as Error).message}` };
    }
    exchange = new Exchange(timeoutMs);
    const error = await new Promise<Error | undefined>((resolve) => exporter.export(bytes, (to) => resolve(to.error)));
    const { status, body, retryAfterMs, isTimedOut } = exchange.end();
    if (status === undefined) {
      return { outcome: 'unavailable', reason: isTimedOut ? `no response within ${timeoutMs} ms` : reasonOf(error) };
    }
    if (status < 300) {
      const { reason, rejectedCount } = serializer.partialSuccess(body);
      return reason === '' && rejectedCount === 0
        ? { outcome: 'accepted' }
        : { outcome: 'partial', reason, rejectedCount };
    }
    const detail = status < 400 ? 'redirects are not followed' : errorMessageIn(body);
    const reason = `HTTP ${status} ${STATUS_CODES[status] ?? ''}${detail === '' ? '' : `: ${detail}`}`;
    return RETRYABLE_STATUSES.includes(status)
      ? { outcome: 'unavailable', reason, retryAfterMs }
      : { outcome: 'rejected', reason };
  };
}

/** Passes each request of `agent` to `onRequest`. Node's HTTP client calls `addRequest` on any agent. */
function observed(agent: Agent, onRequest: (request: ClientRequest) => void): Agent {
  const { addRequest } = agent as Agent & { addRequest(request: ClientRequest, ...rest: unknown[]): void };
  return Object.assign(agent, {
    addRequest(request: ClientRequest, ...rest: unknown[]): void {
      addRequest.call(agent, request, ...rest);
      onRequest(request);
    },
  });
}

/**
 * Limits the duration of one request, and records what the library does not return: the status of a retryable failure,
 * its `Retry-After`, and the bytes of the body.
 */
class Exchange {
  readonly #timeoutMs: number;
  readonly #chunks: Buffer[] = [];
  #timer: ReturnType<typeof setTimeout> | undefined;
  #status: number | undefined;
  #retryAfterMs = 0;
  #isTimedOut = false;

  constructor(timeoutMs: number) {
    this.#timeoutMs = timeoutMs;
  }

  watch(request: ClientRequest): void {
    request.prependOnceListener('response', (response) => this.#read(response));
    // After HTTP 101, Node emits neither a response nor an error, and the library would wait forever.
    request.once('upgrade', (_, socket) => {
      socket.destroy();
      request.emit('error', new Error('the server switched protocols (HTTP 101)'));
    });
    if (this.#timeoutMs === 0) return;
    this.#timer = setTimeout(() => {
      this.#isTimedOut = true;
      request.destroy();
    }, this.#timeoutMs).unref();
  }

  #read(response: IncomingMessage): void {
    this.#status = response.statusCode;
    this.#retryAfterMs = parseRetryAfter(response.headers['retry-after'] ?? '');
    // The library would retry at once if it saw a delay of 0.
    response.headers['retry-after'] = undefined;
    let bytes = 0;
    response.on('data', (chunk: Buffer) => {
      if (bytes < BODY_BYTES_MAX) this.#chunks.push(chunk);
      bytes += chunk.length;
    });
  }

  /** `status` is undefined if no response arrived. */
  end(): { status: number | undefined; body: Buffer; retryAfterMs: number; isTimedOut: boolean } {
    clearTimeout(this.#timer);
    const body = Buffer.concat(this.#chunks);
    return { status: this.#status, body, retryAfterMs: this.#retryAfterMs, isTimedOut: this.#isTimedOut };
  }
}

/** The header is a number of seconds or a date. */
const parseRetryAfter = (value: string): number =>
  Math.max(0, (/^[\d.]+$/.test(value) ? Number(value) * 1000 : Date.parse(value) - now()) || 0);

/** If a host has several addresses, Node reports an `AggregateError` with only a code. */
const reasonOf = (error: NodeJS.ErrnoException | undefined): string => error?.message || error?.code || 'no response';

/** Collectors explain a failure in a `google.rpc.Status`, and proxies in text or HTML. */
function errorMessageIn(body: Buffer): string {
  // A status begins with its code (field 1, a varint) or its message (field 2), and neither tag is printable.
  if (body[0] !== 0x08 && body[0] !== 0x12) return /^\s*</.test(String(body)) ? '' : String(body);
  try {
    for (const reader = new BinaryReader(body); reader.pos < reader.len;) {
      const [field, type] = reader.tag();
      if (field === 2 && type === WireType.LengthDelimited) return reader.string();
      reader.skip(type);
    }
  } catch {
    // The HTTP status is reported without a message.
  }
  return '';
}
