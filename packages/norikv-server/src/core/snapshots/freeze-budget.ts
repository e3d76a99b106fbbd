import { PAUSE_MS_MAX } from '../cut/cut-participant.js';

/** A delay of commits is paid for by a rest that is so many times as long. 9 would give a share of exactly a tenth. */
const REST_FACTOR = 9.5;
/** Longer rests pay off a debt. */
const REST_FACTOR_MAX = 11;
/** The rest that may be owed. It covers one freeze of full length, as when a leader has fallen silent. */
const CREDIT_MS = REST_FACTOR * PAUSE_MS_MAX;
/** A freeze may arrive a little earlier than advised. */
const TOLERANCE_MS = 100;

/**
 * Keeps the time for which one member's commits wait for snapshots below a tenth. A freeze during which nothing was to
 * be committed is free. The rest after a failed attempt is deferred, because its callers are still waiting.
 */
export class FreezeBudget {
  /** When all delays so far will have been paid for. */
  #paidMs = Number.NEGATIVE_INFINITY;

  /** Commits have waited from `sinceMs` until `untilMs`. */
  charge(sinceMs: number, untilMs: number): void {
    // A stall of the process is not the freeze's doing.
    const delayMs = Math.min(PAUSE_MS_MAX, untilMs - sinceMs);
    this.#paidMs = Math.max(this.#paidMs, untilMs - delayMs) + (1 + REST_FACTOR) * delayMs;
  }

  allowsFreeze(nowMs: number): boolean {
    return this.#paidMs - nowMs <= CREDIT_MS + TOLERANCE_MS;
  }

  /** The rest that should follow now. @param delayMs for how long commits have waited for a cut that has succeeded */
  restMs(nowMs: number, delayMs: number): number {
    const owedMs = this.#paidMs - nowMs;
    return Math.max(0, owedMs - CREDIT_MS, Math.min(owedMs, REST_FACTOR_MAX * delayMs));
  }
}
