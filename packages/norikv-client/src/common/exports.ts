// What both entry points of the package export.

export type { Endpoint } from './address.js';
export { type Attempt, NoriError, type NoriErrorCode, type NoriErrorDetails } from './errors.js';
export type { LiveMap, LiveMapOptions } from './live-map.js';
export type { Lock, LockOptions } from './lock-types.js';
export type { Token } from './token.js';
export type {
  Counter,
  ExpiryIncrementOptions,
  Increment,
  IncrementOptions,
  TouchOptions,
  Txn,
  TxnCheck,
  TxnFailure,
  TxnResult,
  TxnWrite,
  TxnWriteResult,
} from './txn-types.js';
export type {
  ActionUpdater,
  As,
  Bytes,
  Consistency,
  CountOptions,
  CurrentReadOptions,
  Decoded,
  DeleteOptions,
  DeletePrefixOptions,
  DeleteRangeOptions,
  DeleteResult,
  Format,
  FreshnessOptions,
  GetManyOptions,
  GetOptions,
  GetResult,
  JsonResult,
  JsonUpdater,
  KeyRange,
  KeyScanOptions,
  OperationOptions,
  Page,
  Paged,
  PutOptions,
  PutResult,
  PutValue,
  ResultBytes,
  ScanEntry,
  ScanKey,
  ScanOptions,
  UpdateAction,
  UpdateOptions,
  Updater,
  Version,
  VersionLike,
} from './types.js';
export { DELETE, KEEP } from './update.js';
export { compareVersions, formatVersion, parseVersion } from './version.js';
export type {
  Committed,
  Reader,
  Snapshot,
  SnapshotOptions,
  Transaction,
  TransactOptions,
  VersionedTransactOptions,
  ViewGetResult,
  ViewKeyScanOptions,
  ViewScanOptions,
} from './view-types.js';
export type {
  Change,
  InvalidChange,
  Watch,
  WatchBatch,
  WatchOptions,
  WatchRanges,
} from './watch-types.js';
