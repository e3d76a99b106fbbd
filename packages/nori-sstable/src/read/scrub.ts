// Verifies the checksums of a table's data blocks and index partitions, without decoding the entries.
import type { File, FileSystem, IoError } from 'nori-io';
import { SSTableError } from '../errors.js';
import { checkBlock } from '../format/block-contents.js';
import { corruptBlock } from '../format/data-block.js';
import type { IndexBlock } from '../format/index-block.js';
import { isDeviceError } from './block-damage.js';
import { lengthOfBlocks, storedBytes, type TableFile } from './table-file.js';

/** The checksums of one read occupy the event loop for a fraction of a millisecond. */
const READ_BYTES = 256 * 1024;

/** See `SSTableReader.scrub`. */
export async function* scrubTable(table: TableFile, fs: FileSystem): AsyncGenerator<number, void, void> {
  const file = await fs.open(table.path, 'read');
  try {
    const scrub = new Scrub(table, file);
    for (let p = 0; p < table.partCount; p++) {
      const part = await scrub.part(p);
      for (let i = 0; part !== undefined && i < part.count;) {
        const length = lengthOfBlocks(part, i, READ_BYTES);
        i = await scrub.blocks(p, part, i, length);
        table.announceDamage();
        yield length;
      }
    }
  } finally {
    table.announceDamage();
    await file.close();
  }
}

class Scrub {
  readonly #table: TableFile;
  readonly #file: File;
  #buffer = new Uint8Array(0);

  constructor(table: TableFile, file: File) {
    this.#table = table;
    this.#file = file;
  }

  /** Part `p` of the index. Undefined if it is damaged. */
  async part(p: number): Promise<IndexBlock | undefined> {
    const table = this.#table;
    const { footer, index } = table.metadata;
    if (!footer.hasTwoLevelIndex) return index;
    const address = { p, i: 0 };
    const bytes = await this.#readPersistently(index.offset(p), storedBytes(index, p));
    try {
      if ('code' in bytes) throw table.unreadable(address, bytes);
      const part = table.decodePartition(p, bytes.slice());
      table.forgetDamage(index.offset(p));
      return part;
    } catch (error) {
      if (!(error instanceof SSTableError)) throw error;
      table.recordDamage(address, error);
      return undefined;
    }
  }

  /** Checks the blocks in `length` bytes from block `first` on. Returns the number of the next block. */
  async blocks(p: number, part: IndexBlock, first: number, length: number): Promise<number> {
    const table = this.#table;
    const start = part.offset(first);
    const all = await this.#read(start, length);
    let i = first;
    for (; part.offset(i) < start + length; i++) {
      const offset = part.offset(i);
      // After a device error, single reads find the blocks that cause it.
      const isSingle = 'code' in all;
      const bytes = isSingle ? await this.#readPersistently(offset, storedBytes(part, i)) : all;
      if ('code' in bytes) {
        table.recordDamage({ p, part, i }, table.unreadable({ p, part, i }, bytes));
        continue;
      }
      const problem = checkBlock(bytes, isSingle ? 0 : offset - start, part.size(i));
      if (problem === undefined) table.forgetDamage(offset);
      else table.recordDamage({ p, part, i }, corruptBlock(table.path, offset, problem));
    }
    return i;
  }

  async #readPersistently(offset: number, length: number): Promise<Uint8Array | IoError> {
    const bytes = await this.#read(offset, length);
    return 'code' in bytes ? this.#read(offset, length) : bytes;
  }

  /** Returns the bytes, which are valid until the next read, or a device error. */
  async #read(offset: number, length: number): Promise<Uint8Array | IoError> {
    if (this.#buffer.length < length) this.#buffer = new Uint8Array(length);
    try {
      return this.#buffer.subarray(0, await this.#file.read(this.#buffer.subarray(0, length), offset));
    } catch (error) {
      if (isDeviceError(error)) return error;
      throw error;
    }
  }
}
