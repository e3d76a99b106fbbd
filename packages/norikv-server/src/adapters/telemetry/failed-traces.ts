// Associates an unexpected error with its trace, because the error is logged where the trace is no longer known.
import type { OperationTrace } from '../../ports/trace.js';

const traces = new WeakMap<object, OperationTrace>();

/** Records that `error` ended a traced operation. */
export const noteTrace = (error: unknown, trace: OperationTrace | undefined): void => {
  if (trace !== undefined && error instanceof Error) traces.set(error, trace);
};

/** The OpenTelemetry log fields for the trace of `error`, if one was recorded. */
export const traceFields = (error: unknown): { readonly trace_id?: string; readonly span_id?: string } => {
  const trace = error instanceof Error ? traces.get(error) : undefined;
  return trace === undefined ? {} : { trace_id: trace.exemplar.traceId, span_id: trace.exemplar.spanId };
};
