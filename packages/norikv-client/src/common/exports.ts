// What both entry points of the package export.

export type { Endpoint } from './address.js';
export { type Attempt, NoriError, type NoriErrorCode, type NoriErrorDetails } from './errors.js';
export type { LiveMap, LiveMapOptions } from './live-map.js';
export type { Lock, LockOptions } from './lock-types.js';
export type { Token } from './token.js';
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
} from './txn-types.js';
export type {
  Bytes,
  Consistency,
  CountOptions,
  DeleteOptions,
  DeletePrefixOptions,
  DeleteResult,
  FreshnessOptions,
  GetOptions,
  GetResult,
  JsonResult,
  JsonUpdater,
  KeyScanOptions,
  OperationOptions,
  PutOptions,
  PutResult,
  ScanEntry,
  ScanKey,
  ScanOptions,
  UpdateOptions,
  Updater,
  Version,
} from './types.js';
export { compareVersions, formatVersion, parseVersion } from './version.js';
export type {
  Change,
  ChangeOrExpiry,
  ExpireChange,
  ExpiryWatchOptions,
  Watch,
  WatchBatch,
  WatchOptions,
  WatchRanges,
} from './watch-types.js';
