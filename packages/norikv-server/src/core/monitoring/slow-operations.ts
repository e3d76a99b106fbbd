import type { Clock } from 'nori-io';
import type { Meter } from 'nori-observe';
import type { Requester } from '../../ports/activity.js';
import type { Logger } from '../../ports/logger.js';
import type { OperationTrace } from '../../ports/trace.js';

const PAUSE_MS = 1000;

export interface FinishedOperation {
  readonly operation: string;
  /** `OK`, `NOT_FOUND`, or what went wrong. */
  readonly status: string;
  readonly durationMs: number;
  /** Only the key's shard is logged. Undefined or empty if the operation has no single key. */
  readonly key: Uint8Array | undefined;
  readonly trace: OperationTrace | undefined;
  /** Undefined for an operation that another node has forwarded. */
  readonly requester?: Requester | undefined;
}

export interface SlowOperationsOptions {
  /** Operations that take at least this long are slow. 0 disables the slow log. */
  readonly slowMs: number;
  readonly clock: Clock;
  readonly meter: Meter;
  readonly logger: Logger;
  /** Returns undefined while the node is starting. */
  readonly shardOf: (key: Uint8Array) => number | undefined;
}

/**
 * The slow log. Reports the first slow operation at once, as a log line and an event, and then at most one per second
 * with a count of those omitted. A stalled disk makes thousands of operations slow at the same moment.
 */
export class SlowOperations {
  readonly #options: SlowOperationsOptions;
  /** Callers compare a duration with this threshold before they call {@link add}. */
  readonly slowMs: number;
  #isPausing = false;
  /** The operation to report when the pause ends. */
  #next: FinishedOperation | undefined;
  #others = 0;

  constructor(options: SlowOperationsOptions) {
    this.#options = options;
    this.slowMs = options.slowMs === 0 ? Number.POSITIVE_INFINITY : options.slowMs;
  }

  add(finished: FinishedOperation): void {
    if (!this.#isPausing) {
      this.#report(finished);
      return;
    }
    if (this.#next !== undefined) this.#others++;
    if (this.#next === undefined || isMoreInformative(finished, this.#next)) this.#next = finished;
  }

  #report({ operation, status, durationMs, key, trace, requester }: FinishedOperation): void {
    const { clock, meter, logger, shardOf } = this.#options;
    this.#isPausing = true;
    clock.setTimer(PAUSE_MS, () => this.#endPause(), { unref: true });
    const shard = key === undefined || key.length === 0 ? undefined : shardOf(key);
    const { traceId, spanId } = trace?.exemplar ?? {};
    const fields = {
      operation,
      status,
      durationMs: Math.round(durationMs),
      ...(shard !== undefined && { shard }),
      ...trace?.spent(durationMs),
      ...(this.#others > 0 && { others: this.#others }),
    };
    this.#others = 0;
    // Every user can read the events, so only the log names the sender.
    const sender = { user: requester?.user || undefined, client: requester?.address };
    logger.warn({ ...fields, ...sender, trace_id: traceId, span_id: spanId }, 'Slow operation');
    if (!meter.wantsEvents) return;
    meter.event({
      type: 'node.slow_operation',
      atMs: clock.now(),
      ...fields,
      ...(traceId !== undefined && { traceId }),
    });
  }

  #endPause(): void {
    this.#isPausing = false;
    const next = this.#next;
    this.#next = undefined;
    if (next !== undefined) this.#report(next);
  }
}

/** Prefers a traced operation, which has a latency breakdown, and otherwise the slower one. */
const isMoreInformative = (one: FinishedOperation, other: FinishedOperation): boolean =>
  (one.trace === undefined) === (other.trace === undefined)
    ? one.durationMs > other.durationMs
    : one.trace !== undefined;
