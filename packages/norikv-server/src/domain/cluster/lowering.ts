// Chooses the replicas that groups drop when the replication factor is lowered (docs/rules.md, 27).
//
// The plan for all groups is made once, and recorded with the new factor. If each leader chose for itself, the choice
// would change whenever another group finished, and leaderships would be handed from one doomed replica to the next.
// A group's leader departs from the plan only for replicas that have failed or do not vote.
import { addCount, balanceFully, countHeld } from './balance.js';
import type { MemberId } from './hosts.js';
import type { GroupReplica } from './meta-records.js';
import type { MetaState } from './meta-state.js';
import type { Removals } from './topology.js';
import { countInZone, lowest, mayGiveWay, type ZoneOf } from './zones.js';

/** The replica with the lowest score goes first. */
type Score = (replica: GroupReplica) => number | boolean;

const nodesOf = (replicas: readonly GroupReplica[]): MemberId[] => replicas.map(({ nodeId }) => nodeId);

/**
 * The replicas to drop, so that `replicationFactor` remain.
 * @param health the scores that matter more than the spread over zones
 * @param preference those that matter less
 */
export const chooseRemovals = (
  state: MetaState,
  replicas: readonly GroupReplica[],
  replicationFactor: number,
  { health, preference }: { readonly health: readonly Score[]; readonly preference: readonly Score[] },
): GroupReplica[] => {
  const zoneOf: ZoneOf = (id) => state.zoneOf(id);
  const kept = [...replicas];
  const spread: Score = ({ nodeId }) => -countInZone(nodesOf(kept), zoneOf(nodeId), zoneOf);
  const scores = [...health, spread, ...preference];
  while (kept.length > replicationFactor) {
    const worst = scores.reduce((left, score) => lowest(left, (each) => Number(score(each))), kept);
    kept.splice(kept.indexOf(worst.at(-1)!), 1);
  }
  return replicas.filter((replica) => !kept.includes(replica));
};

/** Keeps replicas that are up, in as many zones as possible, with even counts, so that none has to move afterwards. */
export const planLowering = (
  state: MetaState,
  replicationFactor: number,
  isUp: (id: MemberId) => boolean,
): Removals => {
  const counts = countHeld(state.nodes.keys(), []);
  const owners = state.groups.map(({ replicas }) => {
    const dropped = chooseRemovals(state, replicas, replicationFactor, {
      health: [({ nodeId }) => isUp(nodeId)],
      preference: [(replica) => replica === replicas[0], ({ nodeId }) => -counts.get(nodeId)!],
    });
    const kept = nodesOf(replicas.filter((replica) => !dropped.includes(replica)));
    for (const id of kept) addCount(counts, id, 1);
    return kept;
  });
  const allows = (at: number, from: MemberId, to: MemberId): boolean =>
    isUp(to) &&
    nodesOf(state.groups[at]!.replicas).includes(to) &&
    mayGiveWay(owners[at]!, from, to, (id) => state.zoneOf(id));
  balanceFully({ counts, owners, allows });
  const dropped = state.groups.map(({ replicas }, at) =>
    replicas.filter(({ nodeId }) => !owners[at]!.includes(nodeId)),
  );
  return new Map(dropped.map((replicas, at) => [at, replicas.map(({ replicaId }) => replicaId)]));
};
