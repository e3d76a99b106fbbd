// Notices deletions that hide much of what is in tables. Compactions give its space back, but know only of deletions that were flushed; and
// a memtable of little else than deletions may not fill for days. So it is flushed early, if that frees much more than it writes.
//
//   deletions applied ─ a moment later, all that came meanwhile together: how much do they hide? ─ much: flush ─ compaction
import { hashKey, KeyHash } from 'nori-sstable';
import { compareKeys } from '../base/bytes.js';
import { LEVELS } from '../base/limits.js';
import { reclaimableBytes } from '../compaction/range-garbage.js';
import type { BackgroundContext } from '../context/background.js';
import type { Memtable } from '../memtable/memtable.js';
import { MemtableIterator } from '../memtable/memtable-iterator.js';
import type { Table } from '../table/table.js';

/** Shortest time between two looks; and they take no more than this part of the time. */
const DELAY_MS = 200;
const TIME_SHARE = 1 / 50;
/** A flush has to free so many bytes for each that it writes, and such a part of a memtable's size. */
const FREED_PER_WRITTEN = 1 / 8;
const MEMTABLE_SHARE = 1 / 32;
/** Single deletions are worth a flush if they hide such a part of the entries around them: then a compaction finds them worth its work. */
const ENTRIES_SHARE = 1 / 4;

/** See the top of the file. */
export class DeleteFlushTrigger {
  readonly #background: BackgroundContext;
  readonly #active: () => Memtable;
  readonly #hash = new KeyHash();
  #requestFlush: (() => void) | undefined;
  #timer: { cancel(): void } | undefined;
  #delayMs = DELAY_MS;

  /** @param active the memtable that is written to */
  constructor(background: BackgroundContext, active: () => Memtable) {
    this.#background = background;
    this.#active = active;
  }

  /** Begins to look. @param found called when a flush is worth it */
  begin(requestFlush: () => void): void {
    if (!this.#background.options.autoCompact) return;
    this.#requestFlush = requestFlush;
    this.changed();
  }

  /** To be called when something was deleted, or a snapshot closed. */
  changed(): void {
    if (this.#requestFlush === undefined || this.#timer !== undefined) return;
    const { clock } = this.#background;
    const check = (): void => {
      this.#timer = undefined;
      const startedMs = clock.monotonic();
      const isDue = this.shouldFlush();
      this.#delayMs = Math.max(DELAY_MS, (clock.monotonic() - startedMs) / TIME_SHARE);
      if (isDue) this.#requestFlush?.();
    };
    this.#timer = clock.setTimer(this.#delayMs, check, { unref: true });
  }

  stop(): void {
    this.#requestFlush = undefined;
    this.#timer?.cancel();
  }

  /** True if the deletions of the active memtable hide so much that it should be flushed. */
  shouldFlush(): boolean {
    const memtable = this.#active();
    if (memtable.ranges.length === 0 && memtable.deleted.count === 0) return false;
    const { usedBytes } = memtable.entries;
    const bytesMin = Math.max(usedBytes * FREED_PER_WRITTEN, this.#background.options.memtableBytes * MEMTABLE_SHARE);
    return this.#hiddenByRanges(memtable) + this.#hiddenByKeys(memtable) >= bytesMin;
  }

  /** What compactions would free but for the ranges not being flushed yet. */
  #hiddenByRanges(memtable: Memtable): number {
    const { versions, snapshots, ranges, options } = this.#background;
    if (memtable.ranges.length === 0) return 0;
    const version = versions.current;
    const sequences = snapshots.sequences();
    const touched = new Set<Table>();
    for (const { start, end } of memtable.ranges) {
      for (let level = 0; level < LEVELS; level++) {
        for (const table of version.overlappingRange(level, start, end)) touched.add(table);
      }
    }
    const flushed = versions.rangeSet(sequences);
    let bytes = 0;
    for (const table of touched) {
      const all = reclaimableBytes(ranges.set, sequences, table);
      if (all > 0) bytes += Math.max(0, all - reclaimableBytes(flushed, sequences, table));
    }
    // What was deleted before it came into tables takes space in the own log.
    return options.wal && isCovered(memtable) ? bytes + memtable.entries.usedBytes : bytes;
  }

  /** An estimate by a sample: the filters of the tables tell which of the deleted keys they have. */
  #hiddenByKeys({ deleted }: Memtable): number {
    const { versions, snapshots } = this.#background;
    const { keys, count } = deleted;
    // Compactions leave alone what an open snapshot may see.
    if (keys.length === 0 || snapshots.size > 0) return 0;
    const version = versions.current;
    let bytes = 0;
    let entries = 0;
    let smallest = keys[0]!;
    let largest = smallest;
    for (const key of keys) {
      if (compareKeys(key, smallest) < 0) smallest = key;
      if (compareKeys(key, largest) > 0) largest = key;
      hashKey(key, this.#hash);
      for (let level = 0; level < LEVELS; level++) {
        for (const table of version.overlapping(level, key, key)) {
          if (!table.mayContain(this.#hash)) continue;
          entries++;
          bytes += table.meta.fileBytes / table.meta.entries;
        }
      }
    }
    let around = 0;
    for (let level = 0; level < LEVELS; level++) {
      for (const { meta } of version.overlapping(level, smallest, largest)) around += meta.entries;
    }
    const scale = count / keys.length;
    return entries * scale >= ENTRIES_SHARE * around ? bytes * scale : 0;
  }
}

/** True if one of a memtable's ranges covers all of its entries. */
const isCovered = ({ entries, ranges }: Memtable): boolean => {
  const source = new MemtableIterator(entries);
  const keyOf = (): Uint8Array => source.keyBytes.slice(source.keyStart, source.keyStart + source.keyLength);
  source.first();
  if (!source.valid) return false;
  const first = keyOf();
  source.last();
  const last = keyOf();
  return ranges.some(
    ({ start, end }) => compareKeys(start, first) <= 0 && (end.length === 0 || compareKeys(last, end) < 0),
  );
};
