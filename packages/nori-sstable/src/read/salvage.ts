import { type File, type FileSystem, IoError, withCorrectedHeaders } from 'nori-io';
import { compareKeys } from '../compare.js';
import { checkLocation, SSTableError, type SSTableErrorCode } from '../errors.js';
import { checkBlock, decompressBlock, unsupportedCompression } from '../format/block-contents.js';
import { BloomFilter } from '../format/bloom-filter.js';
import {
  BLOCK_TRAILER_BYTES,
  COMPRESSION_NONE,
  DATA_BLOCK_BYTES_MAX,
  FOOTER_BYTES,
  INDEX_PARTITION_BYTES_MAX,
  INDEX_PARTITION_BYTES_MIN,
  STORED_BLOCK_BYTES_MIN,
} from '../format/constants.js';
import { DataBlock, EntryView, parseEntry } from '../format/data-block.js';
import { type BlockHandle, correctFooter, decodeSuspectFooter, type Footer, notATable } from '../format/footer.js';
import { IndexBlock } from '../format/index-block.js';
import { decodeProperties } from '../format/properties-block.js';
import type { TableEntry, TableProperties } from '../types.js';
import { openTableFile } from './open-file.js';
import { corrupt } from './table-metadata.js';

/** One result of {@link salvageTable}, discriminated by `type`. */
export type TableSalvageItem =
  /** The table's properties, if they are intact. Always the first item. */
  | { readonly type: 'properties'; readonly properties: TableProperties }
  /** The encryption header, the footer, the properties or the filter are corrupt. No entries are lost. */
  | { readonly type: 'damage'; readonly problem: SSTableError }
  /** The entries of an intact data block, in order. Keys and values stay valid. */
  | { readonly type: 'block'; readonly entries: readonly TableEntry[] }
  /** An unreadable data block, or all blocks of an unreadable index partition. */
  | {
      readonly type: 'lost';
      readonly problem: SSTableError;
      /** Size in the file. */
      readonly bytes: number;
      /** Inclusive lower bound of the lost keys, if known. */
      readonly from: Uint8Array | undefined;
      /** Inclusive upper bound of the lost keys. */
      readonly to: Uint8Array;
    };

/**
 * Reads what is intact in a corrupt table, for repair tools.
 *
 * Only the index locates data blocks, so the top-level index must be intact. One damaged byte in the footer or in the
 * encryption header is corrected. A corrupt index partition loses the blocks that it indexes. A block is accepted only
 * if it is entirely valid and its keys fit its separators, which rejects a misdirected write from another table.
 * @throws SSTableError `SSTABLE_NOT_A_TABLE`, `SSTABLE_CORRUPT_FOOTER`, `SSTABLE_CORRUPT_INDEX`,
 * `SSTABLE_UNSUPPORTED_VERSION`, `SSTABLE_UNSUPPORTED_COMPRESSION`; IoError if the file cannot be opened
 */
export async function* salvageTable(fs: FileSystem, path: string): AsyncGenerator<TableSalvageItem, void, undefined> {
  checkLocation({ fs, path });
  const file = await openTableFile(withCorrectedHeaders(fs), path);
  try {
    const salvage = new Salvage(file, path);
    yield* salvage.items();
  } finally {
    await file.close();
  }
}

class Salvage {
  readonly #file: File;
  readonly #path: string;
  readonly #entry = new EntryView();
  /** The separator before the current block. */
  #lowKey: Uint8Array | undefined;
  #lowSeq = 0;

  constructor(file: File, path: string) {
    this.#file = file;
    this.#path = path;
  }

  async *items(): AsyncGenerator<TableSalvageItem, void, undefined> {
    const { footer, problem: footerProblem } = await this.#footer();
    const properties = await this.#properties(footer);
    const first = properties instanceof Error ? undefined : properties.smallestKey.slice();
    yield properties instanceof Error ? { type: 'damage', problem: properties } : { type: 'properties', properties };
    if (this.#file.encryption?.isCorrected) {
      const problem = this.#corrupt('SSTABLE_NOT_A_TABLE', 'encryption header', 'its checksum does not match', 0);
      yield { type: 'damage', problem };
    }
    if (footerProblem) yield { type: 'damage', problem: footerProblem };
    const filterProblem = footer.filter && (await this.#checkFilter(footer.filter));
    if (filterProblem) yield { type: 'damage', problem: filterProblem };
    const index = await this.#index(footer);
    for (let i = 0; i < index.count; i++) {
      const part = footer.hasTwoLevelIndex ? await this.#part(index, i) : index;
      if (part instanceof Error) {
        yield this.#lost(part, index.size(i), first, index.separatorKey(i));
        this.#passed(index, i);
      } else {
        yield* this.#blocks(part, first);
      }
      if (!footer.hasTwoLevelIndex) return;
    }
  }

  async *#blocks(part: IndexBlock, first: Uint8Array | undefined): AsyncGenerator<TableSalvageItem, void, undefined> {
    for (let i = 0; i < part.count; i++) {
      const found = await this.#block(part, i);
      yield found instanceof Error
        ? this.#lost(found, part.size(i) + BLOCK_TRAILER_BYTES, first, part.separatorKey(i))
        : { type: 'block', entries: found };
      this.#passed(part, i);
    }
  }

  #lost(problem: SSTableError, bytes: number, first: Uint8Array | undefined, to: Uint8Array): TableSalvageItem {
    return { type: 'lost', problem, bytes, from: (this.#lowKey ?? first)?.slice(), to: to.slice() };
  }

  #passed(index: IndexBlock, i: number): void {
    this.#lowKey = index.separatorKey(i).slice();
    this.#lowSeq = index.separatorSeq(i);
  }

  async #footer(): Promise<{ readonly footer: Footer; readonly problem?: SSTableError }> {
    const fileBytes = this.#file.sizeSync();
    if (fileBytes < FOOTER_BYTES) throw notATable(this.#path);
    const offset = fileBytes - FOOTER_BYTES;
    const bytes = await this.#read(offset, FOOTER_BYTES);
    if (bytes === undefined) throw this.#corrupt('SSTABLE_CORRUPT_FOOTER', 'footer', 'it cannot be read', offset);
    try {
      return { footer: decodeSuspectFooter(bytes, this.#path, fileBytes) };
    } catch (error) {
      const footer = correctFooter(bytes, this.#path, fileBytes);
      if (footer === undefined) throw error;
      return { footer, problem: this.#corrupt('SSTABLE_CORRUPT_FOOTER', 'footer', 'it had to be corrected', offset) };
    }
  }

  async #properties(footer: Footer): Promise<TableProperties | SSTableError> {
    const handle = footer.properties;
    const damaged = (problem: string): SSTableError =>
      this.#corrupt('SSTABLE_CORRUPT_PROPERTIES', 'properties block', problem, handle.offset);
    const contents = await this.#plain(handle);
    if (typeof contents === 'string') return damaged(contents);
    const properties = decodeProperties(contents, this.#file.sizeSync());
    if (typeof properties === 'number') throw unsupportedCompression(properties, this.#path, handle.offset);
    return typeof properties === 'string' ? damaged(properties) : properties;
  }

  async #checkFilter(handle: BlockHandle): Promise<SSTableError | undefined> {
    const contents = await this.#plain(handle);
    const damaged = (problem: string): SSTableError =>
      this.#corrupt('SSTABLE_CORRUPT_FILTER', 'filter', problem, handle.offset);
    if (typeof contents === 'string') return damaged(contents);
    return BloomFilter.decode(contents) === 'corrupt' ? damaged('its size is invalid') : undefined;
  }

  async #index({ index: handle, tailStart, hasTwoLevelIndex }: Footer): Promise<IndexBlock> {
    const contents = await this.#plain(handle);
    if (typeof contents === 'string') throw this.#corrupt('SSTABLE_CORRUPT_INDEX', 'index', contents, handle.offset);
    const bounds = hasTwoLevelIndex
      ? { start: undefined, sizeMin: INDEX_PARTITION_BYTES_MIN, sizeMax: INDEX_PARTITION_BYTES_MAX }
      : { start: 0, sizeMin: STORED_BLOCK_BYTES_MIN, sizeMax: DATA_BLOCK_BYTES_MAX };
    const index = IndexBlock.decode(contents, { ...bounds, end: tailStart, isPart: false });
    if (index) return index;
    throw this.#corrupt('SSTABLE_CORRUPT_INDEX', 'index', 'an entry is invalid', handle.offset);
  }

  /** Partition `p` of a two-level index. */
  async #part(index: IndexBlock, p: number): Promise<IndexBlock | SSTableError> {
    const handle = { offset: index.offset(p), size: index.size(p) };
    const contents = await this.#plain(handle);
    const sizes = { sizeMin: STORED_BLOCK_BYTES_MIN, sizeMax: DATA_BLOCK_BYTES_MAX };
    const bounds = { start: undefined, end: index.offset(0), isPart: true, ...sizes };
    const part = typeof contents === 'string' ? undefined : IndexBlock.decode(contents, bounds);
    if (part) return part;
    const problem = typeof contents === 'string' ? contents : 'an entry is invalid';
    return this.#corrupt('SSTABLE_CORRUPT_INDEX', `index partition ${p}`, problem, handle.offset);
  }

  async #block(part: IndexBlock, i: number): Promise<TableEntry[] | SSTableError> {
    const offset = part.offset(i);
    const size = part.size(i);
    const damaged = (problem: string): SSTableError =>
      this.#corrupt('SSTABLE_CORRUPT_BLOCK', 'data block', problem, offset);
    const bytes = await this.#read(offset, size + BLOCK_TRAILER_BYTES);
    if (bytes === undefined) return damaged('it cannot be read');
    const problem = checkBlock(bytes, 0, size);
    if (problem) return damaged(problem);
    const type = bytes[size]!;
    const contents =
      type === COMPRESSION_NONE ? bytes.subarray(0, size) : decompressBlock(bytes, 0, size, type, this.#path, offset);
    if (typeof contents === 'string') return damaged(contents);
    try {
      const block = new DataBlock().reset(contents, 0, contents.length, this.#path, offset);
      return this.#entries(block, part, i) ?? damaged('its entries are out of order');
    } catch (error) {
      if (error instanceof SSTableError) return error;
      throw error;
    }
  }

  /** Decodes a block's entries. Returns undefined if they are out of order or outside the block's separators. */
  #entries(block: DataBlock, part: IndexBlock, i: number): TableEntry[] | undefined {
    const view = this.#entry;
    const entries: TableEntry[] = [];
    let key = this.#lowKey;
    let seq = this.#lowSeq;
    let previous: Uint8Array = new Uint8Array(0);
    for (let offset = block.start; offset < block.entriesEnd; offset = view.end) {
      parseEntry(block, offset, view);
      if (view.shared > previous.length) return undefined;
      const next = new Uint8Array(view.shared + view.unshared);
      next.set(previous.subarray(0, view.shared));
      next.set(block.data.subarray(view.suffixStart, view.valueStart), view.shared);
      if (key !== undefined && compareEntries(key, seq, next, view.seq) >= 0) return undefined;
      const value = block.data.subarray(view.valueStart, view.end);
      entries.push({ key: next, seq: view.seq, kind: view.kind, expiresAtMs: view.expiresAtMs, value });
      key = previous = next;
      seq = view.seq;
    }
    const isWithin = compareEntries(previous, seq, part.separatorKey(i), part.separatorSeq(i)) <= 0;
    return isWithin ? entries : undefined;
  }

  /** Returns the contents of a metadata block, which is never compressed, or a description of the problem. */
  async #plain({ offset, size }: BlockHandle): Promise<Uint8Array | string> {
    const bytes = await this.#read(offset, size + BLOCK_TRAILER_BYTES);
    if (bytes === undefined) return 'it cannot be read';
    const problem = checkBlock(bytes, 0, size);
    if (problem) return problem;
    return bytes[size] === COMPRESSION_NONE ? bytes.subarray(0, size) : 'it is marked as compressed';
  }

  /** Reads a range, which may be short at the end of the file. Returns undefined on a device error. */
  async #read(offset: number, length: number): Promise<Uint8Array | undefined> {
    try {
      const bytes = new Uint8Array(length);
      return bytes.subarray(0, await this.#file.read(bytes, offset));
    } catch (error) {
      if (error instanceof IoError && error.code === 'IO_FAILED') return undefined;
      throw error;
    }
  }

  #corrupt(code: SSTableErrorCode, what: string, problem: string, offset: number): SSTableError {
    return corrupt(code, what, problem, this.#path, { offset });
  }
}

/** Order of entries: key ascending, then sequence number descending. */
const compareEntries = (keyA: Uint8Array, seqA: number, keyB: Uint8Array, seqB: number): number => {
  const order = compareKeys(keyA, keyB);
  return order !== 0 ? order : seqB - seqA;
};
