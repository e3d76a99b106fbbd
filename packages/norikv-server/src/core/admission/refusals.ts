import type { Clock } from 'nori-io';
import type { Counter, Meter } from 'nori-observe';
import { NodeError } from '../../domain/node-error.js';

/** An operation that has waited needs half that time again to complete, but no more than this. */
const MARGIN_MS_MAX = 250;
/** The SDKs know overload by this delay. It ends after the deadline of what was late, so they do not retry that. */
const RETRY_AFTER_MS = 2 * MARGIN_MS_MAX;

/** Makes and counts the errors of an overloaded node. Each means that the request was not applied. */
export class Refusals {
  readonly clock: Clock;
  readonly #late: Counter;
  readonly #full: Counter;
  /** Shared, because a refusal must cost far less than an operation. */
  readonly #lateError = overloaded('could not have completed the request before its deadline', RETRY_AFTER_MS);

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
    if (neededMs <= RETRY_AFTER_MS) return this.#lateError;
    return new NodeError('RESOURCE_EXHAUSTED', this.#lateError.message, { retryAfterMs: Math.ceil(neededMs) });
  }

  tooMany(what: string): NodeError {
    this.#full.inc();
    return overloaded(`has too many ${what} in progress`, RETRY_AFTER_MS);
  }
}

const overloaded = (why: string, retryAfterMs: number): NodeError =>
  new NodeError('RESOURCE_EXHAUSTED', `The node is overloaded, and ${why}. It was not applied. Send less at once.`, {
    retryAfterMs,
  });
