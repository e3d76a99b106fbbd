import { ObserveError } from './observe-error.js';
import { optionsProblem } from './option-names.js';

/** Refuses options that `call` does not have. */
export function checkOptions(call: string, options: unknown, names: Iterable<string>): void {
  if (options === undefined) return;
  const problem = optionsProblem(call, options, names instanceof Set ? names : new Set(names));
  if (problem !== undefined) throw new ObserveError('OBSERVE_INVALID_OPTION', `${problem}.`);
}

const METRIC_NAMES: ReadonlySet<string> = new Set(['help']);
const HISTOGRAM_NAMES: ReadonlySet<string> = new Set(['help', 'buckets']);

/** {@link checkOptions} for the methods of a `Meter`. */
export function checkMetricOptions(type: string, options: unknown): void {
  checkOptions(type, options, type === 'histogram' ? HISTOGRAM_NAMES : METRIC_NAMES);
}

/** For a gauge or histogram. Other libraries take labels in this place. */
export function checkValue(value: number): number {
  if (typeof value === 'number') return value;
  const message = `A metric's value must be a number, not ${typeof value}. Pass labels when you bind the handle.`;
  throw new ObserveError('OBSERVE_INVALID_VALUE', message);
}
