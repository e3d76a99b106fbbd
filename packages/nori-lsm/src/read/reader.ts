import { hashKey, KeyHash, type TableEntry } from 'nori-sstable';
import { compareKeys } from '../base/bytes.js';
import { callbackError, toLsmError } from '../base/errors.js';
import type { InternalIterator } from '../base/internal-iterator.js';
import { type KeyCodec, keyCodecOf, keyspaceOf } from '../base/key-codec.js';
import type { KeyRange } from '../base/key-range.js';
import { KIND_PUT, LEVELS } from '../base/limits.js';
import type { CursorOptions, ExpirySource, Snapshot } from '../base/types.js';
import type { Version } from '../manifest/version.js';
import type { VersionSet } from '../manifest/version-set.js';
import type { Memtable } from '../memtable/memtable.js';
import { MemtableIterator } from '../memtable/memtable-iterator.js';
import type { Table } from '../table/table.js';
import { firstEndingAtOrAfter, type IterableTable, TableIterator } from '../table/table-iterator.js';
import { CursorPin, DbCursor } from './db-cursor.js';
import type { LiveRangeTombstones } from './live-range-tombstones.js';
import { MergingIterator } from './merging-iterator.js';
import type { PinList } from './pins.js';
import type { SnapshotList } from './snapshots.js';

/** The result of a point read. */
type VisibleEntry = Pick<TableEntry, 'value' | 'expiresAtMs' | 'seq'>;

/** The in-memory state that reads start from. The engine updates it; the reader only reads it. */
export interface ReadState {
  active: Memtable;
  /** Sealed memtables, newest first. The array is replaced, never mutated. */
  sealed: readonly Memtable[];
  /** Last visible sequence number. The active memtable may hold newer entries: see `Engine.insertAhead`. */
  lastSeq: number;
}

export interface ReaderDependencies {
  readonly state: Readonly<ReadState>;
  readonly versions: VersionSet;
  readonly ranges: LiveRangeTombstones;
  readonly pins: PinList;
  readonly snapshots: SnapshotList;
  readonly expiry: ExpirySource;
  /** Called when a cursor closes, with the L0 table seeks that it would have saved if L0 were one table. */
  readonly onL0Seeks: (count: number) => void;
}

/**
 * The read path: point reads, cursors and snapshots, over stored keys.
 *
 * A point read returns the newest entry at or below its sequence number. It stops at the first entry that it finds in:
 *
 * 1. The active memtable, then the sealed memtables, newest first.
 * 2. The L0 tables, newest first.
 * 3. The one table of each deeper level whose key range contains the key.
 *
 * The key is absent if that entry is a tombstone, is covered by a newer range tombstone, or has expired.
 *
 * A cursor merges the same sources (`MergingIterator`) and applies the same rules (`DbCursor`).
 *
 * Invariants:
 * - For any key, a source that is searched earlier holds newer entries than one that is searched later.
 * - A point read is synchronous, disk reads included, so no flush or compaction can be installed while it runs. That is
 *   the only reason why it needs no reference to the version or the memtables.
 * - A read that yields to the event loop must pin what it uses. A cursor retains the version and the memtables, and
 *   keeps the set of range tombstones that it started with. `getMany` opens a snapshot.
 * - The `Pin` of a cursor or snapshot also keeps `Engine.apply` from overwriting visible memtable entries in place.
 */
export class Reader {
  readonly #state: Readonly<ReadState>;
  readonly #versions: VersionSet;
  readonly #ranges: LiveRangeTombstones;
  readonly #pins: PinList;
  readonly #snapshots: SnapshotList;
  readonly #readNowMs: (key: Uint8Array) => number;
  readonly #onL0Seeks: (count: number) => void;

  constructor({ state, versions, ranges, pins, snapshots, expiry, onL0Seeks }: ReaderDependencies) {
    this.#state = state;
    this.#versions = versions;
    this.#ranges = ranges;
    this.#pins = pins;
    this.#snapshots = snapshots;
    this.#readNowMs = readNowOf(expiry, versions.manifest.state.mappedKeys);
    this.#onL0Seeks = onL0Seeks;
  }

  /** Returns the entry of `key` that is visible at `seq`. */
  get(key: Uint8Array, seq = this.#state.lastSeq): VisibleEntry | undefined {
    let { entries } = this.#state.active;
    let entry = entries.find(key, seq);
    for (let i = 0; entry === 0 && i < this.#state.sealed.length; i++) {
      entries = this.#state.sealed[i]!.entries;
      entry = entries.find(key, seq);
    }
    if (entry === 0) return this.#getFromTables(key, seq);
    if (entries.kindOf(entry) !== KIND_PUT) return undefined;
    const ranges = this.#ranges.set;
    if (ranges.newestSeq !== 0 && ranges.hides(key, entries.seqOf(entry), seq)) return undefined;
    const expiresAtMs = entries.expiresAtOf(entry);
    if (this.isExpired(key, expiresAtMs)) return undefined;
    return { value: entries.copyValue(entry), expiresAtMs, seq: entries.seqOf(entry) };
  }

  /** The current version of `key`; 0 if it is absent. */
  versionOf(key: Uint8Array): number {
    return this.get(key)?.seq ?? 0;
  }

  /** Whether an entry of `key` with this expiry has expired. */
  isExpired(key: Uint8Array, expiresAtMs: number): boolean {
    return expiresAtMs !== 0 && expiresAtMs <= this.#readNowMs(key);
  }

  /** Opens a cursor over a range of stored keys. It returns them decoded by `keys`. */
  cursor(options: CursorOptions, range: KeyRange, keys: KeyCodec): DbCursor {
    const version = this.#versions.current;
    const memtables = [this.#state.active, ...this.#state.sealed].filter((memtable) => !memtable.isEmpty);
    const seq = this.seqOf(options.snapshot) ?? this.#state.lastSeq;
    version.retain();
    for (const memtable of memtables) memtable.retain();
    const ranges = this.#ranges.set;
    const isHidden = (table: Table): boolean => ranges.hidesAllOf(table.meta, seq);
    const { sources, l0Count } = sourcesOf(memtables, version, range, isHidden);
    const merge = new MergingIterator(sources);
    const counted = { release: () => void (l0Count > 1 && this.#onL0Seeks((l0Count - 1) * merge.lookups)) };
    const pin = new CursorPin(this.#pins, seq, [version, ...memtables, counted]);
    const failed = (error: unknown): Error => toLsmError(error, 'Cannot read');
    const cursor = new DbCursor(merge, range, options.reverse ?? false, seq, {
      keys,
      ranges: ranges.isEmpty ? undefined : ranges,
      readNowMs: options.showExpired ? undefined : this.#readNowMs,
      failed,
      pin,
      stepsMax: options.stepsMax,
    });
    this.#pins.add(pin, cursor);
    if (options.unpositioned) return cursor;
    try {
      cursor.first();
    } catch (error) {
      cursor.close();
      throw error;
    }
    return cursor;
  }

  /**
   * The sequence number of a snapshot.
   * @throws LsmError `LSM_INVALID_ARGUMENT` if it is closed or belongs to another database
   */
  seqOf(snapshot: Snapshot | undefined): number | undefined {
    return snapshot === undefined ? undefined : this.#snapshots.seqOf(snapshot);
  }

  /** Opens a snapshot at the current sequence number, or at one that is known to be still readable. */
  snapshot(seq = this.#state.lastSeq): Snapshot {
    return this.#snapshots.open(seq);
  }

  #getFromTables(key: Uint8Array, seq: number): VisibleEntry | undefined {
    let entry: TableEntry | undefined;
    try {
      entry = findInTables(this.#versions.current, key, seq);
    } catch (error) {
      throw toLsmError(error, 'Cannot read');
    }
    if (entry === undefined || entry.kind !== KIND_PUT) return undefined;
    const ranges = this.#ranges.set;
    if (ranges.newestSeq !== 0 && ranges.hides(key, entry.seq, seq)) return undefined;
    return this.isExpired(key, entry.expiresAtMs) ? undefined : entry;
  }
}

const hash = new KeyHash();

/**
 * The newest version of `key` at or below `seq` in the tables, tombstones included. Bloom filters skip most tables. The
 * deepest level probably has the key, so it is searched before its filter if that needs no disk read.
 * @throws SSTableError, IoError
 */
const findInTables = (version: Version, key: Uint8Array, seq: number): TableEntry | undefined => {
  const level0 = version.levels[0]!;
  const { runs } = version;
  const lastRun = runs.length - 1;
  if (level0.length > 0 || lastRun > 0) hashKey(key, hash);
  for (let i = 0; i < level0.length; i++) {
    const table = level0[i]!;
    if (compareKeys(key, table.smallestKey) < 0 || compareKeys(key, table.largestKey) > 0) continue;
    const entry = table.get(key, seq, hash);
    if (entry !== undefined) return entry;
  }
  for (let i = 0; i < lastRun; i++) {
    const table = runs[i]!.tableFor(key);
    if (table === undefined || compareKeys(key, table.smallestKey) < 0) continue;
    const entry = table.get(key, seq, hash);
    if (entry !== undefined) return entry;
  }
  return lastRun < 0 ? undefined : runs[lastRun]!.tableFor(key)?.getExpected(key, seq);
};

/** Creates iterators over the memtables and tables that may hold visible entries in a range. */
const sourcesOf = (
  memtables: readonly Memtable[],
  version: Version,
  { lower, upper }: KeyRange,
  isHidden: (table: Table) => boolean,
): { readonly sources: readonly InternalIterator[]; readonly l0Count: number } => {
  const sources: InternalIterator[] = memtables.map((memtable) => new MemtableIterator(memtable.entries));
  const mayHold = ({ smallestKey, largestKey }: IterableTable): boolean =>
    compareKeys(largestKey, lower) >= 0 && (upper === undefined || compareKeys(smallestKey, upper) < 0);
  for (const table of version.tablesIn(0))
    if (mayHold(table) && !isHidden(table)) sources.push(new TableIterator([table]));
  const l0Count = sources.length - memtables.length;
  for (let level = 1; level < LEVELS; level++) {
    const tables = version.tablesIn(level);
    const first = firstEndingAtOrAfter(tables, lower);
    let end = upper === undefined ? tables.length : firstEndingAtOrAfter(tables, upper);
    if (end < tables.length && mayHold(tables[end]!)) end++;
    const shown = tables.slice(first, end).filter((table) => !isHidden(table));
    if (shown.length > 0) sources.push(new TableIterator(shown));
  }
  return { sources, l0Count };
};

/** Adapts `expiry.readNowMs`, which takes the caller's key, to stored keys. */
const readNowOf = (expiry: ExpirySource, hasMappedKeys: boolean): ((stored: Uint8Array) => number) => {
  const readNowMs = (key: Uint8Array): number => {
    try {
      return expiry.readNowMs(key);
    } catch (thrown) {
      throw callbackError('expiry.readNowMs', thrown);
    }
  };
  if (!hasMappedKeys) return readNowMs;
  return (stored) => {
    if (stored[0] !== 0xff) return readNowMs(stored);
    return readNowMs(keyCodecOf(keyspaceOf(stored, 0, stored.length)).toKey(stored, stored.length));
  };
};
