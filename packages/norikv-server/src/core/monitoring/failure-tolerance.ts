// How many further nodes may fail before a Raft group loses its quorum.
import { type GroupId, groupIdAt, META_GROUP } from '../../domain/cluster/groups.js';
import type { MemberId } from '../../domain/cluster/hosts.js';
import type { GroupReplica } from '../../domain/cluster/meta-records.js';
import type { MetaState } from '../../domain/cluster/meta-state.js';
import type { GroupControl } from '../../ports/group-control.js';
import type { PeerLag } from '../../ports/replicated-log.js';
import type { GroupContact } from './contact-map.js';

/** Less than this is ordinary replication delay under load. */
const BEHIND_BYTES = 16 * 2 ** 20;

export const isBehind = ({ bytes, isLate, isPaced, isAbandoned }: PeerLag): boolean =>
  bytes >= BEHIND_BYTES || isLate === true || isPaced || isAbandoned;

export interface ToleranceFacts {
  readonly state: MetaState;
  readonly nodeId: MemberId;
  /** Of the local replica. Undefined if there is none, or it has not been started. */
  readonly controlOf: (group: GroupId) => GroupControl | undefined;
  readonly lags: readonly PeerLag[];
  readonly isAlive: (nodeId: MemberId) => boolean;
  readonly contacts: ReadonlyMap<number, GroupContact> | undefined;
}

/** The halves of a data group's configuration. Only a node with a replica knows which of the others are learners. */
const votersOf = ({ state, nodeId, controlOf }: ToleranceFacts, group: GroupId): (readonly number[])[] => {
  const { replicas, initialReplicas } = state.descriptorOf(group)!;
  // A replica that has been dropped never learns the configuration without it.
  const config = replicas.some((replica) => replica.nodeId === nodeId) ? controlOf(group)?.config : undefined;
  const { voters = [], votersOutgoing = [] } = config ?? {};
  if (voters.length > 0) return votersOutgoing.length > 0 ? [voters, votersOutgoing] : [voters];
  // The local replica is waiting for its data, unless it is an initial one. A move's new replica is the youngest.
  const others = replicas.filter((replica) => replica.nodeId !== nodeId || initialReplicas.includes(replica.replicaId));
  const ids = others.map(({ replicaId }) => replicaId).sort((a, b) => a - b);
  return [ids.slice(0, state.settings!.replicationFactor)];
};

/**
 * The least over all groups, including the meta group, as one node sees them. -1 if a group has no quorum.
 *
 * A voter that is far behind does not count, because writes would wait for it. A node with a damaged replica reports at
 * most 0, because it does not know how many of the others are intact.
 */
export const failureTolerance = (facts: ToleranceFacts): number => {
  const { state, controlOf, isAlive, contacts } = facts;
  const behind = new Set(facts.lags.filter(isBehind).map(({ nodeId }) => nodeId));
  const spare = (group: GroupId, voters: readonly number[], replicas: readonly GroupReplica[]): number => {
    const control = controlOf(group);
    const live = replicas.filter(({ replicaId, nodeId }) => voters.includes(replicaId) && isAlive(nodeId));
    const inContact = (group === META_GROUP ? undefined : contacts?.get(group)?.copies) ?? voters.length;
    const count = Math.min(live.length, inContact) - Math.floor(voters.length / 2) - 1;
    if (count <= 0 || control === undefined) return count;
    if (control.isDamaged) return 0;
    const lagging = control.leads ? live.filter((each) => behind.has(each.nodeId)) : [];
    return Math.max(0, count - lagging.length);
  };
  const members = Array.from(state.nodes.values(), ({ id, number }) => ({ replicaId: number, nodeId: id }));
  const metaVoters = controlOf(META_GROUP)?.config.voters ?? [];
  let least = metaVoters.length === 0 ? Number.POSITIVE_INFINITY : spare(META_GROUP, metaVoters, members);
  for (const [at, { replicas }] of state.groups.entries()) {
    const group = groupIdAt(at);
    for (const voters of votersOf(facts, group)) least = Math.min(least, spare(group, voters, replicas));
  }
  return Number.isFinite(least) ? Math.max(-1, least) : -1;
};

/**
 * The groups with a local replica that have too many replicas, or whose voters are not yet exactly the planned
 * replicas.
 */
export const pendingGroups = (facts: ToleranceFacts): GroupId[] =>
  [...facts.state.groupIds()].filter((group) => {
    const { replicas, initialReplicas } = facts.state.descriptorOf(group)!;
    if (!replicas.some(({ nodeId }) => nodeId === facts.nodeId)) return false;
    const { voters = initialReplicas, votersOutgoing = [] } = facts.controlOf(group)?.config ?? {};
    const allVote = voters.length === replicas.length && replicas.every(({ replicaId }) => voters.includes(replicaId));
    return !allVote || votersOutgoing.length > 0 || replicas.length > facts.state.settings!.replicationFactor;
  });

/** The advice of a problem that concerns one node. Only the cluster's summary says how many failures it survives. */
export const stopAdvice = (tolerance = 0): string =>
  tolerance > 0 ? 'Ask norikv status --safe-to-stop before you stop a node.' : 'Do not stop another node meanwhile.';
