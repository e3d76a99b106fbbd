import { type RenderOptions, shownMetrics } from '../exposition.js';
import type {
  ExemplarSnapshot,
  HistogramSeries,
  MetricRegistry,
  MetricSnapshot,
  ValueSeries,
} from '../metric-registry.js';
import { clearTimeout, now, setTimeout } from '../time.js';
import { Collector, type CollectorOptions, waitFor } from './collector.js';
import { fromHex, nanoseconds, writeAttributes } from './encoding.js';
import { instrumentName } from './instrument.js';
import { ProtobufWriter } from './protobuf-writer.js';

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

const CUMULATIVE = 2;

/** Fields shared by all metrics of an export. */
interface ExportedBy {
  /** Resource attributes, including `service.name`. */
  readonly resource: Readonly<Record<string, string>>;
  readonly startedAtMs: number;
  readonly atMs: number;
}

/**
 * Encodes an OTLP 1 `ExportMetricsServiceRequest` with cumulative temporality. The field numbers are from
 * https://github.com/open-telemetry/opentelemetry-proto.
 */
function encodeMetrics(metrics: readonly MetricSnapshot[], by: ExportedBy): Uint8Array {
  const out = new ProtobufWriter();
  out.message(1, (resourceMetrics) => {
    resourceMetrics.message(1, (to) => writeAttributes(to, 1, Object.entries(by.resource)));
    resourceMetrics.message(2, (scopeMetrics) => {
      scopeMetrics.message(1, (scope) => scope.text(1, 'nori-observe'));
      for (const metric of metrics) {
        if (metric.series.length > 0) scopeMetrics.message(2, (to) => writeMetric(to, metric, by));
      }
    });
  });
  return out.bytes;
}

function writeMetric(to: ProtobufWriter, metric: MetricSnapshot, by: ExportedBy): void {
  const { type, help } = metric;
  const { name, unit } = instrumentName(type, metric.name);
  to.text(1, name);
  if (help !== '') to.text(2, help);
  if (unit !== undefined) to.text(3, unit);
  if (metric.type === 'histogram') {
    const { series, bounds } = metric;
    to.message(9, (histogram) => {
      for (const each of series) histogram.message(1, (point) => writeDistribution(point, each, bounds, by));
      histogram.varint(2, CUMULATIVE);
    });
    return;
  }
  const { series } = metric;
  const isCounter = type === 'counter';
  to.message(isCounter ? 7 : 5, (numbers) => {
    for (const each of series) numbers.message(1, (point) => writeNumber(point, each, by, isCounter));
    if (!isCounter) return;
    numbers.varint(2, CUMULATIVE);
    numbers.varint(3, 1);
  });
}

function writeNumber(to: ProtobufWriter, { labels, value }: ValueSeries, by: ExportedBy, counts: boolean): void {
  if (counts) to.fixed64(2, nanoseconds(by.startedAtMs));
  to.fixed64(3, nanoseconds(by.atMs));
  to.double(4, value);
  writeAttributes(to, 7, labels);
}

function writeDistribution(
  to: ProtobufWriter,
  series: HistogramSeries,
  bounds: readonly number[],
  by: ExportedBy,
): void {
  to.fixed64(2, nanoseconds(by.startedAtMs));
  to.fixed64(3, nanoseconds(by.atMs));
  to.fixed64(4, BigInt(series.count));
  to.double(5, series.sum);
  to.fixed64s(6, series.bucketCounts);
  to.doubles(7, bounds);
  for (const exemplar of series.exemplars ?? []) {
    if (exemplar !== undefined) to.message(8, (message) => writeExemplar(message, exemplar));
  }
  writeAttributes(to, 9, series.labels);
}

function writeExemplar(to: ProtobufWriter, { traceId, spanId, value, atMs }: ExemplarSnapshot): void {
  to.fixed64(2, nanoseconds(atMs));
  to.double(3, value);
  to.data(4, fromHex(spanId));
  to.data(5, fromHex(traceId));
}
