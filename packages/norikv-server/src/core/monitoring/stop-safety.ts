// Decides whether every Raft group keeps a caught-up majority without one node, for the CLI and the dashboard.
import { hostOf, onHostOf } from '../../domain/cluster/hosts.js';
import type { ClusterMember, Problem } from '../../ports/monitoring.js';
import { withNodeId } from './merge.js';

/** Each leading worker reports each lagging one. */
const REPORTS_MAX = 2;

interface Placement {
  readonly nodes: readonly Pick<ClusterMember, 'nodeId' | 'metaVoter'>[];
  /** `replicas` has node IDs. */
  readonly groups: readonly { readonly shards: number; readonly replicas: readonly string[] }[];
}

export interface MemberStatus {
  readonly ready: boolean;
  readonly problems: readonly Pick<Problem, 'code' | 'message'>[];
}

/** The status of each member; undefined if it did not respond. */
export type MemberStatuses = ReadonlyMap<string, MemberStatus | undefined>;

/** Why stopping the node with all its workers would make data unavailable, as sentences. Empty: it is safe to stop. */
export const stopObstacles = (view: Placement, statuses: MemberStatuses, nodeId: string): string[] => {
  const isReady = (id: string): boolean => statuses.get(id)?.ready === true;
  const stops = (id: string): boolean => hostOf(id) === nodeId;
  const atRisk = view.groups.filter(
    ({ replicas }) =>
      replicas.some(stops) && 2 * replicas.filter((id) => !stops(id) && isReady(id)).length <= replicas.length,
  );
  const obstacles: string[] = [];
  if (atRisk.length > 0) {
    obstacles.push(
      `${shardCount(atRisk)} of ${shardCount(view.groups)} shards would have no majority of ready replicas.`,
    );
    for (const id of new Set(atRisk.flatMap(({ replicas }) => replicas).sort())) {
      if (stops(id) || isReady(id)) continue;
      const isSilent = onHostOf(id, statuses.keys()).every((each) => statuses.get(each) === undefined);
      obstacles.push(`Node ${hostOf(id)} ${isSilent ? 'does not respond' : 'is not ready'}.`);
    }
    return [...new Set(obstacles)];
  }
  // No group depends on a node that is not ready. It may itself be the one that leaders report as behind.
  if (!view.nodes.some((node) => stops(node.nodeId) && isReady(node.nodeId))) return obstacles;
  obstacles.push(...metaObstacles(view, nodeId, isReady));
  const reports = new Set<string>();
  for (const [id, status] of statuses) {
    for (const { code, message } of status?.problems ?? []) {
      if (code === 'REPLICA_BEHIND' || code === 'PEER_UNREACHABLE') reports.add(withNodeId(message, hostOf(id)));
    }
  }
  obstacles.push(...[...reports].slice(0, REPORTS_MAX));
  if (reports.size > REPORTS_MAX) obstacles.push(`norikv status lists ${reports.size - REPORTS_MAX} more.`);
  return obstacles;
};

const metaObstacles = ({ nodes }: Placement, nodeId: string, isReady: (id: string) => boolean): string[] => {
  const voters = nodes.filter(({ metaVoter }) => metaVoter).map((node) => node.nodeId);
  const down = (voters.length > 0 ? voters : nodes.map((node) => node.nodeId)).filter((id) => !isReady(id));
  // An older node does not name the voters, of which there are at most five.
  const isAtRisk =
    voters.length === 0 ? down.length >= 2 : voters.includes(nodeId) && 2 * (down.length + 1) >= voters.length;
  if (!isAtRisk) return [];
  if (down.length === 0) return [`The meta group would lose its majority: its only voters are ${voters.join(', ')}.`];
  return [`The meta group could lose its majority: ${down.join(', ')} ${down.length === 1 ? 'is' : 'are'} not ready.`];
};

const shardCount = (groups: Placement['groups']): number => groups.reduce((sum, { shards }) => sum + shards, 0);
