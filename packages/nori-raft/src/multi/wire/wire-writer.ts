import { writeVarint } from '../../varint.js';

/** Writes into a buffer of a precomputed size. Numbers are validated by `varintSize`, not here. */
export class WireWriter {
  readonly bytes: Uint8Array;
  at = 0;

  constructor(size: number) {
    this.bytes = new Uint8Array(size);
  }

  u8(value: number): void {
    this.bytes[this.at++] = value;
  }

  u32(value: number): void {
    const { bytes, at } = this;
    bytes[at] = value;
    bytes[at + 1] = value >>> 8;
    bytes[at + 2] = value >>> 16;
    bytes[at + 3] = value >>> 24;
    this.at = at + 4;
  }

  varint(value: number): void {
    this.at = writeVarint(this.bytes, this.at, value);
  }

  raw(data: Uint8Array): void {
    this.bytes.set(data, this.at);
    this.at += data.length;
  }
}

/** Maps 0, -1, 1, -2, 2, ... to 0, 1, 2, 3, 4, ... */
export function zigzag(difference: number): number {
  return difference >= 0 ? 2 * difference : -2 * difference - 1;
}
