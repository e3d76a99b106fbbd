import type { VizEvent } from './events.js';
import type { Counter, Gauge, Histogram, HistogramOptions, Labels, Meter, MetricOptions } from './meter.js';
import { MetricRegistry } from './metric-registry.js';
import { labelKey, sortedLabels } from './series-name.js';

/** A meter for tests. It keeps every event, and can be queried by metric name and labels. */
export class RecordingMeter implements Meter {
  readonly wantsEvents = true;
  /** Every event so far, oldest first. */
  readonly events: VizEvent[] = [];
  readonly #registry = new MetricRegistry();

  counter(name: string, labels?: Labels, options?: MetricOptions): Counter {
    return this.#registry.counter(name, labels, options);
  }

  gauge(name: string, labels?: Labels, options?: MetricOptions): Gauge {
    return this.#registry.gauge(name, labels, options);
  }

  histogram(name: string, labels?: Labels, options?: HistogramOptions): Histogram {
    return this.#registry.histogram(name, labels, options);
  }

  event(event: VizEvent): void {
    this.events.push(event);
  }

  /**
   * Returns the value of a counter or gauge, or the sum of a histogram, for the series with exactly `labels`. Without
   * `labels`, adds up all series of the metric. Returns 0 for an unknown series.
   */
  value(name: string, labels?: Labels): number {
    return this.#total(name, labels, 'value');
  }

  /** Returns the number of observations in a histogram. Selects series like {@link RecordingMeter.value}. */
  count(name: string, labels?: Labels): number {
    return this.#total(name, labels, 'count');
  }

  #total(name: string, labels: Labels | undefined, what: 'value' | 'count'): number {
    const metric = this.#registry.snapshot().find((candidate) => candidate.name === name);
    if (metric === undefined) return 0;
    const wanted = labels === undefined ? undefined : labelKey(sortedLabels(name, labels));
    let total = 0;
    for (const series of metric.series) {
      if (wanted !== undefined && labelKey(series.labels) !== wanted) continue;
      if ('count' in series) total += what === 'count' ? series.count : series.sum;
      else if (what === 'value') total += series.value;
    }
    return total;
  }
}
