// Plans placement changes as pure functions of the meta state: re-replication after a failure or a decommission,
// raising the replication factor once there are enough nodes, and rebalancing of replicas and leaders.
// `PlacementReconciler` carries them out. A move adds a replica before it removes one, so it never reduces redundancy.

import { REPLICATION_FACTOR } from './groups.js';
import type { MetaCommand } from './meta-command.js';
import type { GroupDescriptor, GroupReplica, MetaState } from './meta-state.js';

/**
 * A node's role in a plan:
 * - `up`: up, and can take replicas.
 * - `down`: expected back.
 * - `gone`: down, and its replicas must be replaced.
 * - `leaving`: up, but its replicas must move.
 */
export type NodeAvailability = 'up' | 'down' | 'gone' | 'leaving';

/** The replica count of each node. */
export const replicaLoads = (state: MetaState): Map<string, number> => {
  const loads = new Map([...state.nodes.keys()].map((id) => [id, 0]));
  for (const { replicas } of state.groups) for (const { nodeId } of replicas) add(loads, nodeId, 1);
  return loads;
};

const add = (counts: Map<string, number>, id: string, by: number): void => {
  counts.set(id, (counts.get(id) ?? 0) + by);
};

/**
 * Picks the replica to remove from a group that has one too many. In order of preference its node is `gone`, `leaving`,
 * `down`, or has the most replicas. The last two rules skip the youngest replica, which the move has just added and
 * which may be a voter by now.
 *
 * The meta leader and the group's leader measure downtime separately, so a node that is only `down` here is probably
 * the one that the meta leader is replacing.
 */
export const surplusOf = (
  { replicas }: GroupDescriptor,
  availabilityOf: (nodeId: string) => NodeAvailability,
  loads: ReadonlyMap<string, number>,
): GroupReplica => {
  const withNode = (availability: NodeAvailability) =>
    replicas.find(({ nodeId }) => availabilityOf(nodeId) === availability);
  const going = withNode('gone') ?? withNode('leaving');
  if (going !== undefined) return going;
  const youngest = Math.max(...replicas.map(({ replicaId }) => replicaId));
  const older = replicas.filter(({ replicaId }) => replicaId !== youngest);
  const away = older.find(({ nodeId }) => availabilityOf(nodeId) === 'down');
  return away ?? older.reduce((most, next) => (loads.get(next.nodeId)! > loads.get(most.nodeId)! ? next : most));
};

/**
 * The next commands to propose. Empty if the placement is balanced, or if a change must wait.
 * @param concurrentMovesMax the groups that may be moving at a time
 */
export const planChanges = (
  state: MetaState,
  availabilityOf: (nodeId: string) => NodeAvailability,
  concurrentMovesMax: number,
): MetaCommand[] => {
  if (state.settings === undefined) return [];
  const { replicationFactor } = state.settings;
  const loads = replicaLoads(state);
  const nodesThat = (are: (availability: NodeAvailability, replicas: number) => boolean): string[] =>
    [...state.nodes.keys()].filter((id) => are(availabilityOf(id), loads.get(id)!));
  const up = nodesThat((availability) => availability === 'up');
  const drained = [...state.leavingNodes].filter((id) => loads.get(id) === 0);
  if (drained.length > 0) return drained.map((id) => ({ type: 'remove-node', id }));
  const absent = nodesThat(
    (availability, replicas) => (availability === 'down' || availability === 'gone') && replicas > 0,
  );
  /** A group without a quorum cannot change its configuration. */
  const hasQuorum = (replicas: readonly GroupReplica[]) =>
    replicationFactor - replicas.filter(({ nodeId }) => absent.includes(nodeId)).length > replicationFactor / 2;
  const moving = state.groups.filter(({ replicas }) => replicas.length > replicationFactor && hasQuorum(replicas));
  const room = concurrentMovesMax - moving.length;
  // With two nodes down, a change might discard the replica that would have saved a group. Wait, unless all of those
  // nodes are decommissioned.
  const isUncertain = absent.length > 1 && !absent.every((id) => state.leavingNodes.has(id));
  if (room <= 0 || isUncertain || up.length < replicationFactor) return [];
  /** Adds a replica elsewhere for each replica of a node, except in groups that are already moving. */
  const replace = (id: string) => {
    const lacking = (replicas: readonly GroupReplica[]) =>
      has(replicas, id) && replicas.length <= replicationFactor && hasQuorum(replicas) ? 1 : 0;
    return addReplicas(state, lacking, up, loads, room);
  };
  if (absent.length > 0) {
    if (absent.some((id) => availabilityOf(id) !== 'gone')) return [];
    return absent.map(replace).find((commands) => commands.length > 0) ?? [];
  }
  if (replicationFactor < REPLICATION_FACTOR && up.length >= REPLICATION_FACTOR) {
    return [{ type: 'replicate', replicationFactor: REPLICATION_FACTOR }];
  }
  const more = addReplicas(state, (replicas) => replicationFactor - replicas.length, up, loads, room);
  if (more.length > 0) return more;
  const [leaving] = nodesThat((availability, replicas) => availability === 'leaving' && replicas > 0);
  if (leaving !== undefined) return replace(leaving);
  // Moves in progress will change the counts, and an unreplicated cluster gains nothing from rebalancing.
  if (moving.length > 0 || replicationFactor < 2) return [];
  const moves = balanceReplicas(state, up, loads, room);
  return moves.length > 0 ? moves : balanceLeaders(state, up, concurrentMovesMax);
};

/** Adds `lacking` replicas to each group, on the least loaded nodes that have none of that group. */
const addReplicas = (
  { groups }: MetaState,
  lacking: (replicas: readonly GroupReplica[]) => number,
  up: readonly string[],
  loads: Map<string, number>,
  room: number,
): MetaCommand[] => {
  const commands: MetaCommand[] = [];
  for (const [groupIndex, { replicas }] of groups.entries()) {
    if (commands.length >= room) break;
    const free = up.filter((id) => !has(replicas, id));
    for (let left = lacking(replicas); left > 0 && free.length > 0; left--) {
      const nodeId = least(free, loads)!;
      free.splice(free.indexOf(nodeId), 1);
      commands.push({ type: 'add-replica', groupIndex, nodeId });
      add(loads, nodeId, 1);
    }
  }
  return commands;
};

/** Moves replicas from the most loaded node to the least loaded, until the counts differ by at most one. */
const balanceReplicas = (
  { groups }: MetaState,
  up: readonly string[],
  loads: Map<string, number>,
  room: number,
): MetaCommand[] => {
  const commands: MetaCommand[] = [];
  const moved = new Set<number>();
  while (commands.length < room) {
    const to = least(up, loads)!;
    const from = most(up, loads)!;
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

/** Balances preferred leaders in the same way. */
const balanceLeaders = ({ groups }: MetaState, up: readonly string[], room: number): MetaCommand[] => {
  const leads = new Map(up.map((id) => [id, 0]));
  for (const { replicas } of groups) add(leads, replicas[0]!.nodeId, 1);
  const commands: MetaCommand[] = [];
  const changed = new Set<number>();
  while (commands.length < room) {
    const to = least(up, leads)!;
    // The node with the most leaderships may share no group with the node that has the fewest.
    const choice = [...up]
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
