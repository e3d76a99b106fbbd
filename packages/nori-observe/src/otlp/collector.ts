import { checkOptions } from '../check-options.js';

import { clearTimeout, setTimeout } from '../time.js';
import { type CollectorTls, Endpoint } from './endpoint.js';
import type { Delivery, Send } from './library/sender.js';
import type { Batches, Resource, Signal } from './records.js';

/** How to reach a collector. */
export interface CollectorOptions {
  /**
   * Full URL, including the signal's path: `/v1/metrics`, `/v1/traces` or `/v1/logs`. `user:password@` is sent as basic
   * authentication.
   */
  readonly url: string;
  /** Request headers. Default: none. */
  readonly headers?: Readonly<Record<string, string>>;
  /** `ca`, `cert` and `key`, as PEM text. Default: Node's CAs. */
  readonly tls?: CollectorTls;
  /** Compress requests with gzip. Default: false. */
  readonly compress?: boolean;
  /** Request timeout; 0 for none. Default: 10,000. */
  readonly timeoutMs?: number;
  /** Resource attributes. Include `service.name`. The object is read at every export. */
  readonly resource?: Resource;
  /**
   * Called for the first failed export, and again only after an export with another outcome. The message says what
   * happens to the data. It contains no password, query or header value.
   */
  readonly onFailure?: (error: Error) => void;
}

const NAMES = ['url', 'headers', 'tls', 'compress', 'timeoutMs', 'resource', 'onFailure'];
const METRICS_NAMES = ['intervalMs', 'temporality', 'namesOf'];
const BATCH_NAMES = ['delayMs', 'batchMax', 'queueMax', 'onDrop'];

const BACKOFF_MS_MAX = 60_000;
const JITTER = 0.2;
/** A mistaken `Retry-After` must not stop the export until the next restart. */
const RETRY_AFTER_MS_MAX = 3_600_000;

/**
 * An OTLP/HTTP client for one signal. It loads opentelemetry-js, makes one attempt per `send`, reports failures, and
 * computes the delay before the next attempt. Its exporter keeps the data and the timer.
 */
export class Collector<S extends Signal> {
  readonly #signal: S;
  readonly #options: CollectorOptions;
  readonly #send: Promise<Send<S>>;
  /** Undefined if the options are invalid. */
  #endpoint: Endpoint | undefined;
  #lastOutcome: Delivery['outcome'] = 'accepted';
  /** Consecutive retryable failures. */
  #failures = 0;
  #retryAfterMs = 0;

  /** @throws ObserveError `OBSERVE_INVALID_OPTION` for an option that the signal's exporter does not have */
  constructor(signal: S, options: CollectorOptions) {
    checkOptions(`the ${signal.toLowerCase()} exporter`, options, [
      ...NAMES,
      ...(signal === 'Metrics' ? METRICS_NAMES : BATCH_NAMES),
    ]);
    checkOptions('tls', options?.tls, ['ca', 'cert', 'key']);
    this.#signal = signal;
    this.#options = options;
    // Loading blocks the event loop, which does less harm now than at the first export or during shutdown.
    this.#send = this.#open().catch(({ message }: Error) => async () => ({ outcome: 'rejected', reason: message }));
  }

  async #open(): Promise<Send<S>> {
    const { url, headers, tls = {}, compress = false, timeoutMs = 10_000 } = this.#options;
    const endpoint = new Endpoint(url, headers);
    this.#endpoint = endpoint;
    const { createSender } = await import('./library/sender.js').catch(({ message }: Error) => {
      throw new Error(`opentelemetry-js cannot be loaded: ${message}`);
    });
    return createSender(this.#signal, { url: endpoint.url, headers: endpoint.headers, tls, compress, timeoutMs });
  }

  /** Whether the last export failed and is to be retried. */
  get isUnavailable(): boolean {
    return this.#failures > 0;
  }

  /** Exponential backoff from `baseMs`, with jitter. */
  backoffMs(baseMs: number): number {
    const delayMs = Math.min(baseMs * 2 ** this.#failures, Math.max(baseMs, BACKOFF_MS_MAX));
    return delayMs * (1 - JITTER * Math.random());
  }

  /** The delay that the last response asked for, or 0. */
  get retryAfterMs(): number {
    return Math.min(this.#retryAfterMs, RETRY_AFTER_MS_MAX);
  }

  /** Never rejects. */
  async send(batch: Batches[S]): Promise<Delivery> {
    const send = await this.#send;
    const delivery = await send(batch, this.#options.resource ?? {});
    const { outcome } = delivery;
    this.#failures = outcome === 'unavailable' ? this.#failures + 1 : 0;
    this.#retryAfterMs = delivery.retryAfterMs ?? 0;
    const isNews = outcome !== 'accepted' && outcome !== this.#lastOutcome;
    this.#lastOutcome = outcome;
    if (isNews) this.#options.onFailure?.(new Error(this.#describe(delivery)));
    return delivery;
  }

  #describe({ outcome, reason = '', rejectedCount = 0 }: Delivery): string {
    const signal = this.#signal;
    const to = this.#endpoint?.name ?? 'the collector';
    const why = this.#endpoint?.quote(reason) ?? reason;
    if (outcome === 'partial') {
      const what = rejectedCount === 0 ? 'with a warning' : `which rejected ${rejectedCount} of them`;
      return `${signal} were sent to ${to}, ${what}: ${why || 'no reason given'}`;
    }
    const ifRejected = signal === 'Metrics' ? 'The next export includes these counts' : 'The batch was dropped';
    const next = outcome === 'rejected' ? ifRejected : 'The export will be retried';
    return `${signal} cannot be sent to ${to}: ${why}. ${next}`;
  }
}

/** Waits for an export for at most `withinMs`, so that an unresponsive collector cannot block shutdown. */
export const waitFor = async (sending: Promise<unknown>, withinMs: number | undefined): Promise<void> => {
  let timer: ReturnType<typeof setTimeout> | undefined;
  const late = new Promise<void>((resolve) => {
    if (withinMs !== undefined) timer = setTimeout(resolve, withinMs);
  });
  await Promise.race([sending, late]);
  clearTimeout(timer);
};
