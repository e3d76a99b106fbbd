// Tells of operations that took long, in the log and to those who watch the node live: of one at once, then of one a second, with the number of the
// others. When a disk stands still, thousands are slow in the same moment.
import type { Clock } from 'nori-io';
import type { Meter } from 'nori-observe';
import type { Logger } from '../../ports/logger.js';
import type { OperationTrace } from '../../ports/trace.js';

const PAUSE_MS = 1000;

/** An operation that is over. */
export interface FinishedOperation {
  readonly operation: string;
  /** `OK`, `NOT_FOUND`, or what went wrong. */
  readonly status: string;
  readonly durationMs: number;
  /** Only its shard is told. Undefined or empty: it is not about one key. */
  readonly key: Uint8Array | undefined;
  readonly trace: OperationTrace | undefined;
}

/** What {@link SlowOperations} is made of. */
export interface SlowOperationsParts {
  /** Operations that took as long are slow; 0: none are. */
  readonly slowMs: number;
  readonly clock: Clock;
  readonly meter: Meter;
  readonly logger: Logger;
  /** Undefined: the node does not know yet. */
  readonly shardOf: (key: Uint8Array) => number | undefined;
}

export class SlowOperations {
  readonly #parts: SlowOperationsParts;
  /** Whoever finishes an operation compares with it first: {@link add} is for those that took as long. */
  readonly slowMs: number;
  #isPausing = false;
  /** The one to tell of next. */
  #next: FinishedOperation | undefined;
  #others = 0;

  constructor(parts: SlowOperationsParts) {
    this.#parts = parts;
    this.slowMs = parts.slowMs === 0 ? Number.POSITIVE_INFINITY : parts.slowMs;
  }

  /** Takes a slow one. */
  add(finished: FinishedOperation): void {
    if (!this.#isPausing) {
      this.#tell(finished);
      return;
    }
    if (this.#next !== undefined) this.#others++;
    if (this.#next === undefined || saysMore(finished, this.#next)) this.#next = finished;
  }

  #tell({ operation, status, durationMs, key, trace }: FinishedOperation): void {
    const { clock, meter, logger, shardOf } = this.#parts;
    this.#isPausing = true;
    clock.setTimer(PAUSE_MS, () => this.#goOn(), { unref: true });
    const shard = key === undefined || key.length === 0 ? undefined : shardOf(key);
    const { traceId, spanId } = trace?.exemplar ?? {};
    const facts = {
      ...{ operation, status, durationMs: Math.round(durationMs) },
      ...(shard !== undefined && { shard }),
      ...trace?.spent(durationMs),
      ...(this.#others > 0 && { others: this.#others }),
    };
    this.#others = 0;
    logger.warn({ ...facts, trace_id: traceId, span_id: spanId }, 'An operation was slow');
    if (!meter.wantsEvents) return;
    meter.event({
      type: 'node.slow_operation',
      atMs: clock.now(),
      ...facts,
      ...(traceId !== undefined && { traceId }),
    });
  }

  #goOn(): void {
    this.#isPausing = false;
    const next = this.#next;
    this.#next = undefined;
    if (next !== undefined) this.#tell(next);
  }
}

/** Of one that is traced it is known where the time went. */
const saysMore = (one: FinishedOperation, other: FinishedOperation): boolean =>
  (one.trace === undefined) === (other.trace === undefined)
    ? one.durationMs > other.durationMs
    : one.trace !== undefined;
