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
import type { Clock } from 'nori-io';
import { type Exemplar, formatTraceparent, parseTraceparent } from 'nori-observe';
import type { Sampling, Span } from 'nori-observe/otlp';
import type { EntryTimeline, OperationTrace, TimeSpent, Tracing } from '../../ports/trace.js';

/** A follower can acknowledge after the client's response, so the entry's spans are emitted this much later. */
const LATE_ACKS_MS = 1000;

export interface TracerOptions {
  readonly clock: Clock;
  readonly sampling: Sampling;
  /** Receives finished spans. */
  readonly add: (span: Span) => void;
}

export class Tracer implements Tracing {
  readonly #options: TracerOptions;
  /** Operations until the next locally sampled one. */
  #untilNext: number;

  constructor(options: TracerOptions) {
    this.#options = options;
    this.#untilNext = this.#distance();
  }

  begin(name: string, startMs: number, traceparent: string | undefined): OperationTrace | undefined {
    const parent = traceparent ? parseTraceparent(traceparent) : undefined;
    const { followsParent } = this.#options.sampling;
    const isKept = parent !== undefined && followsParent ? parent.isSampled : --this.#untilNext <= 0;
    if (!isKept) return undefined;
    if (this.#untilNext <= 0) this.#untilNext = this.#distance();
    const traceId = parent?.traceId ?? randomBytes(16).toString('hex');
    return new SampledTrace(this.#options, { name, startMs, traceId, parentSpanId: parent?.spanId });
  }

  /** Draws the geometric distance to the next sample, so that only sampled operations cost a random number. */
  #distance(): number {
    const { ratio } = this.#options.sampling;
    if (ratio <= 0) return Number.POSITIVE_INFINITY;
    return ratio >= 1 ? 1 : 1 + Math.floor(Math.log(1 - Math.random()) / Math.log(1 - ratio));
  }
}

interface Beginning {
  readonly name: string;
  readonly startMs: number;
  readonly traceId: string;
  readonly parentSpanId: string | undefined;
}

class SampledTrace implements OperationTrace {
  readonly #options: TracerOptions;
  readonly #beginning: Beginning;
  readonly exemplar: Exemplar;
  #timeline: EntryTimeline | undefined;

  constructor(options: TracerOptions, beginning: Beginning) {
    this.#options = options;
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

  end(endMs: number, error?: string): void {
    const { name, startMs, parentSpanId } = this.#beginning;
    this.#emit(name, startMs, endMs, { kind: 'server', spanId: this.exemplar.spanId, parentSpanId, error });
    const timeline = this.#timeline;
    if (timeline === undefined) return;
    this.#options.clock.setTimer(LATE_ACKS_MS, () => this.#emitEntrySpans(timeline, endMs), { unref: true });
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
    const { clock, add } = this.#options;
    const { traceId, spanId } = this.exemplar;
    const epochMs = clock.now() - clock.monotonic();
    add({
      ...{ traceId, parentSpanId: spanId, spanId: newSpanId(), name, kind: 'internal' },
      ...{ startMs: epochMs + startMs, endMs: epochMs + endMs },
      ...more,
    });
  }
}

const newSpanId = (): string => randomBytes(8).toString('hex');
