import type { KeyBlock, KeyFile, ValueRead } from 'nori-sstable';
import { compareRange, copyBytes } from '../../base/bytes.js';
import {
  ENTRY_BITS,
  ENTRY_MASK,
  type KeyDirectory,
  type PrefixId,
  ROWS_PER_ANCHOR,
  SEGMENT_WORDS,
} from '../../table/key-directory.js';
import { MergeKey } from '../../table/merge-key.js';
import type { SortedRun } from '../../table/sorted-run.js';
import type { Table } from '../../table/table.js';
import type { EntrySource, MergeSettings } from './merge-source.js';
import type { PrefixRange } from './prefix-range.js';

/** The most rows of other prefixes and of removed tables that one move passes. */
const SKIPPED_MAX = 1024;

/** A key directory, and what one version has left of its run. */
export interface DirectoryView {
  readonly directory: KeyDirectory;
  readonly run: SortedRun;
  /** By position in the directory. Tables that compactions have removed are undefined. */
  readonly listed: readonly ({ readonly table: Table; readonly keyFile: KeyFile } | undefined)[];
  /** The tables of the run that the directory lacks. */
  readonly unlisted: readonly Table[];
}

/** The current segment of one prefix. It holds its key block, which the cache may evict meanwhile. */
interface Lane {
  readonly segment: number;
  readonly range: PrefixRange;
  readonly table: Table;
  readonly keyFile: KeyFile;
  readonly block: KeyBlock;
  lastRead: ValueRead | undefined;
}

/**
 * The entries of one L0 run under all of a cursor's prefixes, in one direction, read through the run's key directory.
 *
 * It handles only the common case. It gives up if a key block is invalid or has to wait for the disk, a table is
 * damaged, or many entries are to be skipped. `SourceOpener` then replaces it with a `MergeSource` for each prefix.
 * Those overlap their reads, fall back to tables and seek past range tombstones.
 */
export class DirectorySource implements EntrySource {
  valid = false;
  readonly key = new MergeKey();
  range: PrefixRange;
  block: KeyBlock | undefined = undefined;
  entry = 0;
  readonly iterator = undefined;
  table: Table | undefined = undefined;
  keyFile: KeyFile | undefined = undefined;
  hidden = 0;
  lane!: Lane;
  /** If set, `valid` turns false although the run may have more entries. `key` and `range` stay the last entry's. */
  hasGivenUp = false;
  readonly view: DirectoryView;
  readonly #settings: MergeSettings;
  readonly #ranges: ReadonlyMap<PrefixId, PrefixRange>;
  readonly #lanes: (Lane | undefined)[];
  #row = 0;

  /** @param range any of `ranges` */
  constructor(
    settings: MergeSettings,
    view: DirectoryView,
    ranges: ReadonlyMap<PrefixId, PrefixRange>,
    range: PrefixRange,
  ) {
    this.range = range;
    this.view = view;
    this.#settings = settings;
    this.#ranges = ranges;
    this.#lanes = new Array<Lane | undefined>(view.directory.prefixIds.length);
  }

  get seq(): number {
    return this.table!.sequence || this.block!.seq(this.entry);
  }

  get kind(): number {
    return this.block!.kind(this.entry);
  }

  get expiresAtMs(): number {
    return this.block!.expiresAtMs(this.entry);
  }

  skipTo(): void {
    this.hasGivenUp = true;
  }

  move(): void {
    this.valid = false;
    try {
      this.#moveFrom(this.block === undefined ? this.#seek() : this.#row + this.#settings.direction);
    } catch {
      // The source that replaces this one repeats the read, and handles its outcome.
      this.hasGivenUp = true;
    }
  }

  /** Where a `MergeSource` continues in `range`. It repeats versions of the last key, which the cursor ignores. */
  continuationIn(range: PrefixRange): Uint8Array | undefined {
    const isForward = this.#settings.direction > 0;
    if (this.block === undefined) return isForward ? range.lower : range.upper;
    const isAfterKey = isForward ? range.index < this.range.index : range.index <= this.range.index;
    const target = new Uint8Array(this.key.length + Number(isAfterKey));
    target.set(this.key.slice(0));
    copyBytes(range.lower, 0, range.prefixLength, target, 0);
    return target;
  }

  #moveFrom(first: number): void {
    const { direction } = this.#settings;
    const { rows } = this.view.directory;
    for (let row = first; row >= 0 && row < rows.length && !this.hasGivenUp; row += direction) {
      const lane = this.#laneAt(row);
      if (lane !== undefined) {
        this.#row = row;
        this.#enter(lane, rows[row]! & ENTRY_MASK);
        return;
      }
      if (Math.abs(row - first) === SKIPPED_MAX) this.hasGivenUp = true;
    }
  }

  #enter(lane: Lane, entry: number): void {
    const { block, range } = lane;
    const isForward = this.#settings.direction > 0;
    this.valid = isForward ? isBefore(block, entry, range.upper) : !isBefore(block, entry, range.lower);
    this.lane = lane;
    this.range = range;
    this.table = lane.table;
    this.keyFile = lane.keyFile;
    this.block = block;
    this.entry = entry;
    this.key.setEntry(block, entry, range.skip);
  }

  /** Returns the row at which the source starts. */
  #seek(): number {
    const { directory } = this.view;
    const { rows } = directory;
    const isForward = this.#settings.direction > 0;
    if (!isForward && this.range.isOpenEnded) return rows.length - 1;
    const bound = isForward ? 'lower' : 'upper';
    const anchorRow = directory.anchorsBefore(this.range[bound]!) * ROWS_PER_ANCHOR;
    let low = Math.max(0, anchorRow - ROWS_PER_ANCHOR + 1);
    for (let high = Math.min(anchorRow, rows.length); low < high;) {
      const middle = (low + high) >>> 1;
      let row = middle;
      let lane = this.#laneAt(row);
      while (lane === undefined && ++row < high) lane = this.#laneAt(row);
      if (lane !== undefined && isBefore(lane.block, rows[row]! & ENTRY_MASK, lane.range[bound])) low = row + 1;
      else high = middle;
    }
    return isForward ? low : low - 1;
  }

  /** Undefined for a row that the source does not read. */
  #laneAt(row: number): Lane | undefined {
    const { rows, segments, prefixIds } = this.view.directory;
    const segment = rows[row]! >>> ENTRY_BITS;
    const at = segment * SEGMENT_WORDS;
    const prefix = segments[at + 2]!;
    const lane = this.#lanes[prefix];
    if (lane?.segment === segment) return lane;
    const listed = this.view.listed[segments[at]!];
    const range = listed && this.#ranges.get(prefixIds[prefix]!);
    if (listed === undefined || range === undefined) return undefined;
    const { table, keyFile } = listed;
    if (table.isDamaged || table.keyFile !== keyFile) {
      this.hasGivenUp = true;
      return undefined;
    }
    const block = keyFile.block(segments[at + 1]!, this.#settings.how.source);
    return (this.#lanes[prefix] = { segment, range, table, keyFile, block, lastRead: lane?.lastRead });
  }
}

/** True if the entry's key is before `key`, or that is undefined. */
const isBefore = (block: KeyBlock, entry: number, key: Uint8Array | undefined): boolean => {
  if (key === undefined) return true;
  const { bytes, commonStart, commonLength } = block;
  const order = compareRange(bytes, commonStart, commonLength, key, 0, Math.min(key.length, commonLength), 0);
  if (order !== 0) return order < 0;
  const start = block.suffixStart(entry);
  const length = block.suffixStart(entry + 1) - start;
  return compareRange(bytes, start, length, key, commonLength, key.length - commonLength, 0) < 0;
};
