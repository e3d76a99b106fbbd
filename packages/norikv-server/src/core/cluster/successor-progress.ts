import { type GroupId, META_GROUP } from '../../domain/cluster/groups.js';
import { isMainWorker, type MemberId } from '../../domain/cluster/hosts.js';
import type { MetaState } from '../../domain/cluster/meta-state.js';
import { metaVoters } from '../../domain/cluster/meta-voters.js';
import { hasSurplus } from '../../domain/cluster/placement-plan.js';
import type { GroupControl } from '../../ports/group-control.js';

/**
 * Whether a successor votes in every group that has too few voters without it. Until then the cluster cannot lose
 * another node, so the successor must not report that it is ready.
 * @param controlOf the local replica of a group, if there is one
 */
export const votesWhereNeeded = (
  nodeId: MemberId,
  state: MetaState,
  controlOf: (group: GroupId) => Pick<GroupControl, 'config'> | undefined,
): boolean => {
  const own = state.nodes.get(nodeId);
  if (own === undefined) return false;
  const votersOf = (group: GroupId): readonly number[] => controlOf(group)?.config.voters ?? [];
  const metaVoting = [...state.nodes.values()].filter(({ number }) => votersOf(META_GROUP).includes(number));
  const mayBeNeeded = isMainWorker(nodeId) && !metaVoting.includes(own);
  if (mayBeNeeded && metaVoting.length < metaVoters(state.stayingHosts())) return false;
  return [...state.groupIds()].every((group) => {
    const { replicas } = state.descriptorOf(group)!;
    const replica = replicas.find((each) => each.nodeId === nodeId);
    if (replica === undefined) return true;
    // The youngest replica of a group with one too many was added by a move, and replaces no lost voter.
    const isYoungest = replicas.every(({ replicaId }) => replicaId <= replica.replicaId);
    const members = replicas.map((each) => each.nodeId);
    if (isYoungest && hasSurplus(members, state.settings!.replicationFactor)) return true;
    return votersOf(group).includes(replica.replicaId);
  });
};
