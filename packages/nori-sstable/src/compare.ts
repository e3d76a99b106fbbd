// Bytewise key comparison. A JavaScript loop is faster than a native call for short keys, so only long common prefixes
// use the native one.
import { Buffer } from 'node:buffer';
import { placeAlike } from './copy.js';

const NATIVE_FROM_BYTES = 48;
const nativeCompare = Buffer.prototype.compare;

/** Compares `a[aStart..aEnd)` with `b[bStart..bEnd)`: negative, 0 or positive. A proper prefix is smaller. */
export function compareRanges(
  a: Uint8Array,
  aStart: number,
  aEnd: number,
  b: Uint8Array,
  bStart: number,
  bEnd: number,
): number {
  const aLength = aEnd - aStart;
  const bLength = bEnd - bStart;
  const common = aLength < bLength ? aLength : bLength;
  const loopEnd = common < NATIVE_FROM_BYTES ? common : NATIVE_FROM_BYTES;
  for (let i = 0; i < loopEnd; i++) {
    const difference = a[aStart + i]! - b[bStart + i]!;
    if (difference !== 0) return difference;
  }
  if (loopEnd < common) return nativeCompare.call(a, b, bStart + loopEnd, bEnd, aStart + loopEnd, aEnd);
  return aLength - bLength;
}

/** Compares two keys bytewise: negative, 0 or positive. */
export function compareKeys(a: Uint8Array, b: Uint8Array): number {
  return compareRanges(a, 0, a.length, b, 0, b.length);
}

/** Copies `source[start..end)` to `target` at `offset`. Short ranges use a loop, which is faster than `set`. */
export function copyBytes(target: Uint8Array, offset: number, source: Uint8Array, start: number, end: number): void {
  if (end - start > 24) {
    target.set(start === 0 && end === source.length ? source : source.subarray(start, end), offset);
    return;
  }
  for (let from = start, to = offset; from < end; from++, to++) target[to] = source[from]!;
}

/** Up to this size, copying words through DataViews is faster than `set`. */
const VIEW_COPY_BYTES_MAX = 200;
const WAY_BYTES = 16 * 1024;
/** Bounce buffer for `copyShared`, with slack for alignment. */
const way = new Uint8Array(WAY_BYTES + 8);

/** Copies `length` bytes between views. For 100 bytes this takes 30 ns, against 100 ns for `set` of a `subarray`. */
export function copyView(target: DataView, offset: number, source: DataView, start: number, length: number): void {
  if (length > VIEW_COPY_BYTES_MAX) {
    const bytes = new Uint8Array(source.buffer, source.byteOffset + start, length);
    const copy = new Uint8Array(target.buffer, target.byteOffset + offset, length);
    if (source.buffer instanceof SharedArrayBuffer) copyShared(copy, bytes);
    else copy.set(bytes);
    return;
  }
  let from = start;
  let to = offset;
  const end = start + length;
  for (const wordsEnd = end - 15; from < wordsEnd; from += 16, to += 16) {
    const first = source.getInt32(from, true);
    const second = source.getInt32(from + 4, true);
    const third = source.getInt32(from + 8, true);
    const fourth = source.getInt32(from + 12, true);
    target.setInt32(to, first, true);
    target.setInt32(to + 4, second, true);
    target.setInt32(to + 8, third, true);
    target.setInt32(to + 12, fourth, true);
  }
  for (; from < end; from++, to++) target.setUint8(to, source.getUint8(from));
}

/** Copies out of a SharedArrayBuffer through an equally aligned buffer, which is over twice as fast for 1 KiB. */
function copyShared(target: Uint8Array, source: Uint8Array): void {
  const shift = placeAlike(0, source, 0);
  for (let at = 0; at < source.length; at += WAY_BYTES) {
    const length = Math.min(WAY_BYTES, source.length - at);
    way.set(length === source.length ? source : source.subarray(at, at + length), shift);
    target.set(way.subarray(shift, shift + length), at);
  }
}
