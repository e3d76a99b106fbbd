import type { Operation } from '../operation.js';

/** The estimate is the least response time within about this long, so that one slow operation does not raise it. */
const PERIOD_MS = 100;
/** After so long without a result, the estimate says nothing about the present. */
const VALID_MS = 2_000;
/** The time that an operation must have left, as a multiple of the estimate. */
const MARGIN = 1.25;
/** A node refuses an operation that has waited, and has less than this left. */
const NODE_MARGIN_MS = 250;

/**
 * Keeps a connection under backpressure from sending operations that would only time out.
 *
 * If callers submit more than a node completes, the queue grows until each operation leaves it just before its
 * deadline. The node would then spend its time on requests that no caller awaits. Those that have waited, and have less
 * time left than a response now takes, therefore fail without being sent.
 */
export class ResponseTime {
  #estimateMs = 0;
  #leastMs = Number.POSITIVE_INFINITY;
  #periodStartMs = 0;
  #lastMs = Number.NEGATIVE_INFINITY;
  /** When results resumed after a pause. */
  #resumedMs = 0;

  /** Call for each success, unless the node may have held the operation on purpose. */
  observe(responseMs: number, nowMs: number): void {
    if (nowMs - this.#lastMs >= VALID_MS) {
      this.#resumedMs = Math.floor(nowMs);
      this.#estimateMs = 0;
    }
    this.#lastMs = nowMs;
    // What has waited out a stall or an election does not show how long the next operation takes.
    if (responseMs > nowMs - this.#resumedMs) return;
    if (responseMs < this.#leastMs) this.#leastMs = responseMs;
    if (nowMs - this.#periodStartMs < PERIOD_MS) return;
    this.#estimateMs = this.#leastMs;
    this.#leastMs = Number.POSITIVE_INFINITY;
    this.#periodStartMs = nowMs;
  }

  /** An operation with three quarters of its time left is always sent, which keeps the estimate current. */
  isTooLate({ startedMs, deadlineMs }: Operation, nowMs: number): boolean {
    const waitedMs = nowMs - startedMs;
    const neededMs = nowMs - this.#lastMs < VALID_MS ? MARGIN * this.#estimateMs : 0;
    return deadlineMs - nowMs < Math.min(3 * waitedMs, neededMs + Math.min(waitedMs / 2, NODE_MARGIN_MS));
  }
}
