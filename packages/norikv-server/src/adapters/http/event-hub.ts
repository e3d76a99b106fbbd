// A ring buffer of the node's recent events for live subscribers. Events that a subscriber misses are only counted.
import type { Counter, Gauge, Histogram, HistogramOptions, Labels, Meter, MetricOptions, VizEvent } from 'nori-observe';
import type { EventFeed, EventSlice } from '../../core/access/caller.js';

/** Events kept for subscribers that connect later or fall behind. */
const RING_EVENTS = 1024;

/** Keeps the last events. */
export class EventHub implements EventFeed {
  readonly #ring: VizEvent[] = [];
  #next = 0;

  get next(): number {
    return this.#next;
  }

  publish(event: VizEvent): void {
    this.#ring[this.#next % RING_EVENTS] = event;
    this.#next++;
  }

  since(position: number): EventSlice {
    const oldest = Math.max(0, this.#next - RING_EVENTS);
    const from = Math.max(position, oldest);
    const events: VizEvent[] = [];
    for (let at = from; at < this.#next; at++) events.push(this.#ring[at % RING_EVENTS]!);
    return { next: this.#next, dropped: from - position, events };
  }

  /** Wraps `meter` so that its events are also published here. */
  tap(meter: Meter): Meter {
    return new TappedMeter(meter, this);
  }
}

class TappedMeter implements Meter {
  readonly wantsEvents = true;
  readonly #meter: Meter;
  readonly #hub: EventHub;

  constructor(meter: Meter, hub: EventHub) {
    this.#meter = meter;
    this.#hub = hub;
  }

  counter(name: string, labels?: Labels, options?: MetricOptions): Counter {
    return this.#meter.counter(name, labels, options);
  }

  gauge(name: string, labels?: Labels, options?: MetricOptions): Gauge {
    return this.#meter.gauge(name, labels, options);
  }

  histogram(name: string, labels?: Labels, options?: HistogramOptions): Histogram {
    return this.#meter.histogram(name, labels, options);
  }

  event(event: VizEvent): void {
    this.#hub.publish(event);
    if (this.#meter.wantsEvents) this.#meter.event(event);
  }
}
