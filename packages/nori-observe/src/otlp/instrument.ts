// Maps Prometheus-style names to OpenTelemetry instruments, where type and unit are separate fields. Receivers that
// convert back to Prometheus restore the suffixes.
import type { MetricType } from '../metric-registry.js';

const TOTAL = '_total';
/** UCUM units, by the last word of a metric name. */
const UNITS: Readonly<Record<string, string>> = { seconds: 's', bytes: 'By' };

/** Name and unit of an instrument. */
export interface InstrumentName {
  readonly name: string;
  readonly unit: string | undefined;
}

export function instrumentName(type: MetricType, metric: string): InstrumentName {
  const name = type === 'counter' && metric.endsWith(TOTAL) ? metric.slice(0, -TOTAL.length) : metric;
  return { name, unit: UNITS[name.slice(name.lastIndexOf('_') + 1)] };
}
