import type { Compression } from 'nori-io';
import type {
  BlockDamage,
  BlockSource,
  DeferredTable,
  KeyFile,
  KeyHash,
  READ_DEFERRED,
  SSTableReader,
  TableCursor,
  TableCursorOptions,
  TableEntry,
  TableProperties,
} from 'nori-sstable';
import { keyAfter } from '../base/bytes.js';
import type { BoundedRange } from '../base/coverage.js';
import { type LsmError, toLsmError } from '../base/errors.js';
import type { TableMeta } from '../base/table-meta.js';
import type { ExpirySample } from './expiry-sample.js';
import type { IterableTable } from './table-iterator.js';

const NEWEST = Number.MAX_SAFE_INTEGER;

/** The owner of a table. */
interface TableEvents {
  /** The last reference was released. */
  unused(table: Table): void;
  damageChanged(): void;
  /** The index or filter of a deferred table is corrupt. */
  loadFailed(error: LsmError): void;
  scanIndexWanted(table: Table, seeks: number): void;
  scanIndexFailed(table: Table): void;
}

/** Damage outside the table's blocks. */
interface FileProblem {
  readonly error: LsmError;
  /** False if only metadata is damaged that the open reader still has. */
  readonly losesKeys: boolean;
  /** Checksums do not reveal it, so a clean scan does not disprove it. */
  readonly isPermanent?: boolean;
}

/** A sampled entry of a table that is deleted or overwritten. */
export interface HiddenBytes {
  /** The share of the file that the entry stands for. */
  readonly bytes: number;
  readonly seq: number;
  /** The sequence number of the write that hides it. */
  readonly fromSeq: number;
  /** The table that holds that write. For a range tombstone, the entry's own. */
  readonly tableNumber: number;
}

/** Keys of a table that cannot be read. */
interface UnreadablePart extends BoundedRange {
  readonly problem: Error;
}

/**
 * An open table, reference-counted by versions. When the last reference is released the file is closed, and deleted if
 * the manifest no longer lists it.
 *
 * A table that is too corrupt to open stays in the version. Reads that need it fail with its error; other reads work.
 * A *deferred* table reads its index and filter at its first use, and becomes such a table if they are corrupt.
 */
export class Table implements IterableTable {
  readonly meta: TableMeta;
  /** Undefined if the table is deferred, or `#openError` is set. */
  #reader: SSTableReader | undefined;
  /** Holds the file until there is a reader. */
  #deferred: DeferredTable | undefined;
  #openError: LsmError | undefined;
  readonly #properties: TableProperties | undefined;
  readonly #events: TableEvents;
  #fileProblem: FileProblem | undefined;
  #references = 0;
  /** Undefined until `Lsm.sampleExpiries` samples the table. */
  expirySample: ExpirySample | undefined;
  /** Set by `GarbageSampler`. Empty unless much of the table is hidden. */
  hidden: readonly HiddenBytes[] = [];
  /** The entries that cursors have skipped on its account: see `SkipTracker`. */
  skips = 0;
  /** Set by `ScanIndexSet`. It can appear or be closed while a cursor reads the table. */
  keyFile: KeyFile | undefined;

  /** @param opened the open table, or the error from opening it */
  constructor(meta: TableMeta, opened: SSTableReader | DeferredTable | LsmError, events: TableEvents) {
    this.meta = meta;
    this.#events = events;
    if (opened instanceof Error) this.#fail(opened);
    else {
      this.#properties = opened.properties;
      if ('load' in opened) this.#deferred = opened;
      else this.#reader = opened;
    }
  }

  #fail(error: LsmError): void {
    this.#openError = error;
    this.#fileProblem = { error, losesKeys: true };
  }

  #load(): SSTableReader {
    if (this.#openError !== undefined) throw this.#openError;
    try {
      this.#reader = this.#deferred!.load();
    } catch (thrown) {
      const error = toLsmError(thrown, 'Cannot open a table');
      if (error.code !== 'LSM_CORRUPT_TABLE') throw thrown;
      this.#fail(error);
      this.#events.loadFailed(error);
      throw error;
    }
    this.#deferred = undefined;
    return this.#reader;
  }

  /** For estimates, which do without a table that cannot be read. */
  #readerIfReadable(): SSTableReader | undefined {
    try {
      return this.reader;
    } catch {
      return undefined;
    }
  }

  get smallestKey(): Uint8Array {
    return this.meta.smallestKey;
  }

  get largestKey(): Uint8Array {
    return this.meta.largestKey;
  }

  /** The latest expiry of any entry, in milliseconds since the epoch; infinite if it is not known. */
  get latestExpiryMs(): number {
    if (this.#properties === undefined) return Number.POSITIVE_INFINITY;
    const { latestExpiryMs, earliestExpiryMs } = this.#properties;
    return latestExpiryMs >= earliestExpiryMs ? latestExpiryMs : Number.POSITIVE_INFINITY;
  }

  /** Approximate bytes of data before `key`; 0 if the table is corrupt. See `SSTableReader.approximateOffset`. */
  approximateOffset(key: Uint8Array): number {
    return this.#readerIfReadable()?.approximateOffset(key) ?? 0;
  }

  /** Total size of its data blocks. */
  get dataBytes(): number {
    return this.#properties?.dataBytes ?? this.meta.fileBytes;
  }

  /** What compression saves in the file. */
  get savedBytes(): number {
    return this.#properties?.savedBytes ?? 0;
  }

  /**
   * The size of the file without compression. The work of a compaction follows this size, so the tree is shaped by it:
   * otherwise a level of very compressible data would hold, and rewrite, many times the entries.
   */
  get uncompressedBytes(): number {
    return this.meta.fileBytes + this.savedBytes;
  }

  get compression(): Compression {
    return this.#properties?.compression ?? 'none';
  }

  get blockBytes(): number {
    return this.#properties?.blockBytes ?? 0;
  }

  /** Bytes of the file that are kept in memory: index, filter, properties. */
  get pinnedBytes(): number {
    return this.#reader?.stats().pinnedBytes ?? 0;
  }

  /** @throws the error from opening the table, if it is corrupt */
  get reader(): SSTableReader {
    return this.#reader ?? this.#load();
  }

  get largestSeq(): number {
    return this.meta.largestSeq;
  }

  /** See {@link TableMeta.sequence}. */
  get sequence(): number {
    return this.meta.sequence;
  }

  /**
   * The newest version of `key` at or below `seq`, tombstones included.
   * @throws SSTableError, IoError
   */
  get<Deferred extends typeof READ_DEFERRED = never>(
    key: Uint8Array,
    seq: number,
    hash: KeyHash,
    source?: BlockSource<Deferred>,
  ): TableEntry | undefined | Deferred {
    const { sequence } = this.meta;
    return sequence === 0
      ? this.reader.get(key, seq, hash, source)
      : this.#renumbered(seq, () => this.reader.get(key, NEWEST, hash, source));
  }

  /** As {@link Table.get}, for a key that is probably here: see `SSTableReader.getExpected`. */
  getExpected<Deferred extends typeof READ_DEFERRED = never>(
    key: Uint8Array,
    seq: number,
    source?: BlockSource<Deferred>,
  ): TableEntry | undefined | Deferred {
    const { sequence } = this.meta;
    return sequence === 0
      ? this.reader.getExpected(key, seq, source)
      : this.#renumbered(seq, () => this.reader.getExpected(key, NEWEST, source));
  }

  /** Applies the table's global sequence number to the result of `find`. */
  #renumbered<Deferred extends typeof READ_DEFERRED>(
    seq: number,
    find: () => TableEntry | undefined | Deferred,
  ): TableEntry | undefined | Deferred {
    const { sequence } = this.meta;
    if (seq < sequence) return undefined;
    const entry = find();
    return typeof entry === 'object' ? { ...entry, seq: sequence } : entry;
  }

  /** Checks the bloom filter. False means that the key is absent, or the table unreadable. */
  mayContain(hash: KeyHash): boolean {
    return this.#readerIfReadable()?.mayContain(hash) ?? false;
  }

  openCursor(options?: TableCursorOptions, skipDamage?: TableCursorOptions['skipDamage']): TableCursor {
    return this.reader.cursor({ ...options, skipDamage });
  }

  /** Records that a cursor read the table for lack of a scan index. 64 entries of an iteration count as one seek. */
  noteScanIndexWanted(seeks: number): void {
    this.#events.scanIndexWanted(this, seeks);
  }

  /** Stops using a scan index that proved invalid or unreadable, unless it has been replaced already. */
  discardScanIndex(keyFile: KeyFile): void {
    if (keyFile === this.keyFile && this.isHeld) this.#events.scanIndexFailed(this);
  }

  /** The range of all its keys. */
  get range(): BoundedRange {
    return { lower: this.smallestKey, upper: keyAfter(this.largestKey) };
  }

  /** False if the table was too corrupt to open, or missing. Loads a deferred table to find out. */
  get isOpen(): boolean {
    this.#readerIfReadable();
    return this.#openError === undefined;
  }

  /** True if any damage is known, even if it loses no keys. */
  get isDamaged(): boolean {
    if (this.#fileProblem !== undefined) return true;
    const reader = this.#reader;
    return reader !== undefined && (reader.damage.size > 0 || reader.filterProblem !== undefined);
  }

  /** True if the damage may affect all its keys. Loads a deferred table to find out. */
  get isLost(): boolean {
    return !this.isOpen || this.#fileProblem?.losesKeys === true;
  }

  /** True if a task can open the file only with the layout of this table's reader. */
  get hasDamagedMetadata(): boolean {
    return !this.isLost && (this.#fileProblem !== undefined || this.#reader?.filterProblem !== undefined);
  }

  get damagedBlocks(): readonly BlockDamage[] {
    return this.isLost ? [] : [...(this.#reader?.damage.values() ?? [])];
  }

  get unreadable(): readonly UnreadablePart[] {
    return this.isLost ? [{ ...this.range, problem: this.#fileProblem!.error }] : this.damagedBlocks;
  }

  /** True if known damage explains an error at this file offset. */
  hasDamageAt(offset: number | undefined): boolean {
    return this.isLost || (offset !== undefined && this.#reader?.damage.has(offset) === true);
  }

  /** Records damage outside the blocks of an open table, or its absence. */
  setFileProblem(problem: FileProblem | undefined): void {
    if (this.#fileProblem?.isPermanent || problem === this.#fileProblem) return;
    this.#fileProblem = problem;
    this.#events.damageChanged();
  }

  /** True while a version refers to the table. */
  get isHeld(): boolean {
    return this.#references > 0;
  }

  retain(): void {
    this.#references++;
  }

  release(): void {
    if (--this.#references === 0) this.#events.unused(this);
  }

  /** Closes the table and its scan index, if they are open. */
  async close(): Promise<void> {
    if (this.keyFile !== undefined) await this.keyFile.close().catch(() => {});
    await (this.#reader ?? this.#deferred)?.close();
  }
}
