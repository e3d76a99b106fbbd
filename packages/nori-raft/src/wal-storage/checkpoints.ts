import type { Wal } from 'nori-wal';
import { RaftError } from '../errors.js';
import type { LogReservation } from '../multi/ports.js';
import type { Entry } from '../types.js';
import type { AppendQueue } from './append-queue.js';
import { type GroupMemory, RESERVATION_KINDS, type ReservationKind, type Step } from './group-memory.js';
import { HistoryWindow } from './history-window.js';
import type { ResolvedWalOptions } from './options.js';
import { type HeadWriter, type LogIdentity, recordParts } from './record-format.js';
import type { FoundSpan } from './recovery.js';

/** Checkpoints are spaced so that each takes at most this fraction of the bytes written between two. */
const CHECKPOINT_SHARE = 1 / 4;
/**
 * A span with so many records also ends its segment. Opening the log takes time for each record, and it is truncated
 * only in whole spans and segments, which could otherwise hold millions of single writes.
 */
const SPAN_RECORDS_MAX = 64 * 1024;
/** Limit of carried bytes, because a checkpoint is a single record. */
const CARRIED_BYTES_MAX = 256 * 1024 * 1024;

/** What a group may carry while space is being freed. */
const FEW_BYTES = 128 * 1024;

/** Retention for other replicas and readers may use this fraction of the space available to the log. */
const KEPT_SHARE = 1 / 4;
/** Retention also ends at this many entries, each of which takes 32 bytes of memory. */
const KEPT_ENTRIES_MAX = 2 * 1024 * 1024;
/** The same for each kind of reserved entries, which are counted separately. */
const RESERVED_ENTRIES_MAX = 4 * 1024 * 1024;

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

/**
 * Writes checkpoints and truncates the log.
 *
 * A checkpoint starts a new *span* of the log, and each group knows the span of its oldest entry. Once a checkpoint is
 * durable, earlier records are needed only for uncompacted entries. The log is truncated before the oldest span that
 * has any.
 *
 *     span 3              4                    5             6
 *     |··a·b··············|c··c·c··c·····c·····|··c·····c····|···     c is hot and compacted, a and b are cold
 *      └ pinned by a and b                                    └ this checkpoint carries their entries
 *
 * To *carry* entries is to rewrite them in a checkpoint, so that a cold group does not pin old segments. The budget for
 * this is half of the bytes written since the last checkpoint. Entries that exceed it, such as the long log of a state
 * machine that never flushes, stay in place and determine the disk usage.
 *
 * Entries retained only for other replicas (../multi/log/log-retention.ts), for pins or by the {@link HistoryWindow}
 * also pin the log, but they cause no carrying or flushing. When the log grows too long they are dropped, oldest first.
 * `keptBytesMax` does not apply to *reserved* entries, whose loss would waste a snapshot or a backup.
 */
export class Checkpoints {
  readonly #source: CheckpointSource;
  readonly #history: HistoryWindow;
  /** Spans whose checkpoint is durable, ascending. The first is the oldest still needed. */
  #spans: FoundSpan[];
  /** The current span. */
  #span: number;
  #spansMade: number;
  #bytesSince = 0;
  #recordsSince = 0;
  /** Size of the last checkpoint, without carried data. */
  #checkpointBytes = 0;
  /** The position before which the log has been truncated. */
  #neededFrom: number;
  /** Whether anything was compacted since the last checkpoint. */
  #isCompacted = false;
  #isReviewing = false;
  #closing = false;
  #written = 0;
  #entriesCarried = 0;
  /** Disk space available to the log, as of the last checkpoint. */
  #spaceBytes = Number.POSITIVE_INFINITY;

  constructor(source: CheckpointSource) {
    this.#source = source;
    this.#spans = [...source.spans];
    this.#span = this.#spans.at(-1)?.span ?? 0;
    this.#spansMade = this.#span;
    this.#neededFrom = source.wal.start;
    this.#history = new HistoryWindow(source.options.historyBytes, source.groups);
    this.#history.advance(this.#spans, source.wal.end);
  }

  /** The first span whose entries are retained as history. */
  get historyFrom(): number {
    return this.#history.from;
  }

  get identity(): LogIdentity {
    return this.#source.identity;
  }

  get span(): number {
    return this.#span;
  }

  get written(): number {
    return this.#written;
  }

  get entriesCarried(): number {
    return this.#entriesCarried;
  }

  /** Bytes of log from the oldest entry that its state machine has not made durable. */
  neededBytes(isExcluded?: (groupId: number) => boolean): number {
    const { groups, wal } = this.#source;
    let oldest: number | undefined;
    for (const group of groups.values()) {
      const span = group.neededSpan;
      if (span === undefined || isExcluded?.(group.groupId) === true) continue;
      if (oldest === undefined || span < oldest) oldest = span;
    }
    return oldest === undefined ? 0 : wal.end - (this.#positionOf(oldest) ?? wal.start);
  }

  /** Counts a queued record, and writes a checkpoint if one is due. */
  wrote(bytes: number): void {
    this.#bytesSince += bytes;
    const { options, wal } = this.#source;
    // If no segment can be started, the current one continues. The next write reports a failed disk.
    if (++this.#recordsSince >= SPAN_RECORDS_MAX) wal.beginSegment().catch(() => undefined);
    else if (this.#bytesSince < Math.max(options.segmentBytesMax / 4, this.#checkpointBytes / CHECKPOINT_SHARE)) return;
    this.#history.advance(this.#spans, wal.end);
    this.#makeRoom();
    void this.write(this.#carried()).catch(() => undefined);
  }

  /** Uncounts queued bytes whose write was undone. */
  unwrote(bytes: number): void {
    this.#bytesSince -= bytes;
  }

  /** After a compaction or removal: writes a checkpoint in the next event loop iteration if that frees a segment. */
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

  /** Drops all entries retained only for other replicas and readers. */
  dropKept(): void {
    this.#history.dropThrough(this.#span);
    for (const group of this.#source.groups.values()) {
      for (const kind of RESERVATION_KINDS) group[kind] = Number.POSITIVE_INFINITY;
      if (group.makeRoom(this.#span)) this.review();
    }
  }

  /** See `WalStorage.shrink`. */
  async shrink(): Promise<void> {
    const { groups, wal } = this.#source;
    this.dropKept();
    await wal.beginSegment();
    const carried = new Map<GroupMemory, readonly Entry[]>();
    let budget = CARRIED_BYTES_MAX;
    for (const group of groups.values()) {
      budget -= group.bytes;
      if (budget >= 0 && group.oldestSpan !== undefined) carried.set(group, group.allEntries());
    }
    await this.write(carried);
  }

  /** See `WalStorage.limitSegments`. */
  async limitSegments(count: number): Promise<void> {
    const { groups, wal } = this.#source;
    const span = wal.stats().segments > count ? this.#spans.at(-count)?.span : undefined;
    if (span === undefined) return this.write();
    this.#history.dropThrough(span);
    for (const group of groups.values()) group.makeRoom(span);
    const few = [...groups.values()].filter(
      ({ oldestSpan = span + 1, bytes }) => oldestSpan <= span && bytes <= FEW_BYTES,
    );
    await this.write(new Map(few.map((group) => [group, group.allEntries()])));
  }

  /** See `WalStorage.freeSpace`. */
  async freeSpace(): Promise<void> {
    const { groups, wal } = this.#source;
    const truncate = async (carried?: ReadonlyMap<GroupMemory, readonly Entry[]>): Promise<void> => {
      await this.write(carried);
      await wal.sync();
      await wal.dropSegmentsBefore(this.#neededFrom, { keepSpares: false });
    };
    this.dropKept();
    // The first checkpoint frees the room for a new segment, and the second one frees the present segment.
    await truncate();
    await wal.beginSegment();
    const few = [...groups.values()].filter((group) => group.entryCount > 0 && group.bytes <= FEW_BYTES);
    await truncate(new Map(few.map((group) => [group, group.allEntries()])));
  }

  /** The entries of a group that are reserved for replicas. */
  reservation(group: GroupMemory): LogReservation | undefined {
    const span = group.reservedSpan('reservedFrom');
    return span === undefined ? undefined : this.#reservationFrom(span, this.#reservedCount('reservedFrom'));
  }

  /** @param entries the reserved entries of its kind, in all groups */
  #reservationFrom(span: number, entries: number): LogReservation {
    const { wal } = this.#source;
    const usedBytes = wal.end - (this.#positionOf(span) ?? wal.start);
    const bytesAtEntryLimit = (Math.max(1, usedBytes) * RESERVED_ENTRIES_MAX) / entries;
    return { usedBytes, bytesMax: Math.min(this.#spaceBytes * KEPT_SHARE, bytesAtEntryLimit), endBytes: wal.end };
  }

  #reservedCount(kind: ReservationKind): number {
    let count = 0;
    for (const group of this.#source.groups.values()) count += group.reservedCount(kind);
    return count;
  }

  #endExcessReservations(kind: ReservationKind): void {
    let entries = this.#reservedCount(kind);
    for (const group of this.#source.groups.values()) {
      const span = group.reservedSpan(kind);
      if (span === undefined) continue;
      const { usedBytes, bytesMax } = this.#reservationFrom(span, entries);
      if (usedBytes <= bytesMax) continue;
      entries -= group.reservedCount(kind);
      group[kind] = Number.POSITIVE_INFINITY;
    }
  }

  /** Writes a final checkpoint if anything has changed, and waits for all writes. Never rejects. */
  async close(): Promise<void> {
    this.#closing = true;
    const { queue } = this.#source;
    if ((this.#bytesSince > 0 || this.#isCompacted) && !queue.failure) void this.write().catch(() => undefined);
    await queue.last().catch(() => undefined);
  }

  /** Queues a checkpoint of the state in memory. `carried` has all entries of the groups to carry. */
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
    this.#recordsSince = 0;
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
   * Selects the groups that pin too much log, oldest first and within the budget, and reads their entries.
   * @throws RaftError `RAFT_CORRUPT_STATE`, `RAFT_STORAGE_FAILED` if they cannot be read
   */
  #carried(): ReadonlyMap<GroupMemory, readonly Entry[]> {
    const { groups, wal, options } = this.#source;
    const end = wal.end;
    const pinning: { readonly group: GroupMemory; readonly span: number }[] = [];
    for (const group of groups.values()) {
      const span = group.neededSpan;
      // Carrying entries out of the history would free nothing.
      if (span === undefined || span >= this.#history.from) continue;
      const position = this.#positionOf(span);
      const bytesMax = group.isCarriedEarly ? options.segmentBytesMax : options.pinnedBytesMax;
      if (position !== undefined && end - position > bytesMax) pinning.push({ group, span });
    }
    pinning.sort((a, b) => a.span - b.span);
    const carried = new Map<GroupMemory, readonly Entry[]>();
    let budget = Math.min(this.#bytesSince / 2, CARRIED_BYTES_MAX);
    for (const { group } of pinning) {
      budget -= group.bytes;
      // This group keeps pinning the log, so carrying newer ones would free nothing.
      if (budget < 0) break;
      try {
        carried.set(group, group.allEntries());
      } catch (error) {
        // No file can be opened to read them. They stay in place until the next checkpoint.
        if (error instanceof RaftError && error.code === 'RAFT_NO_SPACE') break;
        throw error;
      }
    }
    return carried;
  }

  /** Drops entries retained for other replicas and readers while the log exceeds its limits. */
  #makeRoom(): void {
    const { wal, options, groups } = this.#source;
    const bytesMax = Math.min(options.keptBytesMax, this.#spaceBytes * KEPT_SHARE);
    for (const kind of RESERVATION_KINDS) this.#endExcessReservations(kind);
    // A reservation can leave thousands of spans beyond the limit. Dropping through the last one covers them all.
    const lastBeyond = this.#spans.findLastIndex(({ position }) => wal.end - position > bytesMax);
    for (const { span, position } of this.#spans.slice(Math.max(0, lastBeyond))) {
      if (wal.end - position <= bytesMax && this.#unreservedCount <= KEPT_ENTRIES_MAX) break;
      this.#history.dropThrough(span);
      for (const group of groups.values()) group.makeRoom(span);
    }
    options.fs.freeBytes(options.dir).then(
      (free) => {
        this.#spaceBytes = free + wal.end - wal.start;
      },
      () => undefined,
    );
  }

  get #unreservedCount(): number {
    let count = 0;
    for (const group of this.#source.groups.values()) {
      count += group.entryCount - Math.max(group.reservedCount('reservedFrom'), group.reservedCount('pinReservedFrom'));
    }
    return count;
  }

  #truncate(needed: number): void {
    const { wal, options } = this.#source;
    let index = 0;
    while (index + 1 < this.#spans.length && this.#spans[index + 1]!.span <= needed) index += 1;
    this.#spans.splice(0, index);
    const { position } = this.#spans[0]!;
    this.#neededFrom = Math.max(this.#neededFrom, position);
    // With durability `os`, sync first. A power loss could otherwise lose the checkpoint after the truncation.
    const synced = options.durability === 'os' ? wal.sync() : Promise.resolve();
    // Files that cannot be removed are retried at the next checkpoint.
    void synced.then(() => wal.dropSegmentsBefore(position)).catch(() => undefined);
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

  /** The start of a span or, if its checkpoint is not durable yet, of the nearest earlier one. */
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
