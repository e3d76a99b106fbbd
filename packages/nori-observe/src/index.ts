// For instrumented components.
export * from './events.js';
export { InstanceMeter } from './instance-meter.js';
export type * from './meter.js';
// For applications and exporters.
export {
  type ExemplarSnapshot,
  type HistogramSeries,
  MetricRegistry,
  type MetricRegistryOptions,
  type MetricSnapshot,
  type MetricType,
  type ValueSeries,
} from './metric-registry.js';
export { noopMeter } from './noop-meter.js';
export { ObserveError, type ObserveErrorCode } from './observe-error.js';
export { RecordingMeter } from './recording-meter.js';
export { formatTraceparent, parseTraceparent, type TraceContext } from './trace-context.js';
export { withLabels } from './with-labels.js';
