// The node's log, which an OpenTelemetry collector gets, too, if there is one.
import { type LogRecord, type LogSeverity, OtlpLogsExporter, type OtlpLogsOptions } from 'nori-observe/otlp';
import type { Logger } from '../../ports/logger.js';
import { createLogger, type LoggerSettings, logStream, STDERR } from './logger.js';
import { resourceOf } from './telemetry-resource.js';

/** How long a collector may take to answer when the process ends. */
const LAST_LINES_MS = 500;

/** See the top of the file. */
export interface ExportedLog {
  readonly logger: Logger;
  /** Sends the last lines. */
  close(): Promise<void>;
}

/** @param options where the lines go beside stderr, as `otlpFromEnvironment` of nori-observe gives it; undefined: nowhere */
export const openLog = (
  settings: LoggerSettings,
  version: string,
  options: OtlpLogsOptions | undefined,
): ExportedLog => {
  const stream = settings.stream ?? logStream(STDERR);
  // What it tells is not sent: that would fail, too, and be told again.
  const own = createLogger({ ...settings, stream });
  if (options === undefined) return { logger: own, close: async () => undefined };
  const exporter = new OtlpLogsExporter({
    onFailure: ({ message }) => own.warn({}, `${message}. It is tried again by itself`),
    ...options,
    resource: { ...resourceOf(settings.nodeId, version), ...options.resource },
  });
  return {
    logger: createLogger({ ...settings, stream, onLine: (line) => exporter.add(toLogRecord(line)) }),
    close: () => exporter.flush(LAST_LINES_MS),
  };
};

type Attribute = string | number | boolean;

/** @param line as JSON */
const toLogRecord = (line: string): LogRecord => {
  const { time, level, message, node: _, err, trace_id, span_id, ...facts } = JSON.parse(line);
  const attributes: Record<string, Attribute> = {};
  for (const [name, value] of Object.entries(facts)) attributes[name] = toAttribute(value);
  for (const [name, value] of Object.entries(err ?? {})) {
    attributes[`exception.${name === 'stack' ? 'stacktrace' : name}`] = toAttribute(value);
  }
  return {
    ...{ atMs: Date.parse(time), severity: level as LogSeverity, body: String(message), attributes },
    ...{ traceId: trace_id, spanId: span_id },
  };
};

const toAttribute = (value: unknown): Attribute =>
  typeof value === 'string' || typeof value === 'number' || typeof value === 'boolean' ? value : JSON.stringify(value);
