import type { Clock } from 'nori-io';
import type { Counter, Meter } from 'nori-observe';
import type { GroupId } from '../../domain/cluster/groups.js';
import { NodeError } from '../../domain/node-error.js';

/**
 * An operation that has waited is started only if half of that time is left before its deadline, or this much. With
 * less, it would probably complete after its client has given up.
 */
const MARGIN_MS_MAX = 250;
/**
 * Every SDK, released ones too, backs off exponentially only from this delay on. With a shorter one, refused clients
 * would keep the node overloaded. It exceeds the margin, so a request that was too late is not sent again in vain.
 */
const RETRY_AFTER_MS = 2 * MARGIN_MS_MAX;

/**
 * Makes every error with which a node refuses a request because of its load. Each means that it was not applied.
 *
 * The health warning `OVERLOADED` and its alert read only the counter that this class increments, and the SDKs know
 * overload only by the delay. So a lint rule forbids making such an error elsewhere. Call a method once for each
 * refused request. All instances on one meter share the counter.
 */
export class Refusals {
  readonly clock: Clock;
  readonly #late: Counter;
  readonly #full: Counter;
  /** Shared, because a refusal must cost far less than an operation. */
  readonly #lateError = refusal(overloadMessage('could not have completed the request before its deadline'));

  constructor(clock: Clock, meter: Meter) {
    const help = 'Requests refused by an overloaded node: they would have missed their deadline, or too many waited.';
    this.clock = clock;
    this.#late = meter.counter('admission_refused_total', { reason: 'deadline' }, { help });
    this.#full = meter.counter('admission_refused_total', { reason: 'full' }, { help });
  }

  /** The error for an operation that has waited since `sinceMs`, if too little time is left to start it. */
  ifLate(sinceMs: number, deadlineMs: number): NodeError | undefined {
    const nowMs = this.clock.monotonic();
    return deadlineMs - nowMs > Math.min((nowMs - sinceMs) / 2, MARGIN_MS_MAX) ? undefined : this.late();
  }

  /** @param neededMs how long the request would have taken */
  late(neededMs: number = 0): NodeError {
    this.#late.inc();
    return neededMs <= RETRY_AFTER_MS ? this.#lateError : refusal(this.#lateError.message, neededMs);
  }

  /** For a limit that clients share, as in `tooMany('uploads')`. */
  tooMany(what: string): NodeError {
    return this.full(overloadMessage(`has too many ${what} in progress`));
  }

  /**
   * For a queue or table that has reached its limit.
   * @param delayMs if room is not expected within the usual delay
   */
  full(message: string, delayMs: number = RETRY_AFTER_MS): NodeError {
    this.#full.inc();
    return refusal(message, delayMs);
  }

  /** For a write that pacing would delay too long. */
  paced(group: GroupId, waitMs: number): NodeError {
    this.#late.inc();
    return refusal(
      `Writes to Raft group ${group} are paced while a lagging node catches up, and this one would wait about ` +
        `${Math.round(waitMs)} ms. It was not applied. Retry later.`,
    );
  }
}

const overloadMessage = (why: string): string =>
  `The node is overloaded, and ${why}. It was not applied. Send less at once.`;

const refusal = (message: string, delayMs: number = RETRY_AFTER_MS): NodeError =>
  new NodeError('RESOURCE_EXHAUSTED', message, { retryAfterMs: Math.max(RETRY_AFTER_MS, Math.ceil(delayMs)) });
