// When checkpoints are written, which entries they carry, and what of the log they let go.
//
// A checkpoint begins a new *span* of the log. Groups know in which span their oldest entry is. When a checkpoint is durable,
// everything before it is needed for nothing but the entries behind the starts that it states: the log is truncated below the
// oldest span that holds any of them.
//
//   span 3              4                    5             6
//   |··a·b··············|c··c·c··c·····c·····|··c·····c····|···        c is hot and compacted, a and b are cold:
//    └ pinned by a and b                                    └ the checkpoint that begins span 6 carries them
//
// Entries that state machines hold are kept for replicas that are away (../multi/log/retention-window.ts). They pin the log, too, but nobody carries or
// flushes anything for them: when the log has got too long, they are dropped, the oldest first.
//
// Carrying costs writes, so it has a budget: half of what was written since the last checkpoint. What does not fit, as the long
// log of a group whose state machine does not become durable, is left where it is; disk space is then bounded by that.
import type { Wal } from 'nori-wal';
import { RaftError } from '../errors.js';
import type { Entry } from '../types.js';
import type { AppendQueue } from './append-queue.js';
import type { GroupMemory, Step } from './group-memory.js';
import type { ResolvedWalOptions } from './options.js';
import { type HeadWriter, type LogIdentity, recordParts } from './record-format.js';
import type { FoundSpan } from './recovery.js';

/** A checkpoint is no larger than this part of what is written between two, whatever the size of segments. */
const CHECKPOINT_SHARE = 1 / 4;
/** Entries that one checkpoint carries at most, whatever the size of segments: it is one record. */
const CARRIED_BYTES_MAX = 256 * 1024 * 1024;

/** The log takes at most this part of the space that there is for it, when it is kept for replicas that are away. */
const KEPT_SHARE = 1 / 4;
/** Nor is it kept with more entries than these: each has a row of 32 bytes in memory. */
const KEPT_ENTRIES_MAX = 2 * 1024 * 1024;

/** What checkpoints are made of, and where they go. */
export interface CheckpointSource {
  readonly identity: LogIdentity;
  readonly spans: readonly FoundSpan[];
  readonly options: ResolvedWalOptions;
  readonly wal: Wal;
  readonly queue: AppendQueue;
  readonly writer: HeadWriter;
  readonly groups: ReadonlyMap<number, GroupMemory>;
  readonly tombstones: ReadonlyMap<number, number>;
}

/** See the top of this file. */
export class Checkpoints {
  readonly #source: CheckpointSource;
  /** Spans whose beginning is durable, ascending; the first one is the oldest that is needed. */
  #spans: FoundSpan[];
  /** The span that is written now. */
  #span: number;
  #spansMade: number;
  #bytesSince = 0;
  /** Bytes of the last checkpoint, without what it carried. */
  #checkpointBytes = 0;
  /** Below here, the log was let go by a checkpoint. */
  #neededFrom: number;
  /** Something is compacted that no checkpoint says. */
  #isCompacted = false;
  #isReviewing = false;
  #closing = false;
  #written = 0;
  #entriesCarried = 0;
  /** Bytes that the disk has for the log, as of the last checkpoint. */
  #spaceBytes = Number.POSITIVE_INFINITY;

  constructor(source: CheckpointSource) {
    this.#source = source;
    this.#spans = [...source.spans];
    this.#span = this.#spans.at(-1)?.span ?? 0;
    this.#spansMade = this.#span;
    this.#neededFrom = source.wal.start;
  }

  get identity(): LogIdentity {
    return this.#source.identity;
  }

  /** Number of the span that is written now. */
  get span(): number {
    return this.#span;
  }

  get written(): number {
    return this.#written;
  }

  get entriesCarried(): number {
    return this.#entriesCarried;
  }

  /** Bytes of the log from the oldest entry on that a state machine does not hold. */
  get neededBytes(): number {
    const { groups, wal } = this.#source;
    let oldest: number | undefined;
    for (const group of groups.values()) {
      const span = group.neededSpan;
      if (span !== undefined && (oldest === undefined || span < oldest)) oldest = span;
    }
    return oldest === undefined ? 0 : wal.end - (this.#positionOf(oldest) ?? wal.start);
  }

  /** So many bytes were queued. It may be time for a checkpoint. */
  wrote(bytes: number): void {
    this.#bytesSince += bytes;
    const { segmentBytesMax } = this.#source.options;
    if (this.#bytesSince < Math.max(segmentBytesMax / 4, this.#checkpointBytes / CHECKPOINT_SHARE)) return;
    this.#makeRoom();
    void this.write(this.#carried()).catch(() => undefined);
  }

  /** So many bytes that were queued found no space. */
  unwrote(bytes: number): void {
    this.#bytesSince -= bytes;
  }

  /** Something was compacted or removed: at the end of the turn, see whether that frees a segment. */
  review(): void {
    this.#isCompacted = true;
    if (this.#isReviewing || this.#closing) return;
    this.#isReviewing = true;
    this.#source.options.clock.nextTurn(() => {
      this.#isReviewing = false;
      if (this.#closing || this.#source.queue.failure) return;
      const span = this.#oldestNeeded();
      const needed = span === undefined ? this.#source.wal.end : this.#positionOf(span);
      if (needed === undefined || needed - this.#neededFrom < this.#source.options.segmentBytesMax) return;
      void this.write().catch(() => undefined);
    });
  }

  /** Drops all that is kept for replicas that are away. */
  dropKept(): void {
    for (const group of this.#source.groups.values()) if (group.makeRoom(this.#span)) this.review();
  }

  /** Writes the last one, if anything has happened since the one before, and waits for everything. Does not fail. */
  async close(): Promise<void> {
    this.#closing = true;
    const { queue } = this.#source;
    if ((this.#bytesSince > 0 || this.#isCompacted) && !queue.failure) void this.write().catch(() => undefined);
    await queue.last().catch(() => undefined);
  }

  /** Queues a checkpoint of what memory holds now, with the entries in `carried`: all of their groups. */
  write(carried: ReadonlyMap<GroupMemory, readonly Entry[]> = new Map()): Promise<void> {
    const { writer, queue, identity } = this.#source;
    const spanBefore = this.#span;
    const bytesBefore = this.#bytesSince;
    const checkpointBytesBefore = this.#checkpointBytes;
    const span = ++this.#spansMade;
    const lists: (readonly Entry[])[] = [];
    const steps: Step[] = [];
    let bodyBytes = 0;
    let entries = 0;
    const all = this.#sortedGroups();
    writer.beginCheckpoint(identity, all.length);
    for (const { groupId, replicaId, group } of all) {
      if (!group) {
        writer.removed(groupId, replicaId);
        continue;
      }
      const list = carried.get(group);
      if (list !== undefined) {
        steps.push(group.carry(list, span, bodyBytes));
        lists.push(list);
        entries += list.length;
        for (const { data } of list) bodyBytes += data.length;
      }
      writer.checkpoint(groupId, replicaId, group.hardState, group.start, group.lastIndex(), list);
    }
    const head = writer.take();
    this.#span = span;
    this.#bytesSince = 0;
    this.#isCompacted = false;
    this.#checkpointBytes = head.length;
    const needed = this.#oldestNeeded() ?? span;
    steps.push({
      settle: (position) => {
        this.#written += 1;
        this.#entriesCarried += entries;
        this.#spans.push({ span, position });
        this.#truncate(needed);
      },
      undo: () => {
        this.#span = spanBefore;
        this.#bytesSince += bytesBefore;
        this.#isCompacted = true;
        this.#checkpointBytes = checkpointBytesBefore;
      },
    });
    return queue.push(recordParts(head, lists, bodyBytes), head.length + bodyBytes, head.length, steps);
  }

  /**
   * All entries of groups that keep too much of the log, the oldest first, as many as the budget allows.
   * @throws RaftError `RAFT_CORRUPT_STATE`, `RAFT_STORAGE_FAILED`: they cannot be read
   */
  #carried(): ReadonlyMap<GroupMemory, readonly Entry[]> {
    const { groups, wal, options } = this.#source;
    const end = wal.end;
    const pinning: { readonly group: GroupMemory; readonly span: number }[] = [];
    for (const group of groups.values()) {
      const span = group.neededSpan;
      if (span === undefined) continue;
      const position = this.#positionOf(span);
      if (position !== undefined && end - position > options.pinnedBytesMax) pinning.push({ group, span });
    }
    pinning.sort((a, b) => a.span - b.span);
    const carried = new Map<GroupMemory, readonly Entry[]>();
    let budget = Math.min(this.#bytesSince / 2, CARRIED_BYTES_MAX);
    for (const { group } of pinning) {
      budget -= group.bytes;
      // Those behind it are kept by it anyway.
      if (budget < 0) break;
      try {
        carried.set(group, group.allEntries());
      } catch (error) {
        // No file can be opened for them now: they stay where they are until the next checkpoint.
        if (error instanceof RaftError && error.code === 'RAFT_NO_SPACE') break;
        throw error;
      }
    }
    return carried;
  }

  /** Drops what is kept for replicas that are away, where the log has got too long. */
  #makeRoom(): void {
    const { wal, options, groups } = this.#source;
    const bytesMax = Math.min(options.keptBytesMax, this.#spaceBytes * KEPT_SHARE);
    for (const { span, position } of this.#spans) {
      if (wal.end - position <= bytesMax && this.#entryCount <= KEPT_ENTRIES_MAX) break;
      for (const group of groups.values()) group.makeRoom(span);
    }
    options.fs.freeBytes(options.dir).then(
      (free) => {
        this.#spaceBytes = free + wal.end - wal.start;
      },
      () => undefined,
    );
  }

  get #entryCount(): number {
    let count = 0;
    for (const group of this.#source.groups.values()) count += group.entryCount;
    return count;
  }

  #truncate(needed: number): void {
    const { wal, options } = this.#source;
    let index = 0;
    while (index + 1 < this.#spans.length && this.#spans[index + 1]!.span <= needed) index += 1;
    this.#spans.splice(0, index);
    const { position } = this.#spans[0]!;
    this.#neededFrom = Math.max(this.#neededFrom, position);
    // With `os` the checkpoint may be lost with the power yet, and the log could not be opened without what is before it.
    const synced = options.durability === 'os' ? wal.sync() : Promise.resolve();
    // Files that cannot be removed are tried again with the next checkpoint.
    void synced.then(() => wal.truncateBefore(position)).catch(() => undefined);
  }

  /** The span of the oldest entry of all groups; undefined if there are no entries. */
  #oldestNeeded(): number | undefined {
    let oldest: number | undefined;
    for (const group of this.#source.groups.values()) {
      const span = group.oldestSpan;
      if (span !== undefined && (oldest === undefined || span < oldest)) oldest = span;
    }
    return oldest;
  }

  /** Where a span begins, or, as long as it is not durable, the one before it; undefined if none is. */
  #positionOf(span: number): number | undefined {
    const spans = this.#spans;
    for (let i = spans.length - 1; i >= 0; i--) if (spans[i]!.span <= span) return spans[i]!.position;
    return spans[0]?.position;
  }

  #sortedGroups(): { groupId: number; replicaId: number; group: GroupMemory | undefined }[] {
    const { groups, tombstones } = this.#source;
    const all: { groupId: number; replicaId: number; group: GroupMemory | undefined }[] = [];
    for (const [groupId, group] of groups) all.push({ groupId, replicaId: group.replicaId, group });
    for (const [groupId, replicaId] of tombstones) all.push({ groupId, replicaId, group: undefined });
    return all.sort((a, b) => a.groupId - b.groupId);
  }
}
