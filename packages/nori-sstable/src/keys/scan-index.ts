import { type FileSystem, readU32LE } from 'nori-io';
import { checkOptions } from '../check-options.js';
import { compareRanges } from '../compare.js';
import { checkLocation } from '../errors.js';
import { BLOCK_TRAILER_BYTES } from '../format/constants.js';
import type { IndexBlock } from '../format/index-block.js';
import { BLOCKING_SOURCE, type BlockSource } from '../read/block-source.js';
import type { SSTableReader } from '../read/sstable-reader.js';
import type { TableFile } from '../read/table-file.js';
import { deriveScanIndex } from './derive.js';
import { KeyBlock } from './key-block.js';
import { perform } from './read-steps.js';
import {
  invalidScanIndex,
  keyBlockChecksum,
  loadScanIndexMetadata,
  type ScanIndexMetadata,
} from './scan-index-format.js';
import { ScanIndexHandle } from './scan-index-handle.js';

const COMPARE_BYTES = 256 * 1024;
const SLOT_BYTES = 8;

const newMemory = (bytes: number): Uint8Array => new Uint8Array(bytes);

/** Options of {@link KeyFile.open} and `buildKeyFile`. */
export interface KeyFileOptions {
  readonly fs: FileSystem;
  /** Path of the scan index. */
  readonly path: string;
  /** The indexed table, opened without `layout`. The scan index uses the table's cache. */
  readonly table: SSTableReader;
}

/**
 * Reads a scan index, which lists every entry of one table with the place of its value instead of the value. A scan
 * merges {@link KeyBlock}s, and then fetches only the values that it returns, with `ValueRead`.
 *
 * The file is derived data. After any error from it, use the table's own cursor and build the file again.
 */
export class KeyFile {
  readonly blockCount: number;
  readonly #index: IndexBlock;
  /** The cached blocks. The cache fills and clears the slots. */
  readonly #blocks: (KeyBlock | undefined)[];
  readonly path: string;
  readonly fileBytes: number;
  /** Memory for its index, which is part of the cache's `pinnedBytes`. */
  readonly pinnedBytes: number;
  /** The CRC in its footer, which covers its index and the identity of its table. */
  readonly checksum: number;
  /** @internal */
  readonly table: TableFile;
  /** @internal */
  readonly partStarts: Uint32Array;
  readonly #fs: FileSystem;
  readonly #file: ScanIndexHandle;

  private constructor({ fs, path, table }: KeyFileOptions, file: ScanIndexHandle, metadata: ScanIndexMetadata) {
    const { index } = metadata;
    this.blockCount = index.count;
    this.#index = index;
    this.#blocks = new Array<KeyBlock | undefined>(index.count).fill(undefined);
    this.path = path;
    this.fileBytes = metadata.fileBytes;
    this.pinnedBytes = index.memoryBytes + index.count * SLOT_BYTES;
    this.table = table.file;
    this.partStarts = metadata.partStarts;
    this.#fs = fs;
    this.#file = file;
    this.checksum = metadata.salt;
    this.table.cache?.pin(this.pinnedBytes, 0);
  }

  /**
   * Opens a scan index, and checks that it belongs to the table. Blocks are verified when they are read.
   * @throws SSTableError `SSTABLE_INVALID_KEY_FILE`; IoError
   */
  static async open(options: KeyFileOptions): Promise<KeyFile> {
    checkOptions('KeyFile.open', options, ['fs', 'path', 'table']);
    checkLocation(options);
    const file = new ScanIndexHandle(await options.fs.open(options.path, 'read'), options.path);
    try {
      const steps = perform(loadScanIndexMetadata(file, options.table.file));
      let step = await steps.next();
      while (!step.done) step = await steps.next();
      return new KeyFile(options, file, step.value);
    } catch (error) {
      await file.close();
      throw error;
    }
  }

  /** The block to search for `key`, or `blockCount`. Earlier blocks have only smaller keys, and later ones none. */
  findBlock(key: Uint8Array): number {
    return this.#index.find(key, 0);
  }

  /**
   * Returns block `n` from the cache or the file.
   * @throws SSTableError `SSTABLE_INVALID_KEY_FILE`, `SSTABLE_CLOSED`; IoError; `READ_DEFERRED` from `source`
   */
  block(n: number, source: BlockSource = BLOCKING_SOURCE): KeyBlock {
    const block = this.#blocks[n];
    if (block === undefined) return this.#readBlock(n, source);
    if (!block.referenced) block.referenced = true;
    return block;
  }

  #readBlock(n: number, source: BlockSource): KeyBlock {
    this.#file.assertOpen();
    const offset = this.#index.offset(n);
    const size = this.#index.size(n);
    const bytes = source.read(this.#file, offset, size + BLOCK_TRAILER_BYTES, newMemory);
    const isIntact =
      bytes.length === size + BLOCK_TRAILER_BYTES &&
      readU32LE(bytes, size + 1) === keyBlockChecksum(bytes, 0, size, this.checksum + offset);
    const block = isIntact ? KeyBlock.decode(bytes, size) : undefined;
    if (block === undefined) throw invalidScanIndex(this.path, offset, 'a block is damaged');
    this.table.cache?.insertKeyBlock(this.#blocks, n, block);
    return block;
  }

  /**
   * Derives the scan index from its table again, and compares every byte with the file at its path. Bypasses the cache,
   * and yields the size of each asynchronous read.
   * @throws SSTableError `SSTABLE_INVALID_KEY_FILE`, or `SSTABLE_CORRUPT_*` for the table; IoError
   */
  async *verify(): AsyncGenerator<number, void, void> {
    const expected = yield* perform(deriveScanIndex(this.table));
    const file = await this.#fs.open(this.path, 'read');
    try {
      const buffer = new Uint8Array(Math.min(COMPARE_BYTES, expected.length + 1));
      for (let offset = 0; offset <= expected.length; offset += buffer.length) {
        const count = await file.read(buffer, offset);
        const end = Math.min(offset + buffer.length, expected.length);
        if (compareRanges(buffer, 0, count, expected, offset, end) !== 0) {
          throw invalidScanIndex(this.path, offset, 'it does not match its table');
        }
        yield count;
      }
    } finally {
      await file.close();
    }
  }

  /** Evicts its blocks and closes the file. Idempotent. The values of blocks in use can still be read. */
  async close(): Promise<void> {
    if (this.#file.isClosed) return;
    this.table.cache?.removeKeyBlocks(this.#blocks);
    this.table.cache?.pin(-this.pinnedBytes, 0);
    await this.#file.close();
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.close();
  }
}
