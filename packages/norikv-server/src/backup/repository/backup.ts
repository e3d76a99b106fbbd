// Backups, as the commands read and write them. The stored format is in docs/formats/backup-repository.md.
import type { GroupId } from '../../domain/cluster/groups.js';
import type { LogEntry, LogPosition } from '../../ports/backup.js';

/** The clocks of two machines may differ by this much without either counting as wrong. */
export const CLOCK_TOLERANCE_MS = 5 * 60_000;

/** What a listing shows of a backup. */
export interface BackupSummary {
  /** `b` and a sequence number, such as `b17`. Never reused in a repository. */
  readonly id: string;
  /** The time of the cut, by the cluster's clock, which may have been wrong. The ID gives the order. */
  readonly timeMs: number;
  /**
   * - `full`: every group has a new snapshot.
   * - `incremental`: at least one group continues the previous backup.
   * - `recovery`: read from the survivors of a quorum loss. It is not a consistent cut.
   */
  readonly kind: 'full' | 'incremental' | 'recovery';
  /** The bytes that this backup added to the repository. */
  readonly addedBytes: number;
  /** The ID of its encryption key. Undefined if it has none, or its manifest was not read. */
  readonly keyId?: string | undefined;
}

/** A group in a backup: a snapshot, and the log from there to `position`. */
export interface ArchivedGroup {
  readonly position: LogPosition;
  /** The CRC-32C of the data of the entry at `position`. It may be unknown if no entries follow the snapshot. */
  readonly checksum: number | undefined;
  /** The group's time at `position` (domain/kv/timed-position.ts). Older releases have not recorded it. */
  readonly timeMs?: number | undefined;
  readonly snapshotPosition: LogPosition;
  readonly snapshotBytes: number;
  readonly logBytes: number;
  /** The number of separately stored runs of entries. A restore needs up to one read for each. */
  readonly logPieces: number;
}

/** Identifies the history that an archived log ends with. */
export type LogEnd = Pick<ArchivedGroup, 'position' | 'checksum' | 'timeMs'>;

/** What a backup records besides its groups. */
export interface BackupHeader {
  readonly timeMs: number;
  readonly featureLevel: number;
  /** The group of each shard. The groups are numbered from 1 to `groupCount`. */
  readonly groupOfShard: Readonly<Uint16Array>;
  readonly groupCount: number;
  /** Whether the cluster had one group by default. Releases up to 0.4.0 had one only by choice. */
  readonly hasDefaultGroup?: boolean | undefined;
  /** Undefined unless the cluster had more than three replicas. */
  readonly replicationFactor?: number | undefined;
  /** Since when no client ID in the log is an unmarked one that a node has assigned. Undefined: any may be. */
  readonly markedSinceMs?: number | undefined;
  /** `UserTable.encode()`. */
  readonly users: Uint8Array;
  /** Whether a member of the cluster was encrypted at rest. Releases up to 0.3.0 have not recorded it. */
  readonly isSourceEncrypted?: boolean | undefined;
}

/** A moment since which every object of a backup has been written or verified, by two clocks. */
export interface Verification {
  readonly writerMs: number;
  readonly clusterMs: number;
}

export interface Backup extends BackupSummary, BackupHeader {
  /** Undefined if the writer did not record it. */
  readonly verified?: Verification | undefined;
  /** As hex. */
  readonly clusterId: string;
  /** Only a recovery lacks groups. They are restored empty. */
  readonly groups: ReadonlyMap<GroupId, ArchivedGroup>;
}

/** Consecutive entries of one group. */
export interface EntryRun {
  readonly group: GroupId;
  readonly entries: readonly LogEntry[];
}

/** The contents of one backup. Yields only verified bytes, and otherwise throws `BACKUP_CORRUPT`. */
export interface BackupReader {
  readonly backup: Backup;
  /** The bytes of a group's snapshot (docs/formats/group-snapshot.md). Each chunk stays valid. */
  snapshot(group: GroupId): AsyncIterable<Uint8Array>;
  /** The entries from each group's snapshot to its position, in order within a group. Groups are interleaved. */
  entries(groups: readonly GroupId[]): AsyncIterable<EntryRun>;
}

/** The next backup. It starts as a copy of the latest one, and is invisible until it is committed. */
export interface BackupDraft {
  /** Where the group's log ends so far. Undefined: the draft does not have the group. */
  position(group: GroupId): LogPosition | undefined;
  end(group: GroupId): LogEnd | undefined;
  /** Records the group's time at `position(group)`, unless it is known. Entries that are added later advance it. */
  setTime(group: GroupId, timeMs: number | undefined): void;
  /**
   * Forgets what the draft has of a group, and starts it at a snapshot whose bytes `addSnapshot` must then supply.
   * @param checksum that of the entry at `snapshotPosition`, if it is known
   */
  restart(group: GroupId, snapshotPosition: LogPosition, checksum?: number): void;
  /** Leaves a group out. Only a recovery may lack one that the cluster has. */
  omit(group: GroupId): void;
  /**
   * Stores the snapshot that `restart` announced, before or after the entries that follow it. Calls for different
   * groups may overlap. If `chunks` throws, the error is passed on, and the group can be restarted.
   */
  addSnapshot(group: GroupId, chunks: AsyncIterable<Uint8Array>): Promise<void>;
  /** Appends entries, which must continue at `position(group)`. Calls for different groups may overlap. */
  addEntries(group: GroupId, entries: readonly LogEntry[]): Promise<void>;
  /**
   * Stores what is buffered and then the manifest. Checks that every group is complete.
   * @throws BackupError `BACKUP_FAILED` if the backup that it builds on is damaged. The writer then has no `latest`.
   */
  commit(header: BackupHeader, options?: { readonly isRecovery: boolean }): Promise<Backup>;
}

/** How many of the backups, which are in order of their IDs, a prune should remove from the start. */
export type Retention = (backups: readonly BackupSummary[]) => number;

/** Holds the repository's lock, and renews it until `close`. */
export interface BackupWriter {
  /** Undefined if there is none, it was found damaged, or it has another key. A commit updates it. */
  readonly latest: Backup | undefined;
  /** Whether the repository's latest backup has another encryption key than the next, or only one of them has any. */
  readonly changesKey: boolean;
  /** Whether {@link check} will soon have to wait for a verification, unless {@link verify} comes first. */
  readonly isVerificationDue: boolean;
  /** Whether a backup at this cluster time may build on `latest`. Verifies it if that was last done too long ago. */
  check(timeMs: number): Promise<boolean>;
  /** Reads all of `latest`, which is undefined afterwards if it is damaged. It may run beside drafts and commits. */
  verify(): Promise<void>;
  /** Sets `latest` to the newest backup that it finds whole. For a recovery, which cannot copy everything again. */
  fallBack(): Promise<void>;
  /** One draft at a time. The objects of a draft that is never committed are deleted by the next prune. */
  begin(): BackupDraft;
  /**
   * Deletes the expired backups, except the latest, and all objects that no other backup needs. It abandons the open
   * draft. Later drafts and their commits may run beside it.
   * @throws BackupError `BACKUP_CORRUPT` if it would delete a backup, and cannot verify one that it keeps
   */
  prune(retention: Retention): Promise<PruneReport>;
  close(): Promise<void>;
}

export interface PruneReport {
  readonly removedBackups: number;
  readonly keptBackups: number;
  readonly freedBytes: number;
  /** Sentences for the operator. */
  readonly warnings: readonly string[];
}
