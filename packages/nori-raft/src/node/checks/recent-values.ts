/** The 32-bit values of the latest consecutive indexes. 0 means unknown. */
export class RecentValues {
  first = 1;
  last = 0;
  readonly #values: Uint32Array;

  constructor(capacity: number) {
    this.#values = new Uint32Array(capacity);
  }

  get(index: number): number {
    return index < this.first || index > this.last ? 0 : this.#values[index % this.#values.length]!;
  }

  /** Ignores an index that is too old. After a gap, it forgets all earlier ones. */
  set(index: number, value: number): void {
    if (index < this.first) return;
    if (index > this.last) {
      this.first = index > this.last + 1 ? index : Math.max(this.first, index - this.#values.length + 1);
      this.last = index;
    }
    this.#values[index % this.#values.length] = value;
  }

  clear(): void {
    this.first = 1;
    this.last = 0;
  }

  /** The values from `from` to `to`, both included, as little-endian bytes. */
  bytes(from: number, to: number): Uint8Array {
    const values = this.#values;
    const view = new DataView(new ArrayBuffer(4 * (to - from + 1)));
    const first = Math.max(from, this.first);
    const last = Math.min(to, this.last);
    for (let index = first, at = first % values.length; index <= last; index++) {
      view.setUint32(4 * (index - from), values[at]!, true);
      if (++at === values.length) at = 0;
    }
    return new Uint8Array(view.buffer);
  }
}
