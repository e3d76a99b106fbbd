import { type RenderOptions, shownMetrics } from '../exposition.js';
import type { HistogramSeries, MetricRegistry, MetricSnapshot, ValueSeries } from '../metric-registry.js';
import { clearTimeout, now, setTimeout } from '../time.js';
import { Collector, type CollectorOptions, waitFor } from './collector.js';
import type { Temporality } from './records.js';

/** Options of {@link OtlpMetricsExporter}. */
export interface OtlpMetricsOptions extends CollectorOptions, RenderOptions {
  /** Time between exports. Default: 60,000. */
  readonly intervalMs?: number;
  /** Default: `cumulative`. */
  readonly temporality?: Temporality;
}

/** The first retry follows after twice this time. */
const BACKOFF_BASE_MS = 500;

/**
 * Periodically sends a registry's metrics to an OpenTelemetry collector, starting at construction. A retry sends the
 * current values, which include the counts of every export that failed.
 */
export class OtlpMetricsExporter {
  readonly #registry: MetricRegistry;
  readonly #options: OtlpMetricsOptions;
  readonly #collector: Collector<'Metrics'>;
  /** What exports count from: the start, or with delta temporality the last export that the collector accepted. */
  #baseline: { readonly metrics: readonly MetricSnapshot[]; readonly atMs: number } = { metrics: [], atMs: now() };
  #timer: ReturnType<typeof setTimeout> | undefined;
  #sending: Promise<unknown> = Promise.resolve();
  #isStopped = false;

  constructor(registry: MetricRegistry, options: OtlpMetricsOptions) {
    this.#registry = registry;
    this.#options = options;
    this.#collector = new Collector('Metrics', options);
    this.#schedule();
  }

  #schedule(): void {
    clearTimeout(this.#timer);
    if (this.#isStopped) return;
    const { intervalMs = 60_000 } = this.#options;
    const collector = this.#collector;
    const delayMs = collector.isUnavailable
      ? Math.max(Math.min(collector.backoffMs(BACKOFF_BASE_MS), intervalMs), collector.retryAfterMs)
      : intervalMs;
    this.#timer = setTimeout(() => void this.flush(), delayMs).unref();
  }

  /** Exports the current values. Never rejects. @param withinMs maximum time to wait */
  async flush(withinMs?: number): Promise<void> {
    this.#sending = this.#sending.then(() => this.#export());
    await waitFor(this.#sending, withinMs);
  }

  async #export(): Promise<void> {
    clearTimeout(this.#timer);
    const { temporality = 'cumulative' } = this.#options;
    const current = { metrics: shownMetrics(this.#registry, this.#options), atMs: now() };
    const { metrics: earlier, atMs: startMs } = this.#baseline;
    const metrics = metricsSince(earlier, current.metrics);
    const { outcome } = await this.#collector.send({ metrics, temporality, startMs, atMs: current.atMs });
    if (temporality === 'delta' && (outcome === 'accepted' || outcome === 'partial')) this.#baseline = current;
    this.#schedule();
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

/** Subtracts `earlier` from the counters and histograms of `current`. Gauges and new series are unchanged. */
function metricsSince(earlier: readonly MetricSnapshot[], current: readonly MetricSnapshot[]): MetricSnapshot[] {
  const byName = new Map(earlier.map((metric) => [metric.name, metric]));
  return current.map((metric) => {
    const before = byName.get(metric.name);
    if (metric.type === 'counter' && before?.type === 'counter') {
      return { ...metric, series: subtract(before.series, metric.series, counterSince) };
    }
    if (metric.type === 'histogram' && before?.type === 'histogram') {
      return { ...metric, series: subtract(before.series, metric.series, histogramSince) };
    }
    return metric;
  });
}

function subtract<T extends ValueSeries | HistogramSeries>(
  earlier: readonly T[],
  current: readonly T[],
  since: (before: T, series: T) => T,
): T[] {
  const byLabels = new Map(earlier.map((series) => [JSON.stringify(series.labels), series]));
  return current.map((series) => {
    const before = byLabels.get(JSON.stringify(series.labels));
    return before === undefined ? series : since(before, series);
  });
}

const counterSince = (before: ValueSeries, { labels, value }: ValueSeries): ValueSeries => ({
  labels,
  value: value - before.value,
});

const histogramSince = (before: HistogramSeries, series: HistogramSeries): HistogramSeries => ({
  labels: series.labels,
  count: series.count - before.count,
  sum: series.sum - before.sum,
  bucketCounts: series.bucketCounts.map((count, i) => count - before.bucketCounts[i]!),
  exemplars: (series.exemplars ?? []).filter((exemplar, i) => exemplar?.spanId !== before.exemplars?.[i]?.spanId),
});
