// Adapter for applications that already use prom-client. It declares the types it needs and imports nothing from it.
import { checkMetricOptions, checkValue } from './check-options.js';
import { type Counter, DURATION_BUCKETS_SECONDS, type Gauge, type Labels, type Meter } from './meter.js';

/** Configuration passed to prom-client when a metric is created. */
export interface PromClientMetric<R> {
  name: string;
  help: string;
  labelNames: string[];
  registers: R[];
}

/** The subset of the `prom-client` module that the adapter uses. */
export interface PromClient<R> {
  readonly register: R;
  readonly Counter: new (metric: PromClientMetric<R>) => { labels(labels: Labels): { inc(amount?: number): void } };
  readonly Gauge: new (
    metric: PromClientMetric<R>,
  ) => { labels(labels: Labels): { set(value: number): void; inc(amount?: number): void } };
  readonly Histogram: new (
    metric: PromClientMetric<R> & { buckets: number[] },
  ) => { labels(labels: Labels): { observe(value: number): void } };
}

/** The subset of a prom-client registry that the adapter uses. */
export interface PromClientRegistry {
  getSingleMetric(name: string): unknown;
}

/** The handles of each prom-client gauge, so that all adapters of one registry return the same ones. */
const gaugesOf = /* @__PURE__ */ new WeakMap<object, Map<string, Gauge>>();

/**
 * Returns a {@link Meter} that records into a prom-client registry. Events and exemplars are dropped. Components that
 * share a registry share metrics of the same name.
 *
 * @param client the `prom-client` module, version 13 or later
 * @param register the registry; default: prom-client's global registry
 */
export function promClientMeter<R extends PromClientRegistry>(
  client: PromClient<R>,
  register: R = client.register,
): Meter {
  const known = <M>(Kind: new (metric: never) => M, name: string): M | undefined => {
    const metric = register.getSingleMetric(name);
    return metric instanceof Kind ? metric : undefined;
  };
  const described = (name: string, labels: Labels, help = '') => ({
    name,
    // prom-client requires non-empty help.
    help: help || name,
    labelNames: Object.keys(labels),
    registers: [register],
  });
  return {
    wantsEvents: false,
    event() {},
    counter(name, labels = {}, options): Counter {
      checkMetricOptions('counter', options);
      const { Counter } = client;
      const series = (known(Counter, name) ?? new Counter(described(name, labels, options?.help))).labels(labels);
      // Export the series before its first increment.
      series.inc(0);
      return series;
    },
    gauge(name, labels = {}, options): Gauge {
      checkMetricOptions('gauge', options);
      const { Gauge } = client;
      const metric = known(Gauge, name) ?? new Gauge(described(name, labels, options?.help));
      const series = metric.labels(labels);
      series.inc(0);
      const gauges = gaugesOf.get(metric) ?? new Map<string, Gauge>();
      const key = JSON.stringify(Object.entries(labels).sort());
      const handle: Gauge = gauges.get(key) ?? {
        set: (value) => series.set(checkValue(value)),
        add: (delta) => series.inc(checkValue(delta)),
      };
      gaugesOf.set(metric, gauges.set(key, handle));
      return handle;
    },
    histogram(name, labels = {}, options) {
      checkMetricOptions('histogram', options);
      const { Histogram } = client;
      const buckets = [...(options?.buckets ?? DURATION_BUCKETS_SECONDS)];
      const series = (
        known(Histogram, name) ?? new Histogram({ ...described(name, labels, options?.help), buckets })
      ).labels(labels);
      return {
        observe(value) {
          // prom-client throws on non-finite values.
          if (Number.isFinite(checkValue(value))) series.observe(value);
        },
      };
    },
  };
}
