import type { Clock } from 'nori-io';
import { compareKeys, compareRange, copyBytes } from '../base/bytes.js';
import type { KeyRange } from '../base/key-range.js';
import type { VersionSet } from '../manifest/version-set.js';
import type { Memtable } from '../memtable/memtable.js';
import { MemtableIterator } from '../memtable/memtable-iterator.js';
import type { DeadSpans, Moment } from './dead-spans.js';

/** A few dead entries between live keys are normal, and cheaper to step over than to look up. */
const FREE_ENTRIES = 2;
/** A run is recorded in parts of this many entries, which grow with the run. */
const PART_ENTRIES_MIN = 16;
const PART_ENTRIES_MAX = 256;
/** The most memtable entries that are searched for a write that the cursor has missed. */
const SEARCHED_MAX = 4 * PART_ENTRIES_MAX;

/** The database's current state, and the cursor's view of it. */
export interface DeadRunContext {
  readonly spans: DeadSpans;
  readonly state: { readonly active: Memtable; readonly sealed: readonly Memtable[] };
  readonly versions: VersionSet;
  readonly seq: number;
  /** The cursor need not stop at the tombstones up to here. */
  readonly hiddenSeq: number;
  /** No range tombstone that the cursor sees is newer. */
  readonly rangeSeq: number;
  readonly generation: number;
  /** `DeadSpans.writes` when the cursor was opened. */
  readonly writes: number;
  /** Set if the cursor judges the expiry of every key by this clock. */
  readonly clock: Clock | undefined;
}

/**
 * The consecutive dead keys, deleted or expired, that a cursor is passing. The run records them in `DeadSpans`, and
 * tells the cursor where to seek when it enters a span that is known.
 *
 * The cursor calls `arrive` before it examines a key, and `pass` for each version that leaves the key dead. It drops
 * the run at a live key, at an entry above its sequence number, when `pass` refuses, and when it is positioned.
 */
export class DeadRun {
  readonly #context: DeadRunContext;
  readonly #bounds: KeyRange;
  readonly #direction: number;
  readonly #expiredToMs: number;
  #moment: Moment | undefined;
  #entries = 0;
  /** The bound from which the run has yet to be recorded, and the entries since. */
  #from: Uint8Array | undefined;
  #partEntries = 0;
  #partSeq = 0;
  #partTimeMs = 0;
  /** Set until all sources have followed a seek. A key before it has lost versions, so it must not be examined. */
  #target: Uint8Array | undefined;

  /** @param expiredToMs the cursor hides the entries that expire up to this time, whatever its clock says */
  constructor(context: DeadRunContext, bounds: KeyRange, direction: number, expiredToMs: number) {
    this.#context = context;
    this.#bounds = bounds;
    this.#direction = direction;
    this.#expiredToMs = expiredToMs;
  }

  get #reader(): Moment {
    const { hiddenSeq, generation, clock } = this.#context;
    return (this.#moment ??= { seq: hiddenSeq, timeMs: Math.max(this.#expiredToMs, clock?.now() ?? 0), generation });
  }

  /**
   * @param expiredAtMs 0 if the entry is deleted
   * @returns false if the entry has expired only by a time that may not apply to the run's other keys
   */
  pass(seq: number, expiredAtMs: number): boolean {
    this.#entries++;
    this.#partEntries++;
    if (seq > this.#partSeq) this.#partSeq = seq;
    if (expiredAtMs > this.#partTimeMs) this.#partTimeMs = expiredAtMs;
    return expiredAtMs === 0 || expiredAtMs <= this.#reader.timeMs;
  }

  /** Returns the bound to seek to, if the key is known to be dead: forward its first key, backward the last before it. */
  arrive(bytes: Uint8Array, start: number, length: number): Uint8Array | undefined {
    if (this.#entries < FREE_ENTRIES) return undefined;
    const target = this.#target;
    const isForward = this.#direction > 0;
    if (target && compareRange(bytes, start, length, target, 0, target.length, 0) < 0 === isForward) return target;
    this.#target = undefined;
    const bound = this.#context.spans.boundFrom(bytes, start, length, this.#direction, this.#reader);
    const dueEntries = Math.min(PART_ENTRIES_MAX, Math.max(PART_ENTRIES_MIN, this.#entries >>> 3));
    if (bound === undefined && this.#from !== undefined && this.#partEntries < dueEntries) return undefined;
    // Backward, the bound is the successor of the key.
    const here = new Uint8Array(isForward ? length : length + 1);
    copyBytes(bytes, start, length, here, 0);
    if (this.#from !== undefined) this.#record(isForward ? this.#from : here, isForward ? here : this.#from);
    this.#from = bound ?? here;
    this.#partEntries = this.#partSeq = this.#partTimeMs = 0;
    return bound && (this.#target = this.#clamped(bound));
  }

  #clamped(bound: Uint8Array): Uint8Array {
    const { lower, upper } = this.#bounds;
    if (this.#direction < 0) return compareKeys(bound, lower) < 0 ? lower : bound;
    return upper !== undefined && compareKeys(upper, bound) < 0 ? upper : bound;
  }

  #record(start: Uint8Array, end: Uint8Array): void {
    const { spans, versions, generation, writes, rangeSeq } = this.#context;
    // A newer version may have writes in tables that the cursor does not read.
    if (versions.current.generation !== generation || compareKeys(start, end) >= 0) return;
    if (spans.writes !== writes && this.#mayHaveMissedWrite(start, end)) return;
    // The cursor seeks past much of what a range tombstone hides, so that tombstone is not among the entries.
    spans.add({ start, end, seq: Math.max(this.#partSeq, rangeSeq), timeMs: this.#partTimeMs, generation });
  }

  /** A cursor misses the entries that are inserted behind its position in a memtable, or into a later memtable. */
  #mayHaveMissedWrite(start: Uint8Array, end: Uint8Array): boolean {
    const { state, seq } = this.#context;
    let left = SEARCHED_MAX;
    return [state.active, ...state.sealed].some(({ entries }) => {
      const source = new MemtableIterator(entries);
      for (source.seek(start, Number.MAX_SAFE_INTEGER); source.valid; source.next()) {
        if (compareRange(source.keyBytes, source.keyStart, source.keyLength, end, 0, end.length, 0) >= 0) break;
        if (source.seq > seq || left-- === 0) return true;
      }
      return false;
    });
  }
}
