// `nori-observe/otlp`: exports metrics, traces and logs to an OpenTelemetry collector. Requires Node.
export type { CollectorOptions } from './otlp/collector.js';
export { type OtlpEnvironment, otlpFromEnvironment, type Sampling } from './otlp/environment.js';
export type { LogRecord, LogSeverity } from './otlp/log-record.js';
export { OtlpLogsExporter, type OtlpLogsOptions } from './otlp/logs-exporter.js';
export { OtlpMetricsExporter, type OtlpMetricsOptions } from './otlp/metrics-exporter.js';
export type { Span } from './otlp/span.js';
export { OtlpSpansExporter, type OtlpSpansOptions } from './otlp/spans-exporter.js';
