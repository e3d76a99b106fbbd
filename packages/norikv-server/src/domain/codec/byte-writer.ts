const GROWTH_MIN_BYTES = 4096;

/** The value of a hex digit's character code. Letters have bit 6 set. */
const digitOf = (code: number): number => (code & 0x0f) + 9 * (code >> 6);

/** A growable, reusable append buffer. Integers are LEB128 varints of up to 53 bits. */
export class ByteWriter {
  #bytes: Uint8Array;
  #length = 0;

  /** @param initial the size of the first buffer, or that buffer */
  constructor(initial: number | Uint8Array = GROWTH_MIN_BYTES) {
    this.#bytes = typeof initial === 'number' ? new Uint8Array(initial) : initial;
  }

  /** Bytes written since the last reset. */
  get length(): number {
    return this.#length;
  }

  /** Empties the buffer, and releases it if it has grown beyond `keepBytesMax`. */
  reset(keepBytesMax = Number.POSITIVE_INFINITY): void {
    if (this.#bytes.length > keepBytesMax) this.#bytes = new Uint8Array(GROWTH_MIN_BYTES);
    this.#length = 0;
  }

  /** Skips to the next multiple of 8 bytes. */
  align(): void {
    this.#length = (this.#length + 7) & ~7;
  }

  u8(value: number): void {
    if (this.#length >= this.#bytes.length) this.#grow(1);
    this.#bytes[this.#length++] = value;
  }

  /** Writes 0 ≤ `value` < 2^53 in 1 to 8 bytes. */
  varint(value: number): void {
    if (this.#length + 8 > this.#bytes.length) this.#grow(8);
    const bytes = this.#bytes;
    let at = this.#length;
    let rest = value;
    while (rest > 0x7fffffff) {
      // `&` keeps the low bits of any safe integer, and `%` would call into the runtime.
      bytes[at++] = (rest & 0x7f) | 0x80;
      rest = Math.floor(rest / 128);
    }
    while (rest > 0x7f) {
      bytes[at++] = (rest & 0x7f) | 0x80;
      rest >>>= 7;
    }
    bytes[at++] = rest;
    this.#length = at;
  }

  bytes(value: Uint8Array): void {
    if (this.#length + value.length > this.#bytes.length) this.#grow(value.length);
    this.#bytes.set(value, this.#length);
    this.#length += value.length;
  }

  /** Writes the bytes of an even number of hex digits, without allocating. */
  hex(text: string): void {
    if (this.#length + text.length / 2 > this.#bytes.length) this.#grow(text.length / 2);
    const bytes = this.#bytes;
    let at = this.#length;
    for (let i = 0; i < text.length; i += 2) {
      bytes[at++] = (digitOf(text.charCodeAt(i)) << 4) | digitOf(text.charCodeAt(i + 1));
    }
    this.#length = at;
  }

  /** Writes length-prefixed bytes. */
  blob(value: Uint8Array): void {
    this.varint(value.length);
    this.bytes(value);
  }

  /** A view from `start` to the end. Valid until the next `reset`, or until the buffer grows. */
  view(start = 0): Uint8Array {
    return this.#bytes.subarray(start, this.#length);
  }

  #grow(need: number): void {
    const grown = new Uint8Array(Math.max(this.#bytes.length * 2, this.#length + need, GROWTH_MIN_BYTES));
    grown.set(this.#bytes.subarray(0, this.#length));
    this.#bytes = grown;
  }
}
