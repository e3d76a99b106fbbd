import { keyAfter } from '../../base/bytes.js';
import { invalid, LsmError } from '../../base/errors.js';
import type { KeyCodec } from '../../base/key-codec.js';
import { KIND_PUT } from '../../base/limits.js';
import { RangeTombstoneCursor } from '../../base/range-tombstones.js';
import type { MergedCursor } from '../../base/read-types.js';
import { MergeKey } from '../../table/merge-key.js';
import { type CursorContext, SKIP_AFTER } from '../db-cursor.js';
import { DeadRun, type DeadRunContext } from '../dead-run.js';
import { DirectorySource } from './directory-source.js';
import type { KeptValues } from './kept-values.js';
import { LoserTree } from './loser-tree.js';
import type { EntrySource } from './merge-source.js';
import type { PrefixRange } from './prefix-range.js';
import { type MergeInputs, SourceOpener, tryMove } from './source-opener.js';

/** What a merged cursor needs from the reader. */
interface MergedCursorContext
  extends MergeInputs,
    Pick<CursorContext, 'readNowMs' | 'skips' | 'failed' | 'pin' | 'stepsMax' | 'loader'> {
  readonly keys: KeyCodec;
  readonly values: KeptValues;
  readonly showDeletedAfter: number | undefined;
  readonly expiredToMs: readonly number[] | undefined;
  readonly dead: DeadRunContext;
}

/**
 * The public {@link MergedCursor}. It applies the rules of `DbCursor` to the keys of several prefixes at once.
 *
 * 1. `SourceOpener` positions a `MergeSource` for each prefix in each memtable and run, or one `DirectorySource` for
 *    all prefixes in an L0 run that has a key directory.
 * 2. `LoserTree` merges them. The versions of a key under one prefix arrive together.
 * 3. The newest version that the cursor's sequence number allows decides whether the key is returned. Forward, that is
 *    the first such version. Backward it is the last, so the merge is already past the entry that is returned.
 * 4. `KeptValues` fetches the values that the caller has asked for.
 *
 * A move is suspended after `stepsMax` seeks and entries, or when it has to wait for the disk.
 */
export class DbMergedCursor implements MergedCursor {
  readonly #context: MergedCursorContext;
  /** Set until all sources are positioned. */
  #opener: SourceOpener | undefined;
  #tree: LoserTree | undefined;
  /** The top source, if its entry has been examined and it has yet to move. */
  #examined: EntrySource | undefined;
  #valid = false;
  #isSuspended = false;
  #isDeferred = false;
  /** Negative: unlimited. */
  #stepsLeft = -1;

  // The key whose versions are being examined, and its deciding version so far. Without `#range`, there is none.
  #key = new MergeKey();
  #range: PrefixRange | undefined;
  #seq = 0;
  #isLive = false;
  #isDelete = false;
  #expiresAtMs = 0;
  #keyCopy: Uint8Array | undefined;
  /** The last key that this move has passed under all prefixes. Without `#passedRange`, there is none. */
  #passed = new MergeKey();
  #passedRange: PrefixRange | undefined;

  constructor(context: MergedCursorContext) {
    this.#context = context;
  }

  get valid(): boolean {
    return this.#valid && this.isOpen;
  }

  get isOpen(): boolean {
    return this.#context.pin.isOpen;
  }

  get isUnderWay(): boolean {
    return this.#isSuspended && this.isOpen;
  }

  get pendingRead(): Promise<void> | undefined {
    return this.isOpen ? (this.#context.values.pending ?? this.#pendingMove()) : undefined;
  }

  get passedKey(): Uint8Array | undefined {
    return this.isUnderWay && this.#passedRange ? this.#decode(this.#passed, this.#passedRange) : undefined;
  }

  get key(): Uint8Array {
    const copy = this.#keyCopy;
    // The caller may have transferred it.
    if (copy !== undefined && copy.length > 0) return copy;
    return (this.#keyCopy = this.#range ? this.#decode(this.#key, this.#range) : new Uint8Array(0));
  }

  get prefixIndex(): number {
    return this.#range?.index ?? -1;
  }

  get seq(): number {
    return this.#seq;
  }

  get expiresAtMs(): number {
    return this.#expiresAtMs;
  }

  get valueLength(): number {
    return this.valid && !this.#isDelete ? this.#context.values.currentLength : 0;
  }

  first(): void {
    this.#position(undefined);
  }

  /** As `Cursor.seek`, for a cursor whose only prefix is empty, and a key within its bounds. */
  seek(key: Uint8Array): void {
    const stored = this.#context.keys.toBound(key);
    this.#position(this.#context.direction > 0 ? new Uint8Array(stored) : keyAfter(stored));
  }

  next(): void {
    if (this.valid) this.#startMove();
  }

  resume(): void {
    if (this.isUnderWay && this.#pendingMove() === undefined) this.#run();
  }

  keep(): number {
    this.#assertOpen();
    if (!this.#valid || this.#isDelete) throw invalid('keep needs a cursor that is on an entry');
    return this.#context.values.keepCurrent();
  }

  readKept(): boolean {
    const { values, failed } = this.#context;
    if (values.isComplete) return true;
    this.#assertOpen();
    try {
      values.read();
    } catch (error) {
      throw failed(error);
    }
    return values.isComplete;
  }

  keptValue(n: number): Uint8Array {
    return this.#context.values.value(n);
  }

  close(): void {
    this.#context.pin.close();
  }

  #assertOpen(): void {
    if (!this.isOpen) throw new LsmError('LSM_CLOSED', 'The cursor or its database is closed.');
  }

  #pendingMove(): Promise<void> | undefined {
    return this.#isDeferred ? this.#context.loader!.pending : undefined;
  }

  #decode(key: MergeKey, { prefixLength }: PrefixRange): Uint8Array {
    const copy = key.slice(prefixLength);
    // Without a prefix, the key itself may be escaped.
    return prefixLength === 0 && copy[0] === 0xff ? this.#context.keys.toKey(copy, copy.length) : copy;
  }

  #position(start: Uint8Array | undefined): void {
    if (!this.isOpen) return;
    this.#context.loader?.clear();
    this.#opener = new SourceOpener(this.#context, start);
    this.#examined = this.#range = undefined;
    for (const range of this.#context.ranges) range.dead = undefined;
    this.#startMove();
  }

  #startMove(): void {
    this.#valid = this.#isLive = false;
    this.#passedRange = undefined;
    this.#run();
  }

  #run(): void {
    const { stepsMax, loader, failed } = this.#context;
    this.#keyCopy = undefined;
    this.#stepsLeft = stepsMax ?? -1;
    try {
      const isComplete = (this.#opener === undefined || this.#openSources(this.#opener)) && this.#findVisible();
      this.#isSuspended = !isComplete;
    } catch (error) {
      this.#isSuspended = this.#isDeferred = false;
      loader?.clear();
      throw failed(error);
    }
  }

  /** False if the move is suspended. */
  #openSources(opener: SourceOpener): boolean {
    this.#isDeferred = false;
    for (; opener.canStep; opener.step()) if (this.#stepsLeft-- === 0) return false;
    this.#isDeferred = opener.repeatDeferred();
    if (this.#isDeferred) return false;
    this.#context.loader?.clear();
    this.#tree = new LoserTree(opener.sources, this.#context.direction);
    this.#opener = undefined;
    return true;
  }

  /** Moves to the next visible entry or the end. False if the move is suspended. */
  #findVisible(): boolean {
    const isForward = this.#context.direction > 0;
    do {
      if (this.#examined !== undefined && !this.#advance(this.#examined)) return false;
      const { top } = this.#tree!;
      if (top === undefined) break;
      if (this.#range !== undefined) {
        const isSameKey = top.key.compare(this.#key) === 0;
        if (!isSameKey || top.range !== this.#range) {
          if (this.#isLive) break;
          if (!isSameKey) this.#passKey();
          this.#range = undefined;
        }
      }
      if (this.#stepsLeft-- === 0) return false;
      this.#examine(top);
    } while (!(isForward && this.#isLive));
    this.#valid = this.#isLive;
    if (!this.#isLive) return true;
    this.#context.skips.arrive(this.#expiresAtMs);
    this.#range!.dead = undefined;
    return true;
  }

  #advance(top: EntrySource): boolean {
    const wasDeferred = this.#isDeferred;
    this.#isDeferred = !tryMove(top);
    if (this.#isDeferred) return false;
    if (wasDeferred) this.#context.loader!.clear();
    this.#examined = undefined;
    if (!top.valid && top instanceof DirectorySource && top.hasGivenUp) {
      this.#opener = SourceOpener.replacing(this.#context, top, this.#tree!.sources);
      return this.#openSources(this.#opener);
    }
    this.#tree!.replay();
    return true;
  }

  #passKey(): void {
    const free = this.#passed;
    this.#passed = this.#key;
    this.#passedRange = this.#range;
    this.#key = free;
  }

  #examine(top: EntrySource): void {
    const context = this.#context;
    const { seq, range } = top;
    this.#examined = top;
    if (range.dead !== undefined && this.#range === undefined && this.#skipsDead(range.dead, top)) return;
    if (seq > context.seq || this.#range !== undefined) top.iterator?.noteUnneeded?.(context.seq);
    if (seq > context.seq) {
      range.dead = undefined;
      return;
    }
    if (context.skips.examine()) context.skips.listener.skipped(top.key.slice(0), seq, top.expiresAtMs);
    if (this.#range === undefined) {
      this.#key.assign(top.key, top.block !== undefined);
      this.#range = range;
    } else if (seq <= this.#seq) return;
    this.#seq = seq;
    this.#isLive = false;
    this.#isDelete = top.kind !== KIND_PUT;
    if (this.#isDelete) {
      this.#isLive = context.showDeletedAfter !== undefined && seq > context.showDeletedAfter;
      this.#expiresAtMs = 0;
      if (!this.#isLive) this.#passDead(range, 0);
      return;
    }
    const { expiresAtMs } = top;
    if (seq < context.tombstones.newestSeq && this.#isCovered(top)) this.#passDead(range, 0);
    else if (expiresAtMs !== 0 && this.#isExpired(range, expiresAtMs)) this.#passDead(range, expiresAtMs);
    else {
      this.#isLive = true;
      this.#expiresAtMs = expiresAtMs;
      context.values.setCurrent(top);
    }
  }

  #isExpired({ index }: PrefixRange, expiresAtMs: number): boolean {
    const { expiredToMs, readNowMs } = this.#context;
    if (expiredToMs !== undefined && expiresAtMs <= expiredToMs[index]!) return true;
    return readNowMs !== undefined && !(expiresAtMs > readNowMs(this.#key.slice(0)));
  }

  #passDead(range: PrefixRange, expiredAtMs: number): void {
    const { dead, direction, expiredToMs } = this.#context;
    range.dead ??= new DeadRun(dead, range, direction, expiredToMs?.[range.index] ?? 0);
    if (!range.dead.pass(this.#seq, expiredAtMs)) range.dead = undefined;
  }

  /** True if the key is in a known span of dead keys. Each source seeks past the span when it comes to the top. */
  #skipsDead(dead: DeadRun, top: EntrySource): boolean {
    this.#key.assign(top.key, true);
    const bound = dead.arrive(this.#key.flatten(), 0, this.#key.length);
    if (bound !== undefined) top.skipTo(bound);
    return bound !== undefined;
  }

  /** True if a range tombstone hides the entry. After many of them, a table that has nothing newer skips the range. */
  #isCovered(top: EntrySource): boolean {
    const { tombstones, seq, direction } = this.#context;
    const cursor = (top.range.tombstones ??= new RangeTombstoneCursor(tombstones));
    const interval = cursor.moveTo(this.#key.flatten(), 0, this.#key.length);
    const deletedSeq = tombstones.newestIn(interval, seq);
    top.hidden = deletedSeq > this.#seq ? top.hidden + 1 : 0;
    if (top.hidden >= SKIP_AFTER && top.table !== undefined && deletedSeq > top.table.largestSeq) {
      top.hidden = 0;
      if (direction < 0) top.skipTo(tombstones.startOf(interval));
      else top.skipTo(tombstones.endOf(interval) ?? keyAfter(top.table.largestKey));
    }
    return deletedSeq > this.#seq;
  }
}
