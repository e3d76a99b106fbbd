// Searches over four-byte key prefixes, which let one integer comparison decide most key comparisons.

/** Reads four bytes at `start` as a big-endian integer. Bytes from `end` on count as zero. */
export function prefixAt(bytes: Uint8Array, start: number, end: number): number {
  let prefix = 0;
  if (start + 4 <= end) {
    prefix = (bytes[start]! << 24) | (bytes[start + 1]! << 16) | (bytes[start + 2]! << 8) | bytes[start + 3]!;
  } else {
    for (let i = 0; i < 4; i++) prefix = (prefix << 8) | (start + i < end ? bytes[start + i]! : 0);
  }
  return prefix >>> 0;
}
