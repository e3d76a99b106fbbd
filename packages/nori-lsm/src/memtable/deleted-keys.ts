// A sample of the keys that were deleted in a memtable, one by one: enough to estimate what of the tables they hide.
import { copyOf } from '../base/bytes.js';

/** Keys in the sample, at most: half of them go when it is full. */
const KEYS_MAX = 64;

/** See the top of the file. */
export class DeletedKeys {
  /** Deletions so far. */
  count = 0;
  /** Some came since this was last set to false. */
  hasNews = false;
  keys: Uint8Array[] = [];
  /** One key of so many is taken: a power of two. */
  #every = 1;

  add(bytes: Uint8Array, start: number, length: number): void {
    this.hasNews = true;
    if ((this.count++ & (this.#every - 1)) !== 0) return;
    if (this.keys.length === KEYS_MAX) {
      this.keys = this.keys.filter((_, i) => i % 2 === 0);
      this.#every *= 2;
    }
    this.keys.push(copyOf(bytes.subarray(start, start + length)));
  }
}
