// Draws entries of a table in proportion to the bytes that they take.
import type { BlockSource, KeyBlock, KeyFile } from 'nori-sstable';
import type { Table } from './table.js';

/** Its multiples spread evenly over [0, 1) and do not align with any period in the data. */
const GOLDEN_RATIO = 0.6180339887498949;
/** A scan index up to this size is read instead of the table, whose few entries are probably large. */
const KEY_BLOCKS_MAX = 32;

export interface SampledEntry {
  readonly key: Uint8Array;
  readonly seq: number;
  readonly expiresAtMs: number;
  /** Of its key and value. */
  readonly bytes: number;
}

/** Performs one step that reads at most a few blocks, and may pause before or after it. */
export type ReadStep = <T>(read: (source: BlockSource | undefined) => T) => Promise<T>;

/** The entries in the bytes of a table from `start` to `end`. */
interface Span {
  readonly start: number;
  readonly end: number;
  readonly entries: readonly SampledEntry[];
}

/**
 * Returns `count` entries in key order, each of which stands for the same share of the table. An entry that is larger
 * than that share is repeated. No block is read twice.
 * @param offsets the part of the table to draw from. Default: all of it
 * @throws SSTableError, IoError
 */
export const sampleEntries = async (
  table: Table,
  count: number,
  step: ReadStep,
  [start, end]: readonly [start: number, end: number] = [0, table.dataBytes],
): Promise<SampledEntry[]> => {
  const { keyFile } = table;
  let span: Span | undefined;
  if (keyFile !== undefined && keyFile.blockCount <= KEY_BLOCKS_MAX) {
    // Scans deal with a bad scan index.
    span = await readScanIndex(table, keyFile, step).catch(() => undefined);
  }
  const sample: SampledEntry[] = [];
  for (let i = 0; i < count; i++) {
    const offset = start + Math.floor(((i + (((i + 1) * GOLDEN_RATIO) % 1)) / count) * (end - start));
    if (span === undefined || offset >= span.end) span = await step((source) => readBlock(table, offset, source));
    sample.push(entryAt(span, offset));
  }
  return sample;
};

const entryAt = ({ start, end, entries }: Span, offset: number): SampledEntry => {
  let left = ((offset - start) / (end - start)) * entries.reduce((sum, { bytes }) => sum + bytes, 0);
  for (const entry of entries) {
    left -= entry.bytes;
    if (left < 0) return entry;
  }
  return entries.at(-1)!;
};

const readBlock = (table: Table, offset: number, source: BlockSource | undefined): Span => {
  const cursor = table.openCursor({ fillCache: false, readAheadBytes: 0, ...(source && { source }) });
  const entries: SampledEntry[] = [];
  for (cursor.seekOffset(offset); ; cursor.next()) {
    const { key, seq, expiresAtMs, valueLength } = cursor;
    entries.push({ key: key.slice(), seq: table.sequence || seq, expiresAtMs, bytes: key.length + valueLength });
    if (cursor.isLastInBlock) return { ...cursor.blockRange, entries };
  }
};

const readScanIndex = async (table: Table, keyFile: KeyFile, step: ReadStep): Promise<Span> => {
  const entries: SampledEntry[] = [];
  for (let n = 0; n < keyFile.blockCount; n++) {
    const block = await step((source) => keyFile.block(n, source));
    for (let i = 0; i < block.count; i++) {
      const key = keyAt(block, i);
      const seq = table.sequence || block.seq(i);
      entries.push({ key, seq, expiresAtMs: block.expiresAtMs(i), bytes: key.length + block.valueLength(i) });
    }
  }
  return { start: 0, end: table.dataBytes, entries };
};

const keyAt = (block: KeyBlock, i: number): Uint8Array => {
  const { bytes, commonStart, commonLength } = block;
  const suffix = bytes.subarray(block.suffixStart(i), block.suffixStart(i + 1));
  const key = new Uint8Array(commonLength + suffix.length);
  key.set(bytes.subarray(commonStart, commonStart + commonLength));
  key.set(suffix, commonLength);
  return key;
};
