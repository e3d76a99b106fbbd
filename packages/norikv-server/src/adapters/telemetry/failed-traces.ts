// Which trace an unforeseen error belongs to, for its line in the log: that is written further out, where the trace is not known any more.
import type { OperationTrace } from '../../ports/trace.js';

const traces = new WeakMap<object, OperationTrace>();

/** Notes that `error` has ended an operation that is traced. */
export const noteTrace = (error: unknown, trace: OperationTrace | undefined): void => {
  if (trace !== undefined && error instanceof Error) traces.set(error, trace);
};

/** Fields of a line, as OpenTelemetry names them; none if no trace was noted. */
export const traceFields = (error: unknown): { readonly trace_id?: string; readonly span_id?: string } => {
  const trace = error instanceof Error ? traces.get(error) : undefined;
  return trace === undefined ? {} : { trace_id: trace.exemplar.traceId, span_id: trace.exemplar.spanId };
};
