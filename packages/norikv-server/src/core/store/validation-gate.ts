/**
 * Keeps a snapshot's cut from falling between a transaction's range validation and its decision. Such a cut could have
 * a later write to the range without the transaction, which precedes that write.
 *
 * The gate belongs to the member that leads the transaction's home. A cut shuts it and waits until it is empty. The
 * cut's safety depends only on {@link ValidationGate.isEmpty} and {@link ValidationGate.entries}.
 */
export class ValidationGate {
  readonly #shutBy = new Set<{ readonly onWait: () => void }>();
  readonly #waiting: (() => void)[] = [];
  #inside = 0;
  #entries = 0;

  /**
   * Resolves when a validation may begin, with an idempotent function that leaves the gate. Call that once the decision
   * is applied, or can no longer be applied under this leader.
   */
  enter(): Promise<() => void> {
    if (this.#shutBy.size === 0) return Promise.resolve(this.#admit());
    for (const { onWait } of this.#shutBy) onWait();
    return new Promise((resolve) => this.#waiting.push(() => resolve(this.#admit())));
  }

  #admit(): () => void {
    let isInside = true;
    this.#inside++;
    this.#entries++;
    return () => {
      if (isInside) this.#inside--;
      isInside = false;
    };
  }

  get isEmpty(): boolean {
    return this.#inside === 0;
  }

  /** The number of validations that have begun so far. */
  get entries(): number {
    return this.#entries;
  }

  /** Makes new validations wait, until the returned function is called. @param onWait called for each of them */
  shut(onWait: () => void): () => void {
    const token = { onWait };
    this.#shutBy.add(token);
    return () => {
      // Overlapping cuts must not starve a transaction, so those that wait enter even if another cut has shut the gate.
      if (this.#shutBy.delete(token)) for (const admit of this.#waiting.splice(0)) admit();
    };
  }
}
