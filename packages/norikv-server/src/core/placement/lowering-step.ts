// What a group's leader does to get from five replicas to three (docs/rules.md, 27).
import type { Clock } from 'nori-io';
import { type GroupId, groupIndexOf } from '../../domain/cluster/groups.js';
import { type MemberId, onHostOf } from '../../domain/cluster/hosts.js';
import { zoneRank } from '../../domain/cluster/leader-zones.js';
import { chooseRemovals } from '../../domain/cluster/lowering.js';
import type { GroupReplica } from '../../domain/cluster/meta-records.js';
import type { MetaState } from '../../domain/cluster/meta-state.js';
import { isLive, type NodeAvailability } from '../../domain/cluster/placement-plan.js';
import type { GroupControl } from '../../ports/group-control.js';
import { sleepUnref } from '../time/waiting.js';

/** Each attempt appends an entry, so a leader that waits for a repair pauses between them. */
const REPAIR_POLL_MS = 1000;

export interface LoweringDependencies {
  readonly nodeId: MemberId;
  readonly state: () => MetaState;
  readonly availabilityOf: (nodeId: MemberId) => NodeAvailability;
  readonly clock: Clock;
  /** Asks another member. Undefined if it does not respond. */
  readonly damagedGroupsOf: (nodeId: MemberId) => Promise<readonly number[] | undefined>;
}

export const idsOf = (replicas: readonly GroupReplica[]): number[] => replicas.map(({ replicaId }) => replicaId);

/** In the order in which they should take over a leadership. */
export const byLeaderZone = (state: MetaState, replicas: readonly GroupReplica[]): GroupReplica[] =>
  replicas.toSorted((a, b) => zoneRank(state, a.nodeId) - zoneRank(state, b.nodeId));

/**
 * Removes all surplus replicas in one configuration change, or prepares that. Every replica of the group's descriptor
 * must be in its configuration, and no other.
 *
 * Gossip notices a death only after seconds, and dropping two live replicas beside two dead ones would cost the quorum.
 * So the voters must first store a new entry, and those that do not are dropped before any other. A damaged replica
 * stores entries too, so the leader also asks each for damage, and drops no other while it would keep a damaged one.
 */
export const lowerGroup = async (group: GroupId, control: GroupControl, deps: LoweringDependencies): Promise<void> => {
  const { nodeId: self, availabilityOf } = deps;
  const { epoch, settings } = deps.state();
  const { replicationFactor } = settings!;
  const { replicas } = deps.state().descriptorOf(group)!;
  const { voters } = control.config;
  const votes = ({ replicaId }: GroupReplica): boolean => voters.includes(replicaId);
  const runs = ({ nodeId }: GroupReplica): boolean => isLive(availabilityOf(nodeId));
  const running = replicas.filter((replica) => votes(replica) && runs(replica));
  const voterNodes = replicas.filter(votes).map(({ nodeId }) => nodeId);
  const heirs = replicas.filter((replica) => runs(replica) && onHostOf(replica.nodeId, voterNodes).length === 0);
  // The raise had not finished, and a voter is down. A learner takes its place instead of being dropped.
  if (running.length < replicationFactor && heirs.length > 0) {
    const heir = heirs.find(({ replicaId }) => control.isCaughtUp(replicaId));
    return heir && control.add([heir.replicaId], 'voter');
  }
  if (control.isDamaged) return;
  const responding = await control.confirmVoters(idsOf(running));
  const responds = ({ replicaId }: GroupReplica): boolean => responding.includes(replicaId);
  const damage = await Promise.all<readonly number[] | undefined>(
    replicas.map((replica) =>
      replica.nodeId === self ? [] : responds(replica) ? deps.damagedGroupsOf(replica.nodeId) : undefined,
    ),
  );
  // Undefined if it is not known.
  const isDamaged = (replica: GroupReplica): boolean | undefined => damage[replicas.indexOf(replica)]?.includes(group);
  const isIntact = (replica: GroupReplica): boolean => isDamaged(replica) === false;
  const state = deps.state();
  const planned = state.topology.lowering.get(groupIndexOf(group));
  const isUnchanged =
    state.epoch === epoch || idsOf(state.descriptorOf(group)!.replicas).join() === idsOf(replicas).join();
  if (planned === undefined || !isUnchanged || control.config.voters.join() !== voters.join()) return;
  const health = [votes, responds, isIntact, runs, ({ nodeId }: GroupReplica) => availabilityOf(nodeId) === 'up'];
  const isSelf = ({ nodeId }: GroupReplica): boolean => nodeId === self;
  const preference = [({ replicaId }: GroupReplica) => !planned.includes(replicaId), isSelf];
  const dropped = chooseRemovals(state, replicas, replicationFactor, { health, preference });
  const keepsDamage = replicas.some((replica) => !dropped.includes(replica) && responds(replica) && !isIntact(replica));
  if (keepsDamage && dropped.some((replica) => votes(replica) && isDamaged(replica) !== true))
    return sleepUnref(deps.clock, REPAIR_POLL_MS);
  if (!dropped.some(isSelf)) return control.remove(...idsOf(dropped));
  // A leader that removed itself would force an election. It stays if no other replica accepts the leadership.
  const successors = replicas.filter((replica) => !dropped.includes(replica) && isIntact(replica));
  if (control.transferLeadership(idsOf(byLeaderZone(state, successors)))) return;
  const others = chooseRemovals(state, replicas, replicationFactor, { health: [isSelf, ...health], preference });
  return control.remove(...idsOf(others));
};
