// How many further nodes may fail before a Raft group loses its quorum.
import type { GroupConfig } from '../../domain/cluster/group-config.js';
import { type GroupId, groupIdAt, META_GROUP } from '../../domain/cluster/groups.js';
import type { MemberId } from '../../domain/cluster/hosts.js';
import type { GroupReplica } from '../../domain/cluster/meta-records.js';
import type { MetaState } from '../../domain/cluster/meta-state.js';
import type { GroupContact } from './contact-map.js';
import { describeTolerance } from './group-summary.js';

export interface ToleranceFacts {
  readonly state: MetaState;
  readonly nodeId: MemberId;
  /** Of the local replica. Undefined if there is none, or it has not been started. */
  readonly configOf: (group: GroupId) => GroupConfig | undefined;
  readonly isAlive: (nodeId: MemberId) => boolean;
  readonly contacts: ReadonlyMap<number, GroupContact> | undefined;
}

/** The halves of a data group's configuration. Only a node with a replica knows which of the others are learners. */
const votersOf = ({ state, nodeId, configOf }: ToleranceFacts, group: GroupId): (readonly number[])[] => {
  const { replicas, initialReplicas } = state.descriptorOf(group)!;
  // A replica that has been dropped never learns the configuration without it.
  const config = replicas.some((replica) => replica.nodeId === nodeId) ? configOf(group) : undefined;
  const { voters = [], votersOutgoing = [] } = config ?? {};
  if (voters.length > 0) return votersOutgoing.length > 0 ? [voters, votersOutgoing] : [voters];
  // The local replica is waiting for its data, unless it is an initial one. A move's new replica is the youngest.
  const others = replicas.filter((replica) => replica.nodeId !== nodeId || initialReplicas.includes(replica.replicaId));
  const ids = others.map(({ replicaId }) => replicaId).sort((a, b) => a - b);
  return [ids.slice(0, state.settings!.replicationFactor)];
};

/** The least over all groups, including the meta group, as one node sees them. -1 if a group has no quorum. */
export const failureTolerance = (facts: ToleranceFacts): number => {
  const { state, configOf, isAlive, contacts } = facts;
  const spare = (voters: readonly number[], replicas: readonly GroupReplica[], inContact = voters.length): number => {
    const live = replicas.filter(({ replicaId, nodeId }) => voters.includes(replicaId) && isAlive(nodeId)).length;
    return Math.min(live, inContact) - Math.floor(voters.length / 2) - 1;
  };
  const members = Array.from(state.nodes.values(), ({ id, number }) => ({ replicaId: number, nodeId: id }));
  const metaVoters = configOf(META_GROUP)?.voters ?? [];
  let least = metaVoters.length === 0 ? Number.POSITIVE_INFINITY : spare(metaVoters, members);
  for (const [at, { replicas }] of state.groups.entries()) {
    const group = groupIdAt(at);
    for (const voters of votersOf(facts, group)) {
      least = Math.min(least, spare(voters, replicas, contacts?.get(group)?.copies));
    }
  }
  return Number.isFinite(least) ? Math.max(-1, least) : -1;
};

/** The groups with a local replica in which not all planned replicas vote yet, or others still do. */
export const pendingGroups = (facts: ToleranceFacts): GroupId[] =>
  [...facts.state.groupIds()].filter((group) => {
    const { replicas, initialReplicas } = facts.state.descriptorOf(group)!;
    if (!replicas.some(({ nodeId }) => nodeId === facts.nodeId)) return false;
    const { voters = initialReplicas, votersOutgoing = [] } = facts.configOf(group) ?? {};
    const allVote = voters.length === replicas.length && replicas.every(({ replicaId }) => voters.includes(replicaId));
    return !allVote || votersOutgoing.length > 0;
  });

/** The advice of a problem that concerns one node. */
export const stopAdvice = (tolerance = 0): string =>
  tolerance > 0
    ? `The cluster still ${describeTolerance(tolerance)}. Ask norikv status --safe-to-stop before you stop a node.`
    : 'Do not stop another node meanwhile.';
