// What `IdentityGuard` needs of the log and the transport. Only `WalStorage` and `TcpTransport` provide it, under
// symbols, so that a wrapper around either does not pass it on by accident.
import type { NodeId } from '../ports.js';
import type { ReplicaRecord } from './identity-format.js';

export const IDENTITY_STORE = Symbol.for('nori-raft.identity-store');
export const IDENTITY_LINKS = Symbol.for('nori-raft.identity-links');

export interface IdentityStore {
  readonly incarnation: string;
  /** A group's last record counts. `hasOldKey`: the records must be saved again to complete a key rotation. */
  load(): Promise<{ readonly records: readonly ReplicaRecord[]; readonly hasOldKey: boolean }>;
  /** Replaces all records, atomically and durably. Only RAFT_NO_SPACE allows a retry. */
  save(records: readonly ReplicaRecord[]): Promise<void>;
  /** Whether the next write may be an `append`. It never may after a failed one. */
  readonly canAppend: boolean;
  /** Like `save`, but keeps the records of other groups. */
  append(records: readonly ReplicaRecord[]): Promise<void>;
  /** Releases the file until the next `save`. Never rejects. */
  close(): Promise<void>;
}

/**
 * What a peer holds against this node in a handshake. With `other-log`, it still accepts the connection, because the
 * node may have been added again. With `duplicate`, it is connected to another log under this node's ID.
 */
export type Objection = 'unknown-node' | 'incarnation' | 'other-log' | 'duplicate';

export interface LinkListener {
  /** Whether this node knows the peer only with other logs. */
  knowsOtherLog(node: NodeId, incarnation: string): boolean;
  /** All further frames of the peer come from this log. `introduces`: it has a guard too. */
  onIncoming(node: NodeId, incarnation: string, introduces: boolean): void;
  /** A control connection to the peer has opened. Frames on earlier ones may have been lost. */
  onOutgoing(node: NodeId, introduces: boolean): void;
  /** The result of the latest handshake. */
  onObjection(node: NodeId, objection: Objection | undefined): void;
}

export interface IdentityLinks {
  readonly incarnation: string;
  /** Makes the transport leave the check of incarnations to the listener. Call it before `start`. */
  listen(listener: LinkListener): void;
  /** Whether the control connection is open. Frames that are queued earlier might reach a process without a guard. */
  isOpen(node: NodeId): boolean;
  /** Reports a lost log to the transport's own listener and counter. */
  refused(node: NodeId, by: 'us' | 'peer', detail: string): void;
}

export interface IdentitySource {
  [IDENTITY_STORE]?(): IdentityStore;
  [IDENTITY_LINKS]?(): IdentityLinks | undefined;
}
