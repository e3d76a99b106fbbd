import type { PreparedPart } from '../../domain/txn/txn-table.js';

/** A healthy home confirms or ends an attempt well within this time. */
const OVERDUE_MS = 1_000;

/** What a leader knows about the prepared parts of its groups, beyond the applied state. */
export class Lockers {
  /** The parts whose resolve is on its way through the log. */
  readonly releasing = new Set<PreparedPart>();
  readonly #runningAtMs = new WeakMap<PreparedPart, number>();

  /** The home has reported that the part's attempt is still running. */
  noteRunning(part: PreparedPart, groupNowMs: number): void {
    this.#runningAtMs.set(part, groupNowMs);
  }

  /**
   * How long the part has been *in doubt*: its transaction may have ended since then. This stays short for a
   * transaction that is only slow, and grows if the home does not respond or the resolve fails.
   */
  inDoubtMs(part: PreparedPart, groupNowMs: number): number {
    return groupNowMs - (this.#runningAtMs.get(part) ?? part.timeMs);
  }

  /** Whether a failure, and not contention, keeps the part's keys locked. */
  isOverdue(part: PreparedPart, groupNowMs: number): boolean {
    return this.inDoubtMs(part, groupNowMs) > OVERDUE_MS;
  }
}
