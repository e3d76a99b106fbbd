// What a cluster offers to `norikv backup` and `norikv recover`. A backup catches up like a Raft follower: for each
// group it reads log entries if they are still retained, and otherwise a snapshot. Nodes never see the destination, so
// they need no storage credentials and no scheduler. All data passes through the command.

import type { GroupId } from '../domain/cluster/groups.js';
import type { MemberId } from '../domain/cluster/hosts.js';
import type { TimeRange } from '../domain/kv/timed-position.js';
import type { ReplicaRead, ReplicaReadResult } from './salvage.js';

/** A position in one group's log. By log matching, it also identifies all earlier entries. */
export interface LogPosition {
  readonly term: number;
  readonly index: number;
}

/** An entry of a group's log. `data` is empty for Raft's own entries: elections and configuration changes. */
export interface LogEntry extends LogPosition {
  readonly data: Uint8Array;
}

/** The cluster, according to one node's meta state. */
export interface ClusterLayout {
  /** The node that responded. */
  readonly nodeId: MemberId;
  /** As hex. */
  readonly clusterId: string;
  readonly featureLevel: number;
  /** The group of each shard. The groups are numbered from 1 to `groupCount`. */
  readonly groupOfShard: Readonly<Uint16Array>;
  readonly groupCount: number;
  /** All members, including those that are down. */
  readonly members: readonly MemberId[];
  /** The time of the cluster's latest backup, if the node knows of one. */
  readonly lastBackupMs?: number | undefined;
  /** Whether the node that responded encrypts its data directory. */
  readonly isEncrypted?: boolean;
  /** Whether the node that responded refuses clients because a successor has replaced the cluster. */
  readonly isReplaced?: boolean;
  /** Whether the cluster has one Raft group by default, and not by the operator's choice. */
  readonly hasDefaultGroup?: boolean;
  /** Absent unless the operator has chosen more than three replicas. */
  readonly replicationFactor?: number;
  /** Whether all members mark the client IDs that they assign to forwarded writes. */
  readonly marksAssignedIds?: boolean;
  /** Whether its groups stem from a split. Only the node itself knows it. */
  readonly isSplit?: boolean;
}

/** One committed position per group. Together they describe the whole cluster at one instant. */
export interface Cut {
  /** Cluster time. Every write in the cut began before it. */
  readonly timeMs: number;
  readonly positions: ReadonlyMap<GroupId, LogPosition>;
  /** `UserTable.encode()`, with every change that was acknowledged before the cut began. */
  readonly users: Uint8Array;
  /** The feature level after the cut, which covers the format of each of its entries. */
  readonly featureLevel: number;
}

/** A node's replica of a data group. */
export interface ReplicaSurvey {
  readonly group: GroupId;
  readonly isLeader: boolean;
  /** Whether it votes in its applied configuration. */
  readonly isVoter: boolean;
  /** 0: the replica is new and has no state yet. */
  readonly appliedIndex: number;
  /** The last entry of its log, which may be uncommitted. */
  readonly last: LogPosition;
  /** The approximate size of a snapshot. */
  readonly snapshotBytes: number;
}

/** What one node stores. Needs no quorum. */
export interface NodeSurvey {
  /** The running replicas of data groups. */
  readonly replicas: readonly ReplicaSurvey[];
  /** The epoch of the node's meta state. */
  readonly epoch: number;
  /** For each group, the nodes that this meta state lists as its replicas. */
  readonly placement: ReadonlyMap<GroupId, readonly string[]>;
  /** For each group, the nodes of the replicas that it was created with. '' stands for a replica that has moved. */
  readonly initialPlacement: ReadonlyMap<GroupId, readonly string[]>;
  /** The meta group's voters in the node's applied configuration, outgoing ones included. '' for a removed node. */
  readonly metaVoters: readonly string[];
  /** The members that this node is connected to. */
  readonly connected: readonly MemberId[];
  /** `UserTable.encode()` of the node's own copy. */
  readonly users: Uint8Array;
  /** See {@link BackupNode.setFence}. */
  readonly isFenced: boolean;
  /** The recent p99 latency of the node's clients. 0 if it has none. */
  readonly clientP99Ms: number;
  /** Whether the node encrypts its data directory. */
  readonly isEncrypted?: boolean;
}

/** Asks a replica to retain what a backup is going to read. Replaces the session's earlier reservation on the group. */
export interface ReservationRequest {
  readonly group: GroupId;
  /** Retain the log after this committed position. Undefined: open a snapshot, and retain the log after that. */
  readonly after: LogPosition | undefined;
  /** What the caller knows of the group's time at `after`. */
  readonly time?: TimeRange | undefined;
}

export type ReservationResult =
  /** `checksum` is the CRC-32C of the data of the entry at `after`, if the log still has that entry. */
  | {
      readonly kind: 'log';
      readonly checksum: number | undefined;
      /** The group's time at `after`, if the request has a `time` and the replica knows it exactly. */
      readonly timeMs?: number | undefined;
    }
  /** `checksum` is that of the entry at `position`. A later backup compares it, to detect a rollback. */
  | {
      readonly kind: 'snapshot';
      readonly position: LogPosition;
      readonly checksum: number | undefined;
      /** The group's time at `position`. */
      readonly timeMs?: number | undefined;
      readonly approximateBytes: number;
    }
  /**
   * - `compacted`: the log no longer reaches back to `after`.
   * - `behind`: the log does not reach `after` yet.
   * - `diverged`: the replica has committed entries that cannot be from the history of `after`.
   * - `no-replica`: the node has no running replica with state.
   */
  | { readonly kind: 'refused'; readonly reason: 'compacted' | 'behind' | 'diverged' | 'no-replica' };

/** The entries of a group after `afterIndex`, up to and including `through`. */
export interface LogRange {
  readonly group: GroupId;
  readonly afterIndex: number;
  /** A replica serves the range only while its log contains this position. It need not be committed. */
  readonly through: LogPosition;
}

export type LogSlice =
  /** Consecutive, from the start of the range. Empty if earlier ranges have used up the response. */
  | { readonly kind: 'entries'; readonly entries: readonly LogEntry[] }
  /** As in {@link ReservationResult}. The node waits about a second before it reports `behind`. */
  | { readonly kind: 'refused'; readonly reason: 'compacted' | 'behind' | 'diverged' | 'no-replica' };

/** A node drops the reservations of a session that has made no call for this long. */
export const SESSION_IDLE_MS = 60_000;

/**
 * Read access to one node's replicas. A session is a random string that the caller chooses; it exists on a node while
 * it has reservations there. Every method is safe to retry, and fails with a `NodeError`.
 */
export interface ReplicaAccess {
  /** One result per request. The snapshots of one call are opened together. */
  reserve(session: string, requests: readonly ReservationRequest[]): Promise<readonly ReservationResult[]>;
  /**
   * One slice per range, with about `bytesMax` of data in total, but at least one entry. Also releases the session's
   * reservation on the entries before each range's `afterIndex`.
   */
  readLogs(session: string, ranges: readonly LogRange[], bytesMax: number): Promise<readonly LogSlice[]>;
  /**
   * Up to `bytesMax` of the snapshot at `position` (docs/formats/group-snapshot.md), or no bytes at its end. The bytes
   * before `offset` cannot be read again. Undefined: the session has not reserved that snapshot, as after a restart.
   */
  readSnapshot(session: string, read: SnapshotRead): Promise<Uint8Array | undefined>;
  /** Closes the snapshots of these groups. Their logs stay retained. */
  closeSnapshots(session: string, groups: readonly GroupId[]): Promise<void>;
  /** Keeps the session from expiring. */
  renew(session: string): Promise<void>;
  /** Drops all reservations of the session. */
  release(session: string): Promise<void>;
}

export interface SnapshotRead {
  readonly group: GroupId;
  readonly position: LogPosition;
  readonly offset: number;
  readonly bytesMax: number;
}

/** One member of the cluster. A member that is down fails every call with `UNAVAILABLE`. */
export interface BackupNode extends ReplicaAccess {
  survey(): Promise<NodeSurvey>;
  /** Reads a page of the member's own replica, even if it is damaged or behind. */
  readReplica(read: ReplicaRead): Promise<ReplicaReadResult>;
  /**
   * Durably stops the node from accepting writes, or lets it resume. After it resolves, no new write enters the node's
   * logs. `lost` names the members that the node must no longer exchange Raft messages with. Undefined lifts the fence.
   */
  setFence(fence: { readonly lost: readonly string[] } | undefined): Promise<void>;
  /** Durably lets the node serve in spite of this successor. Resolves with the others that still stop it. */
  reinstate(successorId: string): Promise<readonly string[]>;
}

/** The cluster, through any one node. It relays calls to the others, and keeps no state for them. */
export interface BackupSource {
  /** Needs no quorum. */
  layout(): Promise<ClusterLayout>;
  /** Starts the groups that have never been used, and resolves when all groups have a leader. @throws NodeError */
  startGroups(): Promise<void>;
  /**
   * Takes a cut that includes every write acknowledged before the call. Retries for a few seconds.
   * @throws NodeError `UNAVAILABLE` or `QUORUM_UNAVAILABLE`, naming the group or node; the caller may retry
   */
  cut(): Promise<Cut>;
  node(nodeId: MemberId): BackupNode;
  /** Reports the time of a completed backup to all reachable members, for their metrics. */
  recordBackup(timeMs: number): Promise<void>;
  /** Finds out which members can be called without a relay, and keeps that up to date. It never fails. */
  locateMembers?(): Promise<void>;
  /** The member that took the latest call for `nodeId`: that one itself, or a relay. Undefined if unknown. */
  entryOf?(nodeId: MemberId): MemberId | undefined;
}
