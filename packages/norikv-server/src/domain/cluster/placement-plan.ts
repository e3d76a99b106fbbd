// Plans placement changes as pure functions of the meta state. `PlacementReconciler` carries them out. A move adds a
// replica before it removes one, so it never reduces redundancy.
//
// The goals, in order: full replication on nodes that stay, each group in as many zones as possible, even replica
// counts, and the leaders' placement. No move for one goal worsens an earlier one, so the plan cannot oscillate.
//
// A group gets a second replica on one host (hosts.ts) only to replace the first.

import { addCount, balanceFully, balancingBatch, countHeld } from './balance.js';
import { REPLICATION_FACTOR } from './groups.js';
import {
  canHold,
  countHosts,
  hostOf,
  isMainWorker,
  type MemberId,
  onHostOf,
  sharingHosts,
  workerNumberOf,
} from './hosts.js';
import { gatherLeaders, spreadLeaders } from './leader-plan.js';
import { type LeaderStanding, leaderCandidates, moveLeadersToZones } from './leader-zones.js';
import type { MetaCommand } from './meta-command.js';
import type { GroupReplica } from './meta-records.js';
import type { MetaState } from './meta-state.js';
import { inFullestZones, inSparsestZones, lowest, mayGiveWay, spreadGain, type ZoneOf } from './zones.js';

/**
 * A node's role in a plan:
 * - `up`: up, and can take replicas.
 * - `down`: expected back.
 * - `gone`: down, and its replicas must be replaced.
 * - `awaited`: like `gone`, but a node of its zone or host has just returned, so its share is kept free.
 * - `leaving`: up, but its replicas must move.
 */
export type NodeAvailability = 'up' | 'down' | 'gone' | 'awaited' | 'leaving';

/**
 * Where the leaders should be. An urgent goal waits neither for replica moves nor for absent nodes. Nor does the move
 * into the leader zones, for which the goal has a `standing`.
 */
export type LeaderGoal = { readonly standing?: LeaderStanding } & (
  | { readonly type: 'spread'; readonly isUrgent?: true }
  | { readonly type: 'gather'; readonly avoided: readonly MemberId[] }
);

type AvailabilityOf = (nodeId: MemberId) => NodeAvailability;

/** The replica count of each node. */
export const replicaLoads = (state: MetaState): Map<MemberId, number> => countHeld(state.nodes.keys(), layoutOf(state));

/** By group index: the nodes of the group's replicas. */
const layoutOf = ({ groups }: MetaState): MemberId[][] => groups.map(({ replicas }) => nodesOf(replicas));

const nodesOf = (replicas: readonly GroupReplica[]): MemberId[] => replicas.map(({ nodeId }) => nodeId);

/** Whether a group with replicas on these nodes is moving, and will lose one of them. */
export const hasSurplus = (members: readonly MemberId[], replicationFactor: number): boolean =>
  members.length > replicationFactor || countHosts(members) < members.length;

/**
 * By group index: the replica to remove from each group that a move has given one too many.
 *
 * The meta state does not record which replica a move is meant to replace. Each group's leader therefore computes the
 * removals of all moves together, so that they leave the most even replica counts. That result is at least as good as
 * what the planner intended, in whichever order the moves finish.
 */
export const surplusReplicas = (state: MetaState, availabilityOf: AvailabilityOf): Map<number, GroupReplica> => {
  const zoneOf: ZoneOf = (id) => state.zoneOf(id);
  const moving = [...state.groups.entries()]
    .filter(([, { replicas }]) => hasSurplus(nodesOf(replicas), state.settings!.replicationFactor))
    .filter(([groupIndex]) => !state.topology.lowering.has(groupIndex))
    .map(([groupIndex, { replicas }]) => ({ groupIndex, candidates: removable(replicas, availabilityOf, zoneOf) }));
  // A removal lowers a load, so removals are balanced against the negated loads.
  const counts = new Map(Array.from(replicaLoads(state), ([id, load]) => [id, -load]));
  const owners = moving.map(({ candidates }) => {
    const nodeId = least(candidates, counts)!;
    addCount(counts, nodeId, 1);
    return [nodeId];
  });
  balanceFully({ counts, owners, allows: (at, _from, to) => moving[at]!.candidates.includes(to) });
  return new Map(
    moving.map(({ groupIndex }, at) => [groupIndex, replicaOn(state, groupIndex, owners[at]![0]!)] as const),
  );
};

/**
 * The nodes that may lose their replica: those that are `gone`, else `leaving`, else `down`, else all, and among them
 * those in the fullest zones. The last two rules skip the youngest replica, which the move has just added and which may
 * be a voter by now. If it is `gone`, it goes first, because the move would wait for it to catch up. Of two replicas on
 * one host, one goes before any other, even before one that is `gone`.
 *
 * The meta leader and the group's leader measure downtime separately, so a node that is only `down` here is probably
 * the one that the meta leader is replacing.
 */
const removable = (replicas: readonly GroupReplica[], availabilityOf: AvailabilityOf, zoneOf: ZoneOf): MemberId[] => {
  const sharing = sharingHosts(nodesOf(replicas));
  const candidates = sharing.length > 0 ? replicas.filter(({ nodeId }) => sharing.includes(nodeId)) : replicas;
  const youngest = Math.max(...candidates.map(({ replicaId }) => replicaId));
  const ranks = { gone: 0, awaited: 0, leaving: 1, down: 2, up: 3 };
  const first = lowest(candidates, ({ replicaId, nodeId }) => {
    const rank = ranks[availabilityOf(nodeId)];
    if (replicaId !== youngest || rank === ranks.leaving) return rank;
    return rank === ranks.gone ? Number.NEGATIVE_INFINITY : Number.POSITIVE_INFINITY;
  });
  return inFullestZones(nodesOf(first), nodesOf(replicas), zoneOf);
};

/** What the steps of one plan share. */
interface Plan {
  readonly layout: readonly MemberId[][];
  readonly up: readonly MemberId[];
  readonly zoneOf: ZoneOf;
  /** Includes the changes that are planned so far. */
  readonly loads: Map<MemberId, number>;
  /** How many more groups may start moving. */
  readonly room: number;
}

/**
 * The next commands to propose. Empty if the placement is balanced, or if a change must wait.
 * @param concurrentMovesMax the groups that may be moving at a time
 */
export const planChanges = (
  state: MetaState,
  availabilityOf: AvailabilityOf,
  concurrentMovesMax: number,
  leaders: LeaderGoal = { type: 'spread' },
): MetaCommand[] => {
  if (state.settings === undefined) return [];
  const { replicationFactor } = state.settings;
  const layout = layoutOf(state);
  const loads = countHeld(state.nodes.keys(), layout);
  const nodesThat = (are: (availability: NodeAvailability, replicas: number) => boolean): MemberId[] =>
    [...state.nodes.keys()].filter((id) => are(availabilityOf(id), loads.get(id)!));
  const up = nodesThat((availability) => availability === 'up');
  const allowed = leaders.standing && leaderCandidates(state, leaders.standing);
  const zoning = allowed === undefined ? [] : moveLeadersToZones(state, allowed, leaders.type === 'gather');
  if (zoning.length > 0) return zoning.slice(0, concurrentMovesMax);
  const urgent =
    leaders.type === 'spread' && leaders.isUrgent ? spreadLeaders(state, up, concurrentMovesMax, allowed) : [];
  if (urgent.length > 0) return urgent;
  const drained = [...state.leavingNodes].filter(
    (id) => loads.get(id) === 0 && (!isMainWorker(id) || onHostOf(id, state.nodes.keys()).length === 1),
  );
  if (drained.length > 0) return drained.map((id) => ({ type: 'remove-node', id }));
  const absent = nodesThat((availability, replicas) => !isLive(availability) && replicas > 0);
  const goesOn = mayMoveWithout(absent, nodesThat(isLive));
  /** A group without a quorum cannot change its configuration. */
  const hasQuorum = (members: readonly MemberId[]) =>
    2 * members.filter((id) => absent.includes(id)).length < Math.min(replicationFactor, members.length);
  const moving = layout.filter((members) => hasSurplus(members, replicationFactor) && hasQuorum(members));
  const room = concurrentMovesMax - moving.length;
  // With five replicas, a fourth node that is up is worth using before there is a fifth.
  if (room <= 0 || !canHold(countHosts(up), Math.min(replicationFactor, REPLICATION_FACTOR))) return [];
  const plan: Plan = { layout, up, loads, room, zoneOf: (id) => state.zoneOf(id) };
  /** Adds a replica elsewhere for each replica of a node, except in groups that are already moving. */
  const replace = (id: MemberId) =>
    addReplicas(
      plan,
      (members) => (members.includes(id) && !hasSurplus(members, replicationFactor) && hasQuorum(members) ? 1 : 0),
      // A group that lacks a replica must get it on a new host.
      (members) => (members.length === replicationFactor ? id : undefined),
    );
  const gone = absent.filter((id) => availabilityOf(id) !== 'down');
  if (!goesOn && (gone.length < absent.length || !isPlannedFailure(state, absent))) return [];
  const replacing = gone.map(replace).find((commands) => commands.length > 0) ?? [];
  if (replacing.length > 0 || !goesOn) return replacing;
  if (replicationFactor < REPLICATION_FACTOR && canHold(countHosts(up), REPLICATION_FACTOR)) {
    return [{ type: 'replicate', replicationFactor: REPLICATION_FACTOR }];
  }
  const more = addReplicas(plan, (members) =>
    hasSurplus(members, replicationFactor) || !hasQuorum(members) ? 0 : replicationFactor - members.length,
  );
  if (more.length > 0) return more;
  const leaving = nodesThat((availability) => availability === 'leaving').find((id) =>
    layout.some((members) => members.includes(id) && hasQuorum(members)),
  );
  if (leaving !== undefined) return replace(leaving);
  // Moves in progress will change the counts.
  if (moving.length > 0) return [];
  // Moving an only replica to another host would make the data depend on one more machine.
  if (replicationFactor < 2) return balanceWorkers(plan);
  const awaited = nodesThat((availability) => availability === 'awaited');
  // A rolling restart that adds zones causes one round of moves, at its end.
  const lacksZone = [...up, ...absent].some((id) => !gone.includes(id) && state.zoneOf(id) === '');
  const spreading = lacksZone ? [] : spreadReplicas(plan, awaited);
  if (spreading.length > 0) return spreading;
  const balancing = awaited.length > 0 ? [] : balanceReplicas(plan);
  if (balancing.length > 0 || absent.length > 0) return balancing;
  return leaders.type === 'gather'
    ? gatherLeaders(state, up, leaders.avoided, room, allowed)
    : spreadLeaders(state, up, room, allowed);
};

/** The member of each replica that would be added for a higher factor. */
export const additionsFor = (state: MetaState, up: readonly MemberId[], replicationFactor: number): MemberId[] => {
  const zoneOf: ZoneOf = (id) => state.zoneOf(id);
  const plan = { layout: layoutOf(state), up, zoneOf, loads: replicaLoads(state), room: Number.POSITIVE_INFINITY };
  const commands = addReplicas(plan, (members) => replicationFactor - members.length);
  return commands.flatMap((command) => (command.type === 'add-replica' ? command.nodeId : []));
};

export const isLive = (availability: NodeAvailability): boolean => availability === 'up' || availability === 'leaving';

/**
 * Whether groups with a quorum move as usual: fewer than a tenth of the hosts are absent (rule 11).
 * @param absent the members that are down and have replicas
 */
export const mayMoveWithout = (absent: readonly MemberId[], live: readonly MemberId[]): boolean =>
  10 * countHosts(absent) < countHosts([...absent, ...live]);

/**
 * Whether more absent nodes than that may be replaced: they are no more hosts than the factor is meant to survive, they
 * share a zone, or all are decommissioned. Any other set suggests a wider fault, in which a change might discard the
 * replica that would have saved a group.
 */
const isPlannedFailure = (state: MetaState, absent: readonly MemberId[]): boolean => {
  const zones = new Set(absent.map((id) => state.zoneOf(id)));
  const survived = state.settings!.replicationFactor > REPLICATION_FACTOR ? 2 : 1;
  if (countHosts(absent) <= survived || (zones.size === 1 && !zones.has(''))) return true;
  return absent.every((id) => state.leavingNodes.has(id));
};

/** Adds `lacking` replicas to each group. @param replaced the member whose host may get the new replica */
const addReplicas = (
  plan: Plan,
  lacking: (members: readonly MemberId[]) => number,
  replaced?: (members: readonly MemberId[]) => MemberId | undefined,
): MetaCommand[] => {
  const commands: MetaCommand[] = [];
  for (const [groupIndex, members] of plan.layout.entries()) {
    if (commands.length >= plan.room) break;
    const staying = members.filter((id) => plan.up.includes(id));
    const others = members.filter((id) => !staying.includes(id) && id !== replaced?.(members));
    for (let left = lacking(members); left > 0; left--) {
      const nodeId = bestTarget(plan, staying, others);
      if (nodeId === undefined) break;
      staying.push(nodeId);
      commands.push({ type: 'add-replica', groupIndex, nodeId });
      addCount(plan.loads, nodeId, 1);
    }
  }
  return commands;
};

/**
 * The node for a group's next replica: the least loaded one in the zones with the fewest of `members`. It is on none of
 * their hosts, nor on those of `avoided`.
 */
const bestTarget = (
  { up, zoneOf, loads }: Plan,
  members: readonly MemberId[],
  avoided: readonly MemberId[] = [],
): MemberId | undefined => {
  const taken = [...members, ...avoided].map(hostOf);
  const free = up.filter((id) => !taken.includes(hostOf(id)));
  return least(inSparsestZones(free, members, zoneOf), loads);
};

/**
 * Moves a replica of each group that could be spread better. The `awaited` nodes are planned for, but their moves are
 * left out. Otherwise the first node of a zone to return would receive every group, only to pass most of them on.
 */
const spreadReplicas = (plan: Plan, awaited: readonly MemberId[]): MetaCommand[] => {
  const { layout, up, zoneOf, loads, room } = plan;
  const withAwaited = { ...plan, up: [...up, ...awaited] };
  const commands: MetaCommand[] = [];
  for (const [groupIndex, members] of layout.entries()) {
    if (commands.length >= room) break;
    if (new Set(members.map(zoneOf)).size === members.length || !areUp(plan, members)) continue;
    const to = bestTarget(withAwaited, members);
    const from = lowest(inFullestZones(members, members, zoneOf), (id) => -loads.get(id)!)[0]!;
    if (to === undefined || spreadGain(members, from, to, zoneOf) <= 0) continue;
    if (up.includes(to)) commands.push({ type: 'add-replica', groupIndex, nodeId: to });
    addCount(loads, to, 1);
    addCount(loads, from, -1);
  }
  return commands;
};

/** Evens out the replica counts, by moves that {@link surplusReplicas} can complete. */
const balanceReplicas = (plan: Plan): MetaCommand[] => {
  const withinHosts = balanceWorkers(plan);
  if (withinHosts.length > 0) return withinHosts;
  return balancingMoves(plan, (members, from, to) => {
    const [neighbour] = onHostOf(to, members);
    return neighbour === undefined ? mayGiveWay(members, from, to, plan.zoneOf) : neighbour === from;
  });
};

/**
 * Evens out the workers of each host. Groups with the same replicas share peer frames, so a replica preferably joins
 * the worker number that its group has on another host. Without such a move, only one host sets an example.
 */
const balanceWorkers = (plan: Plan): MetaCommand[] => {
  const hosts = [...new Set(sharingHosts(plan.up).map(hostOf))];
  if (hosts.length === 0) return [];
  const aligning = balancingMoves(
    plan,
    (members, from, to) =>
      hostOf(from) === hostOf(to) && members.some((id) => workerNumberOf(id) === workerNumberOf(to)),
  );
  if (aligning.length > 0) return aligning;
  for (const host of hosts) {
    const moves = balancingMoves(plan, (_, from, to) => hostOf(from) === host && hostOf(to) === host);
    if (moves.length > 0) return moves;
  }
  return [];
};

const balancingMoves = (
  plan: Plan,
  mayMove: (members: readonly MemberId[], from: MemberId, to: MemberId) => boolean,
): MetaCommand[] => {
  const { layout, up, room } = plan;
  const owners = layout.map((members) => [...members]);
  const isMovable = layout.map((members) => areUp(plan, members));
  const targets = new Set(up);
  const allows = (groupIndex: number, from: MemberId, to: MemberId) =>
    isMovable[groupIndex]! && targets.has(to) && mayMove(owners[groupIndex]!, from, to);
  const batch = balancingBatch({ counts: countHeld(up, owners), owners, allows }, room);
  return batch.map(({ groupIndex, to }) => ({ type: 'add-replica', groupIndex, nodeId: to }));
};

/** A group moves for the sake of spread or balance only if this holds. Otherwise it would drop its absent replica. */
const areUp = ({ up }: Plan, members: readonly MemberId[]): boolean => members.every((id) => up.includes(id));

const replicaOn = ({ groups }: MetaState, groupIndex: number, id: MemberId): GroupReplica =>
  groups[groupIndex]!.replicas.find(({ nodeId }) => nodeId === id)!;

const least = (ids: readonly MemberId[], counts: ReadonlyMap<MemberId, number>): MemberId | undefined =>
  lowest(ids, (id) => counts.get(id)!)[0];
