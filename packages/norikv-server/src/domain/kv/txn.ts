// Transactions and their results (docs/transactions.md).
import type { LockWaitFields, TxnCheckFields, TxnWriteFields } from 'norikv-protocol';
import { keyText } from '../codec/byte-text.js';
import type { LeaderConsistency } from './read.js';
import type { KeyRange } from './scan-range.js';
import type { Version } from './version.js';

export type TxnCheck = TxnCheckFields;

/** An increment's bounds are inclusive, and its `ttlMs` applies only if the key is absent. */
export type TxnWrite = TxnWriteFields & {
  /** Only for a delete, from feature level 16 on: it is one of a range delete, so an undo restores its key on its own. */
  readonly isOfRange?: boolean;
};

/** A claim's place in the queue of a lock (docs/locks.md). */
export interface LockWait extends LockWaitFields {
  /** With `leave`, from a forwarding node: the waiter has only lost its connection, so it keeps a lock that it has. */
  readonly mayReturn?: boolean;
}

/**
 * A caller whose requests may wait for each other in a small pool of connections. A `retrying` one repeats a request
 * after `RESOURCE_EXHAUSTED`.
 */
export type PooledCaller = 'retrying' | 'plain';

/** Checks and reads see the state before the writes. A key has at most one write. */
export interface Txn {
  readonly checks: readonly TxnCheck[];
  readonly reads: readonly Uint8Array[];
  readonly writes: readonly TxnWrite[];
  /** The wait never enters the log. */
  readonly lock?: LockWait | undefined;
  /**
   * Only in the commit of a callback transaction: the ranges that must not have changed in its view. Undefined rather
   * than empty. They never enter the log.
   */
  readonly unchanged?: readonly KeyRange[] | undefined;
  /** For whatever the transaction reads without a log entry. Undefined: linearizable. It never enters the log. */
  readonly consistency?: LeaderConsistency | undefined;
}

export interface TxnRead {
  readonly value: Uint8Array;
  readonly version: Version;
  /** Unix time; 0: never. */
  readonly expiresAtMs: number;
}

export interface TxnWriteResult {
  /** A touch keeps the key's version. */
  readonly version: Version;
  /** True for a delete of an existing key. */
  readonly deleted: boolean;
  /** The result of an increment. Otherwise 0. */
  readonly value: bigint;
  /** Unix time; 0: never. */
  readonly expiresAtMs: number;
}

export interface TxnSuccess {
  readonly ok: true;
  /** Undefined for an absent key. */
  readonly reads: readonly (TxnRead | undefined)[];
  readonly writes: readonly TxnWriteResult[];
  /** Only for a request that opens a view. */
  readonly view?: Uint8Array;
  /** Only for a range delete: the keys that this request has deleted, and the step of the next one, if any. */
  readonly deleted?: number;
  readonly nextStep?: Uint8Array | undefined;
}

/** The first condition that did not hold. Nothing was written. */
export interface TxnFailure {
  readonly ok: false;
  /** A check, the bounds of an increment, the absent key of a touch, or a range that has changed. */
  readonly reason: 'check' | 'bounds' | 'absent' | 'changed';
  /** A position in the checks for `check`, in `unchanged` for `changed`, and otherwise in the writes. */
  readonly index: number;
  /** The key's version. Undefined: it does not exist. */
  readonly current: Version | undefined;
  /** The place of a waiter in a lock's queue. */
  readonly ticket?: number;
  /** For `bounds`: when the key expires, in Unix time. 0: never. It is not stored, so it may be unknown. */
  readonly expiresAtMs?: number;
}

export type TxnResult = TxnSuccess | TxnFailure;

/** A transaction that could not be evaluated. Nothing was written. */
export interface TxnError {
  readonly ok: false;
  /** The last two are the limits on touched and on read values. */
  readonly reason: 'not_a_number' | 'overflow' | 'touches_too_large' | 'reads_too_large';
  /** A position in the reads for `reads_too_large`, and otherwise in the writes. */
  readonly index: number;
  /** The key's version. */
  readonly current: Version | undefined;
}

/** What the evaluation of a transaction decides. A retry receives the same. */
export type TxnVerdict = TxnResult | TxnError;

export const isTxnError = (verdict: TxnVerdict): verdict is TxnError =>
  !verdict.ok &&
  verdict.reason !== 'check' &&
  verdict.reason !== 'bounds' &&
  verdict.reason !== 'absent' &&
  verdict.reason !== 'changed';

/** Whether a write is a put that keeps the key's expiry. It needs entry format 4. */
export const keepsTtl = (write: { readonly kind: string; readonly keepTtl?: boolean }): boolean =>
  write.keepTtl === true;

/** The absolute expiry of a put that has one. It needs feature level 16. */
export const absoluteExpiryOf = (write: {
  readonly kind: string;
  readonly expiresAtMs?: number | undefined;
}): number | undefined => write.expiresAtMs;

export const hasAbsoluteExpiry = ({ writes }: Txn): boolean =>
  writes.some((write) => absoluteExpiryOf(write) !== undefined);

/**
 * What a write has done. A put whose absolute expiry had passed is a delete, and has a delete's result. Stored with that
 * expiry, its key could be behind the expiry horizon already, and so would never get an event (docs/rules.md, 16).
 */
export const appliedKindOf = (write: Pick<TxnWrite, 'kind'>, result: TxnWriteResult): TxnWrite['kind'] =>
  absoluteExpiryOf(write) !== undefined && result.expiresAtMs === 0 ? 'delete' : write.kind;

export const hasTouch = ({ writes }: Txn): boolean => writes.some(({ kind }) => kind === 'touch');

/** The put of a transaction that only checks that a key is absent, and puts it with a TTL. */
export const claimOf = ({ checks, reads, writes }: Txn): Extract<TxnWrite, { kind: 'put' }> | undefined => {
  const check = checks[0];
  const write = writes[0];
  if (checks.length + reads.length + writes.length !== 2 || check?.kind !== 'absent') return undefined;
  return write?.kind === 'put' && write.ttlMs > 0 && keyText(write.key) === keyText(check.key) ? write : undefined;
};

/** Whether the leader may hold the transaction until a lock is free. */
export const isLongPoll = ({ lock }: Txn): boolean =>
  lock !== undefined && lock.ticket > 0 && lock.waitMs > 0 && !lock.leave;

/** The total size of a transaction's keys and values. */
export const txnBytes = ({ checks, reads, writes }: Txn): number => {
  let bytes = 0;
  for (const { key } of checks) bytes += key.length;
  for (const key of reads) bytes += key.length;
  for (const write of writes) bytes += write.key.length + (write.kind === 'put' ? write.value.length : 0);
  return bytes;
};

/** The distinct keys that a transaction names, as `keyText`. */
export const keysOf = ({ checks, reads, writes }: Txn): string[] => {
  if (checks.length + reads.length === 0 && writes.length === 1) return [keyText(writes[0]!.key)];
  const keys = new Set<string>();
  for (const { key } of checks) keys.add(keyText(key));
  for (const key of reads) keys.add(keyText(key));
  for (const { key } of writes) keys.add(keyText(key));
  return [...keys];
};

/** The keys that a transaction checks or reads but does not write, as `keyText`. Undefined: it has none. */
export const readOnlyKeysOf = ({ checks, reads, writes }: Txn): ReadonlySet<string> | undefined => {
  if (checks.length + reads.length === 0) return undefined;
  const keys = new Set<string>();
  for (const { key } of checks) keys.add(keyText(key));
  for (const key of reads) keys.add(keyText(key));
  for (const { key } of writes) keys.delete(keyText(key));
  return keys.size === 0 ? undefined : keys;
};

/** Whether a write is a delete whose key has the check at the same position, as in a step of a range delete. */
export const isCheckedDelete = ({ checks, writes }: Txn, at: number): boolean => {
  const { kind, key } = writes[at]!;
  const checked = checks[at]?.key;
  if (kind !== 'delete' || checked?.length !== key.length) return false;
  for (let i = 0; i < key.length; i++) if (key[i] !== checked[i]) return false;
  return true;
};

/** Calls `visit` for each key that the evaluation may look up, in its order, and says whether it needs the value. */
export const forEachLookup = (txn: Txn, visit: (key: Uint8Array, needsValue: boolean) => void): void => {
  for (const { key } of txn.checks) visit(key, false);
  for (let at = 0; at < txn.writes.length; at++) {
    const write = txn.writes[at]!;
    if (isCheckedDelete(txn, at)) continue;
    if (write.kind !== 'put') visit(write.key, write.kind !== 'delete');
    else if (write.keepTtl || write.expiresAtMs !== undefined) visit(write.key, false);
  }
  for (const key of txn.reads) visit(key, true);
};
