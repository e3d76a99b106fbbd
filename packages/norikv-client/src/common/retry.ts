// The retry policy. The table "Retries" in the README of norikv-protocol specifies it for every SDK.
//
// The client follows up to three hints of NOT_LEADER immediately, and otherwise waits 10 to 100 ms for a newer view. A
// rejected stream counts as a lost connection, because another operation's frame may have caused the status.
//
// Delayed retries caused by a node's response take tokens from a budget that successes refill. While it is empty, each
// retry waits at least a second, which protects a struggling cluster from a retry storm. In the Node.js client,
// a view with a new leader for the operation's shard ends any delay except that of RESOURCE_EXHAUSTED.
import type { ErrorCodeName } from 'norikv-protocol';

const HINTS_FOLLOWED_MAX = 3;
const DELAY_MIN_MS = 10;
const DELAY_MAX_MS = 1_000;
const TOKENS_PER_SUCCESS = 0.1;
/** An overloaded node requests at least this delay, and exactly this for a surplus call. */
export const OVERLOAD_MS = 500;
const OVERLOAD_MAX_MS = 4_000;

/** The error of one attempt. */
export interface Failure {
  readonly code: ErrorCodeName;
  /** 0 if the node requested no delay. */
  readonly retryAfterMs: number;
  /** The leader's address, if the response named one. */
  readonly leaderAddress: string;
}

/** Returns the delay before the next attempt in milliseconds, or undefined if the error is not retryable. */
export const retryDelayMs = (failure: Failure, failures: number, random: () => number): number | undefined => {
  switch (failure.code) {
    case 'NOT_LEADER':
      if (failure.leaderAddress !== '' && failures <= HINTS_FOLLOWED_MAX) return 0;
      return 10 + random() * 90;
    case 'UNAVAILABLE':
    case 'COMMIT_TIMEOUT':
    case 'DEADLINE_EXCEEDED':
      return failure.retryAfterMs > 0 ? failure.retryAfterMs : backoffMs(failures, DELAY_MIN_MS, DELAY_MAX_MS, random);
    case 'RESOURCE_EXHAUSTED':
      return failure.retryAfterMs > 0 ? failure.retryAfterMs * (1 + random() * 0.2) : undefined;
    default:
      return undefined;
  }
};

/** Exponential backoff from `minMs` to `maxMs`. Jitter removes up to half of the delay. */
export const backoffMs = (failures: number, minMs: number, maxMs: number, random: () => number): number =>
  Math.min(maxMs, minMs * 2 ** Math.min(failures - 1, 30)) * (0.5 + random() * 0.5);

/** The least delay after a call's latest refusal for overload. It leaves half of the time for the retry. */
export const overloadBackoffMs = (refusals: number, leftMs: number, random: () => number): number =>
  Math.min(backoffMs(refusals, 2 * OVERLOAD_MS, OVERLOAD_MAX_MS, random), leftMs / 2);

/** Errors that are the final outcome of a write, even if an earlier attempt with the same sequence was lost. */
const NOT_APPLIED: ReadonlySet<string> = new Set([
  'INVALID_ARGUMENT',
  'VERSION_MISMATCH',
  'ALREADY_EXISTS',
  'CROSS_SHARD',
  'NOT_A_NUMBER',
  'OUT_OF_RANGE',
  'OUTCOME_UNKNOWN',
]);

/** Whether an error determines the outcome of a write whose earlier attempt may have been applied. */
export const isDefinitive = (code: string): boolean => NOT_APPLIED.has(code);

const TRANSIENT: ReadonlySet<string> = new Set([
  'UNAVAILABLE',
  'NOT_LEADER',
  'QUORUM_UNAVAILABLE',
  'RESOURCE_EXHAUSTED',
  'DEADLINE_EXCEEDED',
  'COMMIT_TIMEOUT',
  'CANCELLED',
]);

/** Whether an error may end with an outage. Watches, locks and ambiguous writes outlast those. */
export const isTransient = (code: string): boolean => TRANSIENT.has(code);

const REDIAL_MAX_MS = 8_000;
const REDIAL_RESET_MS = 5_000;

/**
 * Spaces the attempts to replace one connection. Each waits as long as all earlier ones have, up to 8 seconds. The
 * backoff starts over when no replacement has been wanted for 5 seconds.
 */
export class RedialBackoff {
  #wantedMs = Number.NEGATIVE_INFINITY;
  #firstMs = 0;
  #dueMs = 0;

  /** Notes that a replacement is wanted. Returns whether an attempt may start, and counts it. */
  take(nowMs: number, minMs: number): boolean {
    if (nowMs - this.#wantedMs > REDIAL_RESET_MS) this.#firstMs = this.#dueMs = nowMs;
    this.#wantedMs = nowMs;
    if (nowMs < this.#dueMs) return false;
    this.#dueMs = nowMs + Math.max(minMs, Math.min(nowMs - this.#firstMs, REDIAL_MAX_MS));
    return true;
  }
}

/** A token bucket of retries. */
export class RetryBudget {
  readonly #max: number;
  #tokens: number;

  constructor(max: number) {
    this.#max = max;
    this.#tokens = max;
  }

  /** Takes a token. Returns false if the bucket is empty. */
  take(): boolean {
    if (this.#tokens < 1) return false;
    this.#tokens--;
    return true;
  }

  /** Refills the bucket for one successful operation. */
  earn(): void {
    if (this.#tokens < this.#max) this.#tokens = Math.min(this.#max, this.#tokens + TOKENS_PER_SUCCESS);
  }
}
