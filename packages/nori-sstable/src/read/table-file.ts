import { type File, type IoError, PLAINTEXT, type ReadThreads } from 'nori-io';
import type { Counter, Meter } from 'nori-observe';
import type { BlockCache } from '../cache/block-cache.js';
import { SlotArray } from '../cache/cache-unit.js';
import { compareKeys } from '../compare.js';
import { SSTableError } from '../errors.js';
import { checkBlock, decompressBlock } from '../format/block-contents.js';
import {
  BLOCK_TRAILER_BYTES,
  COMPRESSION_NONE,
  DATA_BLOCK_BYTES_MAX,
  STORED_BLOCK_BYTES_MIN,
} from '../format/constants.js';
import { corruptBlock, DataBlock } from '../format/data-block.js';
import { IndexBlock } from '../format/index-block.js';
import { pooledMemory, sharedMemory } from '../shared-memory.js';
import { type BlockAddress, type BlockDamage, damageOf, isDeviceError } from './block-damage.js';
import { BLOCKING_SOURCE, type BlockFile, type BlockSource, type READ_DEFERRED } from './block-source.js';
import { corrupt, type TableMetadata } from './table-metadata.js';

/** Point lookups read blocks up to this size into a shared scratch buffer. */
const SCRATCH_BYTES = 64 * 1024;
const scratch = new Uint8Array(SCRATCH_BYTES);
const scratchBlock = new DataBlock();

const newMemory = (bytes: number): Uint8Array => new Uint8Array(bytes);
const scratchMemory = (bytes: number): Uint8Array =>
  bytes <= SCRATCH_BYTES ? scratch.subarray(0, bytes) : newMemory(bytes);

/** See `SSTableReaderOptions`. */
interface TableFileOptions {
  readonly path: string;
  readonly cache?: BlockCache;
  readonly meter?: Meter;
  readonly tolerateDamage?: boolean;
  readonly onDamageChange?: () => void;
}

/**
 * Loads the data blocks and index partitions of an open table, from the cache or the file.
 *
 * A *part* is an index block that points to data blocks: the pinned index of a small table, or one partition of a
 * two-level index. A data block is addressed by its part number `p` and its position `i` in that part.
 */
export class TableFile implements BlockFile {
  readonly path: string;
  readonly metadata: TableMetadata;
  /** Number of parts. 1 for a single-level index. */
  readonly partCount: number;
  /** The blocks that could not be loaded, by offset. */
  readonly damage = new Map<number, BlockDamage>();
  readonly #options: TableFileOptions;
  readonly #single: IndexBlock | undefined;
  readonly #file: File;
  readonly #cache: BlockCache | undefined;
  readonly #partSlots: SlotArray<IndexBlock> | undefined;
  /** Cache slots for the data blocks of each part, allocated on demand. */
  readonly #blockSlots: (SlotArray<DataBlock> | undefined)[];
  readonly #readCount: Counter | undefined;
  readonly #readBytes: Counter | undefined;
  /** Asynchronous reads in flight. */
  readonly #reading = new Set<Promise<number>>();
  #closed = false;
  #hasDamageChanged = false;
  /** Number of file reads since the table was opened. `readBytes` is their total size. */
  reads = 0;
  readBytes = 0;

  constructor(file: File, metadata: TableMetadata, options: TableFileOptions) {
    const { path, cache, meter } = options;
    const { footer, index, memoryBytes } = metadata;
    this.#options = options;
    this.path = path;
    this.metadata = metadata;
    this.partCount = footer.hasTwoLevelIndex ? index.count : 1;
    this.#single = footer.hasTwoLevelIndex ? undefined : index;
    this.#file = file;
    this.#cache = cache;
    cache?.pin(memoryBytes, metadata.properties.dataBlocks);
    this.#partSlots = cache && footer.hasTwoLevelIndex ? new SlotArray(index.count) : undefined;
    this.#blockSlots = new Array<SlotArray<DataBlock> | undefined>(this.partCount).fill(undefined);
    this.#readCount = meter?.counter(
      'nori_sstable_reads_total',
      {},
      { help: 'Data block and index partition reads from SSTable files.' },
    );
    this.#readBytes = meter?.counter(
      'nori_sstable_read_bytes_total',
      {},
      { help: 'Bytes of data blocks and index partitions read from SSTable files.' },
    );
  }

  get cache(): BlockCache | undefined {
    return this.#cache;
  }

  /** The part that would contain (key, seq), or `partCount` if all parts end before it. */
  findPart(key: Uint8Array, seq: number): number {
    return this.#single === undefined ? this.metadata.index.find(key, seq) : 0;
  }

  /** Returns part `p`. If it has to be read and `fillCache` is set, it is offered to the cache. */
  part<Deferred extends typeof READ_DEFERRED = never>(
    p: number,
    fillCache: boolean,
    source: BlockSource<Deferred> = BLOCKING_SOURCE,
  ): IndexBlock | Deferred {
    try {
      return this.#single ?? this.#partition(p, fillCache, source);
    } catch (error) {
      throw this.diagnose(error, { p, i: 0 });
    }
  }

  #partition<Deferred extends typeof READ_DEFERRED>(
    p: number,
    fillCache: boolean,
    source: BlockSource<Deferred>,
  ): IndexBlock | Deferred {
    this.assertOpen();
    const cache = this.#cache;
    const slots = this.#partSlots;
    const cached = slots?.items[p];
    if (cached) {
      cached.referenced = true;
      cache!.indexHits++;
      return cached;
    }
    const { index } = this.metadata;
    const bytes = source.read(this, index.offset(p), storedBytes(index, p), newMemory);
    if (typeof bytes === 'symbol') return bytes;
    if (cache) cache.indexMisses++;
    const part = this.decodePartition(p, bytes);
    if (cache && fillCache && cache.admits(slots!, p, part.memoryBytes))
      cache.insert(slots!, p, part, part.memoryBytes);
    return part;
  }

  /** Verifies and decodes partition `p` in place. `bytes` includes the trailer. */
  decodePartition(p: number, bytes: Uint8Array): IndexBlock {
    const { index, properties } = this.metadata;
    const size = index.size(p);
    const end = properties.dataBytes;
    const bounds = { end, isPart: true, sizeMin: STORED_BLOCK_BYTES_MIN, sizeMax: DATA_BLOCK_BYTES_MAX };
    let problem = checkBlock(bytes, 0, size);
    if (problem === undefined && bytes[size] !== COMPRESSION_NONE) problem = 'it is marked as compressed';
    const part = problem
      ? undefined
      : IndexBlock.decode(bytes.subarray(0, size), { start: p === 0 ? 0 : undefined, ...bounds });
    if (part === undefined) throw this.#corruptPartition(p, problem ?? 'an entry is invalid');
    const last = part.count - 1;
    const isConsistent =
      compareKeys(part.separatorKey(last), index.separatorKey(p)) === 0 &&
      part.separatorSeq(last) === index.separatorSeq(p) &&
      (p < this.partCount - 1 || part.offset(part.count) === end);
    if (!isConsistent) throw this.#corruptPartition(p, 'its end does not match the top-level index');
    return part;
  }

  #corruptPartition(p: number, problem: string): SSTableError {
    const offset = this.metadata.index.offset(p);
    return corrupt('SSTABLE_CORRUPT_INDEX', `index partition ${p}`, problem, this.path, { offset });
  }

  /** Data block `i` of part `p` from the cache, if it is there. */
  cachedBlock(p: number, i: number): DataBlock | undefined {
    this.assertOpen();
    const cache = this.#cache;
    if (cache === undefined) return undefined;
    const block = this.#blockSlots[p]?.items[i];
    if (block !== undefined) {
      if (block.isDetached) {
        cache.forget(block);
        return undefined;
      }
      // Skip a redundant store, which would dirty the cache line.
      if (!block.referenced) block.referenced = true;
      cache.hits++;
      return block;
    }
    return undefined;
  }

  // Call it after the read, so that a deferred read counts once.
  #countMiss(): void {
    if (this.#cache !== undefined) this.#cache.misses++;
  }

  /**
   * Reads a data block after a {@link TableFile.cachedBlock} miss and offers it to the cache. If it is not admitted,
   * the next read of any table may overwrite it. See {@link isTransient}.
   */
  transientBlock<Deferred extends typeof READ_DEFERRED>(
    part: IndexBlock,
    p: number,
    i: number,
    source: BlockSource<Deferred>,
  ): DataBlock | Deferred {
    const offset = part.offset(i);
    try {
      const bytes = source.read(this, offset, storedBytes(part, i), scratchMemory);
      if (typeof bytes === 'symbol') return bytes;
      this.#countMiss();
      const block = this.#decode(bytes, 0, part.size(i), offset, scratchBlock);
      return this.#admitted(block, part, p, i) ?? block;
    } catch (error) {
      throw this.diagnose(error, { p, part, i });
    }
  }

  /** True if `block` is in the scratch buffer, which the next read overwrites. */
  isTransient(block: DataBlock): boolean {
    return block === scratchBlock && block.data.length <= SCRATCH_BYTES;
  }

  /** Returns a data block from the cache or the file. The block stays valid. */
  block(part: IndexBlock, p: number, i: number, fillCache: boolean, source = BLOCKING_SOURCE): DataBlock {
    const cached = this.cachedBlock(p, i);
    if (cached) return cached;
    return this.missedBlock(
      part,
      p,
      i,
      fillCache,
      source.read(this, part.offset(i), storedBytes(part, i), pooledMemory),
    );
  }

  /** Decodes the `bytes` that were read after a cache miss. With `fillCache`, offers the block to the cache. */
  missedBlock(part: IndexBlock, p: number, i: number, fillCache: boolean, bytes: Uint8Array): DataBlock {
    this.#countMiss();
    const block = this.decodeBlock(part, i, bytes);
    return (fillCache ? this.#admitted(block, part, p, i) : undefined) ?? block;
  }

  /** Counts the miss of a block that a `ValueRead` has decoded. Returns the cached copy if it is admitted. */
  scannedBlock(block: DataBlock, part: IndexBlock, p: number, i: number, fillCache: boolean): DataBlock {
    this.#countMiss();
    const cache = this.#cache;
    if (cache === undefined || !fillCache) return block;
    const slots = (this.#blockSlots[p] ??= new SlotArray<DataBlock>(part.count));
    return (cache.admitsScanned(slots, i, block.size) ? cache.insertBlock(slots, i, block) : undefined) ?? block;
  }

  // Offers `block` to the cache, and returns the cached copy if it is admitted.
  #admitted(block: DataBlock, part: IndexBlock, p: number, i: number): DataBlock | undefined {
    const cache = this.#cache;
    if (cache === undefined) return undefined;
    const slots = (this.#blockSlots[p] ??= new SlotArray<DataBlock>(part.count));
    return cache.admits(slots, i, block.size) ? cache.insertBlock(slots, i, block) : undefined;
  }

  /** Verifies and decodes data block `i`, in place unless it is compressed. `bytes` includes the trailer. */
  decodeBlock(part: IndexBlock, i: number, bytes: Uint8Array): DataBlock {
    return this.#decode(bytes, 0, part.size(i), part.offset(i), new DataBlock());
  }

  /** Like {@link TableFile.decodeBlock}, for a block at offset `at` of `bytes`. Reuses `out`. */
  decodeBlockAt(part: IndexBlock, i: number, bytes: Uint8Array, at: number, out: DataBlock): DataBlock {
    return this.#decode(bytes, at, part.size(i), part.offset(i), out);
  }

  #decode(bytes: Uint8Array, at: number, size: number, offset: number, out: DataBlock): DataBlock {
    const problem = checkBlock(bytes, at, size);
    if (problem) throw corruptBlock(this.path, offset, problem);
    const type = bytes[at + size]!;
    if (type === COMPRESSION_NONE) return out.reset(bytes, at, size, this.path, offset);
    const allocate = out === scratchBlock ? scratchMemory : pooledMemory;
    const contents = decompressBlock(bytes, at, size, type, this.path, offset, allocate);
    if (typeof contents === 'string') throw corruptBlock(this.path, offset, contents);
    return out.reset(contents, 0, contents.length, this.path, offset);
  }

  /** Records the damage that a failure to load a block proves, if any. Returns the error to throw. */
  diagnose(error: unknown, address: BlockAddress): unknown {
    let problem: SSTableError;
    if (error instanceof SSTableError && error.code.startsWith('SSTABLE_CORRUPT')) problem = error;
    else if (isDeviceError(error) && this.#failsAgain(address)) problem = this.unreadable(address, error);
    else return error;
    this.recordDamage(address, problem);
    this.announceDamage();
    return this.#options.tolerateDamage ? problem : error;
  }

  #failsAgain({ p, part, i }: BlockAddress): boolean {
    const [index, at] = part === undefined ? [this.metadata.index, p] : [part, i];
    if (this.damage.has(index.offset(at))) return true;
    if (!this.#options.tolerateDamage && this.#options.onDamageChange === undefined) return false;
    try {
      this.readSync(index.offset(at), newMemory(storedBytes(index, at)));
      return false;
    } catch (error) {
      return isDeviceError(error);
    }
  }

  /** The error for a block that the device cannot read. */
  unreadable({ p, part, i }: BlockAddress, { message }: IoError): SSTableError {
    const problem = `it cannot be read (${message})`;
    return part === undefined ? this.#corruptPartition(p, problem) : corruptBlock(this.path, part.offset(i), problem);
  }

  recordDamage(address: BlockAddress, problem: SSTableError): void {
    const damage = damageOf(this.metadata, address, problem);
    if (this.damage.has(damage.offset)) return;
    this.damage.set(damage.offset, damage);
    this.#hasDamageChanged = true;
  }

  /** Call it for a block that was read from the file and is intact. */
  forgetDamage(offset: number): void {
    if (this.damage.size > 0 && this.damage.delete(offset)) this.#hasDamageChanged = true;
  }

  /** Calls `onDamageChange` once for all changes since the last call. */
  announceDamage(): void {
    if (!this.#hasDamageChanged) return;
    this.#hasDamageChanged = false;
    this.#options.onDamageChange?.();
  }

  /** Fills `bytes` from `offset` and returns the filled part. */
  readSync(offset: number, bytes: Uint8Array): Uint8Array {
    this.assertOpen();
    const count = this.#file.readSync(bytes, offset);
    this.#countRead(count);
    return count === bytes.length ? bytes : bytes.subarray(0, count);
  }

  /** Asynchronous {@link TableFile.readSync}. */
  async read(offset: number, bytes: Uint8Array, threads?: ReadThreads): Promise<Uint8Array> {
    this.assertOpen();
    const reading = this.#file.read(bytes, offset, threads);
    this.#reading.add(reading);
    try {
      const count = await reading;
      this.#countRead(count);
      return count === bytes.length ? bytes : bytes.subarray(0, count);
    } finally {
      this.#reading.delete(reading);
    }
  }

  load(
    offset: number,
    length: number,
    into: Uint8Array = sharedMemory(length),
    threads?: ReadThreads,
  ): Promise<Uint8Array> {
    return this.read(offset, into, threads);
  }

  warm(offset: number, bytes: Uint8Array): Promise<number> {
    this.assertOpen();
    const reading = this.#file.encryption?.readStored(bytes, offset) ?? this.#file.read(bytes, offset);
    this.#reading.add(reading);
    return reading.finally(() => this.#reading.delete(reading));
  }

  get encryptionKeyId(): string {
    return this.#file.encryption?.keyId ?? PLAINTEXT;
  }

  assertOpen(): void {
    if (this.#closed)
      throw new SSTableError('SSTABLE_CLOSED', 'The table was closed. Open it again', { file: this.path });
  }

  /** Evicts the table's blocks and closes the file. Idempotent. */
  async close(): Promise<void> {
    if (!this.#release()) return;
    // Another file may get the descriptor's number before the thread pool has run these reads.
    if (this.#reading.size > 0) await Promise.allSettled(this.#reading);
    await this.#file.close();
  }

  closeSync(): void {
    if (this.#release()) this.#file.closeSync();
  }

  #release(): boolean {
    if (this.#closed) return false;
    this.#closed = true;
    const cache = this.#cache;
    if (cache === undefined) return true;
    cache.pin(-this.metadata.memoryBytes, -this.metadata.properties.dataBlocks);
    if (this.#partSlots) cache.removeAll(this.#partSlots);
    for (const slots of this.#blockSlots) if (slots) cache.removeAll(slots);
    return true;
  }

  #countRead(count: number): void {
    this.reads++;
    this.readBytes += count;
    this.#readCount?.inc();
    this.#readBytes?.inc(count);
  }
}

/** Size of block `i` in the file, with its trailer. */
export function storedBytes(index: IndexBlock, i: number): number {
  return index.size(i) + BLOCK_TRAILER_BYTES;
}

/** Stored size of block `first` and as many following blocks of the partition as fit in `bytesMax` with it. */
export function lengthOfBlocks(part: IndexBlock, first: number, bytesMax: number): number {
  const start = part.offset(first);
  let next = first + 1;
  while (next < part.count && part.offset(next + 1) - start <= bytesMax) next++;
  return part.offset(next) - start;
}
