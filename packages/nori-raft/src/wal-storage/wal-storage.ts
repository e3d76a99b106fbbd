import { readLog, Wal, WalError } from 'nori-wal';
import { NO_ENTRIES } from '../core/message.js';
import { payloadBytes } from '../entry-size.js';
import { RaftError } from '../errors.js';
import { IDENTITY_STORE, type IdentityStore } from '../multi/identity/identity-ports.js';
import type { GroupLog, GroupWrite, LogReservation, NewGroup, RaftStorage, StoredGroup } from '../multi/ports.js';
import type { Entry } from '../types.js';
import { AppendQueue, finalError } from './append-queue.js';
import { Checkpoints } from './checkpoints.js';
import { type ReadLog, StoredEntries } from './entries-on-disk.js';
import { GroupMemory, type Step } from './group-memory.js';
import { IdentityFile } from './identity-file.js';
import { type ResolvedWalOptions, resolveWalOptions, type WalStorageOptions } from './options.js';
import { HeadWriter, INCARNATION_BYTES, IS_CREATED, IS_REMOVED, recordParts } from './record-format.js';
import { type FoundLog, Recovery } from './recovery.js';
import { asRaftError, misuse, noSpace, unknownGroup } from './storage-error.js';

/** Larger than any Ready cycle's write, because each group limits its uncommitted bytes. */
const RECORD_BYTES_MAX = 2 ** 30;
/** Attempts of `verify`, which restarts when the log is truncated concurrently. */
const VERIFY_ATTEMPTS_MAX = 5;

/** Sizes and counters of a {@link WalStorage}. */
export interface WalStorageStats {
  readonly segments: number;
  /** Total size of the segments. */
  readonly bytes: number;
  /**
   * The part of `bytes` from the oldest entry that its state machine has not made durable. The rest is retained for
   * other replicas and readers.
   */
  readonly neededBytes: number;
  /** Additional disk space: preallocation, and files kept for reuse as segments. */
  readonly spareBytes: number;
  /** Excludes removed groups. */
  readonly groups: number;
  readonly entries: number;
  /** Size of the entries by `entryBytes`, excluding data that is only on disk. */
  readonly bytesInMemory: number;
  /** Checkpoints written since the log was opened. */
  readonly checkpoints: number;
  /** Entries rewritten in checkpoints since the log was opened, because they pinned old segments. */
  readonly entriesCarried: number;
  /** Whether a write has failed permanently. */
  readonly failed: boolean;
}

/** What {@link WalStorage.verify} read. */
export interface WalStorageVerification {
  readonly segments: number;
  readonly records: number;
  readonly bytes: number;
  readonly groups: number;
  readonly entries: number;
}

/**
 * The durable logs of all groups of a node, in one nori-wal (docs/formats/raft-log.md).
 *
 * A file per group would need a sync per group. In one shared log, though, a segment can be deleted only when no group
 * needs anything in it. For example, an idle group's last vote is in the oldest segment, and would keep that and all
 * later ones for ever. So a *checkpoint* writes the state of all groups again at the end of the log.
 *
 * A write takes these steps:
 * 1. Each group's part is validated. An invalid write changes nothing.
 * 2. It is applied to each group's `GroupMemory`, where the core sees it at once. This yields undo steps.
 * 3. All groups' parts are encoded as one record, which `AppendQueue` appends and syncs.
 * 4. On success, the entries' disk positions are recorded, so their data can be evicted once applied. On failure, this
 *    write and all later ones are undone in memory.
 * 5. `Checkpoints` periodically records the state of all groups, and truncates the segments that none needs.
 *
 * Invariants:
 * - Records reach the disk in the order in which memory changed. So a checkpoint, which describes memory when it is
 *   queued, is correct at its position in the log.
 * - After a crash, the log holds all acknowledged writes and a prefix of the others, each complete for all groups.
 * - A segment is deleted only after a durable checkpoint has made it unnecessary.
 * - Lack of space is the only failure after which writes continue.
 * - A tombstone is in every later checkpoint until a replica with a higher ID replaces it.
 */
export class WalStorage implements RaftStorage {
  readonly nodeId: string;
  /** 32 random hexadecimal digits, chosen when the log is created. They distinguish two logs of the same node ID. */
  readonly incarnation: string;
  readonly storedGroups: readonly StoredGroup[];
  readonly #options: ResolvedWalOptions;
  readonly #wal: Wal;
  readonly #queue: AppendQueue;
  readonly #checkpoints: Checkpoints;
  readonly #writer = new HeadWriter();
  readonly #groups = new Map<number, GroupMemory>();
  /** Replica ids of removed groups. */
  readonly #tombstones = new Map<number, number>();
  readonly #readLog: ReadLog = (position, buffer) => {
    try {
      this.#wal.readSync(position, buffer);
    } catch (error) {
      throw noSpace(error) ?? asRaftError(error);
    }
  };
  #writes = 0;
  #closing: Promise<void> | undefined;

  private constructor(options: ResolvedWalOptions, wal: Wal, found: FoundLog) {
    this.#options = options;
    this.#wal = wal;
    this.nodeId = found.identity.nodeId;
    this.incarnation = found.identity.incarnation;
    this.storedGroups = found.groups.map(({ groupId, replicaId, content }) => {
      if (content) this.#groups.set(groupId, new GroupMemory(groupId, replicaId, content, this.#readLog));
      else this.#tombstones.set(groupId, replicaId);
      return { groupId, replicaId, removed: content === undefined };
    });
    this.#queue = new AppendQueue(wal, options.clock, options.durability);
    this.#checkpoints = new Checkpoints({
      identity: found.identity,
      spans: found.spans,
      options,
      wal,
      queue: this.#queue,
      writer: this.#writer,
      groups: this.#groups,
      tombstones: this.#tombstones,
    });
  }

  /**
   * Opens and replays the log in `options.dir`, or creates one. A torn tail, which was never acknowledged, is
   * truncated.
   * @throws RaftError `RAFT_WRONG_NODE`, `RAFT_CORRUPT_STATE`, `RAFT_STORAGE_LOCKED`, `RAFT_UNSUPPORTED_FORMAT`,
   * `RAFT_NO_SPACE` (a new log only), `RAFT_INVALID_OPTION`, `RAFT_STORAGE_FAILED`
   */
  static async open(options: WalStorageOptions): Promise<WalStorage> {
    const resolved = resolveWalOptions(options);
    const { dir, fs, clock, meter, segmentBytesMax, lock, nodeId, clusterId } = resolved;
    const recovery = new Recovery({ nodeId, clusterId });
    let readBytes = 0;
    try {
      const wal = await Wal.open({
        dir,
        fs,
        clock,
        meter,
        segmentBytesMax,
        recordBytesMax: RECORD_BYTES_MAX,
        lock,
        onRecords: (records) => {
          recovery.read(records);
          readBytes += records.at(-1)!.next - records[0]!.position;
          options.onProgress?.(readBytes);
        },
      });
      try {
        const found = recovery.finish() ?? newLog(resolved);
        const isIdentityNew = found.identity.clusterId === '' && clusterId !== '';
        const identity = isIdentityNew ? { ...found.identity, clusterId } : found.identity;
        const storage = new WalStorage(resolved, wal, { ...found, identity });
        if (options.encryptionKeys !== undefined) await new IdentityFile(fs, dir, identity.incarnation).rekey();
        await storage.#begin(found, isIdentityNew);
        return storage;
      } catch (error) {
        await wal.close();
        throw error;
      }
    } catch (error) {
      throw asRaftError(error);
    }
  }

  /** The unacknowledged torn tail that was truncated when the log was opened, if any. */
  get cut(): { readonly file: string; readonly offset: number; readonly bytes: number } | undefined {
    return this.#wal.recovery.cut;
  }

  /** @internal */
  [IDENTITY_STORE](): IdentityStore {
    return new IdentityFile(this.#options.fs, this.#options.dir, this.incarnation);
  }

  /** Whether the log was opened with encryption keys. */
  get isEncrypted(): boolean {
    return this.#options.fs.encryption !== undefined;
  }

  /** The log's cluster ID; empty if none has been set. */
  get clusterId(): string {
    return this.#checkpoints.identity.clusterId;
  }

  /** @throws RaftError `RAFT_UNKNOWN_GROUP` */
  log(groupId: number): GroupLog {
    return this.#group(groupId);
  }

  /**
   * See {@link RaftStorage.write}. When a write finds no space, the writes queued after it fail too, because they
   * depend on it. The logs then read as they did before.
   * @throws RaftError (as a rejection) `RAFT_NO_SPACE`, `RAFT_STORAGE_FAILED`, `RAFT_CLOSED`; or `RAFT_MISUSE` and
   * `RAFT_UNKNOWN_GROUP`, which change nothing
   */
  write(writes: readonly GroupWrite[]): Promise<void> {
    try {
      this.#checkOpen();
      const groups: GroupMemory[] = [];
      const bodyBytes = this.#check(writes, groups);
      const count = writes.reduce((sum, write) => (isEmpty(write) ? sum : sum + 1), 0);
      if (count === 0) return this.#queue.last();
      this.#writer.beginWrite(count);
      const steps: Step[] = [];
      const lists: (readonly Entry[])[] = [];
      let bodyOffset = 0;
      for (let i = 0; i < writes.length; i++) {
        const write = writes[i]!;
        if (isEmpty(write)) continue;
        const { groupId, hardState, snapshot, entries } = write;
        const group = groups[i]!;
        this.#writer.change(groupId, snapshot, group.asStored(hardState), entries);
        steps.push(group.write(write, this.#checkpoints.span, bodyOffset));
        if (entries.length === 0) continue;
        lists.push(entries);
        bodyOffset += payloadBytes(entries);
      }
      return this.#push(lists, bodyBytes, steps);
    } catch (error) {
      return Promise.reject(error);
    }
  }

  /**
   * Creates a replica durably.
   * @throws RaftError (as a rejection) `RAFT_GROUP_EXISTS`, `RAFT_REPLICA_REMOVED` (a replica with this ID or a higher
   * one was removed), `RAFT_MISUSE`, and as {@link write}
   */
  async createGroup({ groupId, replicaId, bootstrap }: NewGroup): Promise<void> {
    this.#checkOpen();
    if (!isNumber(groupId, 0) || !isNumber(replicaId, 1)) {
      throw misuse(`Cannot create replica ${replicaId} of group ${groupId}: invalid ID.`);
    }
    const existing = this.#groups.get(groupId);
    if (existing) {
      const message = `This node has replica ${existing.replicaId} of group ${groupId} already. Remove it first.`;
      throw new RaftError('RAFT_GROUP_EXISTS', message);
    }
    const tombstone = this.#tombstones.get(groupId);
    if (tombstone !== undefined && replicaId <= tombstone) {
      const message =
        `Replica ${tombstone} of group ${groupId} was removed from this node. ` +
        `Use a higher replica ID, not ${replicaId}.`;
      throw new RaftError('RAFT_REPLICA_REMOVED', message);
    }
    const first = bootstrap ? 1 : 0;
    const start = { term: first, index: first };
    const hardState = { term: first, vote: 0, commit: first };
    this.#writer.beginWrite(1);
    this.#writer.change(groupId, start, hardState, NO_ENTRIES, IS_CREATED, replicaId);
    const stored = new StoredEntries(first + 1);
    const content = { hardState, start, stored, spanStarts: [] };
    this.#groups.set(groupId, new GroupMemory(groupId, replicaId, content, this.#readLog));
    this.#tombstones.delete(groupId);
    await this.#push([], 0, [
      {
        settle: () => undefined,
        undo: () => {
          this.#groups.delete(groupId);
          if (tombstone !== undefined) this.#tombstones.set(groupId, tombstone);
        },
      },
    ]);
  }

  /**
   * See {@link RaftStorage.removeGroup}. Idempotent.
   * @throws RaftError as {@link write}
   */
  async removeGroup(groupId: number): Promise<void> {
    this.#checkOpen();
    if (this.#tombstones.has(groupId)) return this.#queue.last();
    const group = this.#group(groupId);
    this.#writer.beginWrite(1);
    this.#writer.change(groupId, undefined, undefined, NO_ENTRIES, IS_REMOVED, group.replicaId);
    this.#groups.delete(groupId);
    this.#tombstones.set(groupId, group.replicaId);
    await this.#push([], 0, [
      {
        settle: () => this.#checkpoints.review(),
        undo: () => {
          this.#tombstones.delete(groupId);
          this.#groups.set(groupId, group);
        },
      },
    ]);
  }

  /**
   * See {@link RaftStorage.compact}. Only entries that are durable in this log are dropped, even if `index` is beyond
   * them. Those within `historyBytes` are dropped by a later call. Does nothing for a removed group.
   * @throws RaftError `RAFT_UNKNOWN_GROUP`
   */
  compact(groupId: number, index: number, wantedFrom: number = index + 1, storedTo: number = index): void {
    if (this.#tombstones.has(groupId)) return;
    const group = this.#group(groupId);
    const keptFrom = Math.min(wantedFrom, group.firstIndexFrom(this.#checkpoints.historyFrom));
    if (group.compact(index, keptFrom, storedTo)) this.#checkpoints.review();
  }

  /** See {@link RaftStorage.reserve}. Reserved entries may pin a quarter of the disk space available to the log. */
  reserve(groupId: number, index: number): void {
    const group = this.#groups.get(groupId);
    if (group) group.reservedFrom = index;
  }

  /** See {@link RaftStorage.reserveForPins}. The limits are those of {@link reserve}. */
  reserveForPins(groupId: number, index: number): void {
    const group = this.#groups.get(groupId);
    if (group) group.pinReservedFrom = index;
  }

  reservation(groupId: number): LogReservation | undefined {
    const group = this.#groups.get(groupId);
    return group && this.#checkpoints.reservation(group);
  }

  /** Drops all entries retained only for other replicas, for pins and as history. Call it when the disk is full. */
  dropKept(): void {
    this.#checkpoints.dropKept();
  }

  /**
   * Like {@link dropKept}, but also rewrites the remaining entries in a new segment, so that the next start reads no
   * older one. Call it after removing a group that has filled the log.
   * @throws RaftError as {@link write}
   */
  async shrink(): Promise<void> {
    this.#checkOpen();
    await this.#checkpoints.shrink().catch((error: unknown) => {
      throw asRaftError(error);
    });
  }

  /**
   * For a program that often exits without {@link close}, to call once after each open. Each such run leaves a small
   * segment, and may write too little for a checkpoint. This writes one, and gives up the history beyond about `count`
   * segments.
   * @throws RaftError as {@link write}
   */
  async limitSegments(count: number): Promise<void> {
    this.#checkOpen();
    await this.#checkpoints.limitSegments(count).catch((error: unknown) => {
      throw asRaftError(error);
    });
  }

  /**
   * Like {@link dropKept}, but resolves once the files that no group needs are deleted, spare ones too. Unlike
   * {@link shrink}, it needs almost no free space.
   * @throws RaftError as {@link write}
   */
  async freeSpace(): Promise<void> {
    this.#checkOpen();
    await this.#checkpoints.freeSpace().catch((error: unknown) => {
      throw noSpace(error) ?? asRaftError(error);
    });
  }

  /** Lets a group pin one segment instead of `pinnedBytesMax`. For a group whose entries no flush will release. */
  carryEarly(groupId: number, isEarly: boolean): void {
    const group = this.#groups.get(groupId);
    if (group) group.isCarriedEarly = isEarly;
  }

  stalledMs(): number {
    const startedMs = this.#queue.oldestStartedMs;
    return startedMs === undefined ? 0 : Math.max(0, this.#options.clock.monotonic() - startedMs);
  }

  /** @param isSuspended groups that `neededBytes` ignores, because no flush can release their unapplied entries */
  stats(isSuspended?: (groupId: number) => boolean): WalStorageStats {
    const { segments, bytes, preallocatedBytes, spareBytes } = this.#wal.stats();
    let entries = 0;
    let bytesInMemory = 0;
    for (const group of this.#groups.values()) {
      entries += group.entryCount;
      bytesInMemory += group.bytes - group.bytesOnDisk;
    }
    return {
      segments,
      bytes,
      neededBytes: this.#checkpoints.neededBytes(isSuspended),
      spareBytes: preallocatedBytes + spareBytes,
      groups: this.#groups.size,
      entries,
      bytesInMemory,
      checkpoints: this.#checkpoints.written,
      entriesCarried: this.#checkpoints.entriesCarried,
      failed: this.#queue.failure !== undefined,
    };
  }

  /**
   * Reads and validates the whole log from disk. Writes may continue meanwhile.
   * @throws RaftError `RAFT_CORRUPT_STATE`, `RAFT_STORAGE_FAILED`
   */
  async verify(): Promise<WalStorageVerification> {
    const { dir, fs, nodeId } = this.#options;
    for (let attempt = 1; ; attempt++) {
      const recovery = new Recovery({ nodeId, clusterId: '' });
      try {
        const { segments, records, bytes } = await readLog({
          dir,
          fs,
          recordBytesMax: RECORD_BYTES_MAX,
          onRecords: (batch) => recovery.read(batch),
        });
        const contents = (recovery.finish()?.groups ?? []).flatMap(({ content }) => (content ? [content] : []));
        const entries = contents.reduce((sum, { stored }) => sum + stored.next - stored.first, 0);
        return { segments, records, bytes, groups: contents.length, entries };
      } catch (error) {
        const isMoved = error instanceof WalError && error.code === 'WAL_CHANGED';
        if (!isMoved || attempt === VERIFY_ATTEMPTS_MAX) throw asRaftError(error);
      }
    }
  }

  /** Finishes pending writes, writes a checkpoint, closes the files and releases the lock. Idempotent. */
  close(): Promise<void> {
    this.#closing ??= this.#close();
    return this.#closing;
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.close();
  }

  async #begin(found: FoundLog, isIdentityNew: boolean): Promise<void> {
    const isNew = found.spans.length === 0;
    if (found.isCheckpointed && !isIdentityNew) return;
    const written = this.#checkpoints.write();
    // An existing log can be opened on a full disk.
    await written.catch((error: RaftError) => {
      if (isNew || isIdentityNew || error.code !== 'RAFT_NO_SPACE') throw error;
    });
  }

  async #close(): Promise<void> {
    try {
      await this.#checkpoints.close();
    } finally {
      await this.#wal.close().catch((error: unknown) => {
        throw asRaftError(error);
      });
    }
  }

  #push(lists: readonly (readonly Entry[])[], bodyBytes: number, steps: Step[]): Promise<void> {
    const head = this.#writer.take();
    const bytes = head.length + bodyBytes;
    steps.push({ settle: () => undefined, undo: () => this.#checkpoints.unwrote(bytes) });
    const done = this.#queue.push(recordParts(head, lists, bodyBytes), bytes, head.length, steps);
    try {
      this.#checkpoints.wrote(bytes);
    } catch (error) {
      // The entries to carry could not be read.
      return done.then(() => {
        throw error;
      });
    }
    return done;
  }

  /** Validates all writes before any takes effect, and fills `groups`. Returns the size of their entry data. */
  #check(writes: readonly GroupWrite[], groups: GroupMemory[]): number {
    const number = ++this.#writes;
    let bytes = 0;
    for (let i = 0; i < writes.length; i++) {
      const write = writes[i]!;
      const group = this.#group(write.groupId);
      if (group.lastWrite === number) throw misuse(`A write names group ${write.groupId} twice.`);
      group.lastWrite = number;
      groups.push(group);
      bytes += group.check(write);
    }
    // Leave room for the heads, which are much smaller.
    if (bytes > RECORD_BYTES_MAX / 2) throw misuse(`A write has ${bytes} bytes, over ${RECORD_BYTES_MAX / 2}.`);
    return bytes;
  }

  #group(groupId: number): GroupMemory {
    const group = this.#groups.get(groupId);
    if (!group) throw unknownGroup(groupId);
    return group;
  }

  #checkOpen(): void {
    const { failure } = this.#queue;
    if (failure) throw finalError(failure.cause);
    if (this.#closing) throw new RaftError('RAFT_CLOSED', 'The Raft log is closed. Open it again.');
  }
}

/** A write may list a group without any change for it. */
function isEmpty({ hardState, snapshot, entries }: GroupWrite): boolean {
  return hardState === undefined && snapshot === undefined && entries.length === 0;
}

function isNumber(value: number, min: number): boolean {
  return Number.isSafeInteger(value) && value >= min;
}

function newLog({ nodeId, clusterId, random }: ResolvedWalOptions): FoundLog {
  let incarnation = '';
  for (let i = 0; i < INCARNATION_BYTES; i++) {
    // Mask to a byte, so that the text matches the stored value even if `random` is out of range.
    incarnation += ((random() * 256) & 0xff).toString(16).padStart(2, '0');
  }
  return { identity: { nodeId, clusterId, incarnation }, groups: [], spans: [], isCheckpointed: false };
}
