import type { GroupConfig } from '../../domain/cluster/group-config.js';
import { type GroupId, REPLICATION_FACTOR } from '../../domain/cluster/groups.js';
import type { MetaState } from '../../domain/cluster/meta-state.js';
import { NodeError } from '../../domain/node-error.js';
import type { UserTable } from '../../domain/users/user-table.js';
import type {
  BackupNode,
  BackupSource,
  ClusterLayout,
  Cut,
  NodeSurvey,
  ReplicaAccess,
  ReplicaSurvey,
} from '../../ports/backup.js';
import type { GroupPeers } from '../../ports/group-peers.js';
import type { ReplicaRead, ReplicaReadResult } from '../../ports/salvage.js';
import type { Replacement } from '../cluster/replacement.js';
import type { LastBackup } from './last-backup.js';
import type { ReplicaReader } from './replica-reader.js';
import type { WriteFence } from './write-fence.js';

/** What one member does for a backup command, whichever node the command has contacted. */
export interface BackupMember extends BackupNode {
  /** Records a completed backup on this member only. */
  recordBackup(timeMs: number): Promise<void>;
}

/** What exists only once the node has opened its store and knows the meta state. */
export interface BackupBackend {
  readonly clusterId: string;
  readonly isEncrypted: boolean;
  readonly meta: { readonly state: MetaState; readonly users: UserTable };
  readonly peers: Pick<GroupPeers, 'initialMembersOf'>;
  readonly reservations: ReplicaAccess & { replicas(): readonly ReplicaSurvey[] };
  readonly reader: Pick<ReplicaReader, 'read'>;
  readonly cuts: Pick<BackupSource, 'startGroups' | 'cut'>;
  readonly fence: Pick<WriteFence, 'isRecovering' | 'set'>;
  readonly replacement: Pick<Replacement, 'replacedBy' | 'reinstate'>;
  readonly lastBackup: Pick<LastBackup, 'record' | 'timeMs'>;
  /** Whether the meta state has the new groups of a split, and the store still the old one. */
  isLayoutOutdated(): boolean;
  /** The applied configuration of the meta group. Undefined: the node has no replica of it yet. */
  metaConfig(): GroupConfig | undefined;
  /** The other members that this node is connected to. */
  connected(): readonly string[];
  /** See {@link NodeSurvey.clientP99Ms}. */
  clientP99Ms(): number;
  /** Another member. */
  relay(nodeId: string): BackupMember;
}

/**
 * The cluster as a backup command sees it through this node. Calls that address this node go to its own reservations
 * and fence. Calls for another member are relayed, and leave no state here, so the command may continue through any
 * node.
 *
 * Only `startGroups` and `cut` need a quorum. Everything else reads the local meta state, so that the last survivor of
 * a cluster can be recovered.
 *
 * The listeners start before the node has a cluster. Until {@link BackupService.open}, and after
 * {@link BackupService.close}, every call fails with `UNAVAILABLE`.
 */
export class BackupService implements BackupSource {
  readonly #nodeId: string;
  #backend: BackupBackend | undefined;
  #phase: 'starting' | 'shutting down' = 'starting';
  /** This node's own part, which also serves the calls that other nodes relay. */
  readonly local: BackupMember;

  constructor(nodeId: string) {
    this.#nodeId = nodeId;
    this.local = lazyMember(() => localMember(this.#opened()));
  }

  open(backend: BackupBackend): void {
    this.#backend = backend;
  }

  close(): void {
    this.#backend = undefined;
    this.#phase = 'shutting down';
  }

  async layout(): Promise<ClusterLayout> {
    const { clusterId, meta, lastBackup, isEncrypted, replacement } = this.#opened();
    const { level, groupOfShard, groups, nodes, split, hasDefaultGroup, settings } = meta.state;
    const { replicationFactor = 0 } = settings ?? {};
    const members = [...nodes.keys()].sort();
    return {
      nodeId: this.#nodeId,
      clusterId,
      featureLevel: level,
      groupOfShard,
      groupCount: groups.length,
      members,
      lastBackupMs: lastBackup.timeMs,
      ...(isEncrypted && { isEncrypted }),
      ...(replacement.replacedBy.length > 0 && { isReplaced: true }),
      // An operator who has turned the automatic split off has chosen one group.
      ...(hasDefaultGroup && !split.wasCancelled && { hasDefaultGroup }),
      ...(replicationFactor > REPLICATION_FACTOR && { replicationFactor }),
      marksAssignedIds: true,
      ...(split.phase === 'done' && { isSplit: true }),
    };
  }

  async startGroups(): Promise<void> {
    return this.#opened().cuts.startGroups();
  }

  async cut(): Promise<Cut> {
    return this.#opened().cuts.cut();
  }

  node(nodeId: string): BackupNode {
    return nodeId === this.#nodeId ? this.local : lazyMember(() => this.#other(nodeId));
  }

  /** A member that misses the report learns the time from its peers later. */
  async recordBackup(timeMs: number): Promise<void> {
    const { connected, relay } = this.#opened();
    await Promise.allSettled([this.local, ...connected().map(relay)].map((member) => member.recordBackup(timeMs)));
  }

  #other(nodeId: string): BackupMember {
    const { meta, relay } = this.#opened();
    if (meta.state.nodes.has(nodeId)) return relay(nodeId);
    // A member that was removed during a backup is like one that is down. Any other ID is the caller's own text.
    const name = meta.state.removedNodes.has(nodeId) ? `Node ${nodeId}` : 'The requested node';
    throw new NodeError('UNAVAILABLE', `${name} is not a member of the cluster, according to node ${this.#nodeId}.`);
  }

  #opened(): BackupBackend {
    if (this.#backend?.isLayoutOutdated() === false) return this.#backend;
    const phase = this.#backend === undefined ? this.#phase : 'completing a split';
    throw new NodeError('UNAVAILABLE', `Node ${this.#nodeId} is ${phase}. Retry later.`);
  }
}

const localMember = (backend: BackupBackend): BackupMember => ({
  ...lazyAccess(() => backend.reservations),
  survey: async () => survey(backend),
  readReplica: (read) => readReplica(backend, read),
  setFence: (fence) => backend.fence.set(fence),
  reinstate: (successorId) => backend.replacement.reinstate(successorId).then(() => backend.replacement.replacedBy),
  recordBackup: (timeMs) => backend.lastBackup.record(timeMs),
});

const readReplica = async ({ meta, reader }: BackupBackend, read: ReplicaRead): Promise<ReplicaReadResult> => {
  const { group, groupCount } = read;
  const count = meta.state.groups.length;
  if (count === 0) return { kind: 'no-state' };
  if (groupCount === count && group >= 1 && group <= count) return reader.read(read);
  throw new NodeError(
    'INVALID_ARGUMENT',
    `Cannot read Raft group ${group} of ${groupCount}: the cluster has ${count}. After a split, start again.`,
  );
};

const survey = (backend: BackupBackend): NodeSurvey => {
  const { meta, peers, reservations, fence, metaConfig, connected, clientP99Ms, isEncrypted } = backend;
  const { state } = meta;
  const byGroup = (membersOf: (group: GroupId) => readonly string[]) =>
    new Map(Array.from(state.groupIds(), (group) => [group, membersOf(group)]));
  const { voters = [], votersOutgoing = [] } = metaConfig() ?? {};
  const nodeOfNumber = new Map(Array.from(state.nodes.values(), ({ number, id }) => [number, id]));
  return {
    replicas: reservations.replicas(),
    epoch: state.epoch,
    placement: byGroup((group) => state.descriptorOf(group)!.replicas.map(({ nodeId }) => nodeId)),
    initialPlacement: byGroup((group) => peers.initialMembersOf(group)),
    metaVoters: Array.from(new Set([...voters, ...votersOutgoing]), (number) => nodeOfNumber.get(number) ?? ''),
    connected: connected(),
    users: meta.users.encode(),
    isFenced: fence.isRecovering,
    clientP99Ms: clientP99Ms(),
    ...(isEncrypted && { isEncrypted }),
  };
};

const lazyAccess = (find: () => ReplicaAccess): ReplicaAccess => ({
  reserve: async (session, requests) => find().reserve(session, requests),
  readLogs: async (session, ranges, bytesMax) => find().readLogs(session, ranges, bytesMax),
  readSnapshot: async (session, read) => find().readSnapshot(session, read),
  closeSnapshots: async (session, groups) => find().closeSnapshots(session, groups),
  renew: async (session) => find().renew(session),
  release: async (session) => find().release(session),
});

/** Looks the member up for each call. If `find` throws, the call rejects. */
const lazyMember = (find: () => BackupMember): BackupMember => ({
  ...lazyAccess(find),
  survey: async () => find().survey(),
  readReplica: async (read) => find().readReplica(read),
  setFence: async (fence) => find().setFence(fence),
  reinstate: async (successorId) => find().reinstate(successorId),
  recordBackup: async (timeMs) => find().recordBackup(timeMs),
});
