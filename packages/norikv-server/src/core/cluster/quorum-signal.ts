/** Whether this node cannot reach a majority of the nodes. `QuorumMonitor` sets it, and the callers are told. */
export class QuorumSignal {
  readonly #listeners = new Set<(isLost: boolean) => void>();
  #isLost = false;

  get isLost(): boolean {
    return this.#isLost;
  }

  set(isLost: boolean): void {
    if (isLost === this.#isLost) return;
    this.#isLost = isLost;
    for (const listener of [...this.#listeners]) listener(isLost);
  }

  /** Calls the listener at each change, and at once if the quorum is lost. Returns the function that removes it. */
  watch(listener: (isLost: boolean) => void): () => void {
    this.#listeners.add(listener);
    if (this.#isLost) listener(true);
    return () => this.#listeners.delete(listener);
  }
}
