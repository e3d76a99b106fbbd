import { DataBlock, EntryView, parseEntry } from '../format/data-block.js';
import type { IndexBlock } from '../format/index-block.js';
import { lowerBound } from '../prefix-search.js';
import { isDeviceError } from '../read/block-damage.js';
import { BLOCKING_SOURCE, type BlockSource } from '../read/block-source.js';
import { pooledMemory, sharedMemory } from '../shared-memory.js';
import type { KeyBlock } from './key-block.js';
import type { KeyFile } from './scan-index.js';
import { invalidScanIndex } from './scan-index-format.js';

/** A read is not extended beyond about this size. */
const READ_BYTES_MAX = 64 * 1024;
const NO_BYTES = new Uint8Array(0);

// Most bytes of a block are not wanted. Reading into one buffer and copying the values out leaves less garbage.
const scratch = new Uint8Array(2 * READ_BYTES_MAX);
const scratchMemory = (bytes: number): Uint8Array =>
  bytes <= scratch.length ? scratch.subarray(0, bytes) : sharedMemory(bytes);
const parsed = new EntryView();

interface WantedValue {
  readonly keys: KeyBlock;
  readonly entry: number;
  /** Its data block, within the part of the index. */
  readonly block: number;
  readonly slot: number;
  next: WantedValue | undefined;
}

/** Fetches the values of scan index entries that lie in adjacent data blocks, with at most one read of those blocks. */
export class ValueRead {
  readonly keyFile: KeyFile;
  /** About how many bytes of blocks it covers. */
  sizeBytes = 0;
  /** The part of the table's index that has the blocks. */
  readonly #p: number;
  #part: IndexBlock | undefined;
  /** The values that are still to be fetched. */
  #first: WantedValue | undefined;
  #last: WantedValue;
  #isStarted = false;
  #readsSingleBlocks = false;
  // During `run`: the bytes that were read, and their offset in the file.
  #bytes: Uint8Array = NO_BYTES;
  #offset = 0;

  /** Starts with the value of `entry` in `keys`, which {@link ValueRead.run} will store at `slot`. */
  constructor(keyFile: KeyFile, keys: KeyBlock, entry: number, slot: number) {
    const { partStarts, table } = keyFile;
    const block = keys.dataBlock(entry);
    this.keyFile = keyFile;
    this.sizeBytes = Math.max(table.metadata.properties.blockBytes, keys.valueLength(entry));
    this.#p = lowerBound(partStarts, 0, partStarts.length, block + 1) - 1;
    this.#first = this.#last = { keys, entry, block: block - partStarts[this.#p]!, slot, next: undefined };
  }

  /**
   * Adds a value of the same scan index. Entries must be added in ascending or in descending order.
   * @returns false if the value needs another read
   */
  add(keys: KeyBlock, entry: number, slot: number): boolean {
    if (this.#isStarted) return false;
    const { partStarts, table } = this.keyFile;
    const number = keys.dataBlock(entry);
    const block = number - partStarts[this.#p]!;
    if (block !== this.#last.block) {
      const isInPart = block >= 0 && (this.#p + 1 === partStarts.length || number < partStarts[this.#p + 1]!);
      const sizeBytes = this.sizeBytes + Math.max(table.metadata.properties.blockBytes, keys.valueLength(entry));
      if (!isInPart || Math.abs(block - this.#last.block) > 1 || sizeBytes > READ_BYTES_MAX) return false;
      this.sizeBytes = sizeBytes;
    }
    const wanted = { keys, entry, block, slot, next: undefined };
    this.#last.next = wanted;
    this.#last = wanted;
    return true;
  }

  /**
   * Stores the values in `values`, as read-only views that stay valid. Repeat it if `source` throws `READ_DEFERRED`.
   * @param fillCache whether blocks that are read repeatedly enter the cache
   * @throws SSTableError `SSTABLE_CORRUPT_*` for the table; `SSTABLE_INVALID_KEY_FILE` if the table has another entry
   *   than the scan index describes; IoError
   */
  run(values: (Uint8Array | undefined)[], fillCache = true, source: BlockSource = BLOCKING_SOURCE): void {
    this.#isStarted = true;
    try {
      for (let wanted = this.#first; wanted !== undefined; this.#first = wanted) {
        const i = wanted.block;
        const block = this.keyFile.table.cachedBlock(this.#p, i) ?? this.#missedBlock(i, fillCache, source);
        const isTransient = block.data === this.#bytes && block.data.length <= scratch.length;
        for (; wanted?.block === i; wanted = wanted.next) {
          if (!parseWanted(block, wanted)) throw this.#mismatch();
          const value = block.data.subarray(parsed.valueStart, parsed.end);
          values[wanted.slot] = isTransient ? pooledCopy(value) : value;
        }
      }
    } finally {
      this.#bytes = NO_BYTES;
    }
  }

  #missedBlock(i: number, fillCache: boolean, source: BlockSource): DataBlock {
    const { table } = this.keyFile;
    const p = this.#p;
    const part = (this.#part ??= table.part(p, true, source));
    if (!(Math.max(i, this.#last.block) < part.count)) throw this.#mismatch();
    try {
      if (this.#bytes === NO_BYTES || this.#readsSingleBlocks) this.#readFrom(part, i, source);
      const block = table.decodeBlockAt(part, i, this.#bytes, part.offset(i) - this.#offset, new DataBlock());
      return table.scannedBlock(block, part, p, i, fillCache);
    } catch (error) {
      throw table.diagnose(error, { p, part, i });
    }
  }

  #readFrom(part: IndexBlock, i: number, source: BlockSource): void {
    const last = this.#readsSingleBlocks ? i : this.#last.block;
    this.#offset = part.offset(Math.min(i, last));
    const length = part.offset(Math.max(i, last) + 1) - this.#offset;
    try {
      this.#bytes = source.read(this.keyFile.table, this.#offset, length, scratchMemory);
    } catch (error) {
      if (last === i || !isDeviceError(error)) throw error;
      // Single reads find the block with the bad sector.
      this.#readsSingleBlocks = true;
      this.#readFrom(part, i, source);
    }
  }

  #mismatch(): Error {
    return invalidScanIndex(this.keyFile.path, 0, 'an entry does not match its table');
  }
}

/** Parses the wanted entry into `parsed`. False if the block has anything else at its offset. */
function parseWanted(block: DataBlock, { keys, entry }: WantedValue): boolean {
  try {
    parseEntry(block, block.start + keys.entryOffset(entry), parsed);
  } catch {
    return false;
  }
  return (
    parsed.seq === keys.seq(entry) &&
    parsed.kind === keys.kind(entry) &&
    parsed.expiresAtMs === keys.expiresAtMs(entry) &&
    parsed.end - parsed.valueStart === keys.valueLength(entry) &&
    keys.keyEndsWith(entry, parsed.shared, block.data, parsed.suffixStart, parsed.valueStart)
  );
}

function pooledCopy(value: Uint8Array): Uint8Array {
  if (value.length === 0) return new Uint8Array(0);
  const copy = pooledMemory(value.length);
  copy.set(value);
  return copy;
}
