import type { RaftError } from '../errors.js';
import type { RaftGroup } from '../multi/raft-group.js';

/** What a `RaftNode` needs from its replica, beyond the public interface. */
export interface NodeGroup extends RaftGroup {
  readonly failure: RaftError | undefined;
  /** The error for proposals while the node's disk is full or stalled. */
  readonly diskRefusal: RaftError | undefined;
  campaign(): void;
  /** Tells a follower the commit index at once, because it waits for an entry that it has forwarded. */
  sendCommit(replicaId: number): void;
}
