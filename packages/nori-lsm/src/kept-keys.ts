// The keys of a call that goes on after its caller has the thread again, who may then change them or transfer their memory.
import { copyBytes } from './base/bytes.js';
import type { Bytes } from './base/types.js';
import { checkedKey } from './write/operations.js';

/** Keys as they were given. Copies lie in one piece of memory, so that many thousands are made in a moment. */
export class KeptKeys {
  readonly #given: readonly Bytes[];
  readonly #bytes: Uint8Array;
  /** Where the copy of each key ends; of text there is none. */
  readonly #ends: Float64Array;

  /** @throws LsmError `LSM_INVALID_ARGUMENT` */
  constructor(keys: readonly Bytes[]) {
    this.#given = keys.slice();
    this.#ends = new Float64Array(keys.length);
    let end = 0;
    for (let i = 0; i < keys.length; i++) {
      const key = keys[i]!;
      if (typeof key !== 'string') end += checkedKey(key).length;
      this.#ends[i] = end;
    }
    this.#bytes = new Uint8Array(end);
    for (let i = 0, at = 0; i < keys.length; at = this.#ends[i++]!) {
      const key = keys[i]!;
      if (typeof key !== 'string') copyBytes(key, 0, key.length, this.#bytes, at);
    }
  }

  at(index: number): Bytes {
    const given = this.#given[index]!;
    if (typeof given === 'string') return given;
    return this.#bytes.subarray(index === 0 ? 0 : this.#ends[index - 1], this.#ends[index]);
  }
}
