// Changes of who has which replica, once a cluster is made: what a node had that is gone for good, or is to leave, is given to others, and new
// nodes get their share. Where a cluster was begun with fewer nodes than a shard is to have replicas, it gets them when there are enough. Each
// shard changes in steps that leave it as safe as it was:
//
//   the leader of the meta group    a replica more, on the node with the fewest          planChanges
//   the leader of the shard         it listens, catches up, votes in the place of        surplusOf
//                                   the one that is too many, which is then struck off
//
// Nothing is kept of what is under way but the replica too many: whoever leads next goes on from there.

import { REPLICATION_FACTOR } from './groups.js';
import type { MetaCommand } from './meta-command.js';
import type { GroupDescriptor, GroupReplica, MetaState } from './meta-state.js';

/** `away`: not there, but expected back. `gone`: for so long that it is to be replaced. `leaving`: there, and to be replaced all the same. */
export type NodeStanding = 'here' | 'away' | 'gone' | 'leaving';

/** How many replicas each node has. */
export const replicaLoads = (state: MetaState): Map<string, number> => {
  const loads = new Map([...state.nodes.keys()].map((id) => [id, 0]));
  for (const { replicas } of state.groups) for (const { nodeId } of replicas) add(loads, nodeId, 1);
  return loads;
};

const add = (counts: Map<string, number>, id: string, by: number): void => {
  counts.set(id, (counts.get(id) ?? 0) + by);
};

/**
 * Which replica of a shard that has one too many is to go: one that is gone, else one whose node is leaving, else one that is away, else the
 * one on the fullest node. Not the youngest, which is what was decided, and may vote by now.
 *
 * Who decides and who leads the shard may not have missed a node since the same time: what is away here is most likely what was to be replaced.
 */
export const surplusOf = (
  { replicas }: GroupDescriptor,
  standingOf: (nodeId: string) => NodeStanding,
  loads: ReadonlyMap<string, number>,
): GroupReplica => {
  const withNode = (standing: NodeStanding) => replicas.find(({ nodeId }) => standingOf(nodeId) === standing);
  const going = withNode('gone') ?? withNode('leaving');
  if (going !== undefined) return going;
  const youngest = Math.max(...replicas.map(({ replicaId }) => replicaId));
  const older = replicas.filter(({ replicaId }) => replicaId !== youngest);
  const away = older.find(({ nodeId }) => standingOf(nodeId) === 'away');
  return away ?? older.reduce((most, next) => (loads.get(next.nodeId)! > loads.get(most.nodeId)! ? next : most));
};

/**
 * What the cluster is to decide next; nothing when all is as it should be, or when it is not the time.
 * @param concurrentMovesMax shards that may change at a time
 */
export const planChanges = (
  state: MetaState,
  standingOf: (nodeId: string) => NodeStanding,
  concurrentMovesMax: number,
): MetaCommand[] => {
  if (state.settings === undefined) return [];
  const { replicationFactor } = state.settings;
  const loads = replicaLoads(state);
  const nodesThat = (are: (standing: NodeStanding, replicas: number) => boolean): string[] =>
    [...state.nodes.keys()].filter((id) => are(standingOf(id), loads.get(id)!));
  const here = nodesThat((standing) => standing === 'here');
  const emptied = [...state.leavingNodes].filter((id) => loads.get(id) === 0);
  if (emptied.length > 0) return emptied.map((id) => ({ type: 'remove-node', id }));
  const absent = nodesThat((standing, replicas) => (standing === 'away' || standing === 'gone') && replicas > 0);
  /** Without a quorum a shard cannot change. */
  const hasQuorum = (replicas: readonly GroupReplica[]) =>
    replicationFactor - replicas.filter(({ nodeId }) => absent.includes(nodeId)).length > replicationFactor / 2;
  const changing = state.groups.filter(({ replicas }) => replicas.length > replicationFactor && hasQuorum(replicas));
  const room = concurrentMovesMax - changing.length;
  // With two nodes down, whatever is changed may be what would have saved a shard; unless it has been said that they do not come back.
  const isUncertain = absent.length > 1 && !absent.every((id) => state.leavingNodes.has(id));
  if (room <= 0 || isUncertain || here.length < replicationFactor) return [];
  /** For each replica that a node has, one elsewhere; not where that is under way already. */
  const replace = (id: string) => {
    const lacking = (replicas: readonly GroupReplica[]) =>
      has(replicas, id) && replicas.length <= replicationFactor && hasQuorum(replicas) ? 1 : 0;
    return give(state, lacking, here, loads, room);
  };
  if (absent.length > 0) {
    if (absent.some((id) => standingOf(id) !== 'gone')) return [];
    return absent.map(replace).find((commands) => commands.length > 0) ?? [];
  }
  if (replicationFactor < REPLICATION_FACTOR && here.length >= REPLICATION_FACTOR) {
    return [{ type: 'replicate', replicationFactor: REPLICATION_FACTOR }];
  }
  const more = give(state, (replicas) => replicationFactor - replicas.length, here, loads, room);
  if (more.length > 0) return more;
  const [leaving] = nodesThat((standing, replicas) => standing === 'leaving' && replicas > 0);
  if (leaving !== undefined) return replace(leaving);
  // What is under way will change how full nodes are; and a single copy gains nothing by moving.
  if (changing.length > 0 || replicationFactor < 2) return [];
  const moves = spread(state, here, loads, room);
  return moves.length > 0 ? moves : spreadLeaders(state, here, concurrentMovesMax);
};

/** As many replicas more for each shard as `lacking` says, on the nodes with the fewest that have none of it. */
const give = (
  { groups }: MetaState,
  lacking: (replicas: readonly GroupReplica[]) => number,
  here: readonly string[],
  loads: Map<string, number>,
  room: number,
): MetaCommand[] => {
  const commands: MetaCommand[] = [];
  for (const [groupIndex, { replicas }] of groups.entries()) {
    if (commands.length >= room) break;
    const free = here.filter((id) => !has(replicas, id));
    for (let left = lacking(replicas); left > 0 && free.length > 0; left--) {
      const nodeId = least(free, loads)!;
      free.splice(free.indexOf(nodeId), 1);
      commands.push({ type: 'add-replica', groupIndex, nodeId });
      add(loads, nodeId, 1);
    }
  }
  return commands;
};

/** From the fullest node to the emptiest, until they are even to within one. */
const spread = (
  { groups }: MetaState,
  here: readonly string[],
  loads: Map<string, number>,
  room: number,
): MetaCommand[] => {
  const commands: MetaCommand[] = [];
  const moved = new Set<number>();
  while (commands.length < room) {
    const to = least(here, loads)!;
    const from = most(here, loads)!;
    if (loads.get(from)! - loads.get(to)! < 2) break;
    const groupIndex = groups.findIndex(
      ({ replicas }, number) => !moved.has(number) && has(replicas, from) && !has(replicas, to),
    );
    if (groupIndex < 0) break;
    moved.add(groupIndex);
    commands.push({ type: 'add-replica', groupIndex, nodeId: to });
    add(loads, to, 1);
    add(loads, from, -1);
  }
  return commands;
};

/** The same for those that shall lead. */
const spreadLeaders = ({ groups }: MetaState, here: readonly string[], room: number): MetaCommand[] => {
  const leads = new Map(here.map((id) => [id, 0]));
  for (const { replicas } of groups) add(leads, replicas[0]!.nodeId, 1);
  const commands: MetaCommand[] = [];
  const changed = new Set<number>();
  while (commands.length < room) {
    const to = least(here, leads)!;
    // The fullest one may share no shard with the emptiest.
    const choice = [...here]
      .sort((a, b) => leads.get(b)! - leads.get(a)!)
      .filter((from) => leads.get(from)! - leads.get(to)! >= 2)
      .map((from) => ({
        from,
        groupIndex: groups.findIndex(
          ({ replicas }, number) => !changed.has(number) && replicas[0]!.nodeId === from && has(replicas, to),
        ),
      }))
      .find(({ groupIndex }) => groupIndex >= 0);
    if (choice === undefined) break;
    const { from, groupIndex } = choice;
    changed.add(groupIndex);
    const { replicaId } = groups[groupIndex]!.replicas.find(({ nodeId }) => nodeId === to)!;
    commands.push({ type: 'prefer', groupIndex, replicaId });
    add(leads, to, 1);
    add(leads, from, -1);
  }
  return commands;
};

const has = (replicas: readonly GroupReplica[], nodeId: string): boolean =>
  replicas.some((replica) => replica.nodeId === nodeId);

const least = (ids: readonly string[], counts: ReadonlyMap<string, number>): string | undefined =>
  ids.length === 0 ? undefined : ids.reduce((a, b) => (counts.get(b)! < counts.get(a)! ? b : a));

const most = (ids: readonly string[], counts: ReadonlyMap<string, number>): string | undefined =>
  ids.length === 0 ? undefined : ids.reduce((a, b) => (counts.get(b)! > counts.get(a)! ? b : a));
