// The port to gossip: the liveness and the descriptors of other nodes.

import type { MemberId } from '../domain/cluster/hosts.js';

/** Another node. */
export interface Peer {
  readonly nodeId: MemberId;
  /** Its gossip address, as IP:port. */
  readonly address: string;
  /** `suspect`: missed a probe and may still refute that; `dead`: did not refute it; `left`: stopped gracefully. */
  readonly state: 'alive' | 'suspect' | 'dead' | 'left';
  /** Its encoded `NodeDescriptor`. Empty until its own announcement has arrived. */
  readonly descriptor: Uint8Array;
  /** Whether it responds to this node's probes over TCP, but not to those over UDP. */
  readonly isUdpBlocked?: boolean;
}

/** Resolves conflicts between two processes that claim one id. */
export interface MembershipPolicy {
  /** Whether the meta group has this node at this gossip address. Such a process wins. */
  isRegisteredAt(nodeId: MemberId, gossipAddress: string): boolean;
  /** Whether this node has a peer connection to that node. No other process replaces it meanwhile. */
  isConnected(nodeId: MemberId): boolean;
  /** Whether this process exits if another one has its id. */
  isNewcomer(): boolean;
}

export interface Membership {
  /** This node's gossip address, as other nodes see it. */
  readonly address: string;
  /** Whether a probe from another node has arrived at that address. The workers of this node do not count. */
  readonly isReached: boolean;
  /** All other nodes, including those that are dead or have left but are still remembered. */
  peers(): readonly Peer[];
  /** Nodes of other clusters that were contacted directly, the latest one of each address. They are not members. */
  foreignNodes(): readonly Peer[];
  /** Calls `listener` at each contact with a node of another cluster. */
  onForeignNode(listener: (peer: Peer) => void): void;
  /**
   * Reads the descriptor of the node at a gossip address (IP:port), without joining it. If that node's cluster has the
   * lineage of this one, it gets this node's descriptor in turn, as it does after a join.
   */
  inspect(address: string): void;
  /** Replaces this node's descriptor and gossips it. */
  announce(descriptor: Uint8Array): void;
  /**
   * Joins the gossip at these seeds (host:port; a name may resolve to many addresses). Resolves with whether any seed
   * responded.
   * @throws StartupError `NODE_ID_IN_USE` if another live node has this node's id
   */
  join(seeds: readonly string[]): Promise<boolean>;
  /** Resolves seeds to the form of {@link Peer.address}, and omits those that do not resolve. */
  resolve(seeds: readonly string[]): Promise<ReadonlySet<string>>;
  /** Calls `listener` after each change. Returns a function that unsubscribes. */
  onChange(listener: () => void): () => void;
  /** Resolves if gossip stops because another node has this node's id. */
  readonly failed: Promise<Error>;
  /** Announces that this node is leaving, and stops. */
  leave(): Promise<void>;
  /** Stops without an announcement. */
  close(): Promise<void>;
}
