import { findInEntryIndex } from '../cache/entry-index.js';
import { compareRanges } from '../compare.js';
import { type DataBlock, type EntryView, parseEntry } from '../format/data-block.js';

/**
 * Finds the first entry at or after (key, seq), parses it into `out`, and returns its offset. Returns -1 if all entries
 * are smaller. The entry shares its first `out.shared` bytes with `key`.
 *
 * The search does not reconstruct keys. `matched` is the length of the common prefix of `key` and the previous entry.
 * An entry that shares more than that with its predecessor compares the same way as the predecessor.
 */
export function findEntry(block: DataBlock, key: Uint8Array, seq: number, out: EntryView): number {
  const data = block.data;
  const keyLength = key.length;
  let offset = findStart(block, key, seq, out);
  let matched = -1;
  for (; offset < block.entriesEnd; offset = out.end) {
    parseEntry(block, offset, out);
    const shared = out.shared;
    // The first entry's predecessor is smaller than `key`, so the prefix that those two entries share also matches
    // `key`. At a restart point, matching starts over.
    if (matched < 0 || shared === 0) matched = shared;
    if (shared > matched) continue;
    if (shared < matched) {
      out.matches = false;
      return offset;
    }
    const suffixEnd = out.valueStart;
    let at = out.suffixStart;
    while (at < suffixEnd && matched < keyLength && data[at] === key[matched]) {
      at++;
      matched++;
    }
    if (at < suffixEnd) {
      if (matched < keyLength && data[at]! < key[matched]!) continue;
      out.matches = false;
      return offset;
    }
    if (matched === keyLength && out.seq <= seq) {
      out.matches = true;
      return offset;
    }
  }
  return -1;
}

// Returns a nearby offset before which all entries are smaller than (key, seq).
function findStart(block: DataBlock, key: Uint8Array, seq: number, out: EntryView): number {
  const indexed = findInEntryIndex(block, key);
  if (indexed >= 0) return indexed;
  let low = 0;
  let high = block.restartCount - 1;
  while (low < high) {
    const middle = (low + high + 1) >>> 1;
    parseEntry(block, block.restart(middle), out);
    const order = compareRanges(block.data, out.suffixStart, out.valueStart, key, 0, key.length);
    if (order < 0 || (order === 0 && out.seq > seq)) low = middle;
    else high = middle - 1;
  }
  return block.restart(low);
}
