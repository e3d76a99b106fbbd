import { fromHex, nanoseconds, writeAttributes } from './encoding.js';
import type { LogRecord, LogSeverity } from './log-record.js';
import { ProtobufWriter } from './protobuf-writer.js';

const SEVERITIES: Readonly<Record<LogSeverity, number>> = {
  trace: 1,
  debug: 5,
  info: 9,
  warn: 13,
  error: 17,
  fatal: 21,
};

/** Encodes an OTLP 1 `ExportLogsServiceRequest`. */
export function encodeLogs(records: readonly LogRecord[], resource: Readonly<Record<string, string>>): Uint8Array {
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
