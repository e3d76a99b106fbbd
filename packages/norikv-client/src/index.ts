// norikv-client: the NoriKV client for Node.js.

export { NoriClient } from './client.js';
export type { ClientClock, ClientTimer } from './clock.js';
export * from './common/exports.js';
export type {
  BatchOperation,
  BatchOptions,
  BatchResult,
  ChannelStats,
  ClientStats,
  ClusterView,
  LatencySummary,
  NodeView,
  StoreView,
} from './common/types.js';
export { type CredentialOptions, Credentials } from './credentials/credentials.js';
export type { TlsOptions } from './credentials/trust.js';
export type { LocalNode } from './local/local-node.js';
export type { NoriClientOptions } from './options.js';
