// Byte copying, tuned for V8 and for SharedArrayBuffer sources.
const WORD_BYTES = 8;

/**
 * Returns the first offset >= `at` with the same 8-byte alignment as `source[start]`. V8 copies to or from a
 * SharedArrayBuffer byte by byte unless both sides are equally aligned: 360 ns instead of 75 ns for 1 KiB.
 */
export function placeAlike(at: number, source: Uint8Array, start: number): number {
  return at + ((source.byteOffset + start - at) & (WORD_BYTES - 1));
}
