// Where nodes are and whether they are there: what they tell of themselves through gossip, and where gossip has nothing, what the
// cluster has agreed on. What gossip says of the dead holds at once.

import { plainVersion, registeredVersion } from '../../domain/cluster/features.js';
import type { NodeDescription } from '../../domain/cluster/meta-command.js';
import type { MetaNode, MetaState } from '../../domain/cluster/meta-state.js';
import {
  clusterOf,
  decodeDescriptor,
  encodeDescriptor,
  type NodeDescriptor,
} from '../../domain/cluster/node-descriptor.js';
import type { Membership, Peer } from '../../ports/membership.js';

/** A node as this one sees it. `unknown`: nothing was heard of it yet. */
export type Presence = Peer['state'] | 'unknown';

/** What a directory is made of. */
export interface DirectoryDependencies {
  readonly nodeId: string;
  readonly descriptor: NodeDescriptor;
  /** Undefined: this node has no others. */
  readonly membership: Membership | undefined;
}

/** What cards say of another node. */
export interface SeenNode {
  readonly nodeId: string;
  readonly address: string;
  readonly presence: Presence;
  readonly descriptor: NodeDescriptor | undefined;
}

const seenNode = ({ nodeId, address, state, descriptor }: Peer): SeenNode => ({
  nodeId,
  address,
  presence: state,
  descriptor: descriptor.length === 0 ? undefined : decodeDescriptor(descriptor),
});

export class ClusterDirectory {
  readonly nodeId: string;
  readonly membership: Membership | undefined;
  readonly #listeners = new Set<() => void>();
  readonly #stop: (() => void) | undefined;
  #descriptor: NodeDescriptor;
  #seen: ReadonlyMap<string, SeenNode> = new Map();
  /**
   * The final state of members whose gossip record was dropped. Gossip drops the record of a node that has been gone
   * for a long time, and that of a blank server which took a member's id and then chose another cluster.
   */
  readonly #dropped = new Map<string, 'dead' | 'left'>();
  /** What the cluster has agreed on; set once it is known. */
  #state: (() => MetaState) | undefined;

  #ignored: readonly string[] = [];

  /** Nodes that are heard of, and have not taken part for so long that nobody should wait for them. */
  #isMissed: (nodeId: string) => boolean = () => false;

  constructor({ nodeId, descriptor, membership }: DirectoryDependencies) {
    this.nodeId = nodeId;
    this.membership = membership;
    this.#descriptor = descriptor;
    this.#look();
    this.#stop = membership?.onChange(() => {
      this.#look();
      this.#tell();
    });
  }

  /** From now on what the cluster has agreed on fills the gaps. */
  follow(state: () => MetaState): void {
    this.#state = state;
    this.#tell();
  }

  /** This node's own card. */
  get descriptor(): NodeDescriptor {
    return this.#descriptor;
  }

  /** Changes this node's own card, and tells the others. */
  announce(change: Partial<NodeDescriptor>): void {
    this.#descriptor = { ...this.#descriptor, ...change };
    this.membership?.announce(encodeDescriptor(this.#descriptor));
    if (change.phase !== undefined) this.#look();
    this.#tell();
  }

  /** This node as the cluster is to know it. */
  describe(incarnation: string): NodeDescription {
    const { version, http, stores } = this.#descriptor;
    const gossip = this.membership?.address ?? '';
    return { id: this.nodeId, incarnation, version: registeredVersion(version), gossip, http, stores };
  }

  /** All others that gossip knows. */
  get seen(): ReadonlyMap<string, SeenNode> {
    return this.#seen;
  }

  #look(): void {
    const seen = new Map<string, SeenNode>();
    const own = clusterOf(this.#descriptor);
    for (const node of (this.membership?.peers() ?? []).map(seenNode)) {
      const theirs = clusterOf(node.descriptor);
      if (own === '' || theirs === '' || theirs === own) seen.set(node.nodeId, node);
    }
    for (const { nodeId, presence } of this.#seen.values()) {
      if (seen.has(nodeId) || !this.#state?.().nodes.has(nodeId)) continue;
      this.#dropped.set(nodeId, presence === 'left' ? 'left' : 'dead');
    }
    this.#seen = seen;
  }

  /** The nodes of other clusters that this one has contacted. */
  get foreigners(): readonly SeenNode[] {
    return (this.membership?.foreigners?.() ?? []).map(seenNode);
  }

  /** From now on the stored addresses of the members registered at these gossip addresses are not used. */
  ignoreStored(gossipAddresses: readonly string[]): void {
    this.#ignored = gossipAddresses;
  }

  #stored(nodeId: string): MetaNode | undefined {
    const node = this.#state?.().nodes.get(nodeId);
    return node === undefined || this.#ignored.includes(node.gossip) ? undefined : node;
  }

  /** Where the meta group has a member's gossip; empty if that is unknown or ignored. */
  storedGossipOf(nodeId: string): string {
    return this.#stored(nodeId)?.gossip ?? '';
  }

  presence(nodeId: string): Presence {
    if (nodeId === this.nodeId) return 'alive';
    const seen = this.#seen.get(nodeId);
    if (seen === undefined) return this.#dropped.get(nodeId) ?? 'unknown';
    // A blank server that uses a member's name is not that member.
    const isBlank = seen.descriptor?.clusterId === '' && (this.#state?.().nodes.get(nodeId)?.incarnation ?? '') !== '';
    return isBlank ? 'dead' : seen.presence;
  }

  /** From now on nodes are {@link isMissed} that this function says it of. */
  miss(isMissed: (nodeId: string) => boolean): void {
    this.#isMissed = isMissed;
  }

  /** Whether this node should not wait for another one to begin something. Others may get on with it well. */
  isMissed(nodeId: string): boolean {
    return this.isGone(nodeId) || this.#isMissed(nodeId);
  }

  /** Whether a node is known not to be there. */
  isGone(nodeId: string): boolean {
    const presence = this.presence(nodeId);
    return presence === 'dead' || presence === 'left';
  }

  /** The card of a node of this node's cluster. */
  #descriptorOf(nodeId: string): NodeDescriptor | undefined {
    if (nodeId === this.nodeId) return this.#descriptor;
    const descriptor = this.#seen.get(nodeId)?.descriptor;
    return descriptor !== undefined &&
      descriptor.clusterId !== '' &&
      descriptor.clusterId === this.#descriptor.clusterId
      ? descriptor
      : undefined;
  }

  /** Where a node's stores are. */
  storesOf(nodeId: string): NodeDescriptor['stores'] {
    const stores = this.#descriptorOf(nodeId)?.stores;
    return stores !== undefined && stores.length > 0 ? stores : (this.#stored(nodeId)?.stores ?? []);
  }

  httpOf(nodeId: string): string {
    return this.#descriptorOf(nodeId)?.http ?? this.#stored(nodeId)?.http ?? '';
  }

  versionOf(nodeId: string): string {
    return this.#descriptorOf(nodeId)?.version ?? plainVersion(this.#state?.().nodes.get(nodeId)?.version ?? '');
  }

  /** Where the other nodes of the cluster, and those that want to belong to it, listen for their peers. */
  peerAddresses(): ReadonlyMap<string, string> {
    const addresses = new Map<string, string>();
    const add = (nodeId: string) => {
      const peer = this.storesOf(nodeId)[0]?.peer ?? '';
      if (peer !== '' && nodeId !== this.nodeId) addresses.set(nodeId, peer);
    };
    for (const nodeId of this.#state?.().nodes.keys() ?? []) add(nodeId);
    for (const nodeId of this.#seen.keys()) if (this.#descriptorOf(nodeId) !== undefined) add(nodeId);
    return addresses;
  }

  /** Calls `listener` after each change; returns the way to stop. */
  onChange(listener: () => void): () => void {
    this.#listeners.add(listener);
    return () => this.#listeners.delete(listener);
  }

  #tell(): void {
    for (const listener of [...this.#listeners]) listener();
  }

  close(): void {
    this.#stop?.();
    this.#listeners.clear();
  }
}
