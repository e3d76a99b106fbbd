import { BatchExporter, type BatchOptions } from './batch-exporter.js';
import { fromHex, nanoseconds, writeAttributes } from './encoding.js';
import { ProtobufWriter } from './protobuf-writer.js';

export type LogSeverity = 'trace' | 'debug' | 'info' | 'warn' | 'error' | 'fatal';

export interface LogRecord {
  /** Milliseconds since the epoch. */
  readonly atMs: number;
  readonly severity: LogSeverity;
  /** The message. */
  readonly body: string;
  readonly attributes?: Readonly<Record<string, string | number | boolean>>;
  /** 32 hex digits, if the record belongs to a trace. */
  readonly traceId?: string | undefined;
  /** 16 hex digits. */
  readonly spanId?: string | undefined;
}

/** Options of {@link OtlpLogsExporter}. Do not export the errors passed to `onFailure` through the same exporter. */
export interface OtlpLogsOptions extends BatchOptions {}

/** Sends log records to an OpenTelemetry collector in batches. */
export class OtlpLogsExporter extends BatchExporter<LogRecord> {
  constructor(options: OtlpLogsOptions) {
    super(options, { what: 'Logs', delayMs: 1000, encode: encodeLogs });
  }
}

const SEVERITIES: Readonly<Record<LogSeverity, number>> = {
  trace: 1,
  debug: 5,
  info: 9,
  warn: 13,
  error: 17,
  fatal: 21,
};

/** Encodes an OTLP 1 `ExportLogsServiceRequest`. */
function encodeLogs(records: readonly LogRecord[], resource: Readonly<Record<string, string>>): Uint8Array {
  const out = new ProtobufWriter();
  out.message(1, (resourceLogs) => {
    resourceLogs.message(1, (to) => writeAttributes(to, 1, Object.entries(resource)));
    resourceLogs.message(2, (scopeLogs) => {
      scopeLogs.message(1, (scope) => scope.text(1, 'nori-observe'));
      for (const record of records) scopeLogs.message(2, (to) => writeRecord(to, record));
    });
  });
  return out.bytes;
}

function writeRecord(to: ProtobufWriter, record: LogRecord): void {
  const { atMs, severity, body, attributes = {}, traceId, spanId } = record;
  to.fixed64(1, nanoseconds(atMs));
  to.varint(2, SEVERITIES[severity]);
  to.text(3, severity);
  to.message(5, (any) => any.text(1, body));
  writeAttributes(to, 6, Object.entries(attributes));
  if (traceId !== undefined) to.data(9, fromHex(traceId));
  if (spanId !== undefined) to.data(10, fromHex(spanId));
  to.fixed64(11, nanoseconds(atMs));
}
