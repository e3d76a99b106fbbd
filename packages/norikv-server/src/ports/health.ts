// The facts from which health is computed (rule 35). Members send them as JSON, so the property names are part of the
// wire format, and no property may be null. A `detail` quotes the error or explanation of another component.
import type { GroupId } from '../domain/cluster/groups.js';
import type { MemberId } from '../domain/cluster/hosts.js';
import type { EncryptionStatus } from './encryption.js';
import type { Impairment } from './leader-fitness.js';
import type { RestartCause } from './restart-check.js';

/** Why a member that has started is not ready. */
export type RefusalCause = 'store' | 'fence' | 'majority' | 'logCheck' | 'baseLevel';

/** As in the settings `rpc-addr`, `http-addr`, `peer-addr` and `gossip-addr`. */
export type LimitedPort = 'rpc' | 'http' | 'peer' | 'gossip';

/** What a member can find out by itself, with its figures. A `peer` is the member at fault, if that is another one. */
export interface OwnFindings {
  noCluster: { detail: string };
  joinStuck: { isEmpty: boolean; peerPort: number; gossipPort: number; advertised: string };
  refusal: { detail: string; isFenced: boolean };
  noMajority: object;
  logCheck: object;
  belowBaseLevel: object;
  peerDisconnected: { peer: MemberId };
  linkBroken: { peer: MemberId };
  cutOff: { from: readonly MemberId[]; hasWorkers: boolean };
  udpBlocked: { with: readonly MemberId[]; hasWorkers: boolean };
  impaired: Impairment;
  snapshotPaced: { peer: MemberId };
  snapshotLoop: { peer: MemberId; group: number; overruns: number };
  keysLocked: { group: number; home: number; ageMs: number };
  keyContended: { group: number; waiters: number; waitMs: number };
  damaged: { groups: readonly GroupId[]; files: readonly string[]; waitsFor?: string | undefined };
  emptied: { groups: readonly GroupId[]; waitsFor?: string | undefined };
  noIntactReplica: { groups: readonly GroupId[]; files: readonly string[] };
  diverged: { groups: readonly GroupId[] };
  snapshotNoRoom: { groups: readonly GroupId[]; neededBytes: number; detail: string };
  repaired: { count: number };
  diskFills: { usedShare: number; freeBytes: number; hasOneGroup: boolean; factor: number };
  diskSlow: { meanMs: number };
  diskStalled: { forMs: number };
  writesStall: { hasOneGroup: boolean };
  overloaded: { perSecond: number };
  requestsFail: { status: string; perSecond: number; share: number };
  shardHot: { shard: number; perSecond: number; share: number };
  loopBlocked: { lateMs: number; hasOneGroup: boolean };
  coresIdle: { idle: number; cores: number; running: number; fitting: number; hasOneGroup: boolean };
  memoryLow: { usedBytes: number; bytes: number };
  heapLow: { usedBytes: number; bytes: number };
  dedupLow: { usedBytes: number; bytes: number; clients: number; smallest: MemberId; isRefusing: boolean };
  limitNear: { limit: string; used: number; max: number };
  portFull: { port: LimitedPort; openFilesMax?: number | undefined };
  outOfFiles: object;
  snapshotOld: { oldestMs: number; pinnedBytes: number; pinnedBytesMax: number };
  snapshotEnded: { detail: string };
  snapshotRefused: object;
  clockJumped: { aheadMs: number; adoptsInMs: number };
  clockSkewed: { aheadMs: number };
  clockDisputed: { aheadMs: number; other: MemberId };
  groupClockAhead: { aheadMs: number };
  certificateExpires: { isOfCa: boolean; leftDays: number };
  certificateLacksHost: { host: string };
  reloadFailed: { detail: string };
  restartBlocked: { cause: RestartCause; detail: string };
  filesRemain: { keyId: string };
  plaintextRemains: object;
  workerExited: { number: number; staysDown: boolean; isNeeded: boolean; detail: string };
  workersWaiting: { running: number; wanted: number; detail: string };
  replaced: { successorId: string };
  predecessorRuns: { clusterId: string; hosts: readonly string[]; isServing: boolean };
  backupMissing: { maxAgeMs: number };
  backupOverdue: { maxAgeMs: number };
  backupAhead: object;
  workersIdle: { workers: number; groups: number; needsForce?: boolean | undefined };
  tooManyMembers: { workers: number; hosts: number };
  splitPlanned: SplitPlan & { groups: number; roomBytes: number; detail: string };
  splitDeferred: { detail: string };
  splitCopying: { groups: number; copiedShare: number; detail: string };
  splitRestarting: object;
  splitFailed: SplitPlan & { detail: string };
  membersIdle: { members: number; holding: number; roomBytes: number };
  groupLarge: { roomBytes: number };
  splitRoomLow: { roomBytes: number; isLacking: boolean };
  saturatedByGets: { isAlone: boolean; needsForce: boolean };
  /** A problem in the words of a node of 0.8.0, which reports no findings. */
  quoted: { code: string; isCritical: boolean; message: string; advice: string; number: number };
}

export interface SplitPlan {
  factor: number;
  startsInMin?: number | undefined;
}

/** One of the findings in `All`, with its kind. */
export type Tagged<All> = { [Kind in keyof All]: { readonly kind: Kind } & Readonly<All[Kind]> }[keyof All];

export type OwnFinding = Tagged<OwnFindings>;

/** A finding that has lasted for a few seconds. Its start is in the cluster's time. */
export type LastingFinding = OwnFinding & { readonly sinceMs: number };

/** Ascending pairs of a range's first shard and the shard after its last. */
export type ShardBounds = readonly number[];

/** What a leader has yet to send to a peer, over all groups that it leads. */
export interface Backlog {
  readonly peer: MemberId;
  readonly bytes: number;
  /** The leader slows writes so that the peer can catch up. */
  readonly isPaced?: boolean;
}

export interface ReportedModes {
  readonly tls: string;
  readonly auth: string;
}

export interface Absence {
  readonly peer: MemberId;
  /** Absent once the peer is back. */
  readonly sinceMs?: number | undefined;
  /** How often it was unreachable in the last ten minutes. */
  readonly failures: number;
}

/** What a member knows about itself and its own links. It has no verdict on the cluster. */
export interface MemberFacts {
  /** Orders the facts of one process. */
  readonly uptimeMs: number;
  readonly ready: boolean;
  /** It is not ready only because it has yet to connect, or to catch up. */
  readonly isCatchingUp?: boolean;
  readonly isStopping?: boolean;
  /** The shards in whose groups it votes. Absent while it starts. */
  readonly votingShards?: ShardBounds | undefined;
  /** The shards whose replica here is damaged, halted or diverged. */
  readonly damagedShards?: ShardBounds;
  /** The shards whose voter here has known no leader for longer than an election. */
  readonly leaderlessShards?: ShardBounds;
  /** The members to which it has no working link, including those that are down. */
  readonly unlinkedMembers?: readonly MemberId[] | undefined;
  /** The members that it has seen fail or stop. */
  readonly absences?: readonly Absence[];
  /** The peers that are so far behind that writes would wait for them. */
  readonly behind?: readonly Backlog[];
  /** The rest of the snapshots that it is sending. */
  readonly snapshots?: readonly Backlog[];
  /** Its `tls` and `auth` settings. Absent if both are `off`. */
  readonly security?: ReportedModes;
  readonly encryption?: Pick<EncryptionStatus, 'currentKeyId' | 'keys'> | undefined;
  /** The time of the last backup that it knows of. */
  readonly lastBackupMs?: number | undefined;
  /** Absent from a node of 0.8.0. */
  readonly findings?: readonly LastingFinding[];
}
