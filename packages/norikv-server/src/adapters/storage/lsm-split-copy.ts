import { baseFileSystem, type Clock, type FileSystem, nodeFileSystem } from 'nori-io';
import { type TaskExecutor, workerExecutor } from 'nori-lsm';
import { mustHold } from 'nori-observe/invariants';
import { sleepUnref } from '../../core/time/waiting.js';
import { GROUP_COUNT_MAX, type GroupId } from '../../domain/cluster/groups.js';
import { ONLY_GROUP } from '../../domain/cluster/split-state.js';
import { keyText } from '../../domain/codec/byte-text.js';
import { NodeError } from '../../domain/node-error.js';
import type { SplitCopy } from '../../ports/split.js';
import type { StorageHooks } from '../../ports/storage.js';
import type { StorageCursor } from '../../ports/storage-cursor.js';
import type { StoredValue } from '../../ports/stored-value.js';
import type { LsmStorage, StorageFollower } from './lsm-storage.js';

/** What the copy does between two turns of the event loop: about two milliseconds of work. */
const SLICE_BYTES = 256 * 1024;
/** What a key costs in a slice besides its bytes. */
const KEY_COST_BYTES = 256;
/**
 * On a saturated event loop, the pause after a slice lasts this many times as long as the slice. It shrinks with the
 * load. Flushing and compacting what a slice has written costs about as much again.
 */
const PAUSE_FACTOR = 32;
const PAUSE_MS_MAX = 200;
/** The copy reads this multiple of what is written ahead of it before it pauses again, or rising keys would outrun it. */
const LEAD_FACTOR = 2;
/** Meanwhile, a slice can grow to this multiple of its size. */
const SLICE_GROWTH_MAX = 8;
/** The clients wait for the copy's last flush, so a memtable of this size is flushed before. */
const UNFLUSHED_BYTES_MAX = 2 * 1024 * 1024;
/** A range ends after this many slices, or once the writes that wait for its end have this many bytes. */
const RANGE_SLICES_MAX = 32;
const WAITING_BYTES_MAX = 8 * 1024 * 1024;
/** How often the copy looks whether the second tree's flushes and compactions have caught up. */
const BACKLOG_PAUSE_MS = 20;

/** The copy keeps expired keys, whose watch events may still be due. Only `store` writes the groups' applied states. */
export const COPY_HOOKS: StorageHooks = {
  groupTimeMs: () => 0,
  durableGroupTimesMs: () => new Float64Array(GROUP_COUNT_MAX),
  collectAppliedStates: () => [],
  onDurable: () => {},
};

/**
 * The clients wait for the second tree's last flush, so it must not queue behind a paced flush of the first tree.
 * Undefined if the file system has no worker threads.
 */
export const copyExecutor = (fs: FileSystem): TaskExecutor | undefined => {
  if (baseFileSystem(fs) !== nodeFileSystem) return undefined;
  const threads = workerExecutor();
  return {
    run: (task) => threads.run(task.kind === 'flush' ? { ...task, isUrgent: true } : task),
    acquire: () => threads.acquire(),
    release: () => threads.release(),
  };
};

interface Write {
  readonly key: Uint8Array;
  /** Undefined: a delete. */
  readonly stored: StoredValue | undefined;
}

/**
 * Copies the replica's LSM tree (the *first* tree) into another (the *second*), under each key's new group. It is the
 * copy of a split (core/split/split-coordinator.ts).
 *
 * The first tree changes while it is copied. One snapshot with a list of the keys that have changed since would hold
 * disk space and memory for as long as the copy takes. So the copy goes through the keys in short ranges, each read
 * from a new cursor, and treats a write by where its key lies:
 *
 *  - In a range that is finished: it is repeated in the second tree at once.
 *  - Beyond that, while a cursor is open: the cursor does not show it, so it waits for the end of the range. If the
 *    range has reached its key by then, it is written over what the cursor showed.
 *  - Otherwise it is ignored, because a later cursor shows it.
 *
 * For example, the keys up to `f` are copied, and a cursor reads on from there. A put of `c` goes to both trees. Puts
 * of `h` and `x` wait. The range ends at `m`, so `h` is written to the second tree, and `x` is left to a later cursor.
 */
export class LsmSplitCopy implements SplitCopy, StorageFollower {
  readonly #source: LsmStorage;
  readonly #target: LsmStorage;
  readonly #groupOf: (key: Uint8Array) => GroupId;
  readonly #clock: Clock;
  readonly #loopBusyMs: () => number;
  /** The last key of the finished ranges. No user key is empty. */
  #copiedTo: Uint8Array = new Uint8Array(0);
  /** The last write of each key beyond `copiedTo`, by `keyText`. Undefined while no cursor is open. */
  #waiting: Map<string, Write> | undefined;
  #waitingBytes = 0;
  /** See {@link LEAD_FACTOR}. */
  #owedBytes = 0;
  /** The share of the event loop that other work has taken during recent pauses. */
  #load = 0;
  #flushing: Promise<void> | undefined;
  #failure: unknown;
  isComplete = false;

  readonly writer: SplitCopy['writer'] = {
    stagePut: (_group, key, value, term, index, expiresAtMs) =>
      this.#target.stagePut(this.#groupOf(key), key, value, term, index, expiresAtMs),
    stageDelete: (_group, key) => this.#target.stageDelete(this.#groupOf(key), key),
    commit: () => this.#target.commit(),
  };

  /** @param loopBusyMs the total time in which the event loop was not waiting for events */
  constructor(
    source: LsmStorage,
    target: LsmStorage,
    groupOf: (key: Uint8Array) => GroupId,
    clock: Clock,
    loopBusyMs: () => number = () => 0,
  ) {
    this.#loopBusyMs = loopBusyMs;
    this.#source = source;
    this.#target = target;
    this.#groupOf = groupOf;
    this.#clock = clock;
    globalThis.NORI_CHECKS && mustHold('a tree has one copy at a time', source.follower === undefined);
    source.follower = this;
  }

  get copiedShare(): number {
    if (this.isComplete) return 1;
    const copiedBytes = this.#source.uncompressedBytes(ONLY_GROUP, undefined, this.#copiedTo);
    return copiedBytes / Math.max(1, this.#source.uncompressedBytes(ONLY_GROUP));
  }

  get writtenBytes(): number {
    return this.#target.stats().tableBytes;
  }

  check(): void {
    if (this.#failure !== undefined) throw this.#failure;
    const { refusal, isFull } = this.#target;
    if (refusal !== undefined || isFull) throw new NodeError('RESOURCE_EXHAUSTED', refusal ?? 'The disk is full.');
  }

  async advance(): Promise<void> {
    this.check();
    if (this.#mustWait) return sleepUnref(this.#clock, BACKLOG_PAUSE_MS);
    globalThis.NORI_CHECKS && mustHold('one range is copied at a time', this.#waiting === undefined);
    const cursor = this.#source.cursor({ fillCache: false });
    const waiting = new Map<string, Write>();
    this.#waiting = waiting;
    this.#waitingBytes = 0;
    try {
      await this.#copyRange(cursor, waiting);
    } catch (error) {
      this.#failure = error;
      throw error;
    } finally {
      this.#waiting = undefined;
      cursor.close();
    }
  }

  /**
   * The copy waits out a backlog of the second tree, whose throttle would slow the clients' writes too. Once it is a
   * whole range behind the writes ahead of it, it goes on, because only that throttle slows their writers.
   */
  get #mustWait(): boolean {
    const isBehind = this.#owedBytes >= RANGE_SLICES_MAX * SLICE_BYTES;
    return isBehind ? this.#target.stalled : this.#target.hasBacklog;
  }

  async #copyRange(cursor: StorageCursor, waiting: ReadonlyMap<string, Write>): Promise<void> {
    let last = this.#copiedTo;
    cursor.seek(ONLY_GROUP, Buffer.concat([last, Uint8Array.of(0)]));
    const hasEnded = (): boolean => !cursor.valid && !cursor.isSuspended;
    for (let slices = 0; !hasEnded() && !this.#endsRange(slices, last !== this.#copiedTo);) {
      const busySinceMs = this.#loopBusyMs();
      const sliceBytes = Math.max(SLICE_BYTES, Math.min(this.#owedBytes, SLICE_GROWTH_MAX * SLICE_BYTES));
      this.#owedBytes = Math.max(0, this.#owedBytes - sliceBytes);
      slices += sliceBytes / SLICE_BYTES;
      for (let bytes = 0; bytes < sliceBytes && !hasEnded(); bytes += KEY_COST_BYTES) {
        if (cursor.isSuspended) {
          // Commit before waiting, because the writes that are repeated from the source tree use the same batch.
          this.#target.commit();
          if (cursor.pendingRead !== undefined) await cursor.pendingRead;
          cursor.resume();
          continue;
        }
        last = cursor.key();
        const stored = cursor.entry();
        this.#stage({ key: last, stored });
        bytes += last.length + stored.value.length;
        cursor.next();
      }
      this.#target.commit();
      await this.#pause(this.#owedBytes > 0 ? 0 : this.#loopBusyMs() - busySinceMs);
    }
    globalThis.NORI_CHECKS && mustHold('the copied keys only grow', Buffer.compare(this.#copiedTo, last) <= 0);
    this.#copiedTo = last;
    this.isComplete = hasEnded();
    for (const write of waiting.values()) if (this.#hasCopied(write.key)) this.#stage(write);
    this.#target.commit();
  }

  async #pause(sliceMs: number): Promise<void> {
    const sinceMs = this.#clock.monotonic();
    const busySinceMs = this.#loopBusyMs();
    // The load is squared, so that a light load hardly slows the copy.
    await sleepUnref(this.#clock, Math.min(PAUSE_MS_MAX, 1 + sliceMs * PAUSE_FACTOR * this.#load ** 2));
    const load = (this.#loopBusyMs() - busySinceMs) / Math.max(1, this.#clock.monotonic() - sinceMs);
    this.#load = (this.#load + Math.min(1, load)) / 2;
  }

  /** A range that has found only deleted keys goes on, or the next one would scan the same tombstones again. */
  #endsRange(slices: number, hasKeys: boolean): boolean {
    return hasKeys && (slices >= RANGE_SLICES_MAX || this.#waitingBytes >= WAITING_BYTES_MAX);
  }

  #hasCopied(key: Uint8Array): boolean {
    return this.isComplete || Buffer.compare(key, this.#copiedTo) <= 0;
  }

  #stage({ key, stored }: Write): void {
    if (stored === undefined) this.writer.stageDelete(ONLY_GROUP, key);
    else this.writer.stagePut(ONLY_GROUP, key, stored.value, stored.term, stored.index, stored.expiresAtMs);
  }

  // --- Calls from the first tree

  onStaged(key: Uint8Array, stored: StoredValue | undefined): void {
    const bytes = KEY_COST_BYTES + key.length + (stored?.value.length ?? 0);
    if (!this.#hasCopied(key)) this.#owedBytes += LEAD_FACTOR * bytes;
    if (this.#hasCopied(key)) this.#stage({ key, stored });
    else if (this.#waiting !== undefined) {
      const own = stored && { ...stored, value: new Uint8Array(stored.value) };
      this.#waiting.set(keyText(key), { key: new Uint8Array(key), stored: own });
      this.#waitingBytes += bytes;
    }
  }

  onCommit(): void {
    try {
      this.#target.commit();
    } catch (error) {
      // The replica must not fail with its copy.
      this.#failure = error;
      this.#source.follower = undefined;
    }
  }

  get isStalled(): boolean {
    return this.#target.stalled && this.#target.refusal === undefined;
  }

  whenWritable(): Promise<void> {
    return this.#target.whenWritable().catch((error: unknown) => {
      this.#failure ??= error;
      if (this.#source.follower === this) this.#source.follower = undefined;
    });
  }

  // --- The end

  async prepareStore(): Promise<void> {
    if (this.#target.stats().memtableBytes < UNFLUSHED_BYTES_MAX) return;
    this.#flushing ??= this.#target.flush().finally(() => {
      this.#flushing = undefined;
    });
    await this.#flushing;
  }

  async store(appliedStates: readonly (readonly [GroupId, Uint8Array])[]): Promise<void> {
    this.check();
    globalThis.NORI_CHECKS && mustHold('only a complete copy is stored', this.isComplete);
    globalThis.NORI_CHECKS && mustHold('a stored copy has followed every write', this.#source.follower === this);
    await this.#target.ingest([], appliedStates);
  }

  close(): Promise<void> {
    this.#failure ??= new NodeError('UNAVAILABLE', 'The copy has been closed.');
    this.#source.follower = undefined;
    return this.#target.close();
  }
}
