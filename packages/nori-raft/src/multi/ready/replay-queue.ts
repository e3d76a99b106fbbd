/** Enough to keep a state machine's disk reads concurrent, and few enough for short event loop iterations. */
const TURNS_MAX = 8;

export interface ReplayingGroup {
  /** The group may read and apply its next entries, or must stop reading. */
  setTurn(hasTurn: boolean): void;
}

/**
 * Lets the reopened groups of a node replay their logs in turns, a batch each. So neither the entries in memory nor the
 * work of one event loop iteration grow with the length of the logs or with the number of groups.
 */
export class ReplayQueue {
  readonly #active = new Set<ReplayingGroup>();
  /** In the order of their turns. */
  readonly #waiting = new Set<ReplayingGroup>();

  add(group: ReplayingGroup): void {
    this.#waiting.add(group);
    this.#startTurns();
  }

  /** The group has applied its batch, and has more to replay. */
  pass(group: ReplayingGroup): void {
    if (this.#waiting.size === 0 || !this.#active.delete(group)) return;
    group.setTurn(false);
    this.add(group);
  }

  remove(group: ReplayingGroup): void {
    this.#active.delete(group);
    this.#waiting.delete(group);
    this.#startTurns();
  }

  #startTurns(): void {
    for (const group of this.#waiting) {
      if (this.#active.size === TURNS_MAX) return;
      this.#waiting.delete(group);
      this.#active.add(group);
      group.setTurn(true);
    }
  }
}
