import type { Version } from '../kv/version.js';

/** The effect of a write or an expiry on one key. An increment appears as a put of its result. */
export interface Change {
  readonly kind: 'put' | 'delete' | 'touch' | 'expire';
  readonly key: Uint8Array;
  /** Empty except for a put. */
  readonly value: Uint8Array;
  /** For a delete, the version of the deletion. A touch or expire has the key's unchanged version. */
  readonly version: Version;
  /** Unix time; 0: never. */
  readonly expiresAtMs: number;
}
