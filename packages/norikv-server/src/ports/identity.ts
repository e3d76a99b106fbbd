// The port to a node's durable record of which cluster it belongs to.

import type { MemberId } from '../domain/cluster/hosts.js';

/** `accepted`: has accepted a bootstrap proposal; `formed`: is a member; `joining`: has asked to become one. */
export type IdentityPhase = 'accepted' | 'formed' | 'joining';

export interface Identity {
  /** 16 bytes as hex. */
  readonly clusterId: string;
  /** Absent in the oldest directories, where it means `formed`. */
  readonly phase?: IdentityPhase;
  /** The initial members, if this node is one of them. If `phase` is absent too, this node was the only one. */
  readonly members?: readonly MemberId[];
  /** The number of data groups. Absent if each shard has its own. */
  readonly groups?: number;
  /** The proposal that the node has accepted has one group by default. The meta state has the cluster's record. */
  readonly hasDefaultGroup?: boolean;
  /** The node's number in the meta group. Present only if it has taken over the id of a lost or removed member. */
  readonly memberNumber?: number;
}

export interface IdentityStore {
  /** Undefined while the node is blank. */
  readonly identity: Identity | undefined;
  /** Durable when it resolves. */
  saveIdentity(change: Identity & { readonly phase: IdentityPhase }): Promise<unknown>;
  /** Makes a node in the phase `accepted` blank again. Durable when it resolves. */
  discardProposal(): Promise<void>;
}
