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

/**
 * Index of the first value >= `word` in the sorted `words[first..first + count)`, or `first + count` if there is none.
 * The search is branch-free, because a mispredicted branch costs more than a comparison and this is the hottest part of
 * a lookup.
 */
export function lowerBound(words: Uint32Array, first: number, count: number, word: number): number {
  // Drop the lowest bit, so that the sign of a 32-bit difference gives the order.
  const half = word >>> 1;
  let low = first;
  let length = count;
  while (length > 1) {
    const step = length >>> 1;
    low += step & (((words[low + step - 1]! >>> 1) - half) >> 31);
    length -= step;
  }
  const end = first + count;
  while (low < end && words[low]! < word) low++;
  return low;
}
