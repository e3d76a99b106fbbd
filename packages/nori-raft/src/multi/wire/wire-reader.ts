import { RaftError } from '../../errors.js';

/** A bounds-checked, zero-copy reader for untrusted bytes. Methods throw RAFT_BAD_FRAME with the offset. */
export class WireReader {
  readonly bytes: Uint8Array;
  at = 0;
  /** Exclusive limit for reads. */
  end: number;

  constructor(bytes: Uint8Array) {
    this.bytes = bytes;
    this.end = bytes.length;
  }

  get left(): number {
    return this.end - this.at;
  }

  u8(): number {
    if (this.at >= this.end) throw badFrame(this.at, 'the data is truncated');
    return this.bytes[this.at++]!;
  }

  u32(): number {
    const { bytes, at } = this;
    if (this.end - at < 4) throw badFrame(at, 'the data is truncated');
    this.at = at + 4;
    return (bytes[at]! | (bytes[at + 1]! << 8) | (bytes[at + 2]! << 16) | (bytes[at + 3]! << 24)) >>> 0;
  }

  /** Reads a byte in which only the bits of `mask` may be set. */
  flags(mask: number): number {
    const flags = this.u8();
    if ((flags & ~mask) !== 0) throw badFrame(this.at - 1, `flags ${flags} are unknown`);
    return flags;
  }

  varint(): number {
    const { at } = this;
    const first = this.bytes[at]!;
    if (at >= this.end || first >= 0x80) return this.#longVarint(at);
    this.at = at + 1;
    return first;
  }

  #longVarint(start: number): number {
    const { bytes, end } = this;
    let value = 0;
    let scale = 1;
    for (let at = start; at < end; at++) {
      const byte = bytes[at]!;
      value += (byte & 0x7f) * scale;
      if (byte < 0x80) {
        if (byte === 0 && scale > 1) throw badFrame(start, 'a number is not in its shortest form');
        if (value > Number.MAX_SAFE_INTEGER) throw badFrame(start, 'a number is above 2^53 - 1');
        this.at = at + 1;
        return value;
      }
      if (at - start === 7) throw badFrame(start, 'a number is longer than 8 bytes');
      scale *= 0x80;
    }
    throw badFrame(end, 'the data is truncated');
  }

  /** Reads a count of items of at least `bytesMin` bytes each. It must fit the input, which bounds allocation. */
  count(max: number, bytesMin: number): number {
    const start = this.at;
    return checkCount(this.varint(), max, this.left / bytesMin, start);
  }
}

export function checkCount(count: number, max: number, fitting: number, offset: number): number {
  if (count > max) throw badFrame(offset, `count ${count} is over the limit of ${max}`);
  if (count > fitting) throw badFrame(offset, `count ${count} exceeds the remaining bytes`);
  return count;
}

export function badFrame(offset: number, why: string): RaftError {
  return new RaftError('RAFT_BAD_FRAME', `Malformed frame at offset ${offset}: ${why}.`);
}
