// The Placement port of a cluster. The replicas of data groups come from the meta state. Those of the meta group come
// from the initial members at first, and from the current members later.

import { type GroupId, META_GROUP } from '../../domain/cluster/groups.js';
import { countHosts, hostOf, type MemberId } from '../../domain/cluster/hosts.js';
import { ringHash } from '../../domain/cluster/layout.js';
import { gatheredHosts } from '../../domain/cluster/leader-plan.js';
import { zoneRank } from '../../domain/cluster/leader-zones.js';
import type { GroupDescriptor } from '../../domain/cluster/meta-records.js';
import type { MetaState } from '../../domain/cluster/meta-state.js';
import { metaVoters } from '../../domain/cluster/meta-voters.js';
import type { Placement, ReplicaDescriptor } from '../../ports/placement.js';
import type { ClusterDirectory } from './cluster-directory.js';

/** With leader zones, an election rank has the zone above this many values. */
const RANKS_PER_ZONE = 2 ** 24;

export class MetaPlacement implements Placement {
  readonly #nodeId: MemberId;
  readonly #state: () => MetaState;
  readonly #directory: ClusterDirectory;
  readonly #isLayoutOutdated: () => boolean;
  /** Ascending. Undefined if this node joined later. */
  readonly #initialMembers: readonly MemberId[] | undefined;
  /** Whether the preferred leaders were gathered at this epoch of the meta state. */
  #gathering = { epoch: -1, isGathered: false };

  /** @param isLayoutOutdated whether the state has the new groups of a split, and this process still the old one */
  constructor(
    state: () => MetaState,
    directory: ClusterDirectory,
    initialMembers: readonly MemberId[] | undefined,
    isLayoutOutdated: () => boolean = () => false,
  ) {
    this.#isLayoutOutdated = isLayoutOutdated;
    this.#nodeId = directory.nodeId;
    this.#state = state;
    this.#directory = directory;
    this.#initialMembers = initialMembers;
  }

  get replicationFactor(): number | undefined {
    return this.#state().settings?.replicationFactor;
  }

  replicaOf(group: GroupId): ReplicaDescriptor | undefined {
    if (group === META_GROUP)
      return this.#initialMembers === undefined ? this.#metaOfJoined() : this.#metaOfInitialMember();
    // Until this process has switched to the groups of a split, a replica of one would be created without its data.
    if (this.#isLayoutOutdated()) return undefined;
    const descriptor = this.#state().descriptorOf(group);
    const own = descriptor?.replicas.find(({ nodeId }) => nodeId === this.#nodeId);
    if (descriptor === undefined || own === undefined) return undefined;
    return {
      replicaId: own.replicaId,
      voters: descriptor.initialReplicas,
      learners: [],
      peers: new Map(descriptor.replicas.map(({ replicaId, nodeId }) => [replicaId, nodeId])),
      preferredLeader: descriptor.replicas[0]!.replicaId,
      bootstrap: descriptor.initialReplicas.includes(own.replicaId),
    };
  }

  /** Numbers the initial members as the bootstrap command does: in the order of their ids, from 1. */
  #metaOfInitialMember(): ReplicaDescriptor | undefined {
    const initialMembers = this.#initialMembers!;
    const at = initialMembers.indexOf(this.#nodeId);
    if (at < 0) return undefined;
    const numbers = initialMembers.map((_, i) => i + 1);
    const voters = metaVoters(countHosts(initialMembers));
    return {
      replicaId: at + 1,
      voters: numbers.slice(0, voters),
      learners: numbers.slice(voters),
      peers: new Map([...initialMembers.map((id, i) => [i + 1, id] as const), ...this.#numbers()]),
      preferredLeader: 1,
      bootstrap: true,
    };
  }

  #metaOfJoined(): ReplicaDescriptor | undefined {
    const own = this.#state().nodes.get(this.#nodeId);
    if (own === undefined) return undefined;
    const peers = new Map(this.#numbers());
    return { replicaId: own.number, voters: [], learners: [], peers, preferredLeader: 0, bootstrap: false };
  }

  #numbers(): [number, string][] {
    return [...this.#state().nodes.values()].map(({ number, id }) => [number, id]);
  }

  expectedLeader(group: GroupId): string | undefined {
    return group === META_GROUP ? undefined : this.expectedLeaderOf(this.#state().descriptorOf(group));
  }

  /**
   * The default leader of a group: its first replica on a responsive node. A node with a replica of its own prefers an
   * initial replica, because the group may not have started yet and only those can start it.
   */
  expectedLeaderOf(descriptor: GroupDescriptor | undefined): string | undefined {
    if (descriptor === undefined) return undefined;
    const present = descriptor.replicas.filter(({ nodeId }) => !this.#directory.isUnresponsive(nodeId));
    const isHere = descriptor.replicas.some(({ nodeId }) => nodeId === this.#nodeId);
    const initial = isHere
      ? present.find(({ replicaId }) => descriptor.initialReplicas.includes(replicaId))
      : undefined;
    return (initial ?? present[0])?.nodeId;
  }

  /** This replica's rank in an election. The leader zones come first, so that a failover usually ends in the right one. */
  readonly electionRank = (group: GroupId): number => {
    const state = this.#state();
    const { length } = state.topology.leaderZones;
    const rank = this.#rankInZone(group);
    if (length === 0 || group === META_GROUP) return rank;
    return (length - zoneRank(state, this.#nodeId)) * RANKS_PER_ZONE + (rank % RANKS_PER_ZONE);
  };

  /**
   * With gathered leaders a host has the same rank in all groups, so that they stay
   * together after a failover. With spread leaders the rank follows the order of each group's replicas.
   */
  #rankInZone(group: GroupId): number {
    const state = this.#state();
    if (this.#gathering.epoch !== state.epoch) {
      this.#gathering = { epoch: state.epoch, isGathered: gatheredHosts(state).length > 0 };
    }
    if (group === META_GROUP || this.#gathering.isGathered) return ringHash(hostOf(this.#nodeId));
    const replicas = state.descriptorOf(group)?.replicas ?? [];
    const at = replicas.findIndex(({ nodeId }) => nodeId === this.#nodeId);
    return at < 0 ? 0 : replicas.length - at;
  }

  clientAddressOf(nodeId: MemberId): string | undefined {
    return this.#directory.isGone(nodeId) ? undefined : this.#directory.storesOf(nodeId)[0]?.client;
  }
}
