// norikv-client: the NoriKV client for Node.js.

export { NoriClient } from './client.js';
export type { Endpoint } from './common/address.js';
export { type Attempt, NoriError, type NoriErrorCode, type NoriErrorDetails } from './common/errors.js';
export type {
  BatchOperation,
  BatchOptions,
  BatchResult,
  Bytes,
  ChannelStats,
  ClientStats,
  ClusterView,
  Consistency,
  DeleteOptions,
  DeleteResult,
  FreshnessOptions,
  GetOptions,
  GetResult,
  LatencySummary,
  NodeView,
  OperationOptions,
  PutOptions,
  PutResult,
  ScanEntry,
  ScanOptions,
  StoreView,
  Version,
} from './common/types.js';
export type { NoriClientOptions } from './options.js';
