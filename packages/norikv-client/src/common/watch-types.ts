// Arguments and results of `watch`. See docs/watch.md.
import type { NoriError } from './errors.js';
import type { Bytes, ResultBytes, Version } from './types.js';

/** What to watch: up to 1,024 keys and prefixes, which may overlap. For all keys, omit all four properties. */
export interface WatchRanges {
  /** One exact key, which need not exist. */
  readonly key?: Bytes;
  /** Several exact keys. */
  readonly keys?: readonly Bytes[];
  /** All keys that start with these bytes. */
  readonly prefix?: Bytes;
  /** Several prefixes. */
  readonly prefixes?: readonly Bytes[];
}

/** Options of `watch`. */
export interface WatchOptions extends WatchRanges {
  /** Deliver the existing keys first, as puts. Ignored with a `cursor`. */
  readonly initial?: boolean | undefined;
  /** No Raft group waits for another, so a transaction may arrive in parts. */
  readonly partial?: boolean | undefined;
  /** Continue after the batch that had this `cursor` or `resume`. The keys and prefixes must be the same. */
  readonly cursor?: string | undefined;
  /** How often an idle stream proves that it is alive, from 200 to 60,000. Default: 5,000. */
  readonly progressIntervalMs?: number | undefined;
  /**
   * `bytes` (the default), `text` or `json`. The last two select the method's overload with {@link As}, which decodes
   * keys to strings, and values to strings or parsed JSON. A change with a binary key (one that is not valid UTF-8) or
   * an invalid value then has `invalid`. As JSON, an empty value is null.
   */
  readonly as?: 'bytes' | undefined;
  /** Aborts the watch, which then fails with `CANCELLED`. */
  readonly signal?: AbortSignal | undefined;
}

/** A change that could not be decoded as `as` asked. Reading the change's `value`, or its binary `key`, throws. */
export interface InvalidChange {
  /** The `INVALID_ARGUMENT` that says why. */
  readonly error: NoriError;
  /** The key as it is stored. */
  readonly key: ResultBytes;
  /** The value of a put as it is stored. */
  readonly value: ResultBytes | undefined;
}

/**
 * A change of one key. An increment is a put. A touch changes only the expiry, and keeps the version. A key that
 * expires is a delete with `expired`, and with the version and expiry of the expired value.
 */
export type Change<Value = ResultBytes, Key = ResultBytes> = {
  readonly key: Key;
  readonly version: Version;
  /** When the key expires, in Unix milliseconds. Absent if it does not. */
  readonly expiresAtMs?: number;
  /** Only with `as`: the key or value could not be decoded. */
  readonly invalid?: InvalidChange;
} & (
  | { readonly kind: 'put'; readonly value: Value; readonly expired?: never }
  | { readonly kind: 'touch'; readonly value?: never; readonly expired?: never }
  | { readonly kind: 'delete'; readonly value?: never; readonly expired?: true }
);

/** One step of a watch. */
export interface WatchBatch<C extends Change<unknown, Bytes> = Change> {
  /** Possibly none. Those of one key are in order. */
  readonly changes: C[];
  /** The position after this batch. Undefined until the initial state is complete. */
  readonly cursor: string | undefined;
  /** The position within the initial state, in place of `cursor`. Pass it as the option `cursor` to continue. */
  readonly resume?: string | undefined;
  /** The watch has caught up and is connected. */
  readonly synced: boolean;
  /** The initial state starts, or starts over, with this batch: discard what you have. */
  readonly reset: boolean;
  /** The number of Raft groups whose changes are delayed because they have no reachable leader. */
  readonly unreachableGroups: number;
  /** Transactions arrive whole. With several Raft groups, that needs feature level 15, and no `partial`. */
  readonly whole: boolean;
}

/** The batches of a watch. It can be consumed once. */
export interface Watch<C extends Change<unknown, Bytes> = Change> {
  /** Waits for the next batch. */
  next(): Promise<IteratorResult<WatchBatch<C>, void>>;
  /** Ends the watch, and any pending `next()`. Leaving a `for await` loop calls it. */
  return(): Promise<IteratorResult<WatchBatch<C>, void>>;
  /** Returns this watch, for `for await`. */
  [Symbol.asyncIterator](): Watch<C>;
}
