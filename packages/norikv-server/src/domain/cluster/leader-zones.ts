// Applies the ordered zones of `norikv leaders` to the choice of preferred leaders. It never moves a replica.
import { addCount, countHeld } from './balance.js';
import type { MemberId } from './hosts.js';
import { prefer } from './leader-plan.js';
import type { MetaCommand } from './meta-command.js';
import type { MetaState } from './meta-state.js';
import { lowest } from './zones.js';

/** Which members may lead. One that is in neither list keeps its groups, but gains none. */
export interface LeaderStanding {
  readonly fit: readonly MemberId[];
  readonly failed: readonly MemberId[];
}

/** The position of a member's zone among the leader zones. All other zones share the position after the last. */
export const zoneRank = (state: MetaState, nodeId: MemberId): number => {
  const { leaderZones } = state.topology;
  const at = leaderZones.indexOf(state.zoneOf(nodeId));
  return at < 0 ? leaderZones.length : at;
};

/** By group index: the members that may be the preferred leader, which are those of the best zone that has any. */
export const leaderCandidates = (state: MetaState, { fit, failed }: LeaderStanding): MemberId[][] =>
  state.groups.map(({ replicas }, groupIndex) => {
    const usable = replicas.filter(
      ({ replicaId, nodeId }, at) =>
        (fit.includes(nodeId) || (at === 0 && !failed.includes(nodeId))) &&
        !state.topology.lowering.get(groupIndex)?.includes(replicaId),
    );
    return lowest(
      usable.map(({ nodeId }) => nodeId),
      (id) => zoneRank(state, id),
    );
  });

/** A command for each group whose preferred leader is not among its candidates. */
export const moveLeadersToZones = (
  state: MetaState,
  candidates: readonly (readonly MemberId[])[],
  areGathered: boolean,
): MetaCommand[] => {
  const leaders = state.groups.map(({ replicas }) => [replicas[0]!.nodeId]);
  const counts = countHeld(state.nodes.keys(), leaders);
  return candidates.flatMap((ids, at) => {
    if (ids.length === 0 || ids.includes(leaders[at]![0]!)) return [];
    const to = lowest(ids.toSorted(), (id) => (areGathered ? 0 : counts.get(id)!))[0]!;
    addCount(counts, to, 1);
    return prefer(state, at, to);
  });
};
