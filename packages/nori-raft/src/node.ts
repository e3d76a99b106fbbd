// The `nori-raft/node` entry point: one member of a replicated service, with its log, snapshots and connections.
export { RaftError, type RaftErrorCode } from './errors.js';
export type { CallOptions } from './multi/requests/waiter.js';
export { type CommandCodec, CommandRejected, type Machine } from './node/machine.js';
export type { CloseOptions, NodeOptions, RaftNodeOptions, RecoverOptions, RewindOptions } from './node/options.js';
export { RaftNode, type RaftNodeEvents } from './node/raft-node.js';
export type { SnapshotInfo } from './node/snapshot-requests.js';
export type { KeptSnapshot, MemberStatus, RaftNodeStatus } from './node/status.js';
export type { PeerCertificates, PeerTlsOptions } from './tcp/options.js';
