// norikv-client/web: the NoriKV client for browsers, service workers and edge functions. It may import only from web/
// and common/, which use no Node APIs, and types from elsewhere.

export type { Endpoint } from './common/address.js';
export { type Attempt, NoriError, type NoriErrorCode, type NoriErrorDetails } from './common/errors.js';
export type { Token } from './common/token.js';
export type {
  Bytes,
  Consistency,
  DeleteOptions,
  DeleteResult,
  FreshnessOptions,
  GetOptions,
  GetResult,
  OperationOptions,
  PutOptions,
  PutResult,
  ScanEntry,
  ScanOptions,
  Version,
} from './common/types.js';
export { NoriClient } from './web/client.js';
export type { NoriClientOptions } from './web/options.js';
