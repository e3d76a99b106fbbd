// What the dashboard and `norikv top` say about the Raft groups. Both count the data groups of the cluster map.
// A sample's `leads` and `follows` count running replicas instead: they include the meta group, and omit the groups
// that have had no write.
import type { ClusterGroup } from '../../../ports/monitoring.js';

/** @param position of a node, as the groups name it */
export const rolesOf = (
  groups: readonly ClusterGroup[],
  position: number,
): { readonly leads: number; readonly follows: number } => ({
  leads: groups.filter(({ leader }) => leader === position).length,
  follows: groups.filter(({ leader, replicas }) => leader !== position && replicas.includes(position)).length,
});

export const leaderlessCount = (groups: readonly ClusterGroup[]): number =>
  groups.filter(({ leader }) => leader < 0).length;

/** A sentence without its full stop. */
export const describeAvailability = (groups: readonly ClusterGroup[]): string => {
  const lost = leaderlessCount(groups);
  if (groups.length === 1) return lost === 0 ? 'The Raft group is available' : 'The Raft group has no leader';
  if (lost === 0) return 'All Raft groups are available';
  return `${lost} of ${groups.length} Raft groups ${lost === 1 ? 'has' : 'have'} no leader`;
};

/** For a sentence about the cluster, after its subject. */
export const describeTolerance = (tolerance: number): string => {
  if (tolerance < 0) return 'has lost the quorum of one or more Raft groups';
  if (tolerance === 0) return 'survives no further node failure';
  return `survives ${tolerance} node ${tolerance === 1 ? 'failure' : 'failures'}`;
};
