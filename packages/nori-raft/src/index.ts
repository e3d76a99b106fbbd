// The main entry point: `RaftCore` (one replica, driven by the caller) and `MultiRaft` (many groups on one node).

export type { EtcdOptions } from './core/behaviour.js';
export { MemoryStorage } from './core/memory-storage.js';
export { MemoryTransport } from './core/memory-transport.js';
export type { Candidacy, FlowControl, LeaseOptions, RaftOptions } from './core/options.js';
export type { FollowerProgress } from './core/progress.js';
export { RaftCore } from './core/raft-core.js';
export { RaftError, type RaftErrorCode } from './errors.js';
export { type ExactlyOnceOptions, exactlyOnce, type Outcome } from './multi/dedup/exactly-once.js';
export { type OutcomeRequest, OutcomeSession } from './multi/dedup/outcome-session.js';
export {
  encodeRequest,
  type RequestIdentity,
  type RequestVersion,
  type TimedIdentity,
} from './multi/dedup/request-codec.js';
export type { PeerLag } from './multi/flow-control/peer-lag.js';
export type { MultiRaftOptions } from './multi/multi-options.js';
export { MultiRaft, type MultiRaftStats } from './multi/multi-raft.js';
export type * from './multi/ports.js';
export type { LogReservation } from './multi/ports.js';
export type {
  Applied,
  ApplyPause,
  ApplyState,
  GroupHistory,
  GroupOptions,
  LogPin,
  ProposalOutcome,
  RaftGroup,
} from './multi/raft-group.js';
export type { ProposalTimeline } from './multi/requests/timelines.js';
export type { CallOptions } from './multi/requests/waiter.js';
export type { ReplicaCopy } from './multi/snapshot/replica-copies.js';
export { MemoryNodeNetwork, type MemoryNodeNetworkOptions } from './multi/wire/memory-node-transport.js';
export type * from './types.js';
