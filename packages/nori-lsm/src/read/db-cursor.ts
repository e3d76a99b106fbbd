import { isTaken } from 'nori-io';
import type { Bytes } from '../base/bytes.js';
import { compareKeys, compareRange, copyBytes, keyAfter } from '../base/bytes.js';
import type { InternalIterator } from '../base/internal-iterator.js';
import type { KeyCodec } from '../base/key-codec.js';
import { boundOf, type KeyRange } from '../base/key-range.js';
import { KIND_PUT } from '../base/limits.js';
import { type FragmentedRangeTombstones, RangeTombstoneCursor } from '../base/range-tombstones.js';
import type { Cursor } from '../base/read-types.js';
import type { BlockLoader } from './block-loader.js';
import { DeadRun, type DeadRunContext } from './dead-run.js';
import type { MergingIterator } from './merging-iterator.js';
import { Pin, type PinList } from './pins.js';
import type { SkipCounter } from './skip-counter.js';

const NO_BYTES = new Uint8Array(0);
const NEWEST = Number.MAX_SAFE_INTEGER;
/** After this many consecutive entries covered by a range tombstone, seek past the range. */
export const SKIP_AFTER = 16;

/** What a cursor needs from the reader. */
export interface CursorContext {
  /** Converts between stored keys and the caller's keys. */
  readonly keys: KeyCodec;
  /** A copy of the range, which the cursor keeps equal to its effective bounds. Damage outside them is skipped. */
  readonly bounds: { lower: Uint8Array; upper: Uint8Array | undefined };
  /** Undefined if there are no range tombstones. */
  readonly ranges: FragmentedRangeTombstones | undefined;
  /** Returns the time against which a key's expiry is checked. Undefined: expired entries are returned. */
  readonly readNowMs: ((key: Uint8Array) => number) | undefined;
  readonly skips: SkipCounter;
  /** Undefined if the cursor does not see every entry of its range. */
  readonly dead: DeadRunContext | undefined;
  /** Converts a read failure to an `LsmError`. */
  readonly failed: (error: unknown) => Error;
  /** Keeps the merge's sources alive. Closing it closes the cursor. */
  readonly pin: Pin;
  /** See `CursorOptions`. */
  readonly stepsMax?: number | undefined;
  /** The source of the merge's reads, if the cursor has `asyncReads`. */
  readonly loader: BlockLoader | undefined;
}

/** Keeps the version and memtables of a cursor from being released. */
export class CursorPin extends Pin {
  readonly kind = 'cursor';
  readonly #held: readonly { release(): void }[];

  /** @param held already retained; released when the pin is closed */
  constructor(list: PinList, seq: number, held: readonly { release(): void }[]) {
    super(list, seq);
    this.#held = held;
  }

  protected releaseResources(): void {
    for (const each of this.#held) each.release();
  }
}

/**
 * The public {@link Cursor}, like LevelDB's DBIter. It turns the merged internal entries into one entry per key: the
 * newest visible version, unless that is deleted or expired. It is unpositioned until its first move.
 *
 * - Moving forward, the merging iterator is positioned on the current entry.
 * - Moving backward, the versions of a key arrive oldest first. The iterator has passed all of them by the time the
 *   newest is known, so the entry is saved.
 * - A change of direction seeks to the current key again.
 * - A move is suspended when it has examined `stepsMax` entries, or when the merge is deferred by a disk read.
 *   `resume` continues it.
 */
export class DbCursor implements Cursor {
  readonly #merge: MergingIterator;
  readonly #range: KeyRange;
  readonly #reverse: boolean;
  readonly #seq: number;
  readonly #context: CursorContext;
  readonly #pin: Pin;
  readonly #rangeCursor: RangeTombstoneCursor | undefined;
  /** The effective bounds. `seek` can narrow the one in the cursor's direction until the next positioning. */
  readonly #bounds: CursorContext['bounds'];
  /** Buffer for the `end` argument of the last seek. */
  #end: Uint8Array = NO_BYTES;
  #valid = false;
  /** True while the iterator moves forward and is positioned on the current entry. */
  #isForward = true;
  /** The saved key: that of the current entry, or the one whose older versions are being skipped. */
  #key: Uint8Array = NO_BYTES;
  #keyLength = 0;
  #value: Uint8Array | undefined;
  #expiresAtMs = 0;
  /** Consecutive entries covered by a range tombstone. */
  #hidden = 0;
  /** Entries have been counted since the last one that was returned. */
  #hasSkipped = false;
  #dead: DeadRun | undefined;
  #version = 0;
  #keyCopy: Uint8Array | undefined;
  /** Entries that this move may still examine. Negative: unlimited. */
  #stepsLeft = -1;
  #isSuspended = false;
  /**
   * State of a suspended move: whether the iterator may still be on the saved key, and whether its last version was
   * live.
   */
  #isAtKey = false;
  #isAtLive = false;
  /** Moving backward: the last hidden key whose versions this move has all seen. Length -1: none. */
  #passed: Uint8Array = NO_BYTES;
  #passedLength = -1;

  constructor(merge: MergingIterator, range: KeyRange, reverse: boolean, seq: number, context: CursorContext) {
    this.#merge = merge;
    this.#range = range;
    this.#bounds = context.bounds;
    this.#reverse = reverse;
    this.#seq = seq;
    this.#context = context;
    this.#rangeCursor = context.ranges && new RangeTombstoneCursor(context.ranges);
    this.#pin = context.pin;
  }

  get valid(): boolean {
    return this.#valid && this.#pin.isOpen;
  }

  /** False once the cursor or its database is closed. */
  get isOpen(): boolean {
    return this.#pin.isOpen;
  }

  get isUnderWay(): boolean {
    return this.#isSuspended && this.#pin.isOpen;
  }

  get pendingRead(): Promise<void> | undefined {
    return this.#merge.isDeferred && this.isUnderWay ? this.#context.loader!.pending : undefined;
  }

  resume(): void {
    if (!this.isUnderWay || this.pendingRead !== undefined) return;
    this.#run(this.#isForward ? this.#resumeForward : this.#resumeBackward);
  }

  get passedKey(): Uint8Array | undefined {
    if (!this.isUnderWay) return undefined;
    const { keys } = this.#context;
    // Moving forward, the first visible version of a key decides. Moving backward, the last one does.
    if (this.#isForward) return this.#isAtKey ? keys.toKey(this.#key, this.#keyLength) : undefined;
    return this.#passedLength < 0 ? undefined : keys.toKey(this.#passed, this.#passedLength);
  }

  get key(): Uint8Array {
    const copy = this.#keyCopy;
    // The caller may have transferred it.
    if (copy !== undefined && copy.length > 0) return copy;
    return (this.#keyCopy = this.#context.keys.toKey(this.#key, this.#keyLength));
  }

  get value(): Uint8Array {
    const known = this.#value;
    if (known !== undefined && (known.length > 0 || !isTaken(known))) return known;
    if (!this.valid) return new Uint8Array(0);
    if (!this.#isForward) this.#returnToEntry();
    return (this.#value = this.#merge.top.value());
  }

  get expiresAtMs(): number {
    return this.#expiresAtMs;
  }

  get version(): number {
    return this.#version;
  }

  next(): void {
    if (this.valid) this.#run(this.#reverse ? this.#stepBackward : this.#stepForward);
  }

  previous(): void {
    if (this.valid) this.#run(this.#reverse ? this.#stepForward : this.#stepBackward);
  }

  first(): void {
    if (!this.#pin.isOpen) return;
    this.#endAt(undefined);
    this.#run(this.#reverse ? this.#toUpperEnd : this.#toLowerEnd);
  }

  last(): void {
    if (!this.#pin.isOpen) return;
    this.#endAt(undefined);
    this.#run(this.#reverse ? this.#toLowerEnd : this.#toUpperEnd);
  }

  seek(key: Bytes, end?: Bytes): void {
    if (!this.#pin.isOpen) return;
    const { keys } = this.#context;
    const stored = keys.toBound(boundOf(key));
    this.#endAt(end === undefined ? undefined : keys.toBound(boundOf(end)));
    const { lower, upper } = this.#range;
    if (this.#reverse) {
      const isOutside = upper !== undefined && compareKeys(stored, upper) >= 0;
      this.#run(isOutside ? this.#toUpperEnd : this.#toAtOrBefore, stored);
    } else this.#run(compareKeys(stored, lower) <= 0 ? this.#toLowerEnd : this.#toAtOrAfter, stored);
  }

  #endAt(end: Uint8Array | undefined): void {
    const { lower, upper } = this.#range;
    // A new positioning abandons a deferred move.
    if (this.#merge.isDeferred) this.#context.loader!.clear();
    this.#dead = undefined;
    if (this.#reverse) this.#bounds.lower = end === undefined || compareKeys(end, lower) < 0 ? lower : keyAfter(end);
    else
      this.#bounds.upper =
        end === undefined || (upper !== undefined && compareKeys(upper, end) < 0) ? upper : this.#copyEnd(end);
  }

  /** Copies `end` into a buffer that the next seek reuses. */
  #copyEnd(end: Uint8Array): Uint8Array {
    if (this.#end.length !== end.length) this.#end = new Uint8Array(end.length);
    copyBytes(end, 0, end.length, this.#end, 0);
    return this.#end;
  }

  close(): void {
    this.#pin.close();
    this.#valid = false;
  }

  #run(move: (key: Uint8Array) => void, key: Uint8Array = NO_BYTES): void {
    this.#keyCopy = undefined;
    this.#valid = false;
    this.#isSuspended = false;
    this.#stepsLeft = this.#context.stepsMax ?? -1;
    try {
      move.call(this, key);
    } catch (error) {
      // A later move must not be given the error of this one.
      this.#context.loader?.clear();
      throw this.#context.failed(error);
    }
  }

  #toLowerEnd(): void {
    const { lower } = this.#range;
    if (lower.length === 0) this.#merge.first();
    else this.#merge.seek(lower, NEWEST, this.#bounds.upper);
    this.#findNextVisible('current-entry');
  }

  #toUpperEnd(): void {
    const { upper } = this.#range;
    if (upper === undefined) this.#merge.last();
    else this.#merge.seekBefore(upper);
    this.#findPreviousVisible();
  }

  #toAtOrAfter(key: Uint8Array): void {
    this.#merge.seek(key, NEWEST, this.#bounds.upper);
    this.#findNextVisible('current-entry');
  }

  #toAtOrBefore(key: Uint8Array): void {
    this.#merge.seekBefore(keyAfter(key));
    this.#findPreviousVisible();
  }

  /** Repositions the iterator on the current entry, which it passed while moving backward. Its reads block. */
  #returnToEntry(): void {
    const { loader } = this.#context;
    if (loader !== undefined) loader.mustBlock = true;
    try {
      this.#merge.seek(this.#key.subarray(0, this.#keyLength), this.#version, this.#bounds.upper);
    } catch (error) {
      this.#valid = false;
      throw this.#context.failed(error);
    } finally {
      if (loader !== undefined) loader.mustBlock = false;
    }
    this.#isForward = true;
  }

  #stepForward(): void {
    if (this.#isForward) {
      this.#merge.advance();
      this.#findNextVisible('after-saved-key');
    } else {
      // No entry has sequence number 0, so this seeks past every version of the key.
      this.#merge.seek(this.#key.subarray(0, this.#keyLength), 0, this.#bounds.upper);
      this.#findNextVisible('current-entry');
    }
  }

  #stepBackward(): void {
    if (this.#isForward) this.#merge.seekBefore(this.#key.slice(0, this.#keyLength));
    this.#findPreviousVisible();
  }

  #resumeMerge(): void {
    if (!this.#merge.isDeferred) return;
    this.#merge.resume();
    if (!this.#merge.isDeferred) this.#context.loader!.clear();
  }

  #resumeForward(): void {
    this.#resumeMerge();
    this.#findNextVisible(this.#isAtKey ? 'after-saved-key' : 'current-entry');
  }

  #resumeBackward(): void {
    this.#resumeMerge();
    this.#continueBackward(this.#isAtKey, this.#isAtLive);
  }

  #suspend(isAtKey: boolean, isAtLive = false): void {
    this.#isSuspended = true;
    this.#isAtKey = isAtKey;
    this.#isAtLive = isAtLive;
  }

  /** Moves forward to the next visible entry. `after-saved-key` first passes that key's remaining versions. */
  #findNextVisible(from: 'after-saved-key' | 'current-entry'): void {
    this.#isForward = true;
    const merge = this.#merge;
    const upper = this.#bounds.upper;
    let skipping = from === 'after-saved-key';
    while (merge.valid) {
      if (this.#stepsLeft-- === 0) {
        this.#suspend(skipping);
        return;
      }
      const top = merge.top;
      if (skipping && this.#isSavedKey(top)) {
        this.#count(top);
        top.noteUnneeded?.(this.#seq);
        this.#advance();
        continue;
      }
      if (
        upper !== undefined &&
        compareRange(top.keyBytes, top.keyStart, top.keyLength, upper, 0, upper.length, 0) >= 0
      ) {
        return;
      }
      if (this.#dead !== undefined && this.#seekPastDead(this.#dead, top)) continue;
      if (top.seq > this.#seq) {
        this.#passNewer(top);
        continue;
      }
      this.#saveKey(top);
      skipping = true;
      if (this.#isLive(top)) {
        this.#value = undefined;
        this.#expiresAtMs = top.expiresAtMs;
        this.#version = top.seq;
        this.#valid = true;
        // A step to an adjacent key without an expiry is the hot path.
        if (this.#hasSkipped || this.#expiresAtMs !== 0) this.#arrive(top);
        return;
      }
      this.#count(top);
      this.#advance();
    }
    if (merge.isDeferred) this.#suspend(skipping);
  }

  /** Moves backward to the next visible entry and saves it. The iterator ends up before all its versions. */
  #findPreviousVisible(): void {
    this.#passedLength = -1;
    this.#continueBackward();
  }

  #continueBackward(isAtKey = false, isAtLive = false): void {
    this.#isForward = false;
    const merge = this.#merge;
    const lower = this.#bounds.lower;
    let haveKey = isAtKey;
    let live = isAtLive;
    while (merge.valid) {
      if (this.#stepsLeft-- === 0) {
        this.#suspend(haveKey, live);
        return;
      }
      const top = merge.top;
      if (haveKey && !this.#isSavedKey(top)) {
        if (live) break;
        haveKey = false;
        this.#passSavedKey();
      }
      if (compareRange(top.keyBytes, top.keyStart, top.keyLength, lower, 0, lower.length, 0) < 0) break;
      if (!haveKey && this.#dead !== undefined && this.#seekPastDead(this.#dead, top)) continue;
      if (top.seq > this.#seq) {
        this.#passNewer(top);
        continue;
      }
      this.#count(top);
      if (haveKey) top.noteUnneeded?.(this.#seq);
      else this.#saveKey(top);
      haveKey = true;
      live = this.#isLive(top);
      if (live) {
        this.#value = top.value();
        this.#expiresAtMs = top.expiresAtMs;
        this.#version = top.seq;
      }
      this.#advance();
    }
    if (merge.isDeferred) this.#suspend(haveKey, live);
    else this.#valid = live;
    if (!this.#valid) return;
    this.#context.skips.arrive(this.#expiresAtMs);
    this.#dead = undefined;
  }

  #passNewer(top: InternalIterator): void {
    this.#dead = undefined;
    top.noteUnneeded?.(this.#seq);
    this.#advance();
  }

  /** False unless the key is in a known span of dead keys. */
  #seekPastDead(dead: DeadRun, top: InternalIterator): boolean {
    const bound = dead.arrive(top.keyBytes, top.keyStart, top.keyLength);
    if (bound === undefined) return false;
    if (this.#isForward) this.#merge.seek(bound, NEWEST, this.#bounds.upper);
    else this.#merge.seekBefore(bound);
    return true;
  }

  #passDead(seq: number, expiredAtMs: number): false {
    const { dead } = this.#context;
    if (dead === undefined) return false;
    this.#dead ??= new DeadRun(dead, this.#bounds, this.#isForward ? 1 : -1, 0);
    if (!this.#dead.pass(seq, expiredAtMs)) this.#dead = undefined;
    return false;
  }

  #arrive(top: InternalIterator): void {
    this.#count(top);
    this.#context.skips.arrive(this.#expiresAtMs);
    this.#hasSkipped = false;
    this.#dead = undefined;
  }

  #count(top: InternalIterator): void {
    const { skips } = this.#context;
    this.#hasSkipped = true;
    if (!skips.examine()) return;
    skips.listener.skipped(top.keyBytes.slice(top.keyStart, top.keyStart + top.keyLength), top.seq, top.expiresAtMs);
  }

  /** Advances one entry, or skips a deleted range in which the current source has nothing newer than the tombstone. */
  #advance(): void {
    if (this.#hidden < SKIP_AFTER || !this.#skipRange()) this.#merge.advance();
  }

  #skipRange(): boolean {
    this.#hidden = 0;
    const { ranges } = this.#context;
    const merge = this.#merge;
    const { top } = merge;
    const interval = this.#rangeCursor!.moveTo(top.keyBytes, top.keyStart, top.keyLength);
    if (ranges === undefined || ranges.newestIn(interval, this.#seq) <= top.newestSeq) return false;
    const end = this.#isForward ? (ranges.endOf(interval) ?? this.#bounds.upper) : ranges.startOf(interval);
    if (end === undefined) return false;
    merge.skipTop(end);
    return true;
  }

  /** Also adds a dead entry to the current run. */
  #isLive(top: InternalIterator): boolean {
    if (top.kind !== KIND_PUT) return this.#passDead(top.seq, 0);
    if (this.#rangeCursor?.hides(top.keyBytes, top.keyStart, top.keyLength, top.seq, this.#seq)) {
      this.#hidden++;
      return this.#passDead(top.seq, 0);
    }
    this.#hidden = 0;
    const { expiresAtMs } = top;
    const { readNowMs } = this.#context;
    if (expiresAtMs === 0 || readNowMs === undefined) return true;
    const nowMs = readNowMs(top.keyBytes.slice(top.keyStart, top.keyStart + top.keyLength));
    return expiresAtMs > nowMs || this.#passDead(top.seq, expiresAtMs);
  }

  #saveKey(top: InternalIterator): void {
    const { keyBytes, keyStart, keyLength } = top;
    if (this.#key.length < keyLength) this.#key = new Uint8Array(Math.max(64, keyLength * 2));
    const kept = this.#key;
    for (let i = 0; i < keyLength; i++) kept[i] = keyBytes[keyStart + i]!;
    this.#keyLength = keyLength;
  }

  /** Makes the saved key the passed key by swapping their buffers. */
  #passSavedKey(): void {
    const free = this.#passed;
    this.#passed = this.#key;
    this.#passedLength = this.#keyLength;
    this.#key = free;
    this.#keyLength = 0;
  }

  #isSavedKey(top: InternalIterator): boolean {
    const length = this.#keyLength;
    return top.keyLength === length && compareRange(top.keyBytes, top.keyStart, length, this.#key, 0, length, 0) === 0;
  }
}
