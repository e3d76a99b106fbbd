import type { Bytes } from './bytes.js';
import type { Durability } from './options.js';
import type { KeyBounds } from './read-types.js';

/** Options of a single write. */
export interface WriteOptions {
  /** Default: the database's `durability`. */
  readonly durability?: Durability;
  /** Time to live in milliseconds, above 0. Default: the keyspace's `ttlMs`, or no expiry. */
  readonly ttlMs?: number;
}

/**
 * A precondition, checked atomically with the write. If it does not hold, the write fails with `LSM_CONDITION_FAILED`
 * and nothing is written. Set at most one of the two fields. Expired entries count as absent.
 */
export interface WriteConditions {
  /** If true, the key must be absent. Default false. */
  readonly ifAbsent?: boolean | undefined;
  /** The key must have this {@link FoundEntry.version}. 0 means that it must be absent. */
  readonly ifVersion?: number;
}

/** Options of `put` and `delete`. */
export interface ConditionalWriteOptions extends WriteOptions, WriteConditions {}

/**
 * One operation of {@link Lsm.batch}. `check` tests a condition and writes nothing. Conditions are evaluated against
 * the state before the batch.
 */
export type BatchOperation = { readonly keyspace?: string | { readonly name: string } | undefined } & (
  | ({ readonly type: 'put'; readonly key: Bytes; readonly value: Bytes; readonly ttlMs?: number } & WriteConditions)
  | ({ readonly type: 'delete'; readonly key: Bytes } & WriteConditions)
  | ({ readonly type: 'check'; readonly key: Bytes } & WriteConditions)
  | ({ readonly type: 'deleteRange' } & KeyBounds)
);
