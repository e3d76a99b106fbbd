import { clearTimeout, setTimeout } from '../time.js';
import { Collector, type CollectorOptions, waitFor } from './collector.js';

const RETRY_MS_MAX = 60_000;

/** Batching options. */
export interface BatchOptions extends CollectorOptions {
  /** Maximum wait before a partial batch is sent. Default: 5,000 for spans, 1,000 for logs. */
  readonly delayMs?: number;
  /** Maximum items per request. Default: 512. */
  readonly batchMax?: number;
  /** Maximum queued items. Default: 2,048. */
  readonly queueMax?: number;
}

/** An OTLP signal type. */
interface Kind<T> {
  /** Capitalized name for error messages. */
  readonly what: string;
  readonly delayMs: number;
  readonly encode: (items: readonly T[], resource: Readonly<Record<string, string>>) => Uint8Array;
}

/**
 * Queues items and sends them to a collector in batches. Retries with exponential backoff while the collector is
 * unavailable. Drops new items when the queue is full, so callers never block.
 */
export class BatchExporter<T> {
  readonly #options: BatchOptions;
  readonly #kind: Kind<T>;
  readonly #delayMs: number;
  readonly #collector: Collector;
  readonly #waiting: T[] = [];
  #timer: ReturnType<typeof setTimeout> | undefined;
  #sending: Promise<unknown> = Promise.resolve();
  #isSending = false;
  /** Consecutive retryable failures. */
  #failures = 0;
  /** Number of items dropped because the queue was full. */
  dropped = 0;

  constructor(options: BatchOptions, kind: Kind<T>) {
    this.#options = options;
    this.#kind = kind;
    this.#delayMs = options.delayMs ?? kind.delayMs;
    this.#collector = new Collector(options, kind.what);
  }

  add(item: T): void {
    const { batchMax = 512, queueMax = 2048 } = this.#options;
    if (this.#waiting.length >= queueMax) {
      this.dropped++;
      return;
    }
    this.#waiting.push(item);
    if (this.#waiting.length >= batchMax && !this.#isSending && this.#failures === 0) void this.flush();
    else this.#schedule();
  }

  #schedule(): void {
    const delayMs = Math.min(this.#delayMs * 2 ** this.#failures, Math.max(this.#delayMs, RETRY_MS_MAX));
    this.#timer ??= setTimeout(() => void this.flush(), delayMs).unref();
  }

  /**
   * Sends all queued items. Never rejects.
   * @param withinMs maximum time to wait; by default only `timeoutMs` limits each request
   */
  async flush(withinMs?: number): Promise<void> {
    clearTimeout(this.#timer);
    this.#timer = undefined;
    this.#sending = this.#sending.then(() => this.#sendAll());
    await waitFor(this.#sending, withinMs);
  }

  async #sendAll(): Promise<void> {
    const { batchMax = 512, resource = {} } = this.#options;
    this.#isSending = true;
    while (this.#waiting.length > 0) {
      const batch = this.#waiting.slice(0, batchMax);
      const shouldRetry = (await this.#collector.send(this.#kind.encode(batch, resource))) === 'unavailable';
      this.#failures = shouldRetry ? this.#failures + 1 : 0;
      if (shouldRetry) break;
      this.#waiting.splice(0, batch.length);
    }
    this.#isSending = false;
    if (this.#waiting.length > 0) this.#schedule();
  }
}
