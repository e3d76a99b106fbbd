import type { Clock } from 'nori-io';
import {
  type BlockSource,
  hashKey,
  KeyHash,
  READ_DEFERRED,
  type TableCursorOptions,
  type TableEntry,
} from 'nori-sstable';
import { compareKeys, copyOf } from '../base/bytes.js';
import { dispensableFor, type IsDispensable } from '../base/coverage.js';
import { callbackError, type LsmError, toLsmError } from '../base/errors.js';
import type { InternalIterator } from '../base/internal-iterator.js';
import { type KeyCodec, keyCodecOf, keyspaceOf } from '../base/key-codec.js';
import type { KeyRange } from '../base/key-range.js';
import { KIND_PUT } from '../base/limits.js';
import type { ExpirySource } from '../base/options.js';
import type { FragmentedRangeTombstones } from '../base/range-tombstones.js';
import {
  type CursorOptions,
  type LastWrite,
  type MergedCursorOptions,
  NOT_CACHED,
  type Snapshot,
} from '../base/read-types.js';
import type { Version } from '../manifest/version.js';
import type { VersionSet } from '../manifest/version-set.js';
import type { Memtable } from '../memtable/memtable.js';
import { MemtableIterator } from '../memtable/memtable-iterator.js';
import type { SortedRun } from '../table/sorted-run.js';
import type { Table } from '../table/table.js';
import { firstEndingAtOrAfter, type IterableTable, TableIterator } from '../table/table-iterator.js';
import type { Condition, PrefetchedVersion } from '../write/conditions.js';
import { BlockLoader, cacheOnly, LookupLoader, type LookupSource } from './block-loader.js';
import { CursorPin, DbCursor } from './db-cursor.js';
import type { DeadRunContext } from './dead-run.js';
import type { DeadSpans } from './dead-spans.js';
import type { DiskReads } from './disk-reads.js';
import type { LiveRangeTombstones } from './live-range-tombstones.js';
import type { KeyDirectories } from './merged/directory-chooser.js';
import { KeptValues } from './merged/kept-values.js';
import { DbMergedCursor } from './merged/merged-cursor.js';
import type { PrefixRange } from './merged/prefix-range.js';
import { MergingIterator } from './merging-iterator.js';
import type { PinList } from './pins.js';
import { SkipCounter, type SkipListener } from './skip-counter.js';
import type { SnapshotList } from './snapshots.js';

/** Limit of a cursor's read-ahead. A value keeps the buffer that it was read into in memory. */
const READ_AHEAD_BYTES_MAX = 64 * 1024;

/** The result of a point read. */
export type VisibleEntry = Pick<TableEntry, 'value' | 'expiresAtMs' | 'seq'>;

/** The in-memory state that reads start from. The engine updates it; the reader only reads it. */
export interface ReadState {
  active: Memtable;
  /** Sealed memtables, newest first. The array is replaced, never mutated. */
  sealed: readonly Memtable[];
  /** Last visible sequence number. The active memtable may hold newer entries: see `Engine.insertAhead`. */
  lastSeq: number;
}

/** What a cursor reads, and how. Its pin must release the version and the memtables. */
interface CapturedState {
  readonly version: Version;
  readonly memtables: readonly Memtable[];
  readonly seq: number;
  readonly loader: BlockLoader | undefined;
  readonly how: TableCursorOptions & { readonly source: BlockSource; readonly fillCache: boolean };
}

export interface ReaderDependencies {
  readonly state: Readonly<ReadState>;
  readonly versions: VersionSet;
  readonly ranges: LiveRangeTombstones;
  readonly pins: PinList;
  readonly snapshots: SnapshotList;
  readonly expiry: ExpirySource;
  readonly expiresByClock: boolean;
  readonly dead: DeadSpans;
  readonly clock: Clock;
  readonly disk: DiskReads;
  readonly skips: SkipListener;
  readonly directories: KeyDirectories;
  /** Called when a cursor closes, with the L0 table seeks that it would have saved if L0 were one run. */
  readonly onL0Seeks: (count: number) => void;
  /** Called before a read of `version` fails. */
  readonly onFailure: (error: LsmError, version: Version) => void;
}

/**
 * The read path: point reads, cursors and snapshots, over stored keys.
 *
 * A point read returns the newest entry at or below its sequence number. It stops at the first entry that it finds in:
 *
 * 1. The active memtable, then the sealed memtables, newest first.
 * 2. The sorted runs of L0, newest first, then the deeper levels: in each, the table whose range contains the key.
 *
 * The key is absent if that entry is a tombstone, is covered by a newer range tombstone, or has expired.
 *
 * A cursor merges the same sources (`MergingIterator`) and applies the same rules (`DbCursor`). `DbMergedCursor` does
 * so for several prefixes at once, and reads scan indexes instead of tables where it can. Both seek past the dead keys
 * that an earlier cursor has stepped over (`DeadSpans`).
 *
 * Invariants:
 * - For any key, a source that is searched earlier holds newer entries than one that is searched later.
 * - No flush or compaction can be installed during a synchronous point read. That is the only reason why it needs no
 *   reference to the version or the memtables.
 * - A read that yields to the event loop must pin what it uses. A point read that waits for the disk is past the
 *   memtables. It retains the version, and keeps the range tombstones and the expiry time of its start. A cursor
 *   retains the version and the memtables, and keeps its range tombstones. `getMany` opens a snapshot.
 * - The `Pin` of a cursor or snapshot also keeps `Engine.apply` from overwriting visible memtable entries in place.
 */
export class Reader {
  readonly #state: Readonly<ReadState>;
  readonly #versions: VersionSet;
  readonly #ranges: LiveRangeTombstones;
  readonly #pins: PinList;
  readonly #snapshots: SnapshotList;
  readonly #readNowMs: (key: Uint8Array) => number;
  readonly #expiresByClock: boolean;
  readonly #dead: DeadSpans;
  readonly #onL0Seeks: (count: number) => void;
  readonly #onFailure: ReaderDependencies['onFailure'];
  readonly #clock: Clock;
  readonly #disk: DiskReads;
  readonly #cacheOnly: LookupSource;
  readonly #skips: SkipListener;
  readonly #directories: KeyDirectories;
  /** Point reads that wait for the disk. */
  #waiting = 0;
  /** Callers of `settled`. */
  readonly #onSettled: (() => void)[] = [];

  constructor({
    state,
    versions,
    ranges,
    pins,
    snapshots,
    expiry,
    expiresByClock,
    dead,
    clock,
    disk,
    skips,
    directories,
    onL0Seeks,
    onFailure,
  }: ReaderDependencies) {
    this.#state = state;
    this.#versions = versions;
    this.#ranges = ranges;
    this.#pins = pins;
    this.#snapshots = snapshots;
    this.#readNowMs = readNowOf(expiry, versions.manifest.state.mappedKeys);
    this.#expiresByClock = expiresByClock;
    this.#dead = dead;
    this.#onL0Seeks = onL0Seeks;
    this.#onFailure = onFailure;
    this.#clock = clock;
    this.#disk = disk;
    this.#cacheOnly = cacheOnly(disk.acceptsViews);
    this.#skips = skips;
    this.#directories = directories;
  }

  /** See `Lsm.readsAreAsync`. */
  get isAsync(): boolean {
    return this.#disk.isAsync;
  }

  /** See `Lsm.diskIsSlow`. */
  get isSlow(): boolean {
    return this.#disk.isSlow;
  }

  /** Returns the entry of `key` that is visible at `seq`. A disk read blocks. */
  get(key: Uint8Array, seq = this.#state.lastSeq): VisibleEntry | undefined {
    return this.#lookUp(key, seq, this.#disk) as VisibleEntry | undefined;
  }

  #lookUp(key: Uint8Array, seq: number, source: LookupSource): VisibleEntry | undefined | typeof READ_DEFERRED {
    let { entries } = this.#state.active;
    let entry = entries.find(key, seq);
    for (let i = 0; entry === 0 && i < this.#state.sealed.length; i++) {
      entries = this.#state.sealed[i]!.entries;
      entry = entries.find(key, seq);
    }
    if (entry === 0) {
      const found = this.#find(this.#versions.current, this.#ranges.set, key, seq, source);
      return typeof found === 'object' && this.isExpired(key, found.expiresAtMs) ? undefined : found;
    }
    if (entries.kindOf(entry) !== KIND_PUT) return undefined;
    const ranges = this.#ranges.set;
    if (ranges.newestSeq !== 0 && ranges.hides(key, entries.seqOf(entry), seq)) return undefined;
    const expiresAtMs = entries.expiresAtOf(entry);
    if (this.isExpired(key, expiresAtMs)) return undefined;
    return { value: entries.copyValue(entry), expiresAtMs, seq: entries.seqOf(entry) };
  }

  /** As {@link Reader.get}, but returns a promise if its disk read is deferred. */
  read(key: Uint8Array, seq = this.#state.lastSeq): VisibleEntry | undefined | Promise<VisibleEntry | undefined> {
    if (!this.#disk.isAsync) return this.get(key, seq);
    const loader = new LookupLoader(this.#disk);
    const found = this.#lookUp(key, seq, loader);
    // Callers use `instanceof Promise`, which a native promise fails if a library has replaced the global class.
    return found === READ_DEFERRED ? Promise.resolve(this.#finishRead(copyOf(key), seq, loader)) : found;
  }

  /** As {@link Reader.get}, but never reads from disk. */
  getCached(key: Uint8Array, seq = this.#state.lastSeq): VisibleEntry | undefined | typeof NOT_CACHED {
    const found = this.#lookUp(key, seq, this.#cacheOnly);
    return found === READ_DEFERRED ? NOT_CACHED : found;
  }

  get lastSeq(): number {
    return this.#state.lastSeq;
  }

  /** See `Lsm.getCachedLastWrite`. */
  getCachedLastWrite(key: Uint8Array): LastWrite | undefined | typeof NOT_CACHED {
    const { active, sealed, lastSeq } = this.#state;
    const ranges = this.#ranges.set;
    const deletedSeq = ranges.isEmpty ? 0 : ranges.newestIn(ranges.intervalOf(key, 0, key.length), lastSeq);
    let found: (LastWrite & { readonly kind: number }) | undefined | typeof READ_DEFERRED;
    for (let i = -1; found === undefined && i < sealed.length; i++) {
      const { entries } = i < 0 ? active : sealed[i]!;
      const at = entries.find(key, lastSeq);
      if (at !== 0) found = { kind: entries.kindOf(at), seq: entries.seqOf(at), expiresAtMs: entries.expiresAtOf(at) };
    }
    try {
      found ??= findInTables(this.#versions.current, key, lastSeq, deletedSeq, this.#cacheOnly);
    } catch (error) {
      throw this.#failure(error, this.#versions.current);
    }
    if (found === READ_DEFERRED) return NOT_CACHED;
    if (deletedSeq > (found?.seq ?? 0)) return { seq: deletedSeq, expiresAtMs: 0 };
    return found && { seq: found.seq, expiresAtMs: found.kind === KIND_PUT ? found.expiresAtMs : 0 };
  }

  /** Resolves when no point read waits for the disk. */
  async settled(): Promise<void> {
    if (this.#waiting > 0) await new Promise<void>((resolve) => this.#onSettled.push(resolve));
  }

  /**
   * Looks up the version of a condition's key ahead of its evaluation. Returns a promise if that has to wait for the
   * disk. It never fails: `versionOf` then reads again, and reports the error.
   */
  prefetchVersion(condition: Condition): Promise<void> | undefined {
    const tables = this.#versions.current;
    const { sealed } = this.#state;
    const keep = (found: VisibleEntry | undefined): void => {
      condition.prefetched = { tables, sealed, version: found?.seq ?? 0, expiresAtMs: found?.expiresAtMs ?? 0 };
    };
    try {
      const found = this.read(condition.key);
      if (found instanceof Promise) return found.then(keep, () => {});
      keep(found);
    } catch {}
    return undefined;
  }

  /** The current version of `key`; 0 if it is absent. */
  versionOf(key: Uint8Array, prefetched?: PrefetchedVersion): number {
    const { active, sealed, lastSeq } = this.#state;
    // With the same tables and sealed memtables, any later write of the key is in the active memtable.
    const isCurrent =
      prefetched?.tables === this.#versions.current &&
      prefetched.sealed === sealed &&
      active.entries.find(key, lastSeq) === 0;
    if (!isCurrent) return this.get(key)?.seq ?? 0;
    const { version, expiresAtMs } = prefetched;
    const ranges = this.#ranges.set;
    const isDeleted = ranges.newestSeq !== 0 && ranges.hides(key, version, lastSeq);
    return isDeleted || this.isExpired(key, expiresAtMs) ? 0 : version;
  }

  /** Whether an entry of `key` with this expiry has expired. */
  isExpired(key: Uint8Array, expiresAtMs: number): boolean {
    return expiresAtMs !== 0 && expiresAtMs <= this.#readNowMs(key);
  }

  /** Opens a cursor over a range of stored keys. It returns them decoded by `keys`. */
  cursor(options: CursorOptions, range: KeyRange, keys: KeyCodec): DbCursor {
    const { version, memtables, seq, loader, how } = this.#capture(options);
    const ranges = this.#ranges.set;
    const isDeleted = ranges.isEmpty ? undefined : (table: Table): boolean => ranges.hidesAllOf(table.meta, seq);
    const isHidden = options.expiringTablesOnly
      ? (table: Table): boolean => table.meta.expiring === 0 || isDeleted?.(table) === true
      : isDeleted;
    // The pin refers to the sources. They must not refer to the cursor, or a leaked one would never be collected.
    const bounds = { ...range };
    const isDispensable = options.skipDamage ? (): boolean => true : dispensableFor(ranges, seq, bounds);
    const { sources, l0Count } = sourcesOf(memtables, version, range, { isHidden, isDispensable }, how);
    const merge = new MergingIterator(sources);
    const counted = { release: () => void (l0Count > 1 && this.#onL0Seeks((l0Count - 1) * merge.lookups)) };
    const pin = new CursorPin(this.#pins, seq, [version, ...memtables, counted]);
    const failed = (error: unknown): Error => this.#failure(error, version);
    const cursor = new DbCursor(merge, range, options.reverse ?? false, seq, {
      keys,
      bounds,
      ranges: ranges.isEmpty ? undefined : ranges,
      readNowMs: options.showExpired ? undefined : this.#readNowMs,
      skips: new SkipCounter(this.#skips, options.showExpired ? this.#clock : undefined),
      dead: options.expiringTablesOnly || options.skipDamage ? undefined : this.#deadContext(options, seq),
      failed,
      pin,
      stepsMax: options.stepsMax,
      loader,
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

  /** Opens an unpositioned cursor that merges `ranges`. */
  mergedCursor(options: MergedCursorOptions, ranges: readonly PrefixRange[], keys: KeyCodec): DbMergedCursor {
    const { version, memtables, seq, loader, how } = this.#capture(options);
    const l0Seeks = { count: 0 };
    const counted = { release: () => void (l0Seeks.count > 0 && this.#onL0Seeks(l0Seeks.count)) };
    const pin = new CursorPin(this.#pins, seq, [version, ...memtables, counted]);
    const cursor = new DbMergedCursor({
      direction: options.reverse ? -1 : 1,
      seq,
      tombstones: this.#ranges.set,
      how,
      ranges,
      memtables,
      version,
      directories: this.#directories,
      l0Seeks,
      keys,
      showDeletedAfter: options.showDeletedAfter,
      values: new KeptValues(this.#disk, loader !== undefined, how.fillCache),
      readNowMs: options.showExpired ? undefined : this.#readNowMs,
      skips: new SkipCounter(this.#skips, options.showExpired ? this.#clock : undefined),
      dead: this.#deadContext(options, seq),
      expiredToMs: options.expiredToMs?.slice(),
      failed: (error) => this.#failure(error, version),
      pin,
      stepsMax: options.stepsMax,
      loader,
    });
    this.#pins.add(pin, cursor);
    return cursor;
  }

  #deadContext({ showDeletedAfter, showExpired }: MergedCursorOptions, seq: number): DeadRunContext {
    return {
      spans: this.#dead,
      state: this.#state,
      versions: this.#versions,
      seq,
      hiddenSeq: Math.min(seq, showDeletedAfter ?? seq),
      rangeSeq: Math.min(seq, this.#ranges.set.newestSeq),
      generation: this.#versions.current.generation,
      writes: this.#dead.writes,
      clock: this.#expiresByClock && !showExpired ? this.#clock : undefined,
    };
  }

  #capture(options: MergedCursorOptions): CapturedState {
    const version = this.#versions.current;
    const memtables = [this.#state.active, ...this.#state.sealed].filter((memtable) => !memtable.isEmpty);
    const seq = this.seqOf(options.snapshot) ?? this.#state.lastSeq;
    version.retain();
    for (const memtable of memtables) memtable.retain();
    const loader = options.asyncReads ? new BlockLoader(this.#disk) : undefined;
    const how = {
      source: loader ?? this.#disk,
      fillCache: options.fillCache ?? true,
      readAheadBytes: 0,
      adaptiveReadAheadBytesMax: READ_AHEAD_BYTES_MAX,
    };
    return { version, memtables, seq, loader, how };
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

  /** The entry of `key` in the tables, if it is a put that no range tombstone hides at `seq`. */
  #find(
    version: Version,
    ranges: FragmentedRangeTombstones,
    key: Uint8Array,
    seq: number,
    source: LookupSource,
  ): TableEntry | undefined | typeof READ_DEFERRED {
    const deletedSeq = ranges.isEmpty ? 0 : ranges.newestIn(ranges.intervalOf(key, 0, key.length), seq);
    try {
      const entry = findInTables(version, key, seq, deletedSeq, source);
      return typeof entry !== 'object' || (entry.kind === KIND_PUT && entry.seq >= deletedSeq) ? entry : undefined;
    } catch (error) {
      throw this.#failure(error, version);
    }
  }

  #failure(thrown: unknown, version: Version): LsmError {
    const error = toLsmError(thrown, 'Cannot read');
    this.#onFailure(error, version);
    return error;
  }

  /** Completes a point read that `loader` has just deferred. */
  async #finishRead(key: Uint8Array, seq: number, loader: LookupLoader): Promise<VisibleEntry | undefined> {
    // With a later time, an entry that is overwritten during the wait and then expires would be reported as absent,
    // although the key never was.
    const nowMs = this.#readNowMs(key);
    const ranges = this.#ranges.set;
    const version = this.#versions.current;
    version.retain();
    this.#waiting++;
    try {
      for (;;) {
        await loader.pending;
        const found = this.#find(version, ranges, key, seq, loader);
        if (found === READ_DEFERRED) continue;
        return found !== undefined && found.expiresAtMs !== 0 && found.expiresAtMs <= nowMs ? undefined : found;
      }
    } finally {
      loader.clear();
      version.release();
      if (--this.#waiting === 0) for (const resolve of this.#onSettled.splice(0)) resolve();
    }
  }
}

const hash = new KeyHash();

/**
 * The newest version of `key` at or below `seq` in the tables, tombstones included. Bloom filters skip most tables. The
 * deepest level probably has the key, so it is searched before its filter if that needs no disk read.
 * @param deletedSeq the newest range tombstone on the key, or 0. Older tables are skipped, along with their damage.
 * @throws SSTableError, IoError
 */
const findInTables = (
  version: Version,
  key: Uint8Array,
  seq: number,
  deletedSeq: number,
  source: LookupSource,
): TableEntry | undefined | typeof READ_DEFERRED => {
  const { l0Runs, runs } = version;
  const lastRun = runs.length - 1;
  if (l0Runs.length > 0 || lastRun > 0) hashKey(key, hash);
  for (let i = 0; i < l0Runs.length; i++) {
    const table = l0Runs[i]!.tableFor(key);
    if (table === undefined || table.largestSeq < deletedSeq || compareKeys(key, table.smallestKey) < 0) continue;
    const entry = table.get(key, seq, hash, source);
    if (entry !== undefined) return entry;
  }
  for (let i = 0; i < lastRun; i++) {
    const table = runs[i]!.tableFor(key);
    if (table === undefined || table.largestSeq < deletedSeq || compareKeys(key, table.smallestKey) < 0) continue;
    const entry = table.get(key, seq, hash, source);
    if (entry !== undefined) return entry;
  }
  const table = lastRun < 0 ? undefined : runs[lastRun]!.tableFor(key);
  if (table === undefined || table.largestSeq < deletedSeq) return undefined;
  try {
    return table.getExpected(key, seq, source);
  } catch (error) {
    // To save a comparison, the table was searched even if it starts after the key.
    if (compareKeys(key, table.smallestKey) < 0) return undefined;
    throw error;
  }
};

/** Creates iterators over the memtables and tables that may hold visible entries in a range. */
const sourcesOf = (
  memtables: readonly Memtable[],
  version: Version,
  { lower, upper }: KeyRange,
  { isHidden, isDispensable }: { isHidden: ((table: Table) => boolean) | undefined; isDispensable: IsDispensable },
  how: TableCursorOptions,
): { readonly sources: readonly InternalIterator[]; readonly l0Count: number } => {
  const sources: InternalIterator[] = memtables.map((memtable) => new MemtableIterator(memtable.entries));
  const mayHold = ({ smallestKey, largestKey }: IterableTable): boolean =>
    compareKeys(largestKey, lower) >= 0 && (upper === undefined || compareKeys(smallestKey, upper) < 0);
  const addRun = ({ tables }: SortedRun): void => {
    const first = firstEndingAtOrAfter(tables, lower);
    let end = upper === undefined ? tables.length : firstEndingAtOrAfter(tables, upper);
    if (end < tables.length && mayHold(tables[end]!)) end++;
    const inRange = end - first === tables.length ? tables : tables.slice(first, end);
    const shown = isHidden === undefined ? inRange : inRange.filter((table) => !isHidden(table));
    if (shown.length > 0) sources.push(new TableIterator(shown, how, isDispensable));
  };
  version.l0Runs.forEach(addRun);
  const l0Count = sources.length - memtables.length;
  version.runs.forEach(addRun);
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
