import { BatchExporter, type BatchOptions } from './batch-exporter.js';
import { encodeSpans } from './spans.js';
import type { Span } from './span.js';

/** Options of {@link OtlpSpansExporter}. */
export interface OtlpSpansOptions extends BatchOptions {}

/** Sends finished spans to an OpenTelemetry collector in batches. */
export class OtlpSpansExporter extends BatchExporter<Span> {
  constructor(options: OtlpSpansOptions) {
    super(options, { what: 'Traces', delayMs: 5000, encode: encodeSpans });
  }
}
