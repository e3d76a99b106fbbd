import { mustAscend } from 'nori-observe/invariants';
import type { UserCommand } from '../users/user.js';
import { type UserRefusal, UserTable } from '../users/user-table.js';
import { type NodeCapabilities, UNKNOWN_CAPABILITIES } from './capabilities.js';
import {
  AUTOMATIC_LEVEL_MAX,
  SPLIT_BOUNDARY_LEVEL,
  SPLIT_LEVEL,
  TOPOLOGY_CHOICE_LEVEL,
  TOPOLOGY_LEVEL,
  USERS_LEVEL,
} from './features.js';
import { evenRanges, type GroupId, groupIdAt, groupIndexOf } from './groups.js';
import {
  canHold,
  countHosts,
  type HostCount,
  hostOf,
  isMainWorker,
  MEMBERS_MAX,
  type MemberId,
  mainWorkerOf,
  onHostOf,
} from './hosts.js';
import { isApplicant, logOf, mayFollow, successorNumber, withSuccessorNumber } from './incarnation.js';
import { initialLayout } from './layout.js';
import {
  type ClusterSettings,
  isSameNode,
  type MetaCommand,
  type NodeDescription,
  type NodeVersion,
  type ZonedBootstrap,
} from './meta-command.js';
import type { GroupDescriptor, MetaNode } from './meta-records.js';
import { decodeMetaState, encodeMetaState, encodeWithoutUsers, type StoredMetaState } from './meta-state-codec.js';
import { NO_SPLIT, type SplitCommand, type SplitState, splitAfter } from './split-state.js';
import {
  DEFAULT_TOPOLOGY,
  HIGH_REPLICATION_FACTOR,
  REPLICATION_FACTORS,
  type Topology,
  type TopologyCommand,
} from './topology.js';

/** The members of a restored cluster, and their replicas. */
export interface RestoredCluster {
  readonly members: readonly MemberId[];
  readonly zoneOf: (nodeId: MemberId) => string;
  readonly layout: ZonedBootstrap['layout'];
  /** The capabilities of the release that restores. */
  readonly capabilities: NodeCapabilities;
}

/** The result of a command. */
export type MetaResult =
  { readonly ok: true } | { readonly ok: false; readonly code: MetaRefusal; readonly why: string };

/** Why a command was refused. */
export type MetaRefusal =
  | 'NOT_FORMED'
  | 'UNKNOWN_NODE'
  | 'NODE_EXISTS'
  | 'OTHER_LOG'
  | 'NODE_REMOVED'
  | 'NODE_BUSY'
  | 'TOO_FEW_NODES'
  | 'TOO_OLD'
  /** Only from the leader (plaintext-gate.ts). */
  | 'NO_KEYS'
  | 'INVALID'
  | UserRefusal['code'];

const DONE: MetaResult = Object.freeze({ ok: true });
const refuse = (code: MetaRefusal, why: string): MetaResult => ({ ok: false, code, why });

/**
 * The cluster's metadata: members, replica placement, settings and users. Only {@link MetaState.apply} changes it, and
 * it is deterministic: the same commands in the same order give the same state on every node.
 *
 * Commands come from nodes whose copy of this state may be outdated, and a retry can arrive twice. A check by the
 * proposer alone would therefore prove nothing, so each command is checked again when it is applied. For example, an
 * old release asks to join while the cluster raises its feature level. Whichever command comes first in the log
 * succeeds, and the other is refused, on every node alike.
 */
export class MetaState {
  /** The index of the last entry that changed anything but the users. 0 before the bootstrap. */
  #epoch = 0;
  #settings: ClusterSettings | undefined;
  #nextNumber = 1;
  #nodes = new Map<MemberId, MetaNode>();
  #removed = new Map<MemberId, number>();
  #leaving = new Set<MemberId>();
  #groups: GroupDescriptor[] = [];
  #groupOfShard: Uint16Array = new Uint16Array(0);
  #users = UserTable.EMPTY;
  /**
   * By node ID. Undefined until the cluster is at {@link TOPOLOGY_LEVEL}. Gossip has the zones too, but placement also
   * needs those of nodes that are down.
   */
  #zones: Map<MemberId, string> | undefined;
  /** The level that `raise-level` has set. Undefined unless it is above {@link TOPOLOGY_LEVEL}. */
  #raisedLevel: number | undefined;
  #split = NO_SPLIT;
  #topology = DEFAULT_TOPOLOGY;
  #tookDefaultGroup = false;
  /** A cache, cleared when a node changes. */
  #supportedLevel: number | undefined;

  get epoch(): number {
    return this.#epoch;
  }

  /** Undefined before the bootstrap. */
  get settings(): ClusterSettings | undefined {
    return this.#settings;
  }

  get nodes(): ReadonlyMap<MemberId, MetaNode> {
    return this.#nodes;
  }

  /** The ids of removed nodes, with their numbers. Only `replace-node` admits such an id again. */
  get removedNodes(): ReadonlyMap<MemberId, number> {
    return this.#removed;
  }

  /** The nodes that are being decommissioned. */
  get leavingNodes(): ReadonlySet<MemberId> {
    return this.#leaving;
  }

  /** The number of hosts with a member that is not being decommissioned, nor in `without`. */
  stayingHosts(without: readonly MemberId[] = []): HostCount {
    return countHosts([...this.#nodes.keys()].filter((id) => !this.#leaving.has(id) && !without.includes(id)));
  }

  /** Whether a member was restored, and has not registered a start. Only a restore sets the capabilities before that. */
  awaitsFirstStart(nodeId: MemberId): boolean {
    const node = this.#nodes.get(nodeId);
    return node?.incarnation === '' && node.capabilities.isKnown;
  }

  /** Whether a restore wrote this state, and no member has registered since. Registering needs a quorum. */
  get awaitsQuorum(): boolean {
    return this.#nodes.size > 0 && this.#nodes.keys().every((nodeId) => this.awaitsFirstStart(nodeId));
  }

  /** The members, with `self` as it runs now. Its settings apply before the meta group has registered them. */
  membersWith(self: NodeVersion | undefined): NodeVersion[] {
    const others = [...this.#nodes.values()].filter(({ id }) => id !== self?.id);
    return self === undefined ? others : [...others, self];
  }

  /** A member's zone. Empty if it has none. */
  zoneOf(nodeId: MemberId): string {
    return this.#zones?.get(nodeId) ?? '';
  }

  /** The data groups, by group index. */
  get groups(): readonly GroupDescriptor[] {
    return this.#groups;
  }

  /** Undefined for the meta group, and for a group that does not exist. */
  descriptorOf(group: GroupId): GroupDescriptor | undefined {
    return this.#groups[groupIndexOf(group)];
  }

  /** The IDs of the data groups, ascending. */
  *groupIds(): IterableIterator<GroupId> {
    for (const groupIndex of this.#groups.keys()) yield groupIdAt(groupIndex);
  }

  /** The group id of each shard. */
  get groupOfShard(): Readonly<Uint16Array> {
    return this.#groupOfShard;
  }

  /** The latest split of the only data group. Its phase is `stopped` if there has been none. */
  get split(): SplitState {
    return this.#split;
  }

  /** What an operator has chosen. The replication factor itself is in {@link settings}. */
  get topology(): Topology {
    return this.#topology;
  }

  /**
   * Whether the cluster has one Raft group because nobody chose a number. It needs no feature level, so it is no part
   * of {@link encode}, and a replica that an older release has saved forgets it. No command may depend on it.
   */
  get hasDefaultGroup(): boolean {
    return this.#tookDefaultGroup && this.#groups.length === 1;
  }

  /** Has its own revision, because every change of the epoch sends each client a cluster map. */
  get users(): UserTable {
    return this.#users;
  }

  /** The lowest feature level of all members. Those that are down count, because they return and read the log. */
  get supportedLevel(): number {
    this.#supportedLevel ??= this.#nodes.size === 0 ? 1 : Math.min(...Array.from(this.#nodes.values(), levelOfNode));
    // A bootstrap with zones proves the level of the members that have not registered yet.
    return this.#zones === undefined ? this.#supportedLevel : Math.max(this.#supportedLevel, TOPOLOGY_LEVEL);
  }

  /** The feature level whose formats the cluster writes, and which every node therefore needs. */
  get level(): number {
    if (this.#zones !== undefined) return this.#raisedLevel ?? TOPOLOGY_LEVEL;
    return this.#users.revision > 0 ? USERS_LEVEL : Math.min(this.supportedLevel, AUTOMATIC_LEVEL_MAX);
  }

  /** Applies the command of the entry at `index`. A command that is refused changes nothing. */
  apply(command: MetaCommand, index: number): MetaResult {
    const epoch = this.#epoch;
    const [before] = this.#groups;
    const result = this.#apply(command, index);
    if (!result.ok) this.#epoch = epoch;
    if (this.#split.phase === 'copying' && !hasSameReplicas(before!, this.#groups[0]!)) {
      // Start a new attempt, because the replicas that have reported in this one may no longer be those of the group.
      this.#split = { ...this.#split, attempt: index, reason: 'A replica has moved.' };
    }
    if (this.#topology.lowering.size > 0) this.#endLowerings();
    return result;
  }

  /** A lowering ends with its group's last surplus replica, so that a later move is not taken for one. */
  #endLowerings(): void {
    const { replicationFactor } = this.#settings!;
    const left = [...this.#topology.lowering].filter(([at]) => this.#groups[at]!.replicas.length > replicationFactor);
    this.#topology = { ...this.#topology, lowering: new Map(left) };
  }

  #apply(command: MetaCommand, index: number): MetaResult {
    if (command.type === 'form') return this.#form(command, index);
    if (this.#settings === undefined) return refuse('NOT_FORMED', 'The cluster is not bootstrapped yet.');
    switch (command.type) {
      case 'register':
        return this.#register(command.node, index);
      case 'join':
        return this.#join(command.node, index);
      case 'remove-node':
        return this.#removeNode(command.id, index);
      case 'add-replica':
        return this.#addReplica(command.groupIndex, command.nodeId, index);
      case 'remove-replica':
        return this.#removeReplica(command.groupIndex, command.replicaId, index);
      case 'prefer':
        return this.#prefer(command.groupIndex, command.replicaId, index);
      case 'decommission':
        return this.#decommission(command.id, command.isLeaving, command.successor ?? 0, index);
      case 'replicate':
        return this.#replicate(command.replicationFactor, index);
      case 'change-user':
        return this.#changeUser(command);
      case 'set-zone':
        return this.#setZone(command.id, command.zone, index);
      case 'replace-node':
        return this.#replaceNode(command.node, command.formerNumber, index);
      case 'raise-level':
        return this.#raiseLevel(command.level, index);
      case 'begin-split':
      case 'abort-split':
      case 'commit-split':
      case 'cancel-split':
        return this.#changeSplit(command, index);
      case 'set-replicas':
      case 'set-leader-zones':
        return this.#changeTopology(command, index);
    }
  }

  #form(command: MetaCommand & { readonly type: 'form' }, index: number): MetaResult {
    const { settings, members, zoned, hasDefaultGroup = false } = command;
    if (this.#settings !== undefined) return DONE;
    const { shardCount, groupCount, replicationFactor } = settings;
    const fits = replicationFactor >= 1 && replicationFactor <= members.length;
    if (!fits || groupCount < 1 || groupCount > shardCount) {
      return refuse(
        'INVALID',
        `${replicationFactor} replicas of ${shardCount} shards in ${groupCount} groups do not fit on ` +
          `${members.length} nodes.`,
      );
    }
    if (zoned?.layout.some((nodeIds) => new Set(nodeIds).size < replicationFactor)) {
      return refuse('INVALID', 'The layout places two replicas of a Raft group on one node.');
    }
    if (zoned !== undefined) this.#zones = new Map(members.map((id, at) => [id, zoned.zones[at]!]));
    this.#settings = settings;
    this.#tookDefaultGroup = hasDefaultGroup;
    for (const id of [...members].sort()) {
      this.#setNode({
        id,
        number: this.#nextNumber++,
        incarnation: '',
        capabilities: UNKNOWN_CAPABILITIES,
        gossip: '',
        http: '',
        stores: [],
      });
    }
    this.#groupOfShard = evenRanges(shardCount, groupCount);
    this.#groups = (zoned?.layout ?? initialLayout(members, groupCount, replicationFactor)).map((nodeIds) => ({
      replicas: nodeIds.map((nodeId, i) => ({ replicaId: i + 1, nodeId })),
      initialReplicas: nodeIds.map((_, i) => i + 1),
      nextReplicaId: nodeIds.length + 1,
    }));
    this.#epoch = index;
    return DONE;
  }

  #register(node: NodeDescription, index: number): MetaResult {
    const known = this.#nodes.get(node.id);
    if (known === undefined) return this.#unknownNode(node.id);
    if (known.incarnation !== '' && !mayFollow(known.incarnation, node.incarnation)) return otherLog(node.id);
    if (isSameNode(known, node)) return DONE;
    if (node.capabilities.level < this.level) return tooOld(node);
    this.#setNode({ ...node, number: known.number });
    this.#epoch = index;
    return DONE;
  }

  #join(node: NodeDescription, index: number): MetaResult {
    const known = this.#nodes.get(node.id);
    if (known !== undefined) return known.incarnation === '' ? otherLog(node.id) : this.#register(node, index);
    if (this.#removed.has(node.id)) return this.#unknownNode(node.id);
    if (node.capabilities.level < this.level) return tooOld(node);
    const orphan = this.#orphanRefusal(node.id);
    if (orphan !== undefined) return orphan;
    this.#setNode({ ...node, number: this.#nextNumber++ });
    this.#epoch = index;
    return DONE;
  }

  /** A further worker is a member only while its main worker is, which represents the host in every majority. */
  #orphanRefusal(id: MemberId): MetaResult | undefined {
    if (isMainWorker(id)) return undefined;
    const main = mainWorkerOf(hostOf(id));
    if (!this.#nodes.has(main)) return this.#unknownNode(main);
    if (this.#leaving.has(main)) return refuse('NODE_BUSY', `Node ${main} is being decommissioned.`);
    const isFull = !this.#nodes.has(id) && this.#nodes.size >= MEMBERS_MAX;
    return isFull ? refuse('NODE_BUSY', `A cluster has at most ${MEMBERS_MAX} workers.`) : undefined;
  }

  /** The former member's replicas leave the placement at once. Their groups' leaders then remove them as strays. */
  #replaceNode(node: NodeDescription, formerNumber: number, index: number): MetaResult {
    const { id } = node;
    const known = this.#nodes.get(id);
    if (!isApplicant(node.incarnation)) return refuse('INVALID', `Only a node without data can replace node ${id}.`);
    // A retried command changes nothing.
    if (logOf(known?.incarnation ?? '') === node.incarnation) return DONE;
    if ((known?.number ?? this.#removed.get(id)) !== formerNumber) {
      return refuse('NODE_EXISTS', `Another node has replaced node ${id} meanwhile.`);
    }
    if (node.capabilities.level < Math.max(this.level, TOPOLOGY_LEVEL)) return tooOld(node);
    if (this.#nodes.values().some((other) => other.id !== id && levelOfNode(other) < TOPOLOGY_LEVEL)) {
      return refuse('TOO_OLD', 'A node does not support reused node IDs. Upgrade it first.');
    }
    const orphan = this.#orphanRefusal(id);
    if (orphan !== undefined) return orphan;
    const sole = this.#groups.findIndex(({ replicas }) => replicas.every(({ nodeId }) => nodeId === id));
    if (sole >= 0) return refuse('NODE_BUSY', `Node ${id} has the only replica of Raft group ${groupIdAt(sole)}.`);
    const { replicationFactor } = this.#settings!;
    this.#groups = this.#groups.map((descriptor) => withNewReplica(descriptor, id, replicationFactor));
    this.#removed.delete(id);
    this.#leaving.delete(id);
    const number = this.#nextNumber++;
    this.#setNode({ ...node, incarnation: withSuccessorNumber(node.incarnation, number), number });
    this.#zones ??= new Map();
    this.#epoch = index;
    return DONE;
  }

  #setZone(id: MemberId, zone: string, index: number): MetaResult {
    if (!this.#nodes.has(id)) return this.#unknownNode(id);
    if (this.zoneOf(id) === zone) return DONE;
    if (this.supportedLevel < TOPOLOGY_LEVEL) {
      return refuse('TOO_OLD', 'A node does not support zones. Upgrade it first.');
    }
    this.#zones ??= new Map();
    this.#zones.set(id, zone);
    this.#epoch = index;
    return DONE;
  }

  #raiseLevel(level: number, index: number): MetaResult {
    if (level <= Math.max(this.level, TOPOLOGY_LEVEL)) return DONE;
    // An older node may have registered since the leader checked.
    if (this.supportedLevel < level) return refuse('TOO_OLD', `A node does not support feature level ${level}.`);
    this.#raisedLevel = level;
    this.#zones ??= new Map();
    this.#epoch = index;
    return DONE;
  }

  #changeSplit(command: SplitCommand, index: number): MetaResult {
    const { groupCount } = this.#settings!;
    const split = splitAfter(this.#split, command, index);
    if (typeof split === 'string') return refuse('INVALID', split);
    if (groupCount > 1) return refuse('INVALID', `The cluster has ${groupCount} Raft groups. Only one can be split.`);
    if (split === this.#split) return DONE;
    if (split.phase === 'copying' && this.#topology.lowering.size > 0) {
      return refuse('INVALID', 'The replication factor is being lowered. Wait until that is done.');
    }
    const raised = this.#raiseLevel(SPLIT_LEVEL, index);
    if (!raised.ok) return raised;
    globalThis.NORI_CHECKS &&
      mustAscend('each attempt to split has a later name', this.#split.attempt + 1, split.attempt);
    this.#split = split;
    this.#epoch = index;
    if (split.phase === 'done') this.#replaceOnlyGroup();
    // An older member ignores the boundary in the command. So do all others then, which keeps their states equal.
    const boundary = command.type === 'commit-split' && command.boundary;
    if (boundary && this.#raiseLevel(SPLIT_BOUNDARY_LEVEL, index).ok) this.#split = { ...this.#split, boundary };
    return DONE;
  }

  #changeTopology(command: TopologyCommand, index: number): MetaResult {
    const settings = this.#settings!;
    const { replicationFactor } = command.type === 'set-replicas' ? command : settings;
    const leaderZones = command.type === 'set-leader-zones' ? command.zones : this.#topology.leaderZones;
    const keepsFactor = replicationFactor === settings.replicationFactor;
    // A retried command changes nothing.
    if (keepsFactor && JSON.stringify(leaderZones) === JSON.stringify(this.#topology.leaderZones)) return DONE;
    if (command.revision !== this.#topology.revision) {
      return refuse('INVALID', 'Another command has just changed the replication factor or the leader zones.');
    }
    const checked = keepsFactor ? DONE : this.#checkFactor(replicationFactor);
    const raised = checked.ok ? this.#raiseLevel(TOPOLOGY_CHOICE_LEVEL, index) : checked;
    if (!raised.ok) return raised;
    let { lowering } = this.#topology;
    if (command.type === 'set-replicas') {
      const isLowered = replicationFactor < settings.replicationFactor;
      lowering = new Map(isLowered ? this.#groups.map((_, at) => [at, command.removals.get(at) ?? []]) : []);
    }
    this.#settings = { ...settings, replicationFactor };
    this.#topology = { revision: index, leaderZones, lowering };
    this.#epoch = index;
    return DONE;
  }

  #checkFactor(replicationFactor: number): MetaResult {
    const hosts = this.stayingHosts();
    if (!REPLICATION_FACTORS.includes(replicationFactor) || !canHold(hosts, replicationFactor)) {
      return refuse('INVALID', `${replicationFactor} replicas of a Raft group do not fit on ${hosts} nodes.`);
    }
    const isSplitting = this.#split.phase === 'copying';
    return isSplitting ? refuse('INVALID', 'A split is in progress. Wait for its end, or cancel it.') : DONE;
  }

  /** The new groups have the old one's nodes. Their replicas get new IDs, so that no message of the old group fits. */
  #replaceOnlyGroup(): void {
    const { groupCount } = this.#split;
    const old = this.#groups[0]!;
    const replicaIdOffset = old.nextReplicaId - 1;
    const replicas = old.replicas.map(({ replicaId, nodeId }) => ({ replicaId: replicaId + replicaIdOffset, nodeId }));
    const initialReplicas = replicas.map(({ replicaId }) => replicaId).sort((a, b) => a - b);
    globalThis.NORI_CHECKS &&
      mustAscend(
        'the replicas of a split have IDs that the old group never had',
        old.nextReplicaId,
        initialReplicas[0]!,
      );
    const nextReplicaId = old.nextReplicaId + replicaIdOffset;
    this.#groups = Array.from({ length: groupCount }, () => ({ replicas, initialReplicas, nextReplicaId }));
    this.#settings = { ...this.#settings!, groupCount };
    this.#groupOfShard = evenRanges(this.#settings.shardCount, groupCount);
    this.#split = { ...this.#split, replicaIdOffset };
  }

  #setNode(node: MetaNode): void {
    this.#nodes.set(node.id, node);
    this.#supportedLevel = undefined;
  }

  #unknownNode(id: MemberId): MetaResult {
    return this.#removed.has(id)
      ? refuse(
          'NODE_REMOVED',
          `Node ${id} was removed from the cluster. To add it again, empty its data directory and restart it.`,
        )
      : refuse('UNKNOWN_NODE', `Node ${id} is not a member of the cluster.`);
  }

  #removeNode(id: MemberId, index: number): MetaResult {
    const node = this.#nodes.get(id);
    if (node === undefined) return this.#unknownNode(id);
    // The decommission may have been cancelled since the removal was proposed.
    if (!this.#leaving.has(id)) return refuse('NODE_BUSY', `Node ${id} is not being decommissioned.`);
    const busy = this.#groups.findIndex(({ replicas }) => replicas.some(({ nodeId }) => nodeId === id));
    if (busy >= 0) return refuse('NODE_BUSY', `Node ${id} still has a replica of Raft group ${groupIdAt(busy)}.`);
    if (isMainWorker(id) && onHostOf(id, this.#nodes.keys()).length > 1) {
      return refuse('NODE_BUSY', `Node ${id} still has other workers.`);
    }
    this.#nodes.delete(id);
    this.#zones?.delete(id);
    this.#supportedLevel = undefined;
    this.#leaving.delete(id);
    this.#removed.set(id, node.number);
    this.#epoch = index;
    return DONE;
  }

  #decommission(id: MemberId, isLeaving: boolean, successor: number, index: number): MetaResult {
    const node = this.#nodes.get(id);
    if (node === undefined) return this.#unknownNode(id);
    if (successorNumber(node.incarnation) !== successor) {
      return refuse('NODE_EXISTS', `An empty node has just replaced node ${id}. Nothing was changed.`);
    }
    if (this.#leaving.has(id) === isLeaving) return DONE;
    const { replicationFactor } = this.#settings!;
    const members = isMainWorker(id) ? onHostOf(id, this.#nodes.keys()) : [id];
    const staying = this.stayingHosts(members);
    if (isLeaving && !canHold(staying, replicationFactor)) {
      return refuse(
        'TOO_FEW_NODES',
        `Node ${id} cannot be decommissioned: the node count would fall to ${staying}, ` +
          `below the replication factor of ${replicationFactor}. Add a node first` +
          `${replicationFactor === HIGH_REPLICATION_FACTOR ? ', or run norikv replicas 3' : ''}. ` +
          `If its disk is lost, start ${id} with an empty data directory instead.`,
      );
    }
    const orphan = isLeaving ? undefined : this.#orphanRefusal(id);
    if (orphan !== undefined) return orphan;
    for (const member of members) {
      if (isLeaving) this.#leaving.add(member);
      else this.#leaving.delete(member);
    }
    this.#epoch = index;
    return DONE;
  }

  #replicate(replicationFactor: number, index: number): MetaResult {
    const settings = this.#settings!;
    if (replicationFactor <= settings.replicationFactor) return DONE;
    const staying = this.stayingHosts();
    if (!canHold(staying, replicationFactor)) {
      return refuse('INVALID', `${replicationFactor} replicas of a Raft group do not fit on ${staying} nodes.`);
    }
    this.#settings = { ...settings, replicationFactor };
    this.#epoch = index;
    return DONE;
  }

  #addReplica(groupIndex: number, nodeId: MemberId, index: number): MetaResult {
    const descriptor = this.#groups[groupIndex];
    if (descriptor === undefined) return refuse('INVALID', `Raft group ${groupIdAt(groupIndex)} does not exist.`);
    if (!this.#nodes.has(nodeId)) return this.#unknownNode(nodeId);
    // A retried command changes nothing.
    if (descriptor.replicas.some((replica) => replica.nodeId === nodeId)) return DONE;
    const replicas = [...descriptor.replicas, { replicaId: descriptor.nextReplicaId, nodeId }];
    // One configuration change replaces one replica, so a second such move would leave two voters on a host.
    if (replicas.length - countHosts(replicas.map((replica) => replica.nodeId)) > 1) {
      return refuse('NODE_BUSY', `Raft group ${groupIdAt(groupIndex)} is already moving between two workers.`);
    }
    // The command may have been planned before the factor was lowered.
    if (this.#topology.revision > 0 && replicas.length > this.#settings!.replicationFactor + 1) {
      return refuse('NODE_BUSY', `Raft group ${groupIdAt(groupIndex)} has a surplus replica already.`);
    }
    this.#groups[groupIndex] = { ...descriptor, replicas, nextReplicaId: descriptor.nextReplicaId + 1 };
    this.#epoch = index;
    return DONE;
  }

  #removeReplica(groupIndex: number, replicaId: number, index: number): MetaResult {
    const descriptor = this.#groups[groupIndex];
    if (descriptor === undefined) return refuse('INVALID', `Raft group ${groupIdAt(groupIndex)} does not exist.`);
    const replicas = descriptor.replicas.filter((replica) => replica.replicaId !== replicaId);
    if (replicas.length === descriptor.replicas.length) return DONE;
    if (replicas.length === 0)
      return refuse('INVALID', `Replica ${replicaId} is the last one of Raft group ${groupIdAt(groupIndex)}.`);
    this.#groups[groupIndex] = { ...descriptor, replicas };
    this.#epoch = index;
    return DONE;
  }

  #prefer(groupIndex: number, replicaId: number, index: number): MetaResult {
    const descriptor = this.#groups[groupIndex];
    const preferred = descriptor?.replicas.find((replica) => replica.replicaId === replicaId);
    if (descriptor === undefined || preferred === undefined) {
      return refuse('INVALID', `Raft group ${groupIdAt(groupIndex)} has no replica ${replicaId}.`);
    }
    const others = descriptor.replicas.filter((replica) => replica !== preferred);
    this.#groups[groupIndex] = { ...descriptor, replicas: [preferred, ...others] };
    this.#epoch = index;
    return DONE;
  }

  #changeUser(command: UserCommand): MetaResult {
    // An older node may have registered since the leader checked.
    if (this.supportedLevel < USERS_LEVEL) return refuse('TOO_OLD', 'A node does not support users. Upgrade it first.');
    const after = this.#users.apply(command);
    if (!(after instanceof UserTable)) return refuse(after.code, after.why);
    this.#users = after;
    return DONE;
  }

  /** The whole state (docs/formats/meta-group.md). */
  encode(): Uint8Array {
    return encodeMetaState(this.#stored);
  }

  /** For peer calls, whose callers need no users. */
  encodeWithoutUsers(): Uint8Array {
    return encodeWithoutUsers(this.#stored);
  }

  get #stored(): StoredMetaState {
    return {
      epoch: this.#epoch,
      settings: this.#settings,
      nextNumber: this.#nextNumber,
      nodes: this.#nodes,
      removed: this.#removed,
      leaving: this.#leaving,
      groups: this.#groups,
      groupOfShard: this.#groupOfShard,
      users: this.#users,
      zones: this.#zones,
      raisedLevel: this.#raisedLevel,
      split: this.#split,
      topology: this.#topology,
    };
  }

  /**
   * The state of a restored cluster, as if its main workers had bootstrapped it and the others had joined, all in the
   * entry at `index`. The members' capabilities set the feature level at once, which keeps out nodes that cannot read the
   * restored formats. Each member registers its other fields when it starts.
   * @param source what the cluster takes over from the backup
   */
  static restored(
    settings: ClusterSettings,
    { members, zoneOf, layout, capabilities }: RestoredCluster,
    source: { readonly users: UserTable; readonly level: number; readonly hasDefaultGroup?: boolean },
    index: number,
  ): MetaState {
    const state = new MetaState();
    state.#form({ type: 'form', settings, members: members.filter(isMainWorker), zoned: { zones: [], layout } }, index);
    state.#tookDefaultGroup = source.hasDefaultGroup ?? false;
    for (const id of members) {
      const number = state.#nodes.get(id)?.number ?? state.#nextNumber++;
      state.#setNode({ id, number, incarnation: '', capabilities, gossip: '', http: '', stores: [] });
    }
    state.#zones = members.some((id) => zoneOf(id) !== '') ? new Map(members.map((id) => [id, zoneOf(id)])) : undefined;
    state.#users = source.users;
    state.#raiseLevel(source.level, index);
    return state;
  }

  /** @throws RangeError if the bytes are malformed */
  static decode(bytes: Uint8Array, hasDefaultGroup = false): MetaState {
    const stored = decodeMetaState(bytes);
    const state = new MetaState();
    state.#tookDefaultGroup = hasDefaultGroup;
    state.#epoch = stored.epoch;
    state.#settings = stored.settings;
    state.#nextNumber = stored.nextNumber;
    state.#nodes = stored.nodes;
    state.#removed = stored.removed;
    state.#leaving = stored.leaving;
    state.#groups = stored.groups;
    state.#groupOfShard = stored.groupOfShard;
    state.#users = stored.users;
    state.#zones = stored.zones;
    state.#raisedLevel = stored.raisedLevel;
    state.#split = stored.split;
    state.#topology = stored.topology;
    return state;
  }
}

/** Replaces a node's replica by one with a new ID, which is last among the preferred leaders. */
const withNewReplica = (descriptor: GroupDescriptor, nodeId: MemberId, replicationFactor: number): GroupDescriptor => {
  const { replicas, nextReplicaId } = descriptor;
  const others = replicas.filter((replica) => replica.nodeId !== nodeId);
  if (others.length === replicas.length) return descriptor;
  // A group that is being moved has enough replicas without it.
  if (canHold(countHosts(others.map((replica) => replica.nodeId)), replicationFactor))
    return { ...descriptor, replicas: others };
  return {
    ...descriptor,
    replicas: [...others, { replicaId: nextReplicaId, nodeId }],
    nextReplicaId: nextReplicaId + 1,
  };
};

/** IDs only grow, so a replica that has replaced another shows in the next ID. */
const hasSameReplicas = (one: GroupDescriptor, other: GroupDescriptor): boolean =>
  one.nextReplicaId === other.nextReplicaId && one.replicas.length === other.replicas.length;

const levelOfNode = ({ capabilities }: MetaNode): number => capabilities.level;

const otherLog = (id: MemberId): MetaResult =>
  refuse(
    'OTHER_LOG',
    `Node ${id} is a member with different data: its data directory was lost, or replaced by an older copy. ` +
      'Start it with its current directory, or with an empty one to copy the data from the other nodes.',
  );

/** A node below the cluster's feature level would exit on the first entry that it cannot read. */
const tooOld = ({ id, capabilities }: NodeDescription): MetaResult =>
  refuse(
    'TOO_OLD',
    `Node ${id} runs version ${capabilities.version}, ` +
      'which cannot read the formats that the upgraded cluster writes. ' +
      'Start it with the version that the other nodes run.',
  );
