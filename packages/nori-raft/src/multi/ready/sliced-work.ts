const SLICE_MS = 0.1;

/**
 * Runs background work, such as follower applies and log compaction, one time slice per event loop iteration. This
 * keeps it from delaying requests that arrive meanwhile.
 */
export class SlicedWork<T> {
  readonly #nowMs: () => number;
  readonly #work: (item: T) => void;
  readonly #shareMin: number;
  #items: T[] = [];

  /**
   * @param work processes one item; must not throw
   * @param shareMin the fraction of the queue that each slice processes at least, so that work does not pile up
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

  /** Runs one slice, oldest items first. Items added meanwhile wait for the next slice. */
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
