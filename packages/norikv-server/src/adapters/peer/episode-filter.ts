import type { Clock } from 'nori-io';

/** An episode ends after this long without a repetition. */
const QUIET_MS = 10 * 60_000;
/** Any host can begin episodes, so their number is bounded. */
const EPISODES_MAX = 256;

/** Lets a recurring condition into the log once, and again only if it has ended and returns. */
export class EpisodeFilter {
  readonly #clock: Clock;
  /** When each condition last occurred, oldest first. */
  readonly #lastMs = new Map<string, number>();

  constructor(clock: Clock) {
    this.#clock = clock;
  }

  /** Records an occurrence, and returns whether it begins an episode. */
  begins(condition: string): boolean {
    const nowMs = this.#clock.monotonic();
    for (const [each, lastMs] of this.#lastMs) {
      if (nowMs - lastMs < QUIET_MS) break;
      this.#lastMs.delete(each);
    }
    const isNew = !this.#lastMs.delete(condition);
    if (this.#lastMs.size >= EPISODES_MAX) return false;
    this.#lastMs.set(condition, nowMs);
    return isNew;
  }
}
