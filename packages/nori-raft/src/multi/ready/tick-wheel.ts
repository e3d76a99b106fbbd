/** A power of two. An item due beyond the wheel's range is visited once per revolution. */
const SLOTS = 64;

export interface Ticking {
  /** The tick at which the item is due. After lowering it, add the item to the wheel again. */
  dueTick: number;
  /** Owned by the wheel: the tick of the slot that holds the item. */
  slotTick: number;
}

/** A timing wheel with one slot per tick. A tick visits only the groups that are due. */
export class TickWheel<T extends Ticking> {
  readonly #slots: T[][] = Array.from({ length: SLOTS }, () => []);
  #tick = 0;

  /** Schedules `item` for its `dueTick`, or for the next tick if that has passed. */
  add(item: T): void {
    const tick = Math.min(Math.max(item.dueTick, this.#tick + 1), this.#tick + SLOTS - 1);
    if (item.slotTick > this.#tick && item.slotTick <= tick) return;
    // Its previous slot skips it, because `slotTick` no longer matches.
    item.slotTick = tick;
    this.#slots[tick % SLOTS]!.push(item);
  }

  /**
   * Advances by one tick, to `tick`.
   * @param call handles a due item and updates its `dueTick`; returns false to remove the item
   */
  advance(tick: number, call: (item: T) => boolean): void {
    this.#tick = tick;
    const at = tick % SLOTS;
    const items = this.#slots[at]!;
    if (items.length === 0) return;
    this.#slots[at] = [];
    for (let i = 0; i < items.length; i++) {
      const item = items[i]!;
      if (item.slotTick !== tick) continue;
      // The item may be in this slot twice.
      item.slotTick = 0;
      if (item.dueTick > tick || call(item)) this.add(item);
    }
  }
}
