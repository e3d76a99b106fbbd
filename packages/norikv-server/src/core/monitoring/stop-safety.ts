// Decides whether every Raft group keeps a caught-up majority without one node, for the CLI and the dashboard.
import { asGroupId, type GroupId } from '../../domain/cluster/groups.js';
import { type HostId, hostOf, type MemberId, mainWorkerOf, onHostOf } from '../../domain/cluster/hosts.js';
import type { ClusterMember, NodeReport, Problem } from '../../ports/monitoring.js';
import { withNodeId } from './merge.js';

/** Each leading worker reports each lagging worker. */
const REPORTS_MAX = 2;

interface Placement {
  readonly nodes: readonly Pick<ClusterMember, 'nodeId' | 'metaVoter'>[];
  /** `replicas` has node IDs. */
  readonly groups: readonly {
    readonly shards: number;
    readonly firstShard: number;
    readonly replicas: readonly MemberId[];
  }[];
}

export interface MemberStatus extends Pick<NodeReport, 'votingShards' | 'unlinkedMembers'> {
  readonly ready: boolean;
  readonly problems: readonly Pick<Problem, 'code' | 'message'>[];
}

/** The status of each member; undefined if it did not respond. */
export type MemberStatuses = ReadonlyMap<MemberId, MemberStatus | undefined>;

/** The shards of the selected groups, in the form of `NodeReport.votingShards`. */
export const shardBounds = (groupOfShard: Readonly<Uint16Array>, isSelected: (group: GroupId) => boolean): number[] => {
  const bounds: number[] = [];
  for (let shard = 0; shard <= groupOfShard.length; shard++) {
    const group = groupOfShard[shard];
    if (shard > 0 && group === groupOfShard[shard - 1]) continue;
    const isInside = bounds.length % 2 === 1;
    if (isInside !== (group !== undefined && isSelected(asGroupId(group)))) bounds.push(shard);
  }
  return bounds;
};

/** Whether a member reports that it does not vote for a shard. A node is ready while it receives replicas. */
export const isLearner = (status: MemberStatus | undefined, shard: number): boolean =>
  status?.votingShards !== undefined && status.votingShards.findLastIndex((bound) => bound <= shard) % 2 !== 0;

/** Why stopping the node with all its workers would make data unavailable, as sentences. Empty: it is safe to stop. */
export const stopObstacles = (placement: Placement, statuses: MemberStatuses, host: HostId): string[] => {
  const isReady = (id: MemberId): boolean => statuses.get(id)?.ready === true;
  const stops = (id: MemberId): boolean => hostOf(id) === host;
  const losesMajority = (ids: readonly MemberId[]): boolean =>
    ids.some(stops) && 2 * ids.filter((id) => !stops(id) && isReady(id)).length <= ids.length;
  // A learner may have been promoted without knowing it yet, so the majority must hold with and without learners.
  const atRisk = placement.groups.filter(
    ({ replicas, firstShard }) =>
      losesMajority(replicas) || losesMajority(replicas.filter((id) => !isLearner(statuses.get(id), firstShard))),
  );
  const obstacles: string[] = [];
  if (atRisk.length > 0) {
    obstacles.push(
      `${shardCount(atRisk)} of ${shardCount(placement.groups)} shards would have no majority of ready replicas.`,
    );
    for (const id of new Set(atRisk.flatMap(({ replicas }) => replicas).sort())) {
      if (stops(id) || isReady(id)) continue;
      const isSilent = onHostOf(id, statuses.keys()).every((each) => statuses.get(each) === undefined);
      obstacles.push(`Node ${hostOf(id)} ${isSilent ? 'does not respond' : 'is not ready'}.`);
    }
    for (const { replicas, firstShard } of atRisk) {
      const learners = replicas.filter((id) => !stops(id) && isReady(id) && isLearner(statuses.get(id), firstShard));
      for (const id of learners.sort()) obstacles.push(`Node ${hostOf(id)} does not vote in all its Raft groups.`);
    }
    return [...new Set(obstacles)];
  }
  // A node that is not ready still votes in the meta group.
  obstacles.push(...metaObstacles(placement, host, isReady));
  // No data group depends on such a node, which may itself be the one that leaders report as behind.
  if (!placement.nodes.some((node) => stops(node.nodeId) && isReady(node.nodeId))) return obstacles;
  // A damaged node is ready, but depends on the intact ones. Its own repair may need a stop, as for a larger disk.
  const isDamaged = [...statuses].some(
    ([id, status]) => stops(id) && status?.problems.some(({ code }) => code === 'REPLICA_DAMAGED'),
  );
  const codes = ['REPLICA_BEHIND', 'PEER_UNREACHABLE', ...(isDamaged ? [] : ['REPLICA_DAMAGED'])];
  const reports = new Set<string>();
  for (const [id, status] of statuses) {
    for (const { code, message } of status?.problems ?? []) {
      if (codes.includes(code)) reports.add(withNodeId(message, hostOf(id)));
    }
  }
  obstacles.push(...[...reports].slice(0, REPORTS_MAX));
  if (reports.size > REPORTS_MAX) obstacles.push(`norikv status lists ${reports.size - REPORTS_MAX} more.`);
  return obstacles.length > 0 ? obstacles : linkObstacles(statuses, (id) => !stops(id) && isReady(id));
};

/** The health problems of a node that say why it could not start again. */
export const reportedRestartObstacles = (statuses: MemberStatuses, host: HostId): string[] => {
  const problems = [...statuses].flatMap(([id, status]) => (hostOf(id) === host && status?.problems) || []);
  return [
    ...new Set(problems.flatMap(({ code, message }) => (code === 'RESTART_BLOCKED' ? withNodeId(message, host) : []))),
  ];
};

/** Both ends of a missing link are ready while a third node leads, and report the link only after some seconds. */
const linkObstacles = (statuses: MemberStatuses, remains: (id: MemberId) => boolean): string[] => {
  for (const [id, status] of statuses) {
    const peer = remains(id) ? status?.unlinkedMembers?.find(remains) : undefined;
    if (peer !== undefined) return [`Node ${hostOf(id)} has no working peer link with node ${peer}.`];
  }
  return [];
};

const metaObstacles = ({ nodes }: Placement, host: HostId, isReady: (id: MemberId) => boolean): string[] => {
  const voters = nodes.filter(({ metaVoter }) => metaVoter).map((node) => node.nodeId);
  const down = voters.filter((id) => hostOf(id) !== host && !isReady(id));
  const isAtRisk = voters.includes(mainWorkerOf(host)) && 2 * (down.length + 1) >= voters.length;
  if (!isAtRisk) return [];
  if (down.length === 0) return [`The meta group would lose its majority: its only voters are ${voters.join(', ')}.`];
  return [`The meta group could lose its majority: ${down.join(', ')} ${down.length === 1 ? 'is' : 'are'} not ready.`];
};

const shardCount = (groups: Placement['groups']): number => groups.reduce((sum, { shards }) => sum + shards, 0);
