import { PAUSE_MS_MAX } from '../cut/cut-participant.js';

/** After commits have waited, this multiple of that time must pass. 9 would give a share of exactly a tenth. */
const COOLDOWN_FACTOR = 9.5;
/** While earlier cooldowns are still owed, each one is up to this long, which pays off that debt. */
const COOLDOWN_FACTOR_MAX = 11;
/** The cooldown that may be owed. It covers one freeze of full length, as when a leader has stopped responding. */
const CREDIT_MS = COOLDOWN_FACTOR * PAUSE_MS_MAX;
/** A freeze may arrive a little earlier than advised. */
const TOLERANCE_MS = 100;

/**
 * Keeps the time for which one member's commits wait for snapshots below a tenth, however many snapshots are opened.
 *
 * Each wait must be paid for by a *cooldown* without a freeze: if a commit has waited for 4 ms, the next freeze begins
 * 38 ms later. A freeze during which nothing was to be committed is free. The cooldown after a failed attempt is owed
 * instead, and spread over later cuts, because the callers of that attempt are still waiting for their snapshot.
 */
export class FreezeBudget {
  /** When all delays so far will have been paid for. */
  #paidMs = Number.NEGATIVE_INFINITY;

  /** Commits have waited from `sinceMs` until `untilMs`. */
  charge(sinceMs: number, untilMs: number): void {
    // A stall of the process is not the freeze's doing, and beyond the supported round trip a read would time out.
    const delayMs = Math.min(PAUSE_MS_MAX, untilMs - sinceMs);
    this.#paidMs = Math.max(this.#paidMs, untilMs - delayMs) + (1 + COOLDOWN_FACTOR) * delayMs;
  }

  allowsFreeze(nowMs: number): boolean {
    return this.#paidMs - nowMs <= CREDIT_MS + TOLERANCE_MS;
  }

  /**
   * The cooldown that should follow now.
   * @param delayMs for how long commits have waited for a cut that has succeeded
   */
  cooldownMs(nowMs: number, delayMs: number): number {
    const owedMs = this.#paidMs - nowMs;
    return Math.max(0, owedMs - CREDIT_MS, Math.min(owedMs, COOLDOWN_FACTOR_MAX * delayMs));
  }
}

/** After a partial cut on a long link, the cooldown is only this multiple of the wait. */
const PARTIAL_FACTOR = 2;
/** Up to this length, its cooldown is as long as any other. */
const PARTIAL_COOLDOWN_MS = 50;

/**
 * The same for partial cuts, which serve reads of named keys and freeze only the groups that those need.
 *
 * Such a read should not wait for ten round trips, so commits may wait for a third of the time. Any member coordinates
 * them, and a refusal could starve one of those. So none is refused, and each coordinator is told to wait until all that
 * is owed at its release has been paid, which makes them take turns.
 */
export class PartialFreezeBudget {
  #paidMs = Number.NEGATIVE_INFINITY;
  #chargedUntilMs = Number.NEGATIVE_INFINITY;

  /** See {@link FreezeBudget.charge}. Freezes that overlap pay once. */
  charge(sinceMs: number, untilMs: number, limitMs: number): void {
    const delayMs = Math.min(limitMs, untilMs - Math.max(sinceMs, this.#chargedUntilMs));
    const cooldownMs = Math.max(PARTIAL_FACTOR * delayMs, Math.min(COOLDOWN_FACTOR * delayMs, PARTIAL_COOLDOWN_MS));
    this.#chargedUntilMs = untilMs;
    this.#paidMs = Math.max(this.#paidMs, untilMs - delayMs) + delayMs + cooldownMs;
  }

  /** See {@link FreezeBudget.cooldownMs}. */
  cooldownMs(nowMs: number, delayMs: number): number {
    return Math.max(0, this.#paidMs - nowMs - (delayMs > 0 ? 0 : CREDIT_MS));
  }
}
