// Adapter for applications that already use the OpenTelemetry SDK. It declares the types it needs and imports nothing
// from OpenTelemetry. To export without the SDK, use `nori-observe/otlp`.
import { checkMetricOptions, checkValue } from './check-options.js';
import { DURATION_BUCKETS_SECONDS, type Gauge, type Labels, type Meter } from './meter.js';
import type { MetricType } from './metric-registry.js';
import { instrumentName } from './otlp/instrument.js';
import { labelKey, sortedLabels } from './series-name.js';

/** Options passed to OpenTelemetry when an instrument is created. */
export interface OpenTelemetryOptions {
  description?: string;
  unit?: string;
  advice?: { explicitBucketBoundaries?: number[] };
}

/** The subset of the `@opentelemetry/api` `Meter` that the adapter uses. */
export interface OpenTelemetryMeter {
  createCounter(name: string, options?: OpenTelemetryOptions): { add(value: number, attributes?: Labels): void };
  createObservableGauge(
    name: string,
    options?: OpenTelemetryOptions,
  ): { addCallback(callback: (result: { observe(value: number, attributes?: Labels): void }) => void): void };
  createHistogram(name: string, options?: OpenTelemetryOptions): { record(value: number, attributes?: Labels): void };
}

/** The gauges of all adapters of one meter. They are observed, because a delta export omits one that was not set. */
const gaugesOf = /* @__PURE__ */ new WeakMap<OpenTelemetryMeter, Map<string, Gauge>>();

/**
 * Returns a {@link Meter} that records through the OpenTelemetry SDK. Labels become attributes. Events and exemplars
 * are dropped.
 *
 * @param meter from `@opentelemetry/api` 1.9 or later: call `metrics.getMeter('nori-lsm')` after starting the SDK
 */
export function openTelemetryMeter(meter: OpenTelemetryMeter): Meter {
  const instruments = new Map<string, unknown>();
  /** The first registration of a name wins. */
  const once = <I>(
    type: MetricType,
    metric: string,
    help: string | undefined,
    create: (name: string, options: OpenTelemetryOptions) => I,
  ): I => {
    const key = `${type} ${metric}`;
    let instrument = instruments.get(key) as I | undefined;
    if (instrument === undefined) {
      const { name, unit } = instrumentName(type, metric);
      instrument = create(name, { ...(help && { description: help }), ...(unit && { unit }) });
      instruments.set(key, instrument);
    }
    return instrument;
  };
  const gauges = gaugesOf.get(meter) ?? new Map<string, Gauge>();
  gaugesOf.set(meter, gauges);
  return {
    wantsEvents: false,
    event() {},
    counter(metric, labels, options) {
      checkMetricOptions('counter', options);
      const counter = once('counter', metric, options?.help, (name, described) => meter.createCounter(name, described));
      // Export the series before its first increment.
      counter.add(0, labels);
      return { inc: (amount = 1) => counter.add(amount, labels) };
    },
    gauge(metric, labels, options) {
      checkMetricOptions('gauge', options);
      const key = metric + labelKey(sortedLabels(metric, labels));
      let handle = gauges.get(key);
      if (handle === undefined) {
        const gauge = once('gauge', metric, options?.help, (name, described) =>
          meter.createObservableGauge(name, described),
        );
        let value = 0;
        gauge.addCallback((result) => result.observe(value, labels));
        const set = (next: number): void => {
          value = checkValue(next);
        };
        handle = { set, add: (delta) => set(value + checkValue(delta)) };
        gauges.set(key, handle);
      }
      return handle;
    },
    histogram(metric, labels, options) {
      checkMetricOptions('histogram', options);
      const explicitBucketBoundaries = [...(options?.buckets ?? DURATION_BUCKETS_SECONDS)];
      const histogram = once('histogram', metric, options?.help, (name, described) =>
        meter.createHistogram(name, { ...described, advice: { explicitBucketBoundaries } }),
      );
      return {
        observe(value) {
          if (Number.isFinite(checkValue(value))) histogram.record(value, labels);
        },
      };
    },
  };
}
