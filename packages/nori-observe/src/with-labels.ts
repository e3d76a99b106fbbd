import type { Labels, Meter } from './meter.js';
import { sortedLabels } from './series-name.js';

/**
 * Returns a meter that adds `labels` to every series, so that each instance of a component has its own. A component's
 * own label of the same name takes precedence.
 * @throws ObserveError `OBSERVE_INVALID_LABEL`
 */
export function withLabels(meter: Meter, labels: Labels): Meter {
  sortedLabels('withLabels', labels, 'le');
  const added = { ...labels };
  return {
    get wantsEvents() {
      return meter.wantsEvents;
    },
    event: (event) => meter.event(event),
    counter: (name, own, options) => meter.counter(name, { ...added, ...own }, options),
    gauge: (name, own, options) => meter.gauge(name, { ...added, ...own }, options),
    histogram: (name, own, options) => meter.histogram(name, { ...added, ...own }, options),
  };
}
