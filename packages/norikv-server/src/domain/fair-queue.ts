import type { Holder } from './holders.js';

/** A queue in which users take turns. The items of one user leave in FIFO order. */
export class FairQueue<Item> {
  /** In the order of the users' turns. No set is empty. */
  readonly #waiting = new Map<Holder, Set<Item>>();

  get isEmpty(): boolean {
    return this.#waiting.size === 0;
  }

  /** An item that is already queued keeps its place. */
  add(holder: Holder, item: Item): void {
    this.#waiting.set(holder, (this.#waiting.get(holder) ?? new Set<Item>()).add(item));
  }

  delete(holder: Holder, item: Item): void {
    const items = this.#waiting.get(holder);
    if (items?.delete(item) && items.size === 0) this.#waiting.delete(holder);
  }

  /** Removes the next item, and moves its user behind the others. @param isDue the other users keep their places */
  take(isDue?: (holder: Holder) => boolean): Item | undefined {
    for (const [holder, items] of this.#waiting) {
      if (isDue?.(holder) === false) continue;
      const [item] = items;
      this.#waiting.delete(holder);
      this.#waiting.set(holder, items);
      this.delete(holder, item!);
      return item;
    }
    return undefined;
  }
}
