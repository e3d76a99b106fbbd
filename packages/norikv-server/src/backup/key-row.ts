import type { Version } from '../domain/kv/version.js';

/** A key as `norikv export` writes it. */
export interface KeyRow {
  readonly key: Uint8Array;
  readonly value: Uint8Array;
  readonly version: Version;
  /** Unix time. 0: never. */
  readonly expiresAtMs: number;
}
