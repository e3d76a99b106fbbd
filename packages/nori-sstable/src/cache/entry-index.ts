// An in-memory index of a data block's entries, built when the block is cached. For each entry it holds the four key
// bytes after the block's common prefix, and the entry's offset. A lookup then touches a few cache lines instead of
// every entry since the restart point. This is a fifth faster than a hash index stored in the block.
//
//   prefix 0 .. prefix n-1 (big-endian, padded with zeros) | offset 0 .. offset n-1 (from the start of the block)
import { compareRanges } from '../compare.js';
import { type DataBlock, EntryView, parseEntry } from '../format/data-block.js';
import { lowerBound, prefixAt } from '../prefix-search.js';

/** If more entries than this share a prefix, searching the restart points is faster. */
const TIES_MAX = 24;

const view = new EntryView();
let offsets = new Uint32Array(64);

/** Parses all entries of `block` for {@link writeEntryIndex}. Returns the size of the index in words. */
export function prepareEntryIndex(block: DataBlock): number {
  parseEntry(block, block.start, view);
  const { data, start, entriesEnd } = block;
  const firstKey = view.suffixStart;
  let common = view.unshared;
  let count = 0;
  for (let offset = start; offset < entriesEnd; offset = view.end) {
    parseEntry(block, offset, view);
    if (count === offsets.length) {
      const grown = new Uint32Array(2 * count);
      grown.set(offsets);
      offsets = grown;
    }
    offsets[count++] = offset - start;
    if (view.shared > 0) {
      if (view.shared < common) common = view.shared;
      continue;
    }
    let same = 0;
    while (same < common && same < view.unshared && data[firstKey + same] === data[view.suffixStart + same]) same++;
    common = same;
  }
  block.entryCount = count;
  block.commonBytes = common;
  block.firstKey = firstKey;
  return 2 * count;
}

/** Writes the index of the most recently prepared block to `words` at `at`. */
export function writeEntryIndex(block: DataBlock, words: Uint32Array, at: number): void {
  const { data, start, entryCount: count, commonBytes: common } = block;
  let prefix = 0;
  for (let i = 0; i < count; i++) {
    parseEntry(block, start + offsets[i]!, view);
    const { shared, suffixStart, valueStart } = view;
    if (shared < common + 4) {
      const kept = shared > common ? shared - common : 0;
      const rest = prefixAt(data, suffixStart + common + kept - shared, valueStart);
      prefix = kept === 0 ? rest : ((prefix & (-1 << (32 - 8 * kept))) | (rest >>> (8 * kept))) >>> 0;
    }
    words[at + i] = prefix;
    words[at + count + i] = offsets[i]!;
  }
  block.words = words;
  block.wordsAt = at;
}

/** Copies the index of `source` to `words` at `at`, for its copy `target`. */
export function copyEntryIndex(source: DataBlock, target: DataBlock, words: Uint32Array, at: number): void {
  words.set(source.words!.subarray(source.wordsAt, source.wordsAt + 2 * source.entryCount), at);
  target.words = words;
  target.wordsAt = at;
}

/**
 * Returns an entry offset from which to scan for `key`. All earlier entries have smaller keys, and few later ones do.
 * Returns `entriesEnd` if every key is smaller, and -1 if the block has no index or too many prefixes tie.
 */
export function findInEntryIndex(block: DataBlock, key: Uint8Array): number {
  const words = block.words;
  if (words === undefined) return -1;
  const common = block.commonBytes;
  const keyLength = key.length;
  if (common > 0) {
    const head = keyLength < common ? keyLength : common;
    const order = compareRanges(key, 0, head, block.data, block.firstKey, block.firstKey + common);
    if (order !== 0) return order < 0 ? block.start : block.entriesEnd;
  }
  const prefix = prefixAt(key, common, keyLength);
  const first = block.wordsAt;
  const count = block.entryCount;
  const low = lowerBound(words, first, count, prefix);
  if (low === first + count) return block.entriesEnd;
  if (low + TIES_MAX < first + count && words[low + TIES_MAX] === prefix) return -1;
  return block.start + words[low + count]!;
}
