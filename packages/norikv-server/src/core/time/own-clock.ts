import type { Clock } from 'nori-io';

/** How long a jump must last before a single node adopts it. A time daemon corrects most mistakes sooner. */
export const JUMP_LASTS_MS = 10 * 60_000;

/**
 * Decides when the only host of a cluster follows a jump of its wall clock.
 *
 * No other host can confirm the time, and a jump that is soon taken back would still have destroyed keys. But the
 * wall clock also jumps when a suspended machine resumes, or when a wrong clock is corrected. So:
 *
 * 1. The time that the machine has spent suspended counts at once. Its uptime shows that, unlike its monotonic clock.
 * 2. Any other jump counts once the wall clock has kept it for {@link JUMP_LASTS_MS}.
 *
 * All times are offsets from the monotonic clock.
 */
export class OwnClock {
  readonly #clock: Clock;
  readonly #uptimeMs: () => number;
  readonly #maxSkewMs: number;
  #uptimeOffsetMs: number | undefined;
  #jump: { readonly wallMs: number; readonly adoptedAtMs: number } | undefined;

  constructor(clock: Clock, uptimeMs: () => number, maxSkewMs: number) {
    this.#clock = clock;
    this.#uptimeMs = uptimeMs;
    this.#maxSkewMs = maxSkewMs;
  }

  /** How long the present jump still has to last. */
  get adoptsInMs(): number {
    return Math.max(0, (this.#jump?.adoptedAtMs ?? 0) - this.#clock.monotonic());
  }

  /** Returns the time to hold from now on. `heldMs` is undefined at the start, when only the wall clock is known. */
  choose(wallMs: number, heldMs: number | undefined): number {
    const nowMs = this.#clock.monotonic();
    const uptimeOffsetMs = this.#uptimeMs() - nowMs;
    const suspendedMs = uptimeOffsetMs - (this.#uptimeOffsetMs ?? uptimeOffsetMs);
    this.#uptimeOffsetMs = uptimeOffsetMs;
    // Some systems report the uptime in whole seconds, so small differences are no suspension.
    const elapsedMs = heldMs === undefined ? wallMs : heldMs + (suspendedMs > this.#maxSkewMs ? suspendedMs : 0);
    if (this.#jump === undefined || !this.#isNear(wallMs, this.#jump.wallMs)) {
      this.#jump = { wallMs, adoptedAtMs: nowMs + JUMP_LASTS_MS };
    }
    if (!this.#isNear(wallMs, elapsedMs) && nowMs < this.#jump.adoptedAtMs) return elapsedMs;
    this.#jump = undefined;
    return wallMs;
  }

  #isNear(oneMs: number, otherMs: number): boolean {
    return Math.abs(oneMs - otherMs) <= this.#maxSkewMs;
  }
}
