// Computes the scan index of an existing table.
import { copyBytes } from '../copy.js';
import { KEY_BYTES_MAX } from '../format/constants.js';
import { corruptBlock, DataBlock, EntryView, parseEntry } from '../format/data-block.js';
import type { IndexBlock } from '../format/index-block.js';
import { lengthOfBlocks, storedBytes, type TableFile } from '../read/table-file.js';
import { fingerprintOf } from './fingerprint.js';
import type { ReadSteps } from './read-steps.js';
import { ScanIndexEncoder } from './scan-index-format.js';

const READ_BYTES = 256 * 1024;

/** Reads the whole table, bypassing the cache, and returns the contents of its scan index. */
export function* deriveScanIndex(table: TableFile): ReadSteps<Uint8Array> {
  const fingerprint = yield* fingerprintOf(table);
  const encoder = new ScanIndexEncoder();
  const key = new Uint8Array(KEY_BYTES_MAX);
  const block = new DataBlock();
  const partStarts: number[] = [];
  let buffer = new Uint8Array(0);
  let blocks = 0;
  for (let p = 0; p < table.partCount; p++) {
    const part = yield* readPart(table, p);
    partStarts.push(blocks);
    for (let i = 0; i < part.count;) {
      const offset = part.offset(i);
      const length = lengthOfBlocks(part, i, READ_BYTES);
      if (buffer.length < length) buffer = new Uint8Array(length);
      const bytes = yield { file: table, offset, into: buffer.subarray(0, length) };
      for (; part.offset(i) < offset + length; i++) {
        addEntries(encoder, table.decodeBlockAt(part, i, bytes, part.offset(i) - offset, block), blocks++, key);
      }
    }
  }
  return encoder.finish(fingerprint, partStarts);
}

function* readPart(table: TableFile, p: number): ReadSteps<IndexBlock> {
  const { footer, index } = table.metadata;
  if (!footer.hasTwoLevelIndex) return index;
  const into = new Uint8Array(storedBytes(index, p));
  return table.decodePartition(p, yield { file: table, offset: index.offset(p), into });
}

const parsed = new EntryView();

function addEntries(encoder: ScanIndexEncoder, block: DataBlock, blockNumber: number, key: Uint8Array): void {
  const { entry } = encoder;
  let keyLength = 0;
  for (let at = block.start; at < block.entriesEnd; at = parsed.end) {
    parseEntry(block, at, parsed);
    if (parsed.shared > keyLength) throw corruptBlock(block.file, block.fileOffset, 'its entries are inconsistent');
    copyBytes(key, parsed.shared, block.data, parsed.suffixStart, parsed.valueStart);
    keyLength = parsed.shared + parsed.unshared;
    entry.seq = parsed.seq;
    entry.kind = parsed.kind;
    entry.expiresAtMs = parsed.expiresAtMs;
    entry.valueLength = parsed.end - parsed.valueStart;
    entry.dataBlock = blockNumber;
    entry.entryOffset = at - block.start;
    encoder.add(key, keyLength);
  }
}
