import type { Counter, Histogram, Meter } from 'nori-observe';
import type { NoriErrorCode } from './common/errors.js';
import type { ClientStats, LatencySummary } from './common/types.js';

const PER_OCTAVE = 16;
const BUCKETS = PER_OCTAVE * 32;

/**
 * A cumulative latency histogram of 4 KiB. Buckets are a factor of 2^(1/16) apart, from one microsecond to about an
 * hour, so quantiles are accurate to 4.5%.
 */
export class LatencyHistogram {
  readonly #counts = new Float64Array(BUCKETS);
  #count = 0;
  #maxMs = 0;

  observe(durationMs: number): void {
    const micros = durationMs * 1000;
    const bucket = micros <= 1 ? 0 : Math.min(BUCKETS - 1, Math.floor(Math.log2(micros) * PER_OCTAVE));
    this.#counts[bucket]!++;
    this.#count++;
    if (durationMs > this.#maxMs) this.#maxMs = durationMs;
  }

  summary(): LatencySummary {
    return {
      count: this.#count,
      p50Ms: this.#quantile(0.5),
      p95Ms: this.#quantile(0.95),
      p99Ms: this.#quantile(0.99),
      maxMs: this.#maxMs,
    };
  }

  #quantile(q: number): number {
    if (this.#count === 0) return 0;
    let left = Math.ceil(q * this.#count);
    for (let bucket = 0; bucket < BUCKETS; bucket++) {
      left -= this.#counts[bucket]!;
      if (left <= 0) return Math.min(this.#maxMs, 2 ** ((bucket + 0.5) / PER_OCTAVE) / 1000);
    }
    return this.#maxMs;
  }
}

/** Counts a client's operations, both for `stats()` and for the `meter` option. */
export class Statistics {
  readonly #meter: Meter;
  readonly #succeededMetric: Counter;
  readonly #retriesMetric: Counter;
  readonly #durationMetric: Histogram;
  readonly #latency = new LatencyHistogram();
  readonly #failures = new Map<string, number>();
  #succeeded = 0;
  #retries = 0;
  #frames = 0;
  #rows = 0;

  constructor(meter: Meter) {
    this.#meter = meter;
    this.#succeededMetric = this.#operationsMetric('ok');
    this.#retriesMetric = meter.counter(
      'norikv_client_retries_total',
      {},
      { help: 'Retries of operations, including hedged reads.' },
    );
    this.#durationMetric = meter.histogram(
      'norikv_client_operation_duration_seconds',
      {},
      { help: 'Latency of successful operations, including queueing and retries.' },
    );
  }

  succeeded(durationMs: number): void {
    this.#succeeded++;
    this.#latency.observe(durationMs);
    this.#durationMetric.observe(durationMs / 1000);
    this.#succeededMetric.inc();
  }

  failed(code: NoriErrorCode): void {
    this.#failures.set(code, (this.#failures.get(code) ?? 0) + 1);
    this.#operationsMetric(code).inc();
  }

  retried(): void {
    this.#retries++;
    this.#retriesMetric.inc();
  }

  frameSent(rows: number): void {
    this.#frames++;
    this.#rows += rows;
  }

  /** The counters, together with the given current state. */
  summary({
    pending,
    pendingBytes,
    channels,
  }: Pick<ClientStats, 'pending' | 'pendingBytes' | 'channels'>): ClientStats {
    let failed = 0;
    for (const count of this.#failures.values()) failed += count;
    return {
      succeeded: this.#succeeded,
      failed,
      failures: Object.fromEntries(this.#failures),
      retries: this.#retries,
      framesSent: this.#frames,
      rowsSent: this.#rows,
      pending,
      pendingBytes,
      latency: this.#latency.summary(),
      channels,
    };
  }

  #operationsMetric(status: string): Counter {
    const help = 'Completed operations by status: ok or an error code.';
    return this.#meter.counter('norikv_client_operations_total', { status }, { help });
  }
}
