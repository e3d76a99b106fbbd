import type { File, FileSystem } from 'nori-io';
import type { Meter } from 'nori-observe';
import type { BlockCache } from '../cache/block-cache.js';
import { checkOptions } from '../check-options.js';
import { copyOut, copyOutOfView } from '../copy.js';
import { checkBytes, type SSTableError } from '../errors.js';
import { KIND_PUT } from '../format/constants.js';
import { EntryView } from '../format/data-block.js';
import { hashKey, KeyHash } from '../format/key-hash.js';
import { copyProperties } from '../format/properties-block.js';
import { fileSystemOf, type TableLocation } from '../location.js';
import { type BytesOrText, toBytes, toText } from '../text.js';
import type { TableEntry, TableProperties } from '../types.js';
import type { BlockDamage } from './block-damage.js';
import { BLOCKING_SOURCE, type BlockSource, type READ_DEFERRED } from './block-source.js';
import { dumpTable, type TableDumpItem } from './dump.js';
import { ENTRIES_CURSOR, type Entries, type EntryRange, entriesOf } from './entries.js';
import { findEntry } from './find-entry.js';
import { openTableFile, openTableFileSync } from './open-file.js';
import { scrubTable } from './scrub.js';
import { TableCursor, type TableCursorOptions } from './table-cursor.js';
import { TableFile } from './table-file.js';
import { loadMetadata, metadataOf, readProperties, type TableLayout, type TableMetadata } from './table-metadata.js';
import { type TableVerification, verifyTable } from './verify.js';

const CURSOR_NAMES: ReadonlySet<string> = new Set<keyof TableCursorOptions>([
  'maxSeq',
  'fillCache',
  'readAheadBytes',
  'reuseMemory',
  'adaptiveReadAheadBytesMax',
  'source',
  'skipDamage',
]);

const OPEN_NAMES = 'path fs encryptionKeys cache meter tolerateDamage onDamageChange layout'.split(' ');
const DEFERRED_NAMES = 'path fs encryptionKeys cache meter onDamageChange'.split(' ');

/** Options of {@link SSTableReader.open}. */
export interface SSTableReaderOptions extends TableLocation {
  /** A cache that any number of tables can share. Without one, every lookup reads its block from the file. */
  readonly cache?: BlockCache;
  readonly meter?: Meter;
  /**
   * Opens a table whose filter is corrupt without that filter. Reports a block that the device fails to read twice,
   * and a footer with an unknown version and a wrong checksum, as `SSTABLE_CORRUPT_*`. Default: false.
   */
  readonly tolerateDamage?: boolean;
  /**
   * Called after each change of {@link SSTableReader.damage}, before the read that found the damage fails. With this
   * option or `tolerateDamage`, a read that the device fails is repeated once, to learn whether the block is damaged.
   */
  readonly onDamageChange?: () => void;
  /** Another reader's {@link SSTableReader.layout}, to use instead of the metadata in the file. */
  readonly layout?: TableLayout | undefined;
}

/** An open table whose index and filter have not been read. See {@link SSTableReader.openDeferred}. */
export interface DeferredTable {
  readonly properties: TableProperties;
  /**
   * Reads and verifies them synchronously. The reader then owns the file. After a failure, the call can be repeated.
   * @throws as {@link SSTableReader.open}
   */
  load(): SSTableReader;
  /** Closes the file of a table that was not loaded. */
  close(): Promise<void>;
}

/** Statistics of a reader. Counters start when it is opened. */
export interface SSTableReaderStats {
  /** Lookups that the Bloom filter ruled out. */
  readonly filterNegatives: number;
  /** Number of file reads. `readBytes` is their total size. */
  readonly reads: number;
  readonly readBytes: number;
  /** Memory pinned for the top-level index, filter and properties. */
  readonly pinnedBytes: number;
}

/**
 * Reads one table.
 *
 * A table can be far larger than the memory that it deserves, and most tables that a lookup visits lack its key. A
 * binary search of the file would cost many disk reads in each. So opening a table verifies and pins its small parts:
 * the footer, properties, Bloom filter and top-level index. A get of an absent key then usually reads nothing, and one
 * of a present key reads one data block. A lookup:
 *
 * 1. checks the Bloom filter;
 * 2. searches the index for the data block, through an index partition in a large table;
 * 3. takes the block from the cache, or reads it, verifies its checksum and offers it to the cache;
 * 4. searches the block.
 *
 * Lookups and cursors are synchronous, so a cache miss blocks the calling thread unless a {@link BlockSource} defers
 * it. No data is returned from a block that fails its checksum, and the reader stays usable after such an error.
 * Returned values stay valid after eviction and after `close`.
 */
export class SSTableReader {
  readonly properties: TableProperties;
  readonly #table: TableFile;
  readonly #fs: FileSystem;
  readonly #hash = new KeyHash();
  readonly #entry = new EntryView();
  #filterNegatives = 0;

  private constructor(table: TableFile, fs: FileSystem) {
    this.#fs = fs;
    this.#table = table;
    this.properties = copyProperties(table.metadata.properties);
  }

  /**
   * Opens a table and verifies its metadata. Data blocks and index partitions are verified when they are read.
   * @throws SSTableError `SSTABLE_NOT_A_TABLE`, `SSTABLE_UNSUPPORTED_VERSION`, `SSTABLE_UNSUPPORTED_COMPRESSION`,
   * `SSTABLE_CORRUPT_*`; IoError
   */
  static async open(options: SSTableReaderOptions): Promise<SSTableReader> {
    checkOptions('SSTableReader.open', options, OPEN_NAMES);
    const fs = fileSystemOf(options);
    const file = await openTableFile(fs, options.path);
    try {
      return await SSTableReader.#load(fs, file, options);
    } catch (error) {
      await file.close();
      throw error;
    }
  }

  /**
   * Like {@link SSTableReader.open}, but leaves the index and the filter of a large table to
   * {@link DeferredTable.load}. It then takes the same time whatever the table's size.
   */
  static async openDeferred(
    options: Omit<SSTableReaderOptions, 'tolerateDamage' | 'layout'>,
  ): Promise<SSTableReader | DeferredTable> {
    checkOptions('SSTableReader.openDeferred', options, DEFERRED_NAMES);
    const fs = fileSystemOf(options);
    const file = await openTableFile(fs, options.path);
    try {
      const properties = await readProperties(file, options.path, file.sizeSync());
      if (properties === undefined) return await SSTableReader.#load(fs, file, options);
      return { properties, load: () => SSTableReader.#loadSync(fs, file, options), close: () => file.close() };
    } catch (error) {
      await file.close();
      throw error;
    }
  }

  /** Synchronous {@link SSTableReader.open}, for worker threads. */
  static openSync(options: SSTableReaderOptions): SSTableReader {
    checkOptions('SSTableReader.openSync', options, OPEN_NAMES);
    const fs = fileSystemOf(options);
    const file = openTableFileSync(fs, options.path);
    try {
      return SSTableReader.#loadSync(fs, file, options);
    } catch (error) {
      file.closeSync();
      throw error;
    }
  }

  static async #load(fs: FileSystem, file: File, options: SSTableReaderOptions): Promise<SSTableReader> {
    if (options.layout) return SSTableReader.#of(fs, file, metadataOf(options.layout), options);
    const steps = loadMetadata(options.path, file.sizeSync(), options.tolerateDamage);
    let step = steps.next();
    while (!step.done) {
      const bytes = new Uint8Array(step.value.length);
      const count = await file.read(bytes, step.value.offset);
      step = steps.next(bytes.subarray(0, count));
    }
    return SSTableReader.#of(fs, file, step.value, options);
  }

  static #loadSync(fs: FileSystem, file: File, options: SSTableReaderOptions): SSTableReader {
    if (options.layout) return SSTableReader.#of(fs, file, metadataOf(options.layout), options);
    const steps = loadMetadata(options.path, file.sizeSync(), options.tolerateDamage);
    let step = steps.next();
    while (!step.done) {
      const bytes = new Uint8Array(step.value.length);
      const count = file.readSync(bytes, step.value.offset);
      step = steps.next(bytes.subarray(0, count));
    }
    return SSTableReader.#of(fs, file, step.value, options);
  }

  /** The ID of the file's encryption key, or `'plaintext'`. */
  get encryptionKeyId(): string {
    return this.#table.encryptionKeyId;
  }

  static #of(fs: FileSystem, file: File, metadata: TableMetadata, options: SSTableReaderOptions): SSTableReader {
    return new SSTableReader(new TableFile(file, metadata, options), fs);
  }

  /** For its scan index. @internal */
  get file(): TableFile {
    return this.#table;
  }

  get path(): string {
    return this.#table.path;
  }

  /** A copy of the key's newest value; undefined if the key is absent or deleted. Expiry times are not applied. */
  getValue(key: BytesOrText): Uint8Array | undefined {
    const entry = this.get(toBytes('key', key));
    return entry?.kind === KIND_PUT ? new Uint8Array(entry.value) : undefined;
  }

  /** Like {@link SSTableReader.getValue}, but decodes the value as UTF-8. */
  getString(key: BytesOrText): string | undefined {
    const value = this.getValue(key);
    return value && toText(value);
  }

  /**
   * Yields `[key, value]` in key order, with the values of {@link SSTableReader.getValue}. They can be kept.
   * @throws SSTableError `SSTABLE_INVALID_OPTION`, `SSTABLE_CORRUPT_BLOCK`, `SSTABLE_CLOSED`; IoError
   */
  entries(range: EntryRange & { readonly as: 'text' }): Entries<string>;
  entries(range?: EntryRange & { readonly as?: 'bytes' | undefined }): Entries<Uint8Array>;
  entries(range: EntryRange): Entries<BytesOrText>;
  entries(range: EntryRange = {}): Entries<BytesOrText> {
    return entriesOf(this.cursor(ENTRIES_CURSOR), range);
  }

  [Symbol.iterator](): Entries<Uint8Array> {
    return this.entries();
  }

  /**
   * Returns the newest version of `key` with a sequence number of at most `maxSeq`, which may be a tombstone. The
   * entry's `key` is the argument itself, and its `value` a copy. To search several tables, compute `hash` once with `hashKey`.
   * @throws SSTableError `SSTABLE_CORRUPT_BLOCK`, `SSTABLE_CLOSED`; IoError
   */
  get<Deferred extends typeof READ_DEFERRED = never>(
    key: Uint8Array,
    maxSeq = Number.POSITIVE_INFINITY,
    hash?: KeyHash,
    source?: BlockSource<Deferred>,
  ): TableEntry | undefined | Deferred {
    this.#table.assertOpen();
    checkBytes('key', key);
    return this.#isFilteredOut(key, hash) ? undefined : this.#find(key, maxSeq, false, source);
  }

  /**
   * Like {@link SSTableReader.get}, for a key that is probably present, as in the last table that can hold it. Skips
   * the filter if the block is cached, unless the table has a two-level index.
   */
  getExpected<Deferred extends typeof READ_DEFERRED = never>(
    key: Uint8Array,
    maxSeq = Number.POSITIVE_INFINITY,
    source?: BlockSource<Deferred>,
  ): TableEntry | undefined | Deferred {
    const table = this.#table;
    table.assertOpen();
    checkBytes('key', key);
    // With a two-level index, locating the block can itself need a read.
    const isFilteredFirst = table.metadata.footer.hasTwoLevelIndex;
    return isFilteredFirst && this.#isFilteredOut(key) ? undefined : this.#find(key, maxSeq, !isFilteredFirst, source);
  }

  /** False if the Bloom filter rules out the key with this hash. Does no I/O. */
  mayContain(hash: KeyHash): boolean {
    return this.#table.metadata.filter?.mayContain(hash) ?? true;
  }

  /** A new cursor, not yet positioned. */
  cursor(options: TableCursorOptions = {}): TableCursor {
    checkOptions('cursor', options, CURSOR_NAMES);
    this.#table.assertOpen();
    return new TableCursor(this.#table, options);
  }

  /**
   * Estimates the offset of `key` in the data region, from 0 to `properties.dataBytes`. The resolution is one data
   * block, or one index partition in a large table. Does no I/O.
   */
  approximateOffset(key: Uint8Array): number {
    const { index, footer } = this.#table.metadata;
    const { dataBytes } = this.properties;
    const i = index.find(key, Number.POSITIVE_INFINITY);
    if (footer.hasTwoLevelIndex) return Math.floor((dataBytes * i) / index.count);
    return i < index.count ? index.offset(i) : dataBytes;
  }

  /**
   * Reads every data block and checks checksums, order, prefix compression, index, counts and filter. Bypasses the
   * cache and reads asynchronously.
   * @throws SSTableError for the first corruption found; the abort reason of `signal`
   */
  async verify(options: { readonly signal?: AbortSignal } = {}): Promise<TableVerification> {
    checkOptions('verify', options, ['signal']);
    return verifyTable(this.#table, options.signal);
  }

  /**
   * Verifies the checksums of all data blocks and index partitions, and updates {@link SSTableReader.damage}. Opens the
   * file again, bypasses the cache, and yields the size of each asynchronous read.
   * @throws IoError if the file cannot be opened, or a read fails for a reason other than the device
   */
  scrub(): AsyncGenerator<number, void, void> {
    return scrubTable(this.#table, this.#fs);
  }

  /** The blocks that lookups, cursors and the scrub have found unreadable, by offset. */
  get damage(): ReadonlyMap<number, BlockDamage> {
    return this.#table.damage;
  }

  /** Why the table was opened without its filter. See {@link SSTableReaderOptions.tolerateDamage}. */
  get filterProblem(): SSTableError | undefined {
    return this.#table.metadata.filterProblem;
  }

  /** A copy of the pinned index and properties. With it, the table can be opened after their bytes were damaged. */
  get layout(): TableLayout {
    const { footer, properties, index } = this.#table.metadata;
    return { footer, properties: copyProperties(properties), index: index.contents.slice() };
  }

  /** Yields the table's blocks, entries and metadata in file order, for tools. Reads synchronously. */
  dump(): Generator<TableDumpItem, void, void> {
    return dumpTable(this.#table);
  }

  #isFilteredOut(key: Uint8Array, hash?: KeyHash): boolean {
    const { filter } = this.#table.metadata;
    if (filter === undefined || filter.mayContain(hash ?? hashKey(key, this.#hash))) return false;
    this.#filterNegatives++;
    return true;
  }

  #find<Deferred extends typeof READ_DEFERRED>(
    key: Uint8Array,
    maxSeq: number,
    isFilteredBeforeRead: boolean,
    source: BlockSource<Deferred> = BLOCKING_SOURCE,
  ): TableEntry | undefined | Deferred {
    const table = this.#table;
    const p = table.findPart(key, maxSeq);
    if (p >= table.partCount) return undefined;
    const part = table.part(p, true, source);
    if (typeof part === 'symbol') return part;
    const i = part.find(key, maxSeq);
    if (i >= part.count) return undefined;
    let block = table.cachedBlock(p, i);
    if (block === undefined) {
      if (isFilteredBeforeRead && this.#isFilteredOut(key)) return undefined;
      const read = table.transientBlock(part, p, i, source);
      if (typeof read === 'symbol') return read;
      block = read;
    }
    const entry = this.#entry;
    if (findEntry(block, key, maxSeq, entry) < 0 || !entry.matches) return undefined;
    const { valueStart, end } = entry;
    let value: Uint8Array;
    if (table.isTransient(block)) value = copyOut(block.data, valueStart, end);
    else if (source.acceptsViews === true) value = block.data.subarray(valueStart, end);
    else value = copyOutOfView(block.view, valueStart, end - valueStart);
    return { key, seq: entry.seq, kind: entry.kind, expiresAtMs: entry.expiresAtMs, value };
  }

  /** Reports reads and pinned memory. */
  stats(): SSTableReaderStats {
    return {
      filterNegatives: this.#filterNegatives,
      reads: this.#table.reads,
      readBytes: this.#table.readBytes,
      pinnedBytes: this.#table.metadata.memoryBytes,
    };
  }

  /** Evicts the table's blocks and closes the file. Idempotent. Values stay valid; cursors cannot load more blocks. */
  close(): Promise<void> {
    return this.#table.close();
  }

  /** Synchronous {@link SSTableReader.close}. */
  closeSync(): void {
    this.#table.closeSync();
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.close();
  }
}
