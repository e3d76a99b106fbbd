// Decides from a survey which groups have lost their quorum, and where the data of each comes from. Performs no I/O.
import { type GroupId, groupIdAt, REPLICATION_FACTOR } from '../../domain/cluster/groups.js';
import { hostOf } from '../../domain/cluster/hosts.js';
import { UserTable } from '../../domain/users/user-table.js';
import type { ClusterLayout, LogPosition, NodeSurvey, ReplicaSurvey } from '../../ports/backup.js';
import type { Backup, BackupSummary } from '../repository/backup.js';
import { sourceEncryptionOf } from '../source-encryption.js';
import { type ClusterSurvey, checkLost, fencedOf, newestOf, refuse } from './survey.js';

/** Where a group's data comes from. */
export type Origin =
  /** The most up-to-date surviving log, through its `last` entry, whether or not that is known to be committed. */
  | { readonly kind: 'replica'; readonly nodeId: string; readonly last: LogPosition }
  /** The repository's latest backup, which is ahead of all survivors. */
  | { readonly kind: 'backup' }
  /** Nowhere: its surviving initial replicas have never been started. Only a quorum of them proves it empty. */
  | { readonly kind: 'unused' }
  /** Nowhere: nothing is known about it. */
  | { readonly kind: 'missing' };

export interface GroupPlan {
  readonly group: GroupId;
  /** Whether a majority of its voters survives, so that it keeps every acknowledged write. */
  readonly hasQuorum: boolean;
  readonly origin: Origin;
}

export interface RecoveryPlan {
  readonly layout: ClusterLayout;
  readonly lost: readonly string[];
  readonly survivors: readonly string[];
  /** The survivors that are fenced already. */
  readonly fenced: readonly string[];
  readonly hasMetaQuorum: boolean;
  readonly isSourceEncrypted: boolean;
  /** All data groups, ascending. */
  readonly groups: readonly GroupPlan[];
  /** The copy with the highest revision. `nodeId` is undefined if it is that of the latest backup. */
  readonly users: { readonly table: UserTable; readonly nodeId: string | undefined };
  /** The repository's latest backup. */
  readonly latest: (BackupSummary & Pick<Backup, 'groupCount'>) | undefined;
  /** Set in place of `latest` if that backup is from a history that the cluster has rolled back. */
  readonly abandoned?: BackupSummary | undefined;
}

/** Raft's rule for which log is more up to date. Positive if `a` is. */
const compareLogs = (a: LogPosition, b: LogPosition): number => a.term - b.term || a.index - b.index;

const isMajority = (voters: readonly string[], survivors: ReadonlyMap<string, unknown>): boolean =>
  2 * voters.filter((nodeId) => survivors.has(nodeId)).length > voters.length;

/** @throws BackupError `RECOVERY_REFUSED` if `lost` is not what the survey shows, or if every quorum is intact */
export const planRecovery = (
  survey: ClusterSurvey,
  lost: readonly string[],
  latest: Backup | undefined,
): RecoveryPlan => {
  checkLost(survey, lost);
  const { layout, survivors } = survey;
  if (latest !== undefined && latest.groupCount > layout.groupCount) {
    throw refuse(
      `Backup ${latest.id} is from after a split that the survivors have missed, so it has all their data. ` +
        'Restore it with norikv restore. To recover their older state instead, give another DEST.',
    );
  }
  const [newest] = newestOf(survivors).values();
  const replicasOf = new Map<GroupId, Map<string, ReplicaSurvey>>();
  for (const [nodeId, { replicas }] of survivors) {
    for (const replica of replicas) {
      replicasOf.set(replica.group, (replicasOf.get(replica.group) ?? new Map()).set(nodeId, replica));
    }
  }
  const groups = Array.from({ length: layout.groupCount }, (_, at) => groupIdAt(at)).map((group) =>
    planGroup(group, {
      survivors,
      replicas: replicasOf.get(group) ?? new Map(),
      replicationFactor: layout.replicationFactor ?? REPLICATION_FACTOR,
      hosts: newest!.placement.get(group) ?? [],
      initialHosts: newest!.initialPlacement.get(group) ?? [],
      archived: latest?.groupCount === layout.groupCount ? latest.groups.get(group)?.position : undefined,
    }),
  );
  const hasMetaQuorum = isMajority(newest!.metaVoters, survivors);
  if (hasMetaQuorum && groups.every(({ hasQuorum }) => hasQuorum)) {
    throw refuse(
      'No Raft group has lost its quorum, so the cluster needs no recovery and has lost no data. ' +
        `Replace each lost node instead: start it with an empty data directory, or run norikv decommission ${hostOf(lost[0]!)}.`,
    );
  }
  return {
    layout,
    lost: lost.toSorted(),
    survivors: [...survivors.keys()],
    fenced: fencedOf(survey),
    hasMetaQuorum,
    isSourceEncrypted: sourceEncryptionOf(layout, survivors, latest) !== undefined,
    groups,
    users: newestUsers(survivors, latest),
    latest,
  };
};

interface GroupFacts {
  readonly survivors: ReadonlyMap<string, unknown>;
  /** By node. Includes replicas that are learners, or that the newest meta state no longer lists. */
  readonly replicas: ReadonlyMap<string, ReplicaSurvey>;
  readonly replicationFactor: number;
  readonly hosts: readonly string[];
  /** An empty string stands for a replica that has moved, or whose node was replaced. */
  readonly initialHosts: readonly string[];
  /** Its position in the latest backup. */
  readonly archived: LogPosition | undefined;
}

const planGroup = (group: GroupId, facts: GroupFacts): GroupPlan => {
  const { survivors, replicas, replicationFactor, hosts, initialHosts } = facts;
  // A lost host may have been a learner. Counting it as a voter errs toward reporting a loss.
  const voters = hosts.filter(
    (nodeId) => !survivors.has(nodeId) || (replicas.get(nodeId)?.isVoter ?? initialHosts.includes(nodeId)),
  );
  const origin = originOf(facts);
  // If the survivors are behind the backup, the group has committed without them, whatever their meta state says.
  const isCurrent = origin.kind === 'replica' || origin.kind === 'unused';
  // While the factor is being lowered, a survivor may not know that it no longer votes.
  const lostCount = hosts.filter((nodeId) => !survivors.has(nodeId)).length;
  const mayHaveShrunk = hosts.length > replicationFactor + 1 && 2 * lostCount > replicationFactor;
  return { group, hasQuorum: isCurrent && !mayHaveShrunk && isMajority(voters, survivors), origin };
};

const originOf = ({ survivors, replicas, initialHosts, archived }: GroupFacts): Origin => {
  const used = [...replicas].filter(([, { last }]) => last.index > 0);
  // An emptied replica has a log, but no state that it continues.
  const [best] = used
    .filter(([, { appliedIndex, isVoter }]) => appliedIndex > 0 || isVoter)
    .sort(([, a], [, b]) => compareLogs(b.last, a.last) || b.appliedIndex - a.appliedIndex);
  if (archived !== undefined && (best === undefined || compareLogs(archived, best[1].last) > 0)) {
    return { kind: 'backup' };
  }
  if (best !== undefined) return { kind: 'replica', nodeId: best[0], last: best[1].last };
  // A replica that was added later proves nothing: it is empty until it gets a snapshot. An initial replica that has
  // moved or was replaced may have started the group.
  const isUnused =
    used.length === 0 && !initialHosts.includes('') && initialHosts.some((nodeId) => survivors.has(nodeId));
  return { kind: isUnused ? 'unused' : 'missing' };
};

const newestUsers = (survivors: ReadonlyMap<string, NodeSurvey>, latest: Backup | undefined): RecoveryPlan['users'] =>
  [
    ...Array.from(survivors, ([nodeId, { users }]) => ({ table: UserTable.decode(users), nodeId })),
    ...(latest === undefined ? [] : [{ table: UserTable.decode(latest.users), nodeId: undefined }]),
  ].reduce((newest, each) => (each.table.revision > newest.table.revision ? each : newest));

/** The groups whose data comes from one kind of origin. */
export const groupsFrom = ({ groups }: RecoveryPlan, kind: Origin['kind']): GroupId[] =>
  groups.flatMap(({ group, origin }) => (origin.kind === kind ? group : []));

/** @throws BackupError `RECOVERY_REFUSED` if the plan would restore a group as empty that may have had keys */
export const checkNothingMissing = (plan: RecoveryPlan): void => {
  const missing = groupsFrom(plan, 'missing').length;
  if (missing === 0) return;
  const unusable = plan.abandoned ?? (plan.latest?.groupCount === plan.groups.length ? undefined : plan.latest);
  if (unusable !== undefined) {
    const what = unusable === plan.abandoned ? 'rolled back' : 'split';
    throw refuse(
      `No survivor has a copy of ${missing} of ${plan.groups.length} Raft groups, and the cluster was ${what} ` +
        `after backup ${unusable.id}. Restore a backup instead, or add --allow-empty to give up their keys.`,
    );
  }
  throw refuse(
    `Neither the survivors nor the repository have a copy of ${missing} of ${plan.groups.length} Raft groups. ` +
      "Give the repository with this cluster's backups as DEST, or add --allow-empty to give up their keys.",
  );
};
