import type { VizEvent } from './events.js';

/** The labels of one series. Keep their cardinality low: never use a key, a client ID or an address. */
export type Labels = Readonly<Record<string, string>>;

/** A monotonically increasing count. */
export interface Counter {
  /** Adds `amount` (default 1, must not be negative). */
  inc(amount?: number): void;
}

/** A value that goes up and down. */
export interface Gauge {
  set(value: number): void;
  add(delta: number): void;
}

/** The trace that an observed value belongs to. */
export interface Exemplar {
  /** 32 hex digits. */
  readonly traceId: string;
  /** 16 hex digits. */
  readonly spanId: string;
}

/** A distribution in fixed buckets. Durations are observed in seconds, sizes in bytes. */
export interface Histogram {
  /** @param exemplar the sampled trace of this value; each bucket keeps its latest exemplar */
  observe(value: number, exemplar?: Exemplar): void;
}

/** Metric metadata. The first registration of a name wins. */
export interface MetricOptions {
  /** One sentence for the exporter's HELP line. */
  readonly help?: string;
}

/** {@link MetricOptions} of a histogram. */
export interface HistogramOptions extends MetricOptions {
  /** Upper bounds in ascending order, without +Inf. Default: {@link DURATION_BUCKETS_SECONDS}. */
  readonly buckets?: readonly number[];
}

/**
 * The instrumentation interface of every NoriKV component. A component binds its handles once, at construction, and
 * calls them on hot paths. The application chooses the implementation, and with it where the data goes.
 */
export interface Meter {
  /** Binds a counter series; the same name and labels give the same handle. */
  counter(name: string, labels?: Labels, options?: MetricOptions): Counter;
  /** Binds a gauge series; the same name and labels give the same handle. */
  gauge(name: string, labels?: Labels, options?: MetricOptions): Gauge;
  /** Binds a histogram series. */
  histogram(name: string, labels?: Labels, options?: HistogramOptions): Histogram;
  /** Emits an event. Build the event only if {@link Meter.wantsEvents} is true. */
  event(event: VizEvent): void;
  /** False if events are discarded, so that hot paths can skip building them. */
  readonly wantsEvents: boolean;
}

/** Default bounds for durations in seconds: 50 µs to 10 s. */
export const DURATION_BUCKETS_SECONDS: readonly number[] = Object.freeze([
  0.00005, 0.0001, 0.00025, 0.0005, 0.001, 0.0025, 0.005, 0.01, 0.025, 0.05, 0.1, 0.25, 0.5, 1, 2.5, 5, 10,
]);
