// norikv-client: the NoriKV client for Node.js.

export { NoriClient } from './client.js';
export type { ClientClock, ClientTimer } from './clock.js';
export type { Endpoint } from './common/address.js';
export { type Attempt, NoriError, type NoriErrorCode, type NoriErrorDetails } from './common/errors.js';
export type { LiveMap, LiveMapOptions } from './common/live-map.js';
export type { Lock, LockOptions } from './common/lock-types.js';
export type { Token } from './common/token.js';
export type {
  Counter,
  Increment,
  IncrementOptions,
  TouchOptions,
  Txn,
  TxnCheck,
  TxnFailure,
  TxnResult,
  TxnWrite,
  TxnWriteResult,
} from './common/txn-types.js';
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
  JsonResult,
  JsonUpdater,
  LatencySummary,
  NodeView,
  OperationOptions,
  PutOptions,
  PutResult,
  ScanEntry,
  ScanOptions,
  StoreView,
  UpdateOptions,
  Updater,
  Version,
} from './common/types.js';
export { compareVersions, formatVersion, parseVersion } from './common/version.js';
export type { Change, Watch, WatchBatch, WatchOptions, WatchRanges } from './common/watch-types.js';
export { type CredentialOptions, Credentials } from './credentials/credentials.js';
export type { TlsOptions } from './credentials/trust.js';
export type { NoriClientOptions } from './options.js';
