const ABOVE_MAX = 1_024;

/** Deduplicates the user messages of one sender: a floor below which all count as seen, and a set above it. */
export class MessageWindow {
  readonly boot: number;
  #floor: number;
  readonly #above = new Set<number>();

  /** @param firstSeq the first sequence number received; earlier ones may still arrive */
  constructor(boot: number, firstSeq: number) {
    this.boot = boot;
    this.#floor = Math.max(0, firstSeq - ABOVE_MAX);
  }

  /** True the first time `seq` is seen. Anything below the window counts as seen. */
  accept(seq: number): boolean {
    if (seq <= this.#floor || this.#above.has(seq)) return false;
    this.#above.add(seq);
    // Give up on gaps that are too far behind.
    if (seq - this.#floor > 2 * ABOVE_MAX) this.#raise(seq - ABOVE_MAX);
    while (this.#above.delete(this.#floor + 1)) this.#floor++;
    return true;
  }

  #raise(floor: number): void {
    this.#floor = floor;
    for (const seq of this.#above) if (seq <= floor) this.#above.delete(seq);
  }
}
