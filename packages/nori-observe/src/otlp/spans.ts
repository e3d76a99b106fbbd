import { BatchExporter, type BatchOptions } from './batch-exporter.js';
import { fromHex, nanoseconds, writeAttributes } from './encoding.js';
import { ProtobufWriter } from './protobuf-writer.js';

/** A finished span. */
export interface Span {
  readonly traceId: string;
  readonly spanId: string;
  /** Absent for a root span. */
  readonly parentSpanId?: string | undefined;
  readonly name: string;
  /** `server` for an incoming request, `client` for an outgoing one. */
  readonly kind: 'internal' | 'server' | 'client';
  /** Milliseconds since the epoch. */
  readonly startMs: number;
  readonly endMs: number;
  readonly attributes?: Readonly<Record<string, string | number>>;
  /** The error message, if the operation failed. */
  readonly error?: string | undefined;
}

/** Options of {@link OtlpSpansExporter}. */
export interface OtlpSpansOptions extends BatchOptions {}

/** Sends finished spans to an OpenTelemetry collector in batches. */
export class OtlpSpansExporter extends BatchExporter<Span> {
  constructor(options: OtlpSpansOptions) {
    super(options, { what: 'Traces', delayMs: 5000, encode: encodeSpans });
  }
}

const KINDS: Readonly<Record<Span['kind'], number>> = { internal: 1, server: 2, client: 3 };
const STATUS_ERROR = 2;

/** Encodes an OTLP 1 `ExportTraceServiceRequest`. */
function encodeSpans(spans: readonly Span[], resource: Readonly<Record<string, string>>): Uint8Array {
  const out = new ProtobufWriter();
  out.message(1, (resourceSpans) => {
    resourceSpans.message(1, (to) => writeAttributes(to, 1, Object.entries(resource)));
    resourceSpans.message(2, (scopeSpans) => {
      scopeSpans.message(1, (scope) => scope.text(1, 'nori-observe'));
      for (const span of spans) scopeSpans.message(2, (to) => writeSpan(to, span));
    });
  });
  return out.bytes;
}

function writeSpan(to: ProtobufWriter, span: Span): void {
  to.data(1, fromHex(span.traceId));
  to.data(2, fromHex(span.spanId));
  if (span.parentSpanId !== undefined) to.data(4, fromHex(span.parentSpanId));
  to.text(5, span.name);
  to.varint(6, KINDS[span.kind]);
  to.fixed64(7, nanoseconds(span.startMs));
  to.fixed64(8, nanoseconds(Math.max(span.startMs, span.endMs)));
  writeAttributes(to, 9, Object.entries(span.attributes ?? {}));
  if (span.error === undefined) return;
  const { error } = span;
  to.message(15, (status) => {
    status.text(2, error);
    status.varint(3, STATUS_ERROR);
  });
}
