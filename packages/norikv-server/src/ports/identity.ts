// The driven port to what a node durably is: which cluster it belongs to, or is about to.

/** `accepted`: a proposal to form a cluster; `formed`: the node belongs to it; `joining`: it has asked to be taken in. */
export type IdentityPhase = 'accepted' | 'formed' | 'joining';

/** Which cluster a node belongs to. */
export interface Identity {
  /** 16 bytes as hex. */
  readonly clusterId: string;
  /** Missing in the oldest directories: formed. */
  readonly phase?: IdentityPhase;
  /** The first nodes of the cluster, if this node is one of them; missing beside a missing phase: this node alone. */
  readonly members?: readonly string[];
  /** Raft groups that the shards of the cluster share; missing: each shard has its own. */
  readonly groups?: number;
}

/** Keeps an identity. */
export interface IdentityStore {
  /** Undefined while the node is blank. */
  readonly identity: Identity | undefined;
  /** Durable when it resolves. */
  saveIdentity(change: Identity & { readonly phase: IdentityPhase }): Promise<unknown>;
}
