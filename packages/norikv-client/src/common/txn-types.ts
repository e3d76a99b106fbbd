// Arguments and results of transactions. See docs/transactions.md.
import type { Bytes, GetResult, OperationOptions, PutValue, Version, VersionLike } from './types.js';

/** A condition on the state before the writes. It has exactly one of `version`, `absent` and `present`. */
export type TxnCheck =
  | { readonly key: Bytes; readonly version: VersionLike; readonly absent?: never; readonly present?: never }
  | { readonly key: Bytes; readonly absent: true; readonly version?: never; readonly present?: never }
  | { readonly key: Bytes; readonly present: true; readonly version?: never; readonly absent?: never };

/** How a counter changes. */
export interface Increment<By extends number | bigint = number | bigint> {
  /** The amount to add. The result has the same type. Default: 1. */
  readonly by?: By | undefined;
  /** The lowest allowed result, or `-Infinity`. Unless `by` is a bigint, it is at least −(2^53 − 1), which is the default. */
  readonly min?: number | bigint;
  /** The highest allowed result, or `Infinity`. Unless `by` is a bigint, it is at most 2^53 − 1, which is the default. */
  readonly max?: number | bigint;
  /** The time to live in milliseconds, if the increment creates the key. An existing key keeps its expiry. */
  readonly ttlMs?: number | undefined;
}

/** One write of a transaction. A touch with `ttlMs: null` removes the expiry. */
export type TxnWrite =
  | (PutValue & {
      readonly key: Bytes;
      /** The time to live in milliseconds. Default: no expiry. */
      readonly ttlMs?: number | undefined;
      /** When the key expires, in Unix milliseconds, instead of a `ttlMs`. A time that has passed removes the key. */
      readonly expiresAtMs?: number | undefined;
      /** Keep the key's expiry, instead of a `ttlMs`. The write fails if the key does not exist. */
      readonly keepTtl?: boolean | undefined;
    })
  | { readonly type: 'delete'; readonly key: Bytes }
  | ({ readonly type: 'increment'; readonly key: Bytes } & Increment)
  | { readonly type: 'touch'; readonly key: Bytes; readonly ttlMs: number | null };

/** The argument of `txn`. It takes any keys; those with a common hash tag are faster. */
export interface Txn<Writes extends readonly TxnWrite[] = readonly TxnWrite[]> {
  /** Conditions that must all hold, or nothing is written. */
  readonly checks?: readonly TxnCheck[];
  /** Keys to read. The results show the state before the writes. */
  readonly reads?: readonly Bytes[] | undefined;
  /** Applied together, with at most one write per key. */
  readonly writes?: Writes | undefined;
}

/** The type of a counter that is incremented by `By`. */
export type Counter<By> = By extends bigint ? bigint : number;

/** The result of a put or touch. `expiresAtMs` is in Unix milliseconds, and absent if the key does not expire. */
interface Written {
  readonly version: Version;
  readonly expiresAtMs?: number;
}

/** The result of one write of a transaction. */
export type TxnWriteResult<Write extends TxnWrite = TxnWrite> = Write extends { readonly type: 'increment' }
  ? Written & { readonly value: 'by' extends keyof Write ? Counter<Write['by']> : number; readonly deleted?: never }
  : Write extends { readonly type: 'delete' }
    ? { readonly version: Version; readonly deleted: boolean; readonly value?: never; readonly expiresAtMs?: never }
    : Written & { readonly value?: never; readonly deleted?: never };

/** The first condition of a transaction that did not hold. */
export interface TxnFailure {
  /** A check failed, an increment would leave its bounds, or the key of a touch does not exist. */
  readonly reason: 'check' | 'bounds' | 'absent';
  /** A position in `checks` for the reason `check`, and otherwise in `writes`. */
  readonly index: number;
  /** The key as the caller gave it. */
  readonly key: Bytes;
}

/** The result of `txn`. If `ok` is false, nothing was written. */
export type TxnResult<Writes extends readonly TxnWrite[] = readonly TxnWrite[]> =
  | {
      readonly ok: true;
      /** In the order of `reads`. Undefined for a key that does not exist. */
      readonly reads: (GetResult | undefined)[];
      /** In the order of `writes`. */
      readonly writes: { -readonly [At in keyof Writes]: TxnWriteResult<Writes[At]> };
    }
  | {
      readonly ok: false;
      readonly failed: TxnFailure;
      /** The version of the key in `failed`, or undefined if it does not exist. */
      readonly current: Version | undefined;
      /** For the reason `bounds`: when the counter expires, in Unix milliseconds. Absent if it does not. */
      readonly expiresAtMs?: number;
    };

/** Options of `increment`. */
export interface IncrementOptions<By extends number | bigint = number | bigint>
  extends Increment<By>,
    OperationOptions {
  /** With true, the result is `{ value, version, expiresAtMs }` instead of the value. */
  readonly withExpiry?: false | undefined;
}

/** Options of an `increment` that also returns the expiry. */
export type ExpiryIncrementOptions<By extends number | bigint = number | bigint> = Omit<
  IncrementOptions<By>,
  'withExpiry'
> & { readonly withExpiry: true };

/** Options of `touch`. */
export interface TouchOptions extends OperationOptions {
  /** The new time to live in milliseconds, or null for no expiry. */
  readonly ttlMs: number | null;
  /** Touch only if the key has this version; otherwise `VERSION_MISMATCH`. */
  readonly ifVersion?: VersionLike;
}
