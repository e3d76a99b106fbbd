// `nori-observe/otlp`: exports metrics, traces and logs to an OpenTelemetry collector. Requires Node.
export type { CollectorOptions } from './otlp/collector.js';
export { type OtlpEnvironment, otlpFromEnvironment, type Sampling } from './otlp/environment.js';
export type { LogRecord, LogSeverity } from './otlp/logs.js';
export { OtlpLogsExporter, type OtlpLogsOptions } from './otlp/logs.js';
export { OtlpMetricsExporter, type OtlpMetricsOptions } from './otlp/metrics.js';
export type { Span } from './otlp/spans.js';
export { OtlpSpansExporter, type OtlpSpansOptions } from './otlp/spans.js';
