// Chooses the preferred leaders of the data groups. It never moves a replica.
//
// Groups with the same replicas form a *replica set*. If one node leads a whole set, its groups share every peer frame
// and log sync. Spread leaders divide the clients' requests among the event loops instead.
import { addCount, balancingBatch, countHeld } from './balance.js';
import type { MetaCommand } from './meta-command.js';
import type { MetaState } from './meta-state.js';
import { lowest } from './zones.js';

/** The values of the setting `leader-placement`. */
export type LeaderPlacement = 'spread' | 'gather' | 'auto';

interface ReplicaSet {
  readonly members: readonly string[];
  readonly groupIndexes: number[];
}

const leaderOf = ({ groups }: MetaState, groupIndex: number): string => groups[groupIndex]!.replicas[0]!.nodeId;

/** The largest first. */
const replicaSetsOf = ({ groups }: MetaState): ReplicaSet[] => {
  const sets = new Map<string, ReplicaSet>();
  for (const [groupIndex, { replicas }] of groups.entries()) {
    const members = replicas.map(({ nodeId }) => nodeId).sort();
    const key = members.join();
    if (!sets.has(key)) sets.set(key, { members, groupIndexes: [] });
    sets.get(key)!.groupIndexes.push(groupIndex);
  }
  return [...sets.values()].sort((a, b) => b.groupIndexes.length - a.groupIndexes.length);
};

const prefer = ({ groups }: MetaState, groupIndex: number, id: string): MetaCommand => ({
  type: 'prefer',
  groupIndex,
  replicaId: groups[groupIndex]!.replicas.find(({ nodeId }) => nodeId === id)!.replicaId,
});

/**
 * Whether gathering would leave some node without a leadership. With more replica sets than that, every node exchanges
 * frames with most others anyway.
 */
export const canGather = (state: MetaState): boolean => {
  const sets = replicaSetsOf(state);
  return sets.length < Math.min(state.groups.length, new Set(sets.flatMap(({ members }) => members)).size);
};

/** The preferred leaders if each replica set has one and {@link canGather} holds. Otherwise empty. */
export const gatheredLeaders = (state: MetaState): string[] => {
  if (!canGather(state)) return [];
  const sets = replicaSetsOf(state);
  const leaders = sets.map(({ groupIndexes }) => [...new Set(groupIndexes.map((at) => leaderOf(state, at)))]);
  return leaders.every(({ length }) => length === 1) ? [...new Set(leaders.flat())] : [];
};

/** About `limit` commands that even out the counts of preferred leaders. Only nodes of `up` gain any. */
export const spreadLeaders = (state: MetaState, up: readonly string[], limit: number): MetaCommand[] => {
  const holders = state.groups.map((_, at) => [leaderOf(state, at)]);
  const allows = (at: number, _from: string, to: string): boolean =>
    up.includes(to) && state.groups[at]!.replicas.some(({ nodeId }) => nodeId === to);
  const batch = balancingBatch({ counts: countHeld(up, holders), holders, allows }, limit);
  return batch.map(({ groupIndex, to }) => prefer(state, groupIndex, to));
};

/**
 * At most `limit` commands that give each replica set one preferred leader. Different sets go to different zones and
 * nodes as far as possible. Among equal candidates, the node that leads most of a set keeps it, so plans are stable.
 * @param avoided nodes that lead a set only if none of its other members is up
 */
export const gatherLeaders = (
  state: MetaState,
  up: readonly string[],
  avoided: readonly string[],
  limit: number,
): MetaCommand[] => {
  const byNode = new Map<string, number>();
  const byZone = new Map<string, number>();
  const commands: MetaCommand[] = [];
  for (const { members, groupIndexes } of replicaSetsOf(state)) {
    const elsewhere = (id: string): number[] => groupIndexes.filter((at) => leaderOf(state, at) !== id);
    const scores: readonly ((id: string) => number)[] = [
      (id) => Number(avoided.includes(id)),
      (id) => byZone.get(state.zoneOf(id)) ?? 0,
      (id) => byNode.get(id) ?? 0,
      (id) => elsewhere(id).length,
    ];
    const candidates = members.filter((id) => up.includes(id));
    const [leader] = scores.reduce((best, score) => lowest(best, score), candidates);
    if (leader === undefined) continue;
    addCount(byNode, leader, groupIndexes.length);
    addCount(byZone, state.zoneOf(leader), groupIndexes.length);
    commands.push(...elsewhere(leader).map((at) => prefer(state, at, leader)));
  }
  return commands.slice(0, limit);
};
