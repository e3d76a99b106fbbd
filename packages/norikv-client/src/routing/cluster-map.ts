import {
  isSuccessorClusterId,
  KEY_HASH_NAME,
  LIMITS,
  NodeState,
  type ClusterView as ViewMessage,
} from 'norikv-protocol';
import { NoriError } from '../common/errors.js';
import { oldNodeProblem } from '../common/node-version.js';
import type { ClusterView, NodeView } from '../common/types.js';

const STATES: Readonly<Record<number, NodeView['state']>> = {
  [NodeState.ALIVE]: 'alive',
  [NodeState.SUSPECT]: 'suspect',
  [NodeState.DEAD]: 'dead',
  [NodeState.LEFT]: 'left',
};

const SHARDS_MAX = 65_536;

const hexOf = (bytes: Uint8Array): string => Array.from(bytes, (b) => b.toString(16).padStart(2, '0')).join('');

const readView = (message: ViewMessage): ClusterView => ({
  clusterId: hexOf(message.clusterId),
  epoch: Number(message.epoch),
  shardCount: message.shardCount,
  replicationFactor: message.replicationFactor,
  nodes: message.nodes.map(({ nodeId, state, version, httpAddress, leaving }) => ({
    nodeId,
    state: STATES[state] ?? 'unknown',
    version,
    httpAddress,
    leaving,
  })),
  stores: message.stores.map(({ nodeId, store, address }) => ({ nodeId, store, address })),
  shardLeaders: [],
});

/** The presumed leader of a shard's Raft group. */
interface Leader {
  readonly address: string;
  /** The term in which it leads, or 0 if it is only the preferred leader. */
  readonly term: number;
  /** The leader of `term` is reported dead, and this node is a guess. Only a later term overrides the guess. */
  readonly isSuccessor: boolean;
  /** The address of that dead leader. */
  readonly replaces?: string;
}

/** The `CLUSTER_MISMATCH` of a node of an earlier release, or of a cluster that the client's own has succeeded. */
export class OutdatedNodeError extends NoriError {}

interface Replicas {
  readonly all: readonly string[];
  readonly live: readonly string[];
}

/**
 * The client's routing table: the newest cluster map, and the leader and replicas for each shard.
 *
 * Every connection watches the map, and a higher epoch replaces a lower one. Leaders also change within an epoch, and
 * nodes learn of that at different times. So maps and `NOT_LEADER` hints are merged per shard by Raft term, which
 * keeps a lagging node from reinstating an old leader.
 *
 * The first map fixes the cluster ID and shard count. Nothing may be sent to a node that later reports others. The
 * exception is a successor, which `norikv restore --replace` creates: its first map replaces the whole table.
 */
export class ClusterMap {
  readonly #expectedId: string | undefined;
  readonly #isResponsive: (address: string) => boolean;
  readonly #listeners = new Set<() => void>();
  #view: ClusterView | undefined;
  #revision = 0;
  /** Indexed by shard. Undefined if the leader is unknown. */
  #leaders: (Leader | undefined)[] = [];
  /** Replica addresses, indexed by shard: all of them, and those that the last map did not report as dead. */
  #replicas: Replicas[] = [];
  #leadingNode: readonly string[] = [];
  #nodeOf = new Map<string, string>();
  /** In a single-store cluster, the address that works, whatever the map advertises. */
  #single: string | undefined;

  /**
   * @param expectedId the required cluster ID in hex, or undefined to accept any
   * @param isResponsive whether the client has a healthy connection to a node. Such a leader is kept when it is
   *   reported dead, because the report may come from an isolated node
   */
  constructor(expectedId: string | undefined, isResponsive: (address: string) => boolean = () => false) {
    this.#isResponsive = isResponsive;
    this.#expectedId = expectedId;
  }

  /** The newest map, or undefined before the first. */
  get view(): ClusterView | undefined {
    return this.#view;
  }

  /** Increments whenever the map changes. */
  get revision(): number {
    return this.#revision;
  }

  /** The epoch of the newest map, or 0 before the first. */
  get epoch(): number {
    return this.#view?.epoch ?? 0;
  }

  get shardCount(): number {
    return this.#view?.shardCount ?? 0;
  }

  /** The addresses of the node that leads more than half of the shards, one for each worker. Empty if none does. */
  get leadingNode(): readonly string[] {
    return this.#leadingNode;
  }

  /** The address of the leader for `shard`, if known. */
  leaderOf(shard: number): string | undefined {
    return this.#single ?? this.#leaders[shard]?.address;
  }

  /** The term of that leader, or 0 if unknown. */
  termOf(shard: number): number {
    return this.#leaders[shard]?.term ?? 0;
  }

  /** The addresses of the live replicas for `shard`. */
  replicasOf(shard: number): readonly string[] {
    return this.#replicas[shard]?.live ?? [];
  }

  /**
   * The nodes that can tell whether `shard` has a quorum: its leader and replicas, or all nodes if the replicas are
   * unknown. It includes nodes that are reported dead, because an isolated node reports that of all others.
   */
  candidatesFor(shard: number): string[] {
    const replicas = this.#replicas[shard]?.all ?? [];
    const all = new Set([this.leaderOf(shard) ?? '', ...(replicas.length > 0 ? replicas : this.addresses())]);
    return [...all].filter((address) => this.has(address));
  }

  /** The ID of the node at `address`, or an empty string if unknown. */
  nodeAt(address: string): string {
    return this.#nodeOf.get(address) ?? '';
  }

  /** The advertised address of a node. Undefined unless the node has exactly one store. */
  addressOf(nodeId: string): string | undefined {
    const stores = this.#view?.stores.filter((store) => store.nodeId === nodeId) ?? [];
    return stores.length === 1 ? stores[0]!.address : undefined;
  }

  /** The addresses of all stores in the map. */
  addresses(): IterableIterator<string> {
    return this.#nodeOf.keys();
  }

  /** Whether `address` is in the map, or is the working address of the only store. */
  has(address: string): boolean {
    return this.#single === undefined ? this.#nodeOf.has(address) : this.#single === address;
  }

  /**
   * Applies a `NOT_LEADER` hint: the node at `from` reports that `address` leads in `term` (0 for the preferred
   * leader). The hint is ignored if a leader of a later term is known, unless that leader sent it.
   */
  hint(shard: number, from: string, address: string, term: number): void {
    if (this.#single !== undefined || shard < 0) return;
    const known = this.#leaders[shard];
    if (known !== undefined && known.address !== from && term < known.term) return;
    this.#leaders[shard] = { address, term: Math.max(term, known?.term ?? 0), isSuccessor: false };
  }

  /**
   * Handles `QUORUM_UNAVAILABLE` from the node at `from`. If that node was chosen only because the leader was reported
   * dead, it may itself be partitioned and be the source of that report, so routing reverts to the leader.
   */
  revertSuccessor(shard: number, from: string): void {
    const known = this.#leaders[shard];
    if (known?.replaces === undefined || known.address !== from) return;
    this.#leaders[shard] = { address: known.replaces, term: known.term, isSuccessor: false };
  }

  /** Calls `listener` after each change of the map. Returns a function that unsubscribes. */
  onChange(listener: () => void): () => void {
    this.#listeners.add(listener);
    return () => this.#listeners.delete(listener);
  }

  /**
   * Merges a map received from `address`. Returns whether routes may have changed.
   *
   * @throws NoriError `CLUSTER_MISMATCH`
   */
  adopt(message: ViewMessage, address: string): boolean {
    this.#verify(message, address);
    const incoming = readView(message);
    // Epochs and terms of the former cluster mean nothing in its successor.
    const before = this.#view?.clusterId === incoming.clusterId ? this.#view : undefined;
    if (before === undefined) this.#leaders = [];
    const isOlder = before !== undefined && incoming.epoch < before.epoch;
    const base = isOlder ? before : incoming;
    const single = base.stores.length === 1 ? address : undefined;
    const hasMoved = single !== this.#single;
    this.#single = single;
    this.#nodeOf = new Map(base.stores.map((store) => [store.address, store.nodeId]));
    this.#nameSingle(base);
    this.#mergeLeaders(message, base, isOlder);
    const view = Object.freeze({ ...base, shardLeaders: this.#positions(base) });
    if (before !== undefined && isSame(before, view)) return hasMoved;
    this.#view = view;
    this.#leadingNode = single === undefined ? leadingNodeOf(view) : [];
    this.#revision++;
    for (const listener of [...this.#listeners]) listener();
    return true;
  }

  /** @param base the map with the highest epoch, which defines the set of stores */
  #mergeLeaders(message: ViewMessage, base: ClusterView, isOlder: boolean): void {
    const gone = new Set(
      base.nodes.filter(({ state }) => state === 'dead' || state === 'left').map((node) => node.nodeId),
    );
    const present = new Set(base.stores.filter(({ nodeId }) => !gone.has(nodeId)).map((store) => store.address));
    const running = new Set([...this.addresses()].filter((each) => present.has(each) || this.#isResponsive(each)));
    const addressAt = (position: number): string | undefined => message.stores[position - 1]?.address;
    const leaders: (Leader | undefined)[] = [];
    const replicas: Replicas[] = [];
    let replica = 0;
    for (let shard = 0; shard < message.shardCount; shard++) {
      const replicaCount = message.shardReplicaCounts[shard] ?? 0;
      // The shards of a Raft group are adjacent. Sharing their entries saves most of the time and memory.
      if (shard > 0 && this.#leaders[shard] === this.#leaders[shard - 1] && repeatsPrevious(message, shard, replica)) {
        leaders.push(leaders[shard - 1]);
        replicas.push(replicas[shard - 1]!);
        replica += replicaCount;
        continue;
      }
      const term = Number(message.shardTerms[shard] ?? 0);
      let address = addressAt(message.shardLeaders[shard] ?? 0);
      const all: string[] = [];
      const live: string[] = [];
      for (let i = replica; i < replica + replicaCount; i++) {
        const candidate = addressAt(message.shardReplicas[i] ?? 0);
        if (candidate === undefined) continue;
        all.push(candidate);
        if (!present.has(candidate)) continue;
        live.push(candidate);
        // Without a known leader, try a replica: it is the most likely to know.
        address ??= candidate;
      }
      replica += replicaCount;
      const isMinority = this.#leaders[shard] !== undefined && replicaCount > 0 && 2 * live.length <= replicaCount;
      // Ignore the preferred leader if the map is outdated, or if its sender is partitioned from most replicas and so
      // cannot name a node that could win an election.
      if (term === 0 && (isOlder || isMinority)) address = undefined;
      leaders.push(newerLeader(this.#leaders[shard], address, term, running));
      replicas.push({ all, live });
    }
    this.#replicas = replicas;
    this.#leaders = leaders;
  }

  #positions({ stores }: ClusterView): number[] {
    const at = new Map(stores.map(({ address }, position) => [address, position]));
    return this.#leaders.map((leader) => (leader === undefined ? -1 : (at.get(leader.address) ?? -1)));
  }

  #nameSingle(view: ClusterView): void {
    const [store] = view.stores;
    if (this.#single !== undefined && store !== undefined) this.#nodeOf.set(this.#single, store.nodeId);
  }

  #verify(message: ViewMessage, address: string): void {
    const mismatch = (what: string) => new NoriError('CLUSTER_MISMATCH', `The node at ${address} ${what}`);
    const problem = oldNodeProblem(message.protocolRevision);
    if (problem !== undefined) throw new OutdatedNodeError('CLUSTER_MISMATCH', `The node at ${address} ${problem}`);
    if (message.keyHash !== KEY_HASH_NAME) {
      throw mismatch(
        `uses the key hash ${JSON.stringify(message.keyHash)}; this client supports only ${KEY_HASH_NAME}`,
      );
    }
    if (message.clusterId.length !== LIMITS.clusterIdBytes) {
      throw mismatch(`reports a cluster ID of ${message.clusterId.length} bytes; expected ${LIMITS.clusterIdBytes}`);
    }
    if (message.shardCount < 1 || message.shardCount > SHARDS_MAX) {
      throw mismatch(`has ${message.shardCount} shards; a cluster has 1 to ${SHARDS_MAX}`);
    }
    const id = hexOf(message.clusterId);
    const expected = this.#view?.clusterId ?? this.#expectedId;
    if (expected !== undefined && id !== expected && !isSuccessorClusterId(id, expected)) {
      const found = `The node at ${address} belongs to cluster ${id}`;
      throw isSuccessorClusterId(expected, id)
        ? new OutdatedNodeError(
            'CLUSTER_MISMATCH',
            `${found}, which the restored cluster ${expected} has replaced; stop that node`,
          )
        : new NoriError('CLUSTER_MISMATCH', `${found}, not to ${expected}; check endpoints and clusterId`);
    }
    if (this.#view !== undefined && message.shardCount !== this.#view.shardCount) {
      throw mismatch(`has ${message.shardCount} shards, but the cluster has ${this.#view.shardCount}`);
    }
  }
}

const leadingNodeOf = ({ stores, shardLeaders }: ClusterView): string[] => {
  const nodes = stores.map(({ nodeId }) => nodeId.split('~')[0]);
  const led = new Map<string | undefined, number>();
  for (const position of shardLeaders) led.set(nodes[position], (led.get(nodes[position]) ?? 0) + 1);
  return stores.filter((_, at) => 2 * (led.get(nodes[at]) ?? 0) > shardLeaders.length).map(({ address }) => address);
};

/**
 * Whether a map gives `shard` the same leader, term and replicas as the shard before it.
 *
 * @param first the index of the shard's first replica in `shardReplicas`
 */
const repeatsPrevious = (message: ViewMessage, shard: number, first: number): boolean => {
  const { shardLeaders, shardTerms, shardReplicaCounts, shardReplicas } = message;
  if (shardLeaders[shard] !== shardLeaders[shard - 1] || shardTerms[shard] !== shardTerms[shard - 1]) return false;
  if (shardReplicaCounts[shard] !== shardReplicaCounts[shard - 1]) return false;
  const count = shardReplicaCounts[shard] ?? 0;
  for (let i = first; i < first + count; i++) if (shardReplicas[i] !== shardReplicas[i - count]) return false;
  return true;
};

/**
 * Chooses between the known leader and the one that a map reports.
 *
 * @param present addresses of the nodes that respond to the client, or are neither dead nor removed
 */
const newerLeader = (
  known: Leader | undefined,
  address: string | undefined,
  term: number,
  present: ReadonlySet<string>,
): Leader | undefined => {
  if (address === undefined) return known;
  if (known === undefined) return { address, term, isSuccessor: false };
  // A term has at most one leader.
  if (term > known.term || (term === known.term && !known.isSuccessor)) return { address, term, isSuccessor: false };
  // The known leader is dead, and no new leader is known yet.
  if (!present.has(known.address) && present.has(address)) {
    return { address, term: known.term, isSuccessor: true, replaces: known.replaces ?? known.address };
  }
  return known;
};

const isSame = (a: ClusterView, b: ClusterView): boolean =>
  a.epoch === b.epoch &&
  a.shardLeaders.every((position, shard) => position === b.shardLeaders[shard]) &&
  JSON.stringify([a.nodes, a.stores, a.replicationFactor]) === JSON.stringify([b.nodes, b.stores, b.replicationFactor]);
