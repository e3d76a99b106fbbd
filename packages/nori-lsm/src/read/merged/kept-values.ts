import { type KeyBlock, type KeyFile, READ_DEFERRED, ValueRead } from 'nori-sstable';
import { codeOf, invalid } from '../../base/errors.js';
import type { BTree } from '../../memtable/btree.js';
import { MemtableIterator } from '../../memtable/memtable-iterator.js';
import type { Table } from '../../table/table.js';
import { BlockLoader } from '../block-loader.js';
import type { DiskReads } from '../disk-reads.js';
import type { EntrySource } from './merge-source.js';

/** Limits of one call of `read`. That many reads can overlap. */
const BYTES_MAX = 512 * 1024;
const READS_MAX = 64;
/** What copying a memtable value costs besides its bytes. */
const COPY_OVERHEAD_BYTES = 128;

/**
 * Remembers where the values of a merged cursor's entries are, and fetches them later. A source passes the blocks of
 * a prefix in order, so a value can only join the previous read of its source and prefix, and nothing needs sorting.
 */
export class KeptValues {
  readonly #disk: DiskReads;
  readonly #loader: BlockLoader | undefined;
  readonly #fillCache: boolean;
  readonly #values: (Uint8Array | undefined)[] = [];
  readonly #copies: { readonly entries: BTree; readonly entry: number; readonly slot: number }[] = [];
  readonly #reads: TableRead[] = [];
  /** The reads that have been started and are not complete. */
  #batch: TableRead[] = [];

  // The value of the cursor's current entry: `#entry` of `#block` or of `#memtable`, or else `#value`.
  #lane: EntrySource['lane'] | undefined;
  #table: Table | undefined;
  #scanIndex: KeyFile | undefined;
  #block: KeyBlock | undefined;
  #memtable: BTree | undefined;
  #entry = 0;
  #value: Uint8Array | undefined;

  constructor(disk: DiskReads, asyncReads: boolean, fillCache: boolean) {
    this.#disk = disk;
    this.#loader = asyncReads ? new BlockLoader(disk) : undefined;
    this.#fillCache = fillCache;
  }

  /** Makes the source's entry the current one. The source may then move on. */
  setCurrent(source: EntrySource): void {
    const { block, iterator } = source;
    this.#block = block;
    if (block !== undefined) {
      this.#lane = source.lane;
      this.#table = source.table;
      this.#scanIndex = source.keyFile;
      this.#entry = source.entry;
    } else if (iterator instanceof MemtableIterator) {
      this.#memtable = iterator.entries;
      this.#entry = iterator.entry;
    } else {
      this.#memtable = undefined;
      this.#value = iterator!.value();
    }
  }

  get currentLength(): number {
    return this.#block?.valueLength(this.#entry) ?? this.#memtable?.valueLengthOf(this.#entry) ?? this.#value!.length;
  }

  /** Returns the number under which the current value will be available. */
  keepCurrent(): number {
    const slot = this.#values.push(undefined) - 1;
    const block = this.#block;
    const entry = this.#entry;
    if (block !== undefined) {
      const lane = this.#lane!;
      const keyFile = this.#scanIndex!;
      if (lane.lastRead?.keyFile === keyFile && lane.lastRead.add(block, entry, slot)) return slot;
      lane.lastRead = new ValueRead(keyFile, block, entry, slot);
      this.#reads.push({ read: lane.lastRead, table: this.#table! });
    } else if (this.#memtable !== undefined) this.#copies.push({ entries: this.#memtable, entry, slot });
    else this.#values[slot] = this.#value;
    return slot;
  }

  get isComplete(): boolean {
    return this.#copies.length === 0 && this.#reads.length === 0 && this.#batch.length === 0;
  }

  get pending(): Promise<void> | undefined {
    return this.#batch.length === 0 ? undefined : this.#loader?.pending;
  }

  /** Fetches the next batch of values, or continues a batch that has waited for the disk. */
  read(): void {
    if (this.pending !== undefined) return;
    if (this.#batch.length === 0) this.#fillBatch(this.#copyFromMemtables());
    this.#batch = this.#batch.filter((read) => !this.#completes(read));
    if (this.#batch.length === 0) this.#loader?.clear();
  }

  value(slot: number): Uint8Array {
    const value = this.#values[slot];
    if (value === undefined) throw invalid(`Value ${slot} was not kept, or readKept has not returned true yet`);
    return value;
  }

  /** Returns the bytes spent. */
  #copyFromMemtables(): number {
    let bytes = 0;
    while (bytes < BYTES_MAX && this.#copies.length > 0) {
      const { entries, entry, slot } = this.#copies.pop()!;
      const value = entries.copyValue(entry);
      this.#values[slot] = value;
      bytes += value.length + COPY_OVERHEAD_BYTES;
    }
    return bytes;
  }

  #fillBatch(spentBytes: number): void {
    const most = Math.min(READS_MAX, this.#reads.length);
    let count = 0;
    for (let bytes = spentBytes; count < most && bytes < BYTES_MAX; count++)
      bytes += this.#reads[count]!.read.sizeBytes;
    this.#batch = this.#reads.splice(0, count);
  }

  /** False if the read was deferred. */
  #completes({ read, table }: TableRead): boolean {
    try {
      read.run(this.#values, this.#fillCache, this.#loader ?? this.#disk);
      return true;
    } catch (error) {
      if (error === READ_DEFERRED) return false;
      // The keys that this cursor has returned may be wrong too, so it fails. The next one reads the table.
      if (codeOf(error) === 'SSTABLE_INVALID_KEY_FILE') table.discardScanIndex(read.keyFile);
      this.#loader?.clear();
      throw error;
    }
  }
}

interface TableRead {
  readonly read: ValueRead;
  readonly table: Table;
}
