import { crc32c, type EncryptionKey } from 'nori-io';
import { type GroupId, groupIdAt } from '../../domain/cluster/groups.js';
import { timestampOf } from '../../domain/kv/timed-position.js';
import type { LogEntry, LogPosition } from '../../ports/backup.js';
import { BackupError } from '../backup-error.js';
import type { ObjectStore } from '../stores/object-store.js';
import type { Backup, BackupDraft, BackupHeader, LogEnd } from './backup.js';
import { type BackupState, extendGroup } from './backup-state.js';
import { asDamage, blockOf, DamageError, type ListedBackup } from './layout.js';
import { encodeEntries, follows } from './log-stream.js';
import { type GroupState, type LogExtension, type Manifest, refuseNewerLevel } from './manifest.js';
import { mergeLogs } from './merge.js';
import { isBurst, type MergeLimits, planMerge } from './merge-plan.js';
import { type BufferPool, Packer } from './packer.js';
import { writeIndexes } from './piece-index.js';
import { bytesOfPieces, type Piece, type StoredObject } from './pieces.js';

/** What a draft needs of its writer. */
export interface DraftTarget {
  /** For reading. */
  readonly store: ObjectStore;
  readonly clusterId: string;
  readonly sequence: number;
  /** The backup that the draft continues. */
  readonly parent: BackupState | undefined;
  readonly pool: BufferPool;
  readonly mergeLimits: MergeLimits;
  /** Undefined for a plaintext backup. It is also the parent's key. */
  readonly key: EncryptionKey | undefined;
  putObject(serial: number, bytes: Uint8Array): Promise<StoredObject>;
  /** Keeps later drafts from building on the parent. */
  rejectParent(damage: DamageError): Promise<void>;
  /** Writes the manifest. `addedBytes` counts the objects. @param isFull whether it inherits no group */
  publish(
    facts: Pick<ListedBackup, 'timeMs' | 'kind' | 'addedBytes'>,
    manifest: Manifest,
    isFull: boolean,
  ): Promise<Backup>;
}

/** A group that the draft has restarted or extended. */
interface ChangedGroup {
  position: LogPosition;
  checksum: number | undefined;
  timeMs?: number | undefined;
  readonly log: Piece[];
  /** Undefined if the group continues the parent's. */
  readonly snapshot: { readonly position: LogPosition; pieces: readonly Piece[] | undefined } | undefined;
}

/**
 * Collects the next backup. Snapshots and entries go to objects as they arrive. A commit then:
 *
 * 1. checks that every group is complete, and stores the last object;
 * 2. describes the backup as an increment of its parent if it can, and otherwise writes a base with an index object,
 *    after merging the logs' small pieces if there are many;
 * 3. has the writer publish the manifest.
 *
 * Nothing refers to the draft's objects before step 3, so a failure at any point leaves only garbage.
 */
export class Draft implements BackupDraft {
  readonly #target: DraftTarget;
  readonly #packer: Packer;
  /** The parent's groups that have not been restarted or omitted. */
  readonly #inherited: Map<GroupId, GroupState>;
  readonly #changed = new Map<GroupId, ChangedGroup>();
  /** The objects that the packer has stored. Its pieces refer to these instances. */
  readonly #packed: { serial: number }[] = [];
  #nextSerial = 0;
  #addedBytes = 0;
  #appending = 0;
  #isEnded = false;

  constructor(target: DraftTarget) {
    this.#target = target;
    const put = async (bytes: Uint8Array): Promise<StoredObject> => {
      const object = await this.#put(bytes);
      this.#packed.push(object);
      return object;
    };
    this.#packer = new Packer(target.pool, put, target.key);
    this.#inherited = new Map(target.parent?.groups);
    for (const { index, snapshot, log } of this.#inherited.values()) {
      for (const object of [index, snapshot.at(-1)?.object, log.at(-1)?.object]) {
        if (object !== undefined) this.#nextSerial = Math.max(this.#nextSerial, object.serial + 1);
      }
    }
  }

  position(group: GroupId): LogPosition | undefined {
    return this.end(group)?.position;
  }

  end(group: GroupId): LogEnd | undefined {
    return this.#changed.get(group) ?? this.#inherited.get(group);
  }

  setTime(group: GroupId, timeMs: number | undefined): void {
    const end = this.end(group);
    if (end === undefined || end.timeMs !== undefined || timeMs === undefined) return;
    this.#moveEnd(group, { position: end.position, checksum: end.checksum, timeMs });
  }

  #moveEnd(group: GroupId, end: LogEnd): ChangedGroup {
    const changed = Object.assign(this.#changed.get(group) ?? { log: [], snapshot: undefined }, end);
    this.#changed.set(group, changed);
    return changed;
  }

  restart(group: GroupId, { term, index }: LogPosition, checksum?: number): void {
    this.omit(group);
    const position = { term, index };
    this.#changed.set(group, { position, checksum, log: [], snapshot: { position, pieces: undefined } });
  }

  omit(group: GroupId): void {
    this.#assertOpen();
    this.#inherited.delete(group);
    this.#changed.delete(group);
  }

  async addSnapshot(group: GroupId, chunks: AsyncIterable<Uint8Array>): Promise<void> {
    const snapshot = this.#changed.get(group)?.snapshot;
    if (snapshot === undefined) throw incomplete(`group ${group} was not restarted before its snapshot`);
    const pieces: Piece[] = [];
    for await (const chunk of chunks) await this.#append(pieces, chunk);
    snapshot.pieces = pieces;
  }

  async addEntries(group: GroupId, entries: readonly LogEntry[]): Promise<void> {
    const last = entries.at(-1);
    if (last === undefined) return;
    const start = this.position(group);
    if (start === undefined) throw incomplete(`group ${group} has entries but no snapshot`);
    const gap = entries.findIndex((entry, at) => !follows(entry, entries[at - 1] ?? start));
    if (gap >= 0) throw incomplete(`the log of group ${group} is not continuous at entry ${entries[gap]!.index}`);
    let { timeMs } = this.end(group)!;
    if (timeMs !== undefined) for (const { data } of entries) timeMs = Math.max(timeMs, timestampOf(data));
    const end = { position: { term: last.term, index: last.index }, checksum: crc32c(last.data), timeMs };
    await this.#append(this.#moveEnd(group, end).log, encodeEntries(entries));
  }

  async commit(header: BackupHeader, options?: { readonly isRecovery: boolean }): Promise<Backup> {
    const isRecovery = options?.isRecovery === true;
    this.#assertOpen();
    refuseNewerLevel('The cluster', header.featureLevel);
    this.#assertComplete(header.groupCount, isRecovery);
    this.#isEnded = true;
    await this.#packer.flush();
    const content = this.#increment(header) ?? (await this.#base(header, isRecovery));
    const manifest = {
      ...content,
      isSourceEncrypted: header.isSourceEncrypted,
      hasDefaultGroup: header.hasDefaultGroup,
      replicationFactor: header.replicationFactor,
      markedSinceMs: header.markedSinceMs,
    };
    const isFull = this.#inherited.size === 0;
    const kind = isRecovery ? 'recovery' : isFull ? 'full' : 'incremental';
    return this.#target.publish({ timeMs: header.timeMs, kind, addedBytes: this.#addedBytes }, manifest, isFull);
  }

  /** Fails later calls. Resolves when no upload is running. */
  abandon(): Promise<void> {
    this.#isEnded = true;
    return this.#packer.abort(ended());
  }

  #assertOpen(): void {
    if (this.#isEnded) throw ended();
  }

  #assertComplete(groupCount: number, isRecovery: boolean): void {
    if (this.#appending > 0) throw incomplete('data is still being added');
    for (const [group, { snapshot }] of this.#changed) {
      if (snapshot !== undefined && snapshot.pieces === undefined) throw incomplete(`group ${group} has no snapshot`);
    }
    for (const group of [...this.#inherited.keys(), ...this.#changed.keys()]) {
      if (group < 1 || group > groupCount) throw incomplete(`the cluster has no group ${group}`);
    }
    for (let at = 0; at < groupCount && !isRecovery; at++) {
      if (this.position(groupIdAt(at)) === undefined) throw incomplete(`group ${groupIdAt(at)} is missing`);
    }
  }

  async #append(stream: Piece[], bytes: Uint8Array): Promise<void> {
    this.#assertOpen();
    this.#appending++;
    try {
      await this.#packer.append(stream, bytes);
    } finally {
      this.#appending--;
    }
  }

  #put(bytes: Uint8Array): Promise<StoredObject> {
    this.#addedBytes += bytes.length;
    return this.#target.putObject(this.#nextSerial++, bytes);
  }

  /** Undefined if the backup needs a base manifest. */
  #increment({ featureLevel, groupCount, groupOfShard, users }: BackupHeader): Manifest | undefined {
    const { clusterId, sequence, parent } = this.#target;
    if (parent === undefined || this.#inherited.size === 0) return undefined;
    const isComparable =
      blockOf(parent.sequence) === blockOf(sequence) &&
      groupCount === parent.groupCount &&
      groupOfShard.every((group, shard) => group === parent.groupOfShard[shard]) &&
      parent.groups.keys().every((group) => this.position(group) !== undefined);
    // The pieces since the last base are known without a read. If those alone are worth a merge, it cannot wait.
    if (!isComparable || planMerge([...this.#inherited.values()], this.#target.mergeLimits)) return undefined;
    if (this.#isBurst()) return undefined;
    const groups = new Map([...this.#changed].map(([id, group]) => [id, restartedGroup(group) ?? extensionOf(group)]));
    const newUsers = Buffer.compare(users, parent.users) === 0 ? undefined : users;
    return { clusterId, featureLevel, parent, layout: undefined, users: newUsers, groups };
  }

  #isBurst(): boolean {
    const { parent, mergeLimits } = this.#target;
    const logBytes = bytesOfPieces([...this.#changed.values()].flatMap(({ log }) => log));
    return parent !== undefined && isBurst([...this.#inherited.values()], logBytes, parent.addedBytes, mergeLimits);
  }

  async #base(header: BackupHeader, isRecovery: boolean): Promise<Manifest> {
    const isBeforeBurst = this.#isBurst();
    // A recovery cannot start over with a full copy, so it reads nothing that it need not.
    const merged = isRecovery ? new Map<GroupId, GroupState>() : await this.#merge(isBeforeBurst);
    if (isBeforeBurst && merged.size > 0) {
      // Readers order pieces by serial, so the draft's entries must follow the merge's. No manifest lists them yet.
      for (const object of this.#packed.sort((a, b) => a.serial - b.serial)) object.serial = this.#nextSerial++;
    }
    const indexed = new Map([...this.#inherited, ...merged]);
    const indexes = await writeIndexes(indexed, (bytes) => this.#put(bytes));
    const groups = new Map<GroupId, GroupState>();
    for (const [id, group] of indexed) groups.set(id, { ...group, index: indexes.get(id), snapshot: [], log: [] });
    for (const [id, group] of this.#changed) {
      if (merged.has(id) && !isBeforeBurst) continue;
      groups.set(id, restartedGroup(group) ?? extendGroup(groups.get(id)!, group));
    }
    const { featureLevel, users } = header;
    return { clusterId: this.#target.clusterId, featureLevel, parent: undefined, layout: header, users, groups };
  }

  /** Includes the draft's own entries, unless they are a burst. */
  async #merge(isBeforeBurst: boolean): Promise<Map<GroupId, GroupState>> {
    const { parent } = this.#target;
    const groups = new Map<GroupId, GroupState>();
    if (parent === undefined) return groups;
    for (const [id, group] of this.#inherited) {
      const changed = this.#changed.get(id);
      groups.set(id, changed === undefined || isBeforeBurst ? group : extendGroup(group, changed));
    }
    const put = (bytes: Uint8Array): Promise<StoredObject> => this.#put(bytes);
    const context = { ...this.#target, isBeforeBurst, state: { ...parent, groups }, put };
    const merged = await mergeLogs(context).catch(asDamage);
    if (!(merged instanceof DamageError)) return merged;
    await this.#target.rejectParent(merged);
    throw buildsOnDamage();
  }
}

const extensionOf = ({ position, checksum, timeMs, log }: ChangedGroup): LogExtension => ({
  position,
  checksum,
  timeMs,
  log,
});

/** Undefined if the group was only extended. */
const restartedGroup = ({ position, checksum, timeMs, log, snapshot }: ChangedGroup): GroupState | undefined =>
  snapshot?.pieces && {
    position,
    checksum,
    timeMs,
    snapshotPosition: snapshot.position,
    snapshotBytes: bytesOfPieces(snapshot.pieces),
    logBytes: bytesOfPieces(log),
    logPieces: log.length,
    index: undefined,
    snapshot: snapshot.pieces,
    log,
  };

const incomplete = (reason: string): BackupError =>
  new BackupError('BACKUP_FAILED', `The backup was not stored, because ${reason}. Earlier backups are unchanged.`);

export const buildsOnDamage = (): BackupError =>
  new BackupError('BACKUP_FAILED', 'The backup was not stored, because it builds on a damaged one.');

const ended = (): BackupError => incomplete('its draft was already committed or abandoned');
