// Work that nobody waits for: what followers apply, logs that are compacted. A slice of it is done in a turn of the event loop, since
// whatever comes meanwhile, and somebody waits for, has to wait for the turn's end.

/** How long a slice takes. */
const SLICE_MS = 0.1;

/** See the top of this file. */
export class SlicedWork<T> {
  readonly #nowMs: () => number;
  readonly #work: (item: T) => void;
  readonly #shareMin: number;
  #items: T[] = [];

  /**
   * @param work does what there is to do for one item; must not throw
   * @param shareMin so much of what there is gets done in a slice in any case, so that it does not pile up
   */
  constructor(nowMs: () => number, work: (item: T) => void, shareMin: number) {
    this.#nowMs = nowMs;
    this.#work = work;
    this.#shareMin = shareMin;
  }

  get isEmpty(): boolean {
    return this.#items.length === 0;
  }

  add(item: T): void {
    this.#items.push(item);
  }

  /** Does a slice, the oldest first. What is added meanwhile comes with the next. */
  run(): void {
    const items = this.#items;
    if (items.length === 0) return;
    this.#items = [];
    const untilMs = this.#nowMs() + SLICE_MS;
    const countMin = items.length * this.#shareMin;
    let count = 0;
    while (count < items.length && (count < countMin || this.#nowMs() < untilMs)) this.#work(items[count++]!);
    if (count < items.length) this.#items = items.slice(count).concat(this.#items);
  }
}
