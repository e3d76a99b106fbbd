import { type RenderOptions, shownMetrics } from '../exposition.js';
import type { MetricRegistry } from '../metric-registry.js';
import { clearTimeout, now, setTimeout } from '../time.js';
import { Collector, type CollectorOptions, waitFor } from './collector.js';
import { encodeMetrics } from './metrics.js';

/** Options of {@link OtlpMetricsExporter}. */
export interface OtlpMetricsOptions extends CollectorOptions, RenderOptions {
  /** Time between exports. Default: 60,000. */
  readonly intervalMs?: number;
}

/**
 * Periodically sends a registry's metrics to an OpenTelemetry collector, starting at construction. A failed export is
 * not retried: values are cumulative, so the next export covers it.
 */
export class OtlpMetricsExporter {
  readonly #registry: MetricRegistry;
  readonly #options: OtlpMetricsOptions;
  readonly #collector: Collector;
  readonly #startedAtMs = now();
  #timer: ReturnType<typeof setTimeout> | undefined;
  #sending: Promise<unknown> = Promise.resolve();
  #isStopped = false;

  constructor(registry: MetricRegistry, options: OtlpMetricsOptions) {
    this.#registry = registry;
    this.#options = options;
    this.#collector = new Collector(options, 'Metrics');
    this.#schedule();
  }

  #schedule(): void {
    if (this.#isStopped) return;
    const { intervalMs = 60_000 } = this.#options;
    this.#timer = setTimeout(() => void this.flush().then(() => this.#schedule()), intervalMs).unref();
  }

  /** Exports the current values. Never rejects. @param withinMs maximum time to wait */
  async flush(withinMs?: number): Promise<void> {
    this.#sending = this.#sending.then(() => {
      const { resource = {} } = this.#options;
      const metrics = shownMetrics(this.#registry, this.#options);
      const encoded = encodeMetrics(metrics, { resource, startedAtMs: this.#startedAtMs, atMs: now() });
      return this.#collector.send(encoded);
    });
    await waitFor(this.#sending, withinMs);
  }

  /** Exports a final time and stops. @param withinMs maximum time to wait */
  async stop(withinMs?: number): Promise<void> {
    clearTimeout(this.#timer);
    if (this.#isStopped) await waitFor(this.#sending, withinMs);
    else {
      this.#isStopped = true;
      await this.flush(withinMs);
    }
  }
}
