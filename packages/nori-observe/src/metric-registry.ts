import { checkMetricOptions, checkOptions, checkValue } from './check-options.js';
import type { VizEvent } from './events.js';
import {
  type Counter,
  DURATION_BUCKETS_SECONDS,
  type Exemplar,
  type Gauge,
  type Histogram,
  type HistogramOptions,
  type Labels,
  type Meter,
  type MetricOptions,
} from './meter.js';
import { ObserveError } from './observe-error.js';
import { checkMetricName, labelKey, sortedLabels } from './series-name.js';

/** The kinds of metric. */
export type MetricType = 'counter' | 'gauge' | 'histogram';

/** One series of a counter or gauge in a {@link MetricSnapshot}. */
export interface ValueSeries {
  /** Pairs of name and value, sorted by name. */
  readonly labels: readonly (readonly [string, string])[];
  readonly value: number;
}

/** One series of a histogram in a {@link MetricSnapshot}. */
export interface HistogramSeries {
  readonly labels: readonly (readonly [string, string])[];
  /** Non-cumulative count per bucket. The last entry counts values above the highest bound. */
  readonly bucketCounts: readonly number[];
  readonly count: number;
  readonly sum: number;
  /** The latest exemplar of each bucket. Absent if no bucket has one. */
  readonly exemplars?: readonly (ExemplarSnapshot | undefined)[];
}

/** An {@link Exemplar} with its value and time. */
export interface ExemplarSnapshot extends Exemplar {
  readonly value: number;
  /** When it was observed, in milliseconds since the epoch. */
  readonly atMs: number;
}

/** All series of one name at one moment. */
export type MetricSnapshot =
  | {
      readonly type: 'counter' | 'gauge';
      readonly name: string;
      readonly help: string;
      readonly series: readonly ValueSeries[];
    }
  | {
      readonly type: 'histogram';
      readonly name: string;
      readonly help: string;
      /** Upper bounds, ascending, without +Inf. */
      readonly bounds: readonly number[];
      readonly series: readonly HistogramSeries[];
    };

/** Options of {@link MetricRegistry}. */
export interface MetricRegistryOptions {
  /**
   * Receives every event. An error that it throws becomes an uncaught exception instead of reaching the emitting
   * component. By default, events are discarded and {@link Meter.wantsEvents} is false.
   */
  readonly onEvent?: (event: VizEvent) => void;
}

const SLOTS_INITIAL = 256;

/** The shared value array and its bump allocator. */
class Slab {
  values = new Float64Array(SLOTS_INITIAL);
  #taken = 0;

  take(slots: number): number {
    const first = this.#taken;
    this.#taken += slots;
    if (this.#taken > this.values.length) {
      const grown = new Float64Array(Math.max(this.values.length * 2, this.#taken));
      grown.set(this.values);
      this.values = grown;
    }
    return first;
  }
}

class SlabCounter implements Counter {
  readonly #slab: Slab;
  readonly #slot: number;

  constructor(slab: Slab, slot: number) {
    this.#slab = slab;
    this.#slot = slot;
  }

  inc(amount = 1): void {
    if (typeof amount !== 'number' || !(amount >= 0)) {
      throw new ObserveError(
        'OBSERVE_NEGATIVE_INCREMENT',
        `A counter increment must be a non-negative number, not ${String(amount)}.`,
      );
    }
    this.#slab.values[this.#slot]! += amount;
  }
}

class SlabGauge implements Gauge {
  readonly #slab: Slab;
  readonly #slot: number;

  constructor(slab: Slab, slot: number) {
    this.#slab = slab;
    this.#slot = slot;
  }

  set(value: number): void {
    this.#slab.values[this.#slot] = checkValue(value);
  }

  add(delta: number): void {
    this.#slab.values[this.#slot]! += checkValue(delta);
  }
}

class SlabHistogram implements Histogram {
  readonly #slab: Slab;
  readonly #slot: number;
  readonly #bounds: Float64Array;
  exemplars: (ExemplarSnapshot | undefined)[] | undefined;

  constructor(slab: Slab, slot: number, bounds: Float64Array) {
    this.#slab = slab;
    this.#slot = slot;
    this.#bounds = bounds;
  }

  /** Ignores NaN and non-numbers. */
  observe(value: number, exemplar?: Exemplar): void {
    if (Number.isNaN(checkValue(value))) return;
    const bounds = this.#bounds;
    // The first bound that is not below the value.
    let low = 0;
    let high = bounds.length;
    while (low < high) {
      const middle = (low + high) >>> 1;
      if (bounds[middle]! < value) low = middle + 1;
      else high = middle;
    }
    const values = this.#slab.values;
    values[this.#slot + low]! += 1;
    values[this.#slot + bounds.length + 1]! += value;
    if (exemplar !== undefined) this.#remember(low, value, exemplar);
  }

  #remember(bucket: number, value: number, { traceId, spanId }: Exemplar): void {
    this.exemplars ??= new Array(this.#bounds.length + 1).fill(undefined);
    this.exemplars[bucket] = { traceId, spanId, value, atMs: Date.now() };
  }
}

interface Series<H> {
  readonly labels: readonly (readonly [string, string])[];
  readonly slot: number;
  readonly handle: H;
}

interface Family {
  readonly name: string;
  readonly type: MetricType;
  help: string;
  readonly bounds: Float64Array;
  readonly series: Map<string, Series<Counter | Gauge | Histogram>>;
}

const NO_BOUNDS = new Float64Array(0);
const HISTOGRAM_SUFFIXES = ['_bucket', '_sum', '_count'] as const;

/**
 * A {@link Meter} that keeps every series in memory for exporters. Binding a handle looks up names and may allocate.
 * Using a handle does neither.
 *
 * All values live in one Float64Array, so counts are exact up to 2^53. A counter or gauge has one slot. A histogram has
 * one per bound, one for values above the last bound, and one for the sum. The array doubles when it is full; handles
 * stay valid because they reach it through the shared `Slab`. Series are never removed.
 */
export class MetricRegistry implements Meter {
  readonly wantsEvents: boolean;
  readonly #onEvent: ((event: VizEvent) => void) | undefined;
  readonly #slab = new Slab();
  readonly #families = new Map<string, Family>();
  readonly #collectors = new Set<() => void>();

  constructor(options: MetricRegistryOptions = {}) {
    checkOptions('MetricRegistry', options, ['onEvent']);
    if (options.onEvent !== undefined) checkFunction('onEvent', options.onEvent);
    this.#onEvent = options.onEvent;
    this.wantsEvents = options.onEvent !== undefined;
  }

  /** @throws ObserveError if the name or a label is not valid, or the name has another type. */
  counter(name: string, labels?: Labels, options?: MetricOptions): Counter {
    const pairs = sortedLabels(name, labels);
    const family = this.#family(name, 'counter', options);
    return this.#bind(family, pairs, 1, (slot) => new SlabCounter(this.#slab, slot)) as Counter;
  }

  /** @throws ObserveError if the name or a label is not valid, or the name has another type. */
  gauge(name: string, labels?: Labels, options?: MetricOptions): Gauge {
    const pairs = sortedLabels(name, labels);
    const family = this.#family(name, 'gauge', options);
    return this.#bind(family, pairs, 1, (slot) => new SlabGauge(this.#slab, slot)) as Gauge;
  }

  /** @throws ObserveError if the name, a label or the bounds are not valid, or the name has another type. */
  histogram(name: string, labels?: Labels, options?: HistogramOptions): Histogram {
    const pairs = sortedLabels(name, labels, 'le');
    const family = this.#family(name, 'histogram', options, options?.buckets ?? DURATION_BUCKETS_SECONDS);
    const slots = family.bounds.length + 2;
    return this.#bind(family, pairs, slots, (slot) => new SlabHistogram(this.#slab, slot, family.bounds)) as Histogram;
  }

  event(event: VizEvent): void {
    try {
      this.#onEvent?.(event);
    } catch (error) {
      // Rethrow outside the emitting component, which would treat the error as its own failure.
      queueMicrotask(() => {
        throw error;
      });
    }
  }

  /**
   * Calls `collect` before every snapshot, to update values that are sampled on demand, such as memory use.
   * @returns a function that unregisters it
   */
  onCollect(collect: () => void): () => void {
    checkFunction('collect', collect);
    this.#collectors.add(collect);
    return () => {
      this.#collectors.delete(collect);
    };
  }

  /** Every metric with its series, sorted by name and then by labels. */
  snapshot(): MetricSnapshot[] {
    for (const collect of this.#collectors) collect();
    const families = [...this.#families.values()].sort((a, b) => (a.name < b.name ? -1 : 1));
    return families.map((family) => this.#snapshotOf(family));
  }

  /** Reads one metric without running the `onCollect` callbacks. */
  read(name: string): MetricSnapshot | undefined {
    const family = this.#families.get(name);
    return family && this.#snapshotOf(family);
  }

  #snapshotOf(family: Family): MetricSnapshot {
    const { name, help, bounds } = family;
    const values = this.#slab.values;
    const sorted = [...family.series].sort(([a], [b]) => (a < b ? -1 : 1)).map(([, series]) => series);
    if (family.type !== 'histogram') {
      const series = sorted.map(({ labels, slot }) => ({ labels, value: values[slot]! }));
      return { type: family.type, name, help, series };
    }
    const series = sorted.map(({ labels, slot, handle }) => {
      const { exemplars } = handle as SlabHistogram;
      const bucketCounts = Array.from(values.subarray(slot, slot + bounds.length + 1));
      const count = bucketCounts.reduce((total, n) => total + n, 0);
      const sum = values[slot + bounds.length + 1]!;
      return { labels, bucketCounts, count, sum, ...(exemplars && { exemplars: [...exemplars] }) };
    });
    return { type: 'histogram', name, help, bounds: Array.from(bounds), series };
  }

  #family(name: string, type: MetricType, options?: MetricOptions, buckets?: readonly number[]): Family {
    checkMetricOptions(type, options);
    if (options?.help !== undefined && typeof options.help !== 'string') {
      throw new ObserveError('OBSERVE_INVALID_OPTION', `The help of ${String(name)} must be a string.`);
    }
    let family = this.#families.get(name);
    if (family === undefined) {
      checkMetricName(name);
      this.#checkDerivedNames(name, type);
      const bounds = buckets === undefined ? NO_BOUNDS : checkedBounds(name, buckets);
      family = { name, type, help: options?.help ?? '', bounds, series: new Map() };
      this.#families.set(name, family);
    } else if (family.type !== type) {
      throw new ObserveError('OBSERVE_TYPE_CONFLICT', `${name} is already a ${family.type} and cannot be a ${type}.`);
    } else if (family.help === '' && options?.help !== undefined) {
      family.help = options.help;
    }
    return family;
  }

  /** A histogram `x` reserves the names `x_bucket`, `x_sum` and `x_count`. */
  #checkDerivedNames(name: string, type: MetricType): void {
    for (const suffix of HISTOGRAM_SUFFIXES) {
      const base = name.endsWith(suffix) ? name.slice(0, -suffix.length) : undefined;
      const taken =
        base !== undefined && this.#families.get(base)?.type === 'histogram'
          ? base
          : type === 'histogram' && this.#families.has(name + suffix)
            ? name + suffix
            : undefined;
      if (taken !== undefined) {
        throw new ObserveError(
          'OBSERVE_TYPE_CONFLICT',
          `${name} would be exported under the same name as the existing metric ${taken}.`,
        );
      }
    }
  }

  #bind<H extends Counter | Gauge | Histogram>(
    family: Family,
    labels: readonly (readonly [string, string])[],
    slots: number,
    create: (slot: number) => H,
  ): Counter | Gauge | Histogram {
    const key = labelKey(labels);
    const existing = family.series.get(key);
    if (existing !== undefined) return existing.handle;
    const slot = this.#slab.take(slots);
    const handle = create(slot);
    family.series.set(key, { labels, slot, handle });
    return handle;
  }
}

/** Fails at registration instead of later, inside an emitting component or a scrape. */
function checkFunction(name: string, fn: unknown): void {
  if (typeof fn !== 'function') throw new ObserveError('OBSERVE_INVALID_OPTION', `${name} must be a function.`);
}

function checkedBounds(name: string, buckets: readonly number[]): Float64Array {
  if (!Array.isArray(buckets))
    throw new ObserveError('OBSERVE_INVALID_BUCKETS', `The bounds of ${name} must be an array.`);
  for (let i = 0; i < buckets.length; i++) {
    if (!Number.isFinite(buckets[i]) || (i > 0 && buckets[i]! <= buckets[i - 1]!)) {
      throw new ObserveError(
        'OBSERVE_INVALID_BUCKETS',
        `The bounds of ${name} must be finite and strictly ascending (+Inf is implicit): [${buckets.join(', ')}].`,
      );
    }
  }
  if (buckets.length === 0) throw new ObserveError('OBSERVE_INVALID_BUCKETS', `${name} needs at least one bound.`);
  return Float64Array.from(buckets);
}
