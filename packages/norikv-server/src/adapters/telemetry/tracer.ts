// Traces sampled operations. A put has these spans:
//
//   put ─┬─ wait       until it is proposed
//        ├─ log        until it is durable on the leader
//        ├─ replicate  until a follower acknowledges it, one span per follower
//        ├─ commit     until a majority has it
//        └─ apply      until it is visible to reads
//
// The leader emits all of them. Raft messages carry no trace context.
import { randomBytes } from 'node:crypto';
import type { Clock, TimerHandle } from 'nori-io';
import { type Exemplar, formatTraceparent, parseTraceparent } from 'nori-observe';
import type { Sampling, Span } from 'nori-observe/otlp';
import { ERROR_TABLE, type ErrorCodeName } from 'norikv-protocol';
import type { CallOrigin, EntryTimeline, OperationTrace, TimeSpent, Tracing } from '../../ports/trace.js';
import { Sampler } from './sampler.js';

/** A follower can acknowledge after the client's response, so the entry's spans are emitted this much later. */
const LATE_ACKS_MS = 1000;
/** W3C trace context allows a longer `tracestate` to be discarded. */
const TRACESTATE_LENGTH_MAX = 512;

export interface TracerOptions {
  readonly clock: Clock;
  readonly sampling: Sampling;
  /** Receives finished spans. */
  readonly add: (span: Span) => void;
}

/** Where a trace sends its spans. */
interface SpanOutput extends Pick<TracerOptions, 'clock' | 'add'> {
  /** Calls `emit` after {@link LATE_ACKS_MS}, or at the next flush. */
  defer(emit: () => void): void;
}

/** Starts the traces of a node. */
export class Tracer implements Tracing {
  readonly #sampler: Sampler;
  readonly #output: SpanOutput;
  readonly #deferred = new Map<() => void, TimerHandle>();

  constructor({ clock, sampling, add }: TracerOptions) {
    this.#sampler = new Sampler(sampling);
    const defer = (emit: () => void): void => {
      const timer = clock.setTimer(LATE_ACKS_MS, () => this.#emitDeferred(emit), { unref: true });
      this.#deferred.set(emit, timer);
    };
    this.#output = { clock, add, defer };
  }

  begin(name: string, startMs: number, traceparent?: string, origin?: CallOrigin): OperationTrace | undefined {
    const header = traceparent || origin?.traceparent;
    const parent = header ? parseTraceparent(header) : undefined;
    const traceId = this.#sampler.sample(parent);
    if (traceId === undefined) return undefined;
    // `tracestate` belongs to the `traceparent` header, not to the context of a row.
    const state = parent !== undefined && !traceparent ? origin?.tracestate : undefined;
    const traceState = state !== undefined && state.length <= TRACESTATE_LENGTH_MAX ? state : undefined;
    const beginning = { name, startMs, traceId, parentSpanId: parent?.spanId, traceState, origin };
    return new SampledTrace(this.#output, beginning);
  }

  within(origin: CallOrigin): Tracing {
    return {
      begin: (name, startMs, traceparent) => this.begin(name, startMs, traceparent, origin),
      within: (other) => this.within(other),
    };
  }

  /** Emits the spans that are waiting for late acknowledgements. */
  flush(): void {
    for (const [emit, timer] of this.#deferred) {
      timer.cancel();
      this.#emitDeferred(emit);
    }
  }

  #emitDeferred(emit: () => void): void {
    this.#deferred.delete(emit);
    emit();
  }
}

interface Beginning {
  readonly name: string;
  readonly startMs: number;
  readonly traceId: string;
  readonly parentSpanId: string | undefined;
  readonly traceState: string | undefined;
  readonly origin: CallOrigin | undefined;
}

/** The semantic conventions of both HTTP and gRPC do not count a caller's mistake as an error of the server. */
const isServerError = (status: string): boolean => (ERROR_TABLE[status as ErrorCodeName]?.httpStatus ?? 200) >= 500;

class SampledTrace implements OperationTrace {
  readonly #output: SpanOutput;
  readonly #beginning: Beginning;
  readonly exemplar: Exemplar;
  #timeline: EntryTimeline | undefined;

  constructor(output: SpanOutput, beginning: Beginning) {
    this.#output = output;
    this.#beginning = beginning;
    this.exemplar = { traceId: beginning.traceId, spanId: newSpanId() };
  }

  get traceparent(): string {
    return formatTraceparent({ ...this.exemplar, isSampled: true });
  }

  proposed(timeline: EntryTimeline): void {
    this.#timeline = timeline;
  }

  spent(durationMs: number): TimeSpent | undefined {
    if (this.#timeline === undefined) return undefined;
    const { startMs } = this.#beginning;
    const { sinceMs, storedMs, committedMs } = this.#timeline;
    return {
      waitMs: Math.round(sinceMs - startMs),
      ...(storedMs !== undefined && { logMs: Math.round(storedMs - sinceMs) }),
      ...(committedMs !== undefined && {
        commitMs: Math.round(committedMs - sinceMs),
        applyMs: Math.round(startMs + durationMs - committedMs),
      }),
    };
  }

  end(endMs: number, status: string): void {
    const { name, startMs, parentSpanId, origin } = this.#beginning;
    const error = isServerError(status) ? status : undefined;
    const attributes = {
      ...origin?.attributes,
      'db.system.name': 'norikv',
      'db.response.status_code': status,
      ...(error !== undefined && { 'error.type': error }),
    };
    this.#emit(name, startMs, endMs, { kind: 'server', spanId: this.exemplar.spanId, parentSpanId, attributes, error });
    const timeline = this.#timeline;
    if (timeline !== undefined) this.#output.defer(() => this.#emitEntrySpans(timeline, endMs));
  }

  #emitEntrySpans({ sinceMs, storedMs, committedMs, acknowledged }: EntryTimeline, endMs: number): void {
    this.#emit('wait', this.#beginning.startMs, sinceMs);
    if (storedMs !== undefined) this.#emit('log', sinceMs, storedMs);
    for (const [node, atMs] of acknowledged) this.#emit('replicate', sinceMs, atMs, { attributes: { node } });
    if (committedMs === undefined) return;
    this.#emit('commit', sinceMs, committedMs);
    this.#emit('apply', committedMs, endMs);
  }

  #emit(name: string, startMs: number, endMs: number, more: Partial<Span> = {}): void {
    const { clock, add } = this.#output;
    const { traceId, spanId } = this.exemplar;
    const epochMs = clock.now() - clock.monotonic();
    add({
      traceId,
      parentSpanId: spanId,
      spanId: newSpanId(),
      name,
      kind: 'internal',
      startMs: epochMs + startMs,
      endMs: epochMs + endMs,
      traceState: this.#beginning.traceState,
      ...more,
    });
  }
}

const newSpanId = (): string => randomBytes(8).toString('hex');
