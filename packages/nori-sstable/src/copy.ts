// Byte copying, tuned for V8 and for SharedArrayBuffer sources.
import { sharedMemory } from './shared-memory.js';

const WORD_BYTES = 8;

/**
 * Returns the first offset >= `at` with the same 8-byte alignment as `source[start]`. V8 copies to or from a
 * SharedArrayBuffer byte by byte unless both sides are equally aligned: 360 ns instead of 75 ns for 1 KiB.
 */
export function placeAlike(at: number, source: Uint8Array, start: number): number {
  return at + ((source.byteOffset + start - at) & (WORD_BYTES - 1));
}

const POOL_BYTES = 16 * 1024;
const POOLED_BYTES_MAX = 2048;

let pool = new Uint8Array(0);
let used = 0;
let poolBuffer = pool.buffer;
let poolView = new DataView(poolBuffer);

/**
 * Copies `source[start..end)`, which may be in a SharedArrayBuffer. Copies of up to 2 KiB share a 16 KiB pool, because
 * a separate allocation would cost more than the copy. Pool memory is never reused.
 */
export function copyOut(source: Uint8Array, start: number, end: number): Uint8Array {
  const length = end - start;
  const shift = placeAlike(0, source, start);
  if (length > POOLED_BYTES_MAX) {
    const copy =
      source.buffer instanceof SharedArrayBuffer
        ? new Uint8Array(shift + length).subarray(shift)
        : new Uint8Array(length);
    copy.set(source.subarray(start, end));
    return copy;
  }
  used = placeAlike(used, source, start);
  // An empty pool is either unallocated or was detached by a caller.
  if (pool.length === 0 || used + length > pool.length) {
    renewPool();
    used = shift;
  }
  // Creating a view costs as much as the copy, so avoid it where possible.
  pool.set(length === source.length ? source : source.subarray(start, end), used);
  const copy = pool.subarray(used, used + length);
  used += length;
  return copy;
}

/** As {@link copyOut}. For a short value it creates only the view that it returns, which halves the cost. */
export function copyOutOfView(source: DataView, start: number, length: number): Uint8Array {
  if (length > VIEW_COPY_BYTES_MAX) {
    return copyOut(new Uint8Array(source.buffer, source.byteOffset + start, length), 0, length);
  }
  if (used + length >= pool.length) renewPool();
  copyView(poolView, used, source, start, length);
  const copy = new Uint8Array(poolBuffer, used, length);
  used += length;
  return copy;
}

function renewPool(): void {
  pool = sharedMemory(POOL_BYTES);
  poolBuffer = pool.buffer;
  poolView = new DataView(poolBuffer);
  used = 0;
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
const BOUNCE_BYTES = 16 * 1024;
/** Bounce buffer for `copyShared`, with slack for alignment. */
const bounce = new Uint8Array(BOUNCE_BYTES + 8);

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
  for (let at = 0; at < source.length; at += BOUNCE_BYTES) {
    const length = Math.min(BOUNCE_BYTES, source.length - at);
    bounce.set(length === source.length ? source : source.subarray(at, at + length), shift);
    target.set(bounce.subarray(shift, shift + length), at);
  }
}
