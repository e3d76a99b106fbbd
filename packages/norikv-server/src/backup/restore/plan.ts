import { version as VERSION } from '../../../package.json';
import { sha256 } from '../../adapters/process/sha256.js';
import { capabilitiesOf } from '../../domain/cluster/capabilities.js';
import { FEATURE_LEVEL } from '../../domain/cluster/features.js';
import type { MemberId } from '../../domain/cluster/hosts.js';
import { toHex } from '../../domain/codec/hex.js';
import { UserTable } from '../../domain/users/user-table.js';
import { BackupError } from '../backup-error.js';
import type { Backup, BackupReader } from '../repository/backup.js';
import { checkFeatureLevel } from './archived-groups.js';
import { type PlannedNode, placeReplicas } from './initial-cluster.js';

const HOUR_MS = 3_600_000;
/** Bounds how far a node's clock, and so its first term, can be from the plan's. */
export const PLAN_LIFETIME_MS = 24 * HOUR_MS;
/** A time in 2001. A clock that was never set shows an earlier one. */
const UNSET_CLOCK_MAX_S = 1e9;

interface PlannedBackup {
  readonly id: string;
  readonly clusterId: string;
  readonly digest: string;
}

/**
 * Every input of a restore (docs/formats/restore-plan.md). Raft takes replicas at the same position for equal, and
 * never compares them. So the state that a node restores must depend only on the plan and the backup: not on its clock,
 * its settings, its release, or the other groups in its share.
 */
export interface RestorePlan {
  /** The version and feature level of the code that restores, as a node registers them. */
  readonly release: string;
  readonly createdAtMs: number;
  /** Random, so that no two plans give the same cluster ID. */
  readonly nonce: string;
  readonly backup: PlannedBackup;
  /** The backup whose users the cluster gets, and their revision. Absent if it gets none. */
  readonly users?: PlannedBackup & { readonly revision: number };
  /** Whether the clients of the backup's cluster accept the new one. */
  readonly replaces: boolean;
  /** Absent unless it replaces another cluster than the backup's, or has to succeed an earlier restore too. */
  readonly predecessors?: Predecessors;
  /** The term of all restored applied states. */
  readonly term: number;
  readonly featureLevel: number;
  /** Ascending by ID. */
  readonly members: readonly PlannedNode[];
  /** By group index: the workers that have a replica, the preferred leader first. */
  readonly groups: readonly (readonly MemberId[])[];
  /** Present if nobody has chosen its one group, so that the cluster splits by itself when it grows. */
  readonly hasDefaultGroup?: true;
  /** Present if the cluster replaces none, so that its restore leaves no note in the destination. */
  readonly isCopy?: true;
}

/** See `Replacement`. */
export interface Predecessors {
  readonly replacedClusterId: string;
  readonly newestClusterId: string;
}

export interface PlanRequest {
  readonly reader: BackupReader;
  /** At least one, with distinct IDs. */
  readonly members: readonly PlannedNode[];
  /** 1 to 1,024. */
  readonly groupCount: number;
  readonly hasDefaultGroup?: boolean;
  readonly replaces: boolean;
  /** The backup whose users the cluster gets. Undefined: it gets none. */
  readonly users: Backup | undefined;
  /** Default: the backup's cluster. */
  readonly predecessors?: Predecessors | undefined;
  readonly nowMs: number;
  readonly randomBytes: (length: number) => Uint8Array;
}

/** Needs only the manifest. @throws BackupError */
export const makePlan = async (request: PlanRequest): Promise<RestorePlan> => {
  const { reader, groupCount, replaces, users, nowMs, randomBytes } = request;
  const { backup } = reader;
  checkFeatureLevel(backup);
  const members = request.members.toSorted((a, b) => (a.id < b.id ? -1 : 1));
  const { replacedClusterId = backup.clusterId, newestClusterId = backup.clusterId } = request.predecessors ?? {};
  const isDirect = replacedClusterId === backup.clusterId && newestClusterId === backup.clusterId;
  return {
    release: capabilitiesOf(VERSION).encoded,
    createdAtMs: Math.floor(nowMs),
    nonce: toHex(randomBytes(16)),
    backup: referenceTo(backup),
    ...(users && { users: { ...referenceTo(users), revision: UserTable.decode(users.users).revision } }),
    replaces,
    ...(!isDirect && { predecessors: { replacedClusterId, newestClusterId } }),
    term: termAfter(backup, nowMs),
    featureLevel: FEATURE_LEVEL,
    members,
    groups: placeReplicas(members, groupCount, backup.replicationFactor),
    ...(request.hasDefaultGroup && { hasDefaultGroup: true }),
    ...(!replaces && { isCopy: true }),
  };
};

const referenceTo = (backup: Backup): PlannedBackup => ({
  id: backup.id,
  clusterId: backup.clusterId,
  digest: digestOf(backup),
});

/** Leaves out where the bytes are stored, which a prune changes. */
const digestOf = (backup: Backup): string => {
  const { clusterId, id, timeMs, kind, featureLevel, groupOfShard, users } = backup;
  const groups = [...backup.groups]
    .sort(([a], [b]) => a - b)
    .map(([group, { snapshotPosition: from, position: to, snapshotBytes, logBytes }]) => [
      group,
      from.term,
      from.index,
      to.term,
      to.index,
      snapshotBytes,
      logBytes,
    ]);
  const fields = [clusterId, id, timeMs, kind === 'recovery', featureLevel, [...groupOfShard], toHex(users), groups];
  return sha256(new TextEncoder().encode(JSON.stringify(fields)));
};

/** The source may have held elections after the cut, but fewer than one per second since 1970. */
const termAfter = (backup: Backup, nowMs: number): number => {
  const termMin = Math.max(0, ...Array.from(backup.groups.values(), ({ position }) => position.term + 1));
  const nowS = Math.floor(nowMs / 1000);
  // The cut's time stands in only for a clock that is evidently behind: it would give two restores the same term.
  const isBehind = nowS <= Math.max(termMin, UNSET_CLOCK_MAX_S);
  return isBehind ? Math.max(nowS, termMin, Math.floor(backup.timeMs / 1000)) : nowS;
};

/** The cluster whose place the plan's cluster takes. Null for a copy. */
export const replacedBy = ({ replaces, predecessors, backup }: RestorePlan): string | null =>
  replaces ? (predecessors?.replacedClusterId ?? backup.clusterId) : null;

export const planRefusal = (why: string, advice: string): BackupError =>
  new BackupError('RESTORE_REFUSED', `${why}. Nothing was restored. ${advice}.`);

export const NEW_PLAN_ADVICE = 'write a new plan with --members, and restore every node from it';

/** The node's entry in a plan that it may run now. @throws BackupError `RESTORE_REFUSED` */
export const checkPlan = (plan: RestorePlan, nodeId: string, nowMs: number): PlannedNode => {
  const { release, createdAtMs, members } = plan;
  if (release !== capabilitiesOf(VERSION).encoded) {
    const why = `The plan was written by norikv ${release}, and this is ${capabilitiesOf(VERSION).encoded}`;
    throw planRefusal(why, 'Write the plan and restore all nodes with the same version');
  }
  const member = members.find(({ id }) => id === nodeId);
  if (member === undefined) {
    // The nearest ID is no suggestion: it is usually that of another node.
    throw planRefusal(
      `Node ${nodeId} is not in the plan, whose members are ${members.map(({ id }) => id).join(', ')}`,
      `Set --node-id to the ID of this node. If the mistake is in the plan, ${NEW_PLAN_ADVICE}`,
    );
  }
  const hours = Math.floor(Math.abs(nowMs - createdAtMs) / HOUR_MS);
  if (nowMs - createdAtMs > PLAN_LIFETIME_MS) {
    throw planRefusal(
      `The plan is ${hours} hours old by this machine's clock, and a plan is valid for one day`,
      `If the other members run, start this node with an empty data directory. Otherwise ${NEW_PLAN_ADVICE}`,
    );
  }
  if (createdAtMs - nowMs > PLAN_LIFETIME_MS) {
    const why = `The plan is dated ${hours} hours ahead of this machine's clock`;
    throw planRefusal(why, `Correct this clock. If it is right, correct the other one, ${NEW_PLAN_ADVICE}`);
  }
  return member;
};

/** @throws BackupError `RESTORE_REFUSED` unless the plan was written for this backup */
export const checkPlannedBackup = (plan: RestorePlan, backup: Backup): void => checkDigest(plan.backup, backup);

/** The users of the new cluster. @throws BackupError `RESTORE_REFUSED` unless the plan takes them from this backup */
export const usersOf = ({ users }: RestorePlan, backup: Backup): UserTable => {
  if (users === undefined) return UserTable.EMPTY;
  checkDigest(users, backup);
  return UserTable.decode(backup.users);
};

const checkDigest = (planned: PlannedBackup, backup: Backup): void => {
  if (digestOf(backup) === planned.digest) return;
  const found = backup.clusterId === planned.clusterId ? 'has other contents' : `is of cluster ${backup.clusterId}`;
  throw planRefusal(
    `The plan is for backup ${planned.id} of cluster ${planned.clusterId}, but this destination's ${backup.id} ${found}`,
    'Give the destination that the plan was written from, or a copy of it',
  );
};
