// Validates names by the rules of the Prometheus text format, so that every accepted series can be exported.
import type { Labels } from './meter.js';
import { ObserveError } from './observe-error.js';

const METRIC_NAME = /^[a-zA-Z_:][a-zA-Z0-9_:]*$/;
const LABEL_NAME = /^(?!__)[a-zA-Z_][a-zA-Z0-9_]*$/;

/** @throws ObserveError `OBSERVE_INVALID_NAME` */
export function checkMetricName(name: string): void {
  if (typeof name !== 'string' || !METRIC_NAME.test(name)) {
    throw new ObserveError(
      'OBSERVE_INVALID_NAME',
      `Metric name ${typeof name === 'string' ? JSON.stringify(name) : String(name)} is not valid: ` +
        'use letters, digits, _ and :, and do not begin with a digit.',
    );
  }
}

/**
 * Returns the label pairs sorted by name. Drops empty values, which Prometheus treats as absent labels.
 * @throws ObserveError `OBSERVE_INVALID_LABEL`
 */
export function sortedLabels(metric: string, labels: Labels | undefined, reserved?: string): [string, string][] {
  if (labels === undefined) return [];
  if (typeof labels !== 'object' || labels === null) {
    throw new ObserveError('OBSERVE_INVALID_LABEL', `The labels of ${metric} must be an object.`);
  }
  const pairs = Object.entries(labels);
  for (const [name, value] of pairs) {
    if (!LABEL_NAME.test(name)) {
      throw new ObserveError(
        'OBSERVE_INVALID_LABEL',
        `Label name ${JSON.stringify(name)} of ${metric} is not valid: ` +
          'use letters, digits and _, and do not begin with a digit or __.',
      );
    }
    if (name === reserved) {
      throw new ObserveError('OBSERVE_INVALID_LABEL', `Label ${name} of ${metric} is reserved for bucket bounds.`);
    }
    if (typeof value !== 'string') {
      throw new ObserveError('OBSERVE_INVALID_LABEL', `The value of label ${name} of ${metric} must be a string.`);
    }
  }
  return pairs.filter(([, value]) => value !== '').sort(([a], [b]) => (a < b ? -1 : a > b ? 1 : 0));
}

/** A unique map key for a set of sorted labels. */
export function labelKey(pairs: readonly (readonly [string, string])[]): string {
  return pairs.length === 0 ? '' : JSON.stringify(pairs);
}
