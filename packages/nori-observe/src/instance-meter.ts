import { checkValue } from './check-options.js';
import type { VizEvent } from './events.js';
import type { Counter, Gauge, Histogram, HistogramOptions, Labels, Meter, MetricOptions } from './meter.js';
import { noopMeter } from './noop-meter.js';

/** The shares of each series, by its handle. */
const sharesOf = /* @__PURE__ */ new WeakMap<Gauge, GaugeShare[]>();

/** One instance's part of a gauge. */
class GaugeShare implements Gauge {
  readonly #series: Gauge;
  readonly #shares: GaugeShare[];
  readonly #isMax: boolean;
  #value = 0;
  #isReleased = false;

  constructor(series: Gauge, isMax: boolean) {
    const known = sharesOf.get(series);
    // The series still shows the last value of a closed instance.
    if (known?.length === 0) series.set(0);
    this.#series = series;
    this.#isMax = isMax;
    this.#shares = known ?? [];
    this.#shares.push(this);
    sharesOf.set(series, this.#shares);
  }

  set(value: number): void {
    if (this.#isReleased) return;
    this.#value = checkValue(value);
    this.#publish();
  }

  add(delta: number): void {
    if (this.#isReleased) return;
    this.#value += checkValue(delta);
    if (this.#isMax) this.#publish();
    else this.#series.add(delta);
  }

  release(): void {
    if (this.#isReleased) return;
    this.#isReleased = true;
    this.#shares.splice(this.#shares.indexOf(this), 1);
    if (this.#shares.length > 0) this.#publish();
  }

  #publish(): void {
    const shares = this.#shares;
    let total = shares[0]!.#value;
    for (let at = 1; at < shares.length; at++) {
      total = this.#isMax ? Math.max(total, shares[at]!.#value) : total + shares[at]!.#value;
    }
    this.#series.set(total);
  }
}

/**
 * The meter of one instance of a component, such as one log of several in a process.
 *
 * Instances on one registry bind the same series. Their counters add up, but each `set` of a gauge would overwrite the
 * others' values: logs of 17 segments and of 1 would show as 1. So each instance sets only its own share, and the
 * series shows the sum of the shares. {@link InstanceMeter.close} withdraws them. The values of the last instance stay
 * for a final export, until another instance binds the series.
 */
export class InstanceMeter implements Meter {
  readonly #meter: Meter;
  readonly #maxima: readonly string[];
  readonly #shares = new Map<Gauge, GaugeShare>();

  /** @param maxima the gauges whose sum has no meaning, and which show the highest share instead */
  constructor(meter: Meter, maxima: readonly string[] = []) {
    this.#meter = meter;
    this.#maxima = maxima;
  }

  get wantsEvents(): boolean {
    return this.#meter.wantsEvents;
  }

  gauge(name: string, labels?: Labels, options?: MetricOptions): Gauge {
    const series = this.#meter.gauge(name, labels, options);
    if (series === noopMeter.gauge(name)) return series;
    const share = this.#shares.get(series) ?? new GaugeShare(series, this.#maxima.includes(name));
    this.#shares.set(series, share);
    return share;
  }

  counter(name: string, labels?: Labels, options?: MetricOptions): Counter {
    return this.#meter.counter(name, labels, options);
  }

  histogram(name: string, labels?: Labels, options?: HistogramOptions): Histogram {
    return this.#meter.histogram(name, labels, options);
  }

  event(event: VizEvent): void {
    this.#meter.event(event);
  }

  /** Withdraws this instance from its gauges, which then ignore its updates. Idempotent. */
  close(): void {
    for (const share of this.#shares.values()) share.release();
  }
}
