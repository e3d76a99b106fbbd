import {
  type BlockSource,
  type KeyBlock,
  type KeyFile,
  READ_DEFERRED,
  type TableCursorOptions,
  type ValueRead,
} from 'nori-sstable';
import { compareKeys, compareRange, keyAfter } from '../../base/bytes.js';
import { dispensableFor } from '../../base/coverage.js';
import type { InternalIterator } from '../../base/internal-iterator.js';
import type { FragmentedRangeTombstones } from '../../base/range-tombstones.js';
import type { MemtableIterator } from '../../memtable/memtable-iterator.js';
import { MergeKey } from '../../table/merge-key.js';
import type { SortedRun } from '../../table/sorted-run.js';
import type { Table } from '../../table/table.js';
import { TableIterator } from '../../table/table-iterator.js';
import type { PrefixRange } from './prefix-range.js';

const NEWEST = Number.MAX_SAFE_INTEGER;
/** Stepping through this many entries of a table counts as one seek towards building its scan index. */
const STEPS_PER_SEEK = 64;

/** What the sources of one cursor share. */
export interface MergeSettings {
  /** 1 forward, -1 backward. */
  readonly direction: number;
  readonly seq: number;
  readonly tombstones: FragmentedRangeTombstones;
  readonly how: TableCursorOptions & { readonly source: BlockSource };
}

/** What a merged cursor needs of a {@link MergeSource} or a `DirectorySource`. */
export type EntrySource = Omit<MergeSource, 'lastRead'>;

/**
 * The entries of one memtable or sorted run within one {@link PrefixRange}, in one direction. A scan creates hundreds,
 * so a source owns no buffers: in a table with a scan index, it is a position in a key block. Other tables, and those
 * with known damage, get a `TableIterator`.
 *
 * If a scan index fails between two blocks, the source continues in the table at its current key. It then repeats
 * versions of that key, which the cursor ignores.
 */
export class MergeSource {
  valid = false;
  readonly key = new MergeKey();
  readonly range: PrefixRange;
  /** The current entry is `entry` of `block`, or else that of `iterator`. */
  block: KeyBlock | undefined = undefined;
  entry = 0;
  iterator: InternalIterator | undefined;
  /** Undefined for a memtable, and if the run has no table in the range. */
  table: Table | undefined = undefined;
  keyFile: KeyFile | undefined = undefined;
  /** Consecutive entries that a range tombstone has covered. */
  hidden = 0;
  /** The read of the last value that was kept, which the next may join. */
  lastRead: ValueRead | undefined = undefined;
  readonly #settings: MergeSettings;
  readonly #tables: readonly Table[] | undefined;
  #tableIndex = 0;
  /** See `TableMeta.sequence`. */
  #sequence = 0;
  #blockNumber = 0;
  /** The first entry, in the source's direction, that is outside the block or the range. */
  #limit = 0;
  /** If set, the next move seeks: forward to the first key from `#target` on, backward to the last key before it. */
  #mustSeek = true;
  #target: Uint8Array | undefined;
  #steps = 0;

  /** @param start the target of the first move. Undefined, only backward: the end. */
  constructor(
    settings: MergeSettings,
    range: PrefixRange,
    start: Uint8Array | undefined,
    run: SortedRun | undefined,
    memtable: MemtableIterator | undefined,
  ) {
    this.range = range;
    this.iterator = memtable;
    this.#settings = settings;
    this.#tables = run?.tables;
    this.#target = start;
    if (run === undefined) return;
    const index = start === undefined ? run.tables.length : run.indexFor(start);
    const isBehind =
      settings.direction < 0 &&
      (index === run.tables.length || compareKeys(run.tables[index]!.smallestKey, start!) >= 0);
    this.#tableIndex = isBehind ? index - 1 : index;
  }

  /** Holds `lastRead` for the current entry's prefix. */
  get lane(): { lastRead: ValueRead | undefined } {
    return this;
  }

  get seq(): number {
    return this.block === undefined ? this.iterator!.seq : this.#sequence || this.block.seq(this.entry);
  }

  get kind(): number {
    return this.block === undefined ? this.iterator!.kind : this.block.kind(this.entry);
  }

  get expiresAtMs(): number {
    return this.block === undefined ? this.iterator!.expiresAtMs : this.block.expiresAtMs(this.entry);
  }

  /** Makes the next move seek to `target`. That passes no entry of a later table. */
  skipTo(target: Uint8Array | undefined): void {
    this.#mustSeek = true;
    this.#target = target;
  }

  /** Moves to the first or the next entry. Repeat it if it throws `READ_DEFERRED`. */
  move(): void {
    const { block } = this;
    const next = this.entry + this.#settings.direction;
    if (block !== undefined && next !== this.#limit && !this.#mustSeek) {
      this.entry = next;
      this.key.setEntry(block, next, this.range.skip);
    } else this.valid = this.#tables === undefined ? this.#moveIterator() : this.#moveInRun(this.#tables);
  }

  #moveInRun(tables: readonly Table[]): boolean {
    const { direction, tombstones, seq } = this.#settings;
    const { lower, upper } = this.range;
    for (; this.#tableIndex >= 0 && this.#tableIndex < tables.length; this.#tableIndex += direction) {
      const table = tables[this.#tableIndex]!;
      if (table !== this.table) {
        if (this.#isBeyondRange(table)) return false;
        if (tombstones.hidesAllOf(table.meta, seq)) continue;
        this.table = table;
        this.#sequence = table.sequence;
        this.block = this.iterator = undefined;
        this.keyFile = table.isDamaged ? undefined : table.keyFile;
      }
      if (this.#moveInTable(table)) return true;
      this.skipTo(direction > 0 ? lower : upper);
    }
    return false;
  }

  #isBeyondRange({ meta }: Table): boolean {
    const { lower, upper } = this.range;
    if (this.#settings.direction < 0) return compareKeys(meta.largestKey, lower) < 0;
    return upper !== undefined && compareKeys(meta.smallestKey, upper) >= 0;
  }

  /** False if the table has no more entries in the range. */
  #moveInTable(table: Table): boolean {
    const { direction, tombstones, seq, how } = this.#settings;
    const { keyFile } = this;
    if (keyFile !== undefined) {
      try {
        return this.#mustSeek ? this.#seekInScanIndex(keyFile) : this.#leaveBlock(keyFile);
      } catch (error) {
        if (error === READ_DEFERRED) throw error;
        table.discardScanIndex(keyFile);
        this.keyFile = this.block = undefined;
        if (!this.#mustSeek) this.skipTo(direction > 0 ? this.key.slice(0) : keyAfter(this.key.slice(0)));
      }
    }
    if (this.iterator === undefined) {
      this.iterator = new TableIterator([table], how, dispensableFor(tombstones, seq, this.range));
      this.#steps = 0;
    }
    if (this.#steps++ % STEPS_PER_SEEK === 0 && !table.isDamaged) table.noteScanIndexWanted(1);
    return this.#moveIterator();
  }

  #seekInScanIndex(keyFile: KeyFile): boolean {
    const { direction, how } = this.#settings;
    const target = this.#target;
    const n = target === undefined ? keyFile.blockCount : keyFile.findBlock(target);
    if (n < keyFile.blockCount) {
      const block = keyFile.block(n, how.source);
      const entry = block.lowerBound(target!) - (direction > 0 ? 0 : 1);
      if (entry >= 0 && entry < block.count) return this.#enterAt(block, n, entry);
    }
    return this.#enterBlock(keyFile, n + direction);
  }

  #leaveBlock(keyFile: KeyFile): boolean {
    const isEndOfRange = this.#limit >= 0 && this.#limit < this.block!.count;
    return !isEndOfRange && this.#enterBlock(keyFile, this.#blockNumber + this.#settings.direction);
  }

  #enterBlock(keyFile: KeyFile, n: number): boolean {
    if (n < 0 || n >= keyFile.blockCount) return false;
    const block = keyFile.block(n, this.#settings.how.source);
    return this.#enterAt(block, n, this.#settings.direction > 0 ? 0 : block.count - 1);
  }

  #enterAt(block: KeyBlock, n: number, entry: number): boolean {
    const { lower, upper, skip } = this.range;
    const isForward = this.#settings.direction > 0;
    if (isForward) this.#limit = upper === undefined ? block.count : block.lowerBound(upper);
    else this.#limit = block.lowerBound(lower) - 1;
    if (isForward ? entry >= this.#limit : entry <= this.#limit) return false;
    this.#mustSeek = false;
    this.#blockNumber = n;
    this.block = block;
    this.entry = entry;
    this.key.setEntry(block, entry, skip);
    return true;
  }

  #moveIterator(): boolean {
    const iterator = this.iterator!;
    const { lower, upper, skip } = this.range;
    const isForward = this.#settings.direction > 0;
    if (!this.#mustSeek) {
      if (isForward) iterator.next();
      else iterator.previous();
    } else if (this.#target === undefined) iterator.last();
    else if (isForward) iterator.seek(this.#target, NEWEST);
    else iterator.seekBefore(this.#target);
    this.#mustSeek = false;
    if (!iterator.valid) return false;
    this.key.setBytes(iterator.keyBytes, iterator.keyStart, iterator.keyLength, skip);
    return isForward ? upper === undefined || isBefore(iterator, upper) : !isBefore(iterator, lower);
  }
}

const isBefore = ({ keyBytes, keyStart, keyLength }: InternalIterator, key: Uint8Array): boolean =>
  compareRange(keyBytes, keyStart, keyLength, key, 0, key.length, 0) < 0;
