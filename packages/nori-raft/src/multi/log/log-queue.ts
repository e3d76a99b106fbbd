import { mustAscend, mustHold } from 'nori-observe/invariants';
import { payloadBytes } from '../../entry-size.js';
import { RaftError } from '../../errors.js';
import type { Entry, HardState } from '../../types.js';
import type { GroupWrite, RaftStorage } from '../ports.js';

/** Limit for merging several cycles into one write. A lot may queue up while the disk is stalled. */
const WRITE_BYTES_MAX = 64 * 1024 * 1024;

/** The writes of one Ready cycle or one call. */
export interface PendingWrite {
  readonly writes: readonly GroupWrite[];
  /** The group of each write; undefined for a group that is being created. */
  readonly groups: readonly ({ readonly failure: RaftError | undefined } | undefined)[];
  readonly done: () => void;
  readonly failed: (error: RaftError) => void;
}

export interface LogQueueHost {
  readonly storage: RaftStorage;
  /** A write is durable, and its callbacks have run. */
  written(): void;
  /** A write found no space. Resolves when it should be retried. */
  waitForSpace(error: RaftError): Promise<void>;
  /** A write failed, and the state of the disk is unknown. Must call {@link LogQueue.end}. */
  failed(cause: unknown): void;
}

interface Queued extends PendingWrite {
  /** Bytes of entry data. */
  readonly bytes: number;
}

/**
 * Group commit for the log writes of all groups. One write is in flight at a time, and everything queued meanwhile is
 * merged into the next. A write that finds no space is retried; any other failure is fatal for the node.
 */
export class LogQueue {
  readonly #host: LogQueueHost;
  #pending: Queued[] = [];
  #writing = false;
  /** How many writes go singly, after their merged write has found no space. Together they might never fit. */
  #singleWrites = 0;
  #end: RaftError | undefined;
  /** Bytes of entry data that are not durable yet. */
  bytes = 0;
  /** From a write that found no space until the next one succeeds. */
  isWaitingForSpace = false;
  /** Number of completed writes. */
  writes = 0;

  constructor(host: LogQueueHost) {
    this.#host = host;
  }

  /** Whether a write is in flight or awaits a retry. */
  get isWriting(): boolean {
    return this.#writing;
  }

  push(write: PendingWrite): void {
    if (this.#end !== undefined) {
      write.failed(this.#end);
      return;
    }
    const bytes = dataBytes(write.writes);
    const { writes, groups, done, failed } = write;
    this.#pending.push({ writes, groups, done, failed, bytes });
    this.bytes += bytes;
    if (!this.#writing) void this.#writeAll();
  }

  /**
   * Queues a write for one group.
   * @param group undefined if the group is being created
   */
  store(group: PendingWrite['groups'][number], write: GroupWrite): Promise<void> {
    return new Promise((resolve, reject) => {
      this.push({ writes: [write], groups: [group], done: resolve, failed: reject });
    });
  }

  /** Fails all queued and future writes with `error`. The write in flight continues. */
  end(error: RaftError): void {
    this.#end ??= error;
    for (const { failed } of this.#pending.splice(0)) failed(this.#end);
  }

  async #writeAll(): Promise<void> {
    this.#writing = true;
    while (this.#pending.length > 0 && this.#end === undefined) {
      const batch = this.#take();
      try {
        await this.#host.storage.write(mergeWrites(batch.map(writesOfLiveGroups)));
      } catch (error) {
        await this.#notWritten(batch, error);
        continue;
      }
      this.writes++;
      this.isWaitingForSpace = false;
      for (const { bytes } of batch) this.bytes -= bytes;
      globalThis.NORI_CHECKS && mustAscend('0 <= bytes to be written', 0, this.bytes);
      for (const { done } of batch) done();
      this.#host.written();
    }
    this.#writing = false;
  }

  async #notWritten(batch: readonly Queued[], error: unknown): Promise<void> {
    const isNoSpace = error instanceof RaftError && error.code === 'RAFT_NO_SPACE';
    if (this.#end === undefined && isNoSpace) {
      this.isWaitingForSpace = true;
      this.#pending = [...batch, ...this.#pending];
      this.#singleWrites = this.#pending.length;
      await this.#host.waitForSpace(error);
      return;
    }
    // If the queue has already ended, the failure only concerns the callbacks of this batch.
    if (this.#end === undefined) this.#host.failed(error);
    for (const { failed } of batch) failed(this.#end!);
  }

  /** Takes the oldest queued writes, up to `WRITE_BYTES_MAX`. */
  #take(): Queued[] {
    const pending = this.#pending;
    if (this.#singleWrites > 0) {
      this.#singleWrites--;
      return pending.splice(0, 1);
    }
    if (pending.length > 1) {
      let count = 1;
      for (let { bytes } = pending[0]!; count < pending.length; count++) {
        bytes += pending[count]!.bytes;
        if (bytes > WRITE_BYTES_MAX) return pending.splice(0, count);
      }
    }
    this.#pending = [];
    return pending;
  }
}

/** Omits the writes of groups that were removed or failed while queued. */
function writesOfLiveGroups({ writes, groups }: PendingWrite): readonly GroupWrite[] {
  if (groups.every((group) => group?.failure === undefined)) return writes;
  return writes.filter((_, i) => groups[i]?.failure === undefined);
}

/** Merges lists of writes, in order, into one list with one write per group. */
export function mergeWrites(lists: readonly (readonly GroupWrite[])[]): readonly GroupWrite[] {
  if (lists.length === 1) return lists[0]!;
  const merged = new Map<number, GroupWrite>();
  for (const writes of lists) {
    for (const write of writes) {
      const earlier = merged.get(write.groupId);
      merged.set(write.groupId, earlier === undefined ? write : mergePair(earlier, write));
    }
  }
  return [...merged.values()];
}

function dataBytes(writes: readonly GroupWrite[]): number {
  let bytes = 0;
  for (let i = 0; i < writes.length; i++) bytes += payloadBytes(writes[i]!.entries);
  return bytes;
}

function mergePair(earlier: GroupWrite, later: GroupWrite): GroupWrite {
  const { groupId } = later;
  globalThis.NORI_CHECKS &&
    earlier.hardState &&
    later.hardState &&
    mustKeepTermAndVote(earlier.hardState, later.hardState);
  const hardState = later.hardState ?? earlier.hardState;
  // A snapshot resets the log, which supersedes the earlier entries.
  if (later.snapshot !== undefined) return { ...later, hardState };
  return { groupId, hardState, snapshot: earlier.snapshot, entries: joined(earlier.entries, later.entries) };
}

function joined(earlier: readonly Entry[], later: readonly Entry[]): readonly Entry[] {
  if (later.length === 0) return earlier;
  if (earlier.length === 0) return later;
  // Later entries replace earlier ones from their first index on.
  const kept = later[0]!.index - earlier[0]!.index;
  if (kept <= 0) return later;
  globalThis.NORI_CHECKS && mustAscend('merged writes leave no gap', kept, earlier.length);
  return [...(kept < earlier.length ? earlier.slice(0, kept) : earlier), ...later];
}

function mustKeepTermAndVote({ term, vote }: HardState, later: HardState): void {
  mustAscend('the stored term never goes back', term, later.term);
  mustHold('a stored vote lasts for its term', later.term > term || vote === 0 || later.vote === vote, term, vote);
}
