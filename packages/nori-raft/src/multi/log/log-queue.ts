// Writes of all groups on their way to the log: one write is under way at a time, and all that comes meanwhile is the next one.

import { mustAscend } from 'nori-observe/invariants';
import { payloadBytes } from '../../entry-size.js';
import { RaftError } from '../../errors.js';
import type { Entry } from '../../types.js';
import type { GroupWrite, RaftStorage } from '../ports.js';

/** Bytes of data in one write, if it is of more than one turn: much may have gathered while the disk stood still. */
const WRITE_BYTES_MAX = 64 * 1024 * 1024;

/** What one turn, or one call, has to write. */
export interface PendingWrite {
  readonly writes: readonly GroupWrite[];
  /** Whose they are, one by one; undefined: of a group that is being created. */
  readonly groups: readonly ({ readonly failure: RaftError | undefined } | undefined)[];
  readonly done: () => void;
  readonly failed: (error: RaftError) => void;
}

/** What the writer tells of. */
export interface LogQueueHost {
  readonly storage: RaftStorage;
  /** A write is durable, and those who wait for it have been told. */
  written(): void;
  /** There was no space for a write. Resolves when it is to be tried again. */
  waitForSpace(error: RaftError): Promise<void>;
  /** A write failed: nobody knows what is on disk. Must end the writer. */
  failed(cause: unknown): void;
}

interface Queued extends PendingWrite {
  /** Of data. */
  readonly bytes: number;
}

export class LogQueue {
  readonly #host: LogQueueHost;
  #pending: Queued[] = [];
  #writing = false;
  #end: RaftError | undefined;
  /** Bytes of data that wait to be durable. */
  bytes = 0;
  /** Writes that are durable. */
  writes = 0;

  constructor(host: LogQueueHost) {
    this.#host = host;
  }

  /** A write is under way, or is to be tried again. */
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

  /** Writes for one group alone. @param group undefined: it is being created */
  store(group: PendingWrite['groups'][number], write: GroupWrite): Promise<void> {
    return new Promise((resolve, reject) => {
      this.push({ writes: [write], groups: [group], done: resolve, failed: reject });
    });
  }

  /** Nothing is written from now on but what is under way; all that waits fails with `error`. */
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
      this.#pending = [...batch, ...this.#pending];
      await this.#host.waitForSpace(error);
      return;
    }
    // If the end has come meanwhile, nobody waits for it any more but who is told so.
    if (this.#end === undefined) this.#host.failed(error);
    for (const { failed } of batch) failed(this.#end!);
  }

  /** The oldest writes that wait, as many as make a write that is not too large. */
  #take(): Queued[] {
    const pending = this.#pending;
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

/** A group that was removed, or has failed, while its writes waited for their turn has nothing to store any more. */
function writesOfLiveGroups({ writes, groups }: PendingWrite): readonly GroupWrite[] {
  if (groups.every((group) => group?.failure === undefined)) return writes;
  return writes.filter((_, i) => groups[i]?.failure === undefined);
}

/** One list for all lists, in their order, with one write a group. */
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

/** Bytes of data of all entries. */
function dataBytes(writes: readonly GroupWrite[]): number {
  let bytes = 0;
  for (let i = 0; i < writes.length; i++) bytes += payloadBytes(writes[i]!.entries);
  return bytes;
}

function mergePair(earlier: GroupWrite, later: GroupWrite): GroupWrite {
  const { groupId } = later;
  const hardState = later.hardState ?? earlier.hardState;
  // The log starts anew: what was to be written before is gone.
  if (later.snapshot !== undefined) return { ...later, hardState };
  return { groupId, hardState, snapshot: earlier.snapshot, entries: joined(earlier.entries, later.entries) };
}

function joined(earlier: readonly Entry[], later: readonly Entry[]): readonly Entry[] {
  if (later.length === 0) return earlier;
  if (earlier.length === 0) return later;
  // Later entries replace earlier ones from their first index on.
  const kept = later[0]!.index - earlier[0]!.index;
  if (kept <= 0) return later;
  return [...(kept < earlier.length ? earlier.slice(0, kept) : earlier), ...later];
}
