// Opens the node's log, with export to an OpenTelemetry collector if one is configured.
import { systemClock } from 'nori-io';
import { type LogRecord, type LogSeverity, OtlpLogsExporter, type OtlpLogsOptions } from 'nori-observe/otlp';
import type { Logger } from '../../ports/logger.js';
import { DropReporter } from './drop-reporter.js';
import { createLogger, type LoggerSettings, logStream, STDERR } from './logger.js';
import { type LogExport, resourceOf } from './telemetry.js';

/** How long to wait for the collector when the process exits. */
const LAST_LINES_MS = 500;

export interface ExportedLog {
  readonly logger: Logger;
  /** For the node's telemetry options. Absent if the log is not exported. */
  readonly logExport?: LogExport;
  /** Flushes the buffered lines to the collector. */
  close(): Promise<void>;
}

/** @param options the collector, from `otlpFromEnvironment`; undefined logs only to stderr */
export const openLog = (
  settings: LoggerSettings,
  version: string,
  options: OtlpLogsOptions | undefined,
): ExportedLog => {
  const stream = settings.stream ?? logStream(STDERR);
  // Export failures go to this logger, which is not exported. Otherwise each failure would cause another.
  const own = createLogger({ ...settings, stream });
  if (options === undefined) return { logger: own, close: async () => undefined };
  const drops = new DropReporter('logs', systemClock, own);
  const resource = { ...resourceOf(settings.nodeId, version), ...options.resource };
  const exporter = new OtlpLogsExporter({
    onFailure: ({ message }) => own.warn({}, message),
    ...options,
    resource,
    onDrop: (count, reason) => drops.add(count, reason),
  });
  return {
    logger: createLogger({ ...settings, stream, onLine: (line) => exporter.add(toLogRecord(line)) }),
    logExport: { resource, drops },
    close: async () => {
      await exporter.flush(LAST_LINES_MS);
      drops.report(exporter.queued);
    },
  };
};

type Attribute = string | number | boolean;

/** @param line a JSON log line */
const toLogRecord = (line: string): LogRecord => {
  const { time, level, message, node: _, err, trace_id, span_id, ...fields } = JSON.parse(line);
  const attributes: Record<string, Attribute> = {};
  for (const [name, value] of Object.entries(fields)) attributes[name] = toAttribute(value);
  for (const [name, value] of Object.entries(err ?? {})) {
    attributes[`exception.${name === 'stack' ? 'stacktrace' : name}`] = toAttribute(value);
  }
  return {
    atMs: Date.parse(time),
    severity: level as LogSeverity,
    body: String(message),
    attributes,
    traceId: trace_id,
    spanId: span_id,
  };
};

const toAttribute = (value: unknown): Attribute =>
  typeof value === 'string' || typeof value === 'number' || typeof value === 'boolean' ? value : JSON.stringify(value);
