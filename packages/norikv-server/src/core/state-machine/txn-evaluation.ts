// Evaluates a transaction against one state of its keys (docs/formats/log-entry.md). Replicas must decide alike, so a
// change to these rules or to their limits needs a new entry format.
import { LIMITS } from 'norikv-protocol';
import { isInt64, parseCounter } from '../../domain/kv/counter.js';
import {
  isCheckedDelete,
  type Txn,
  type TxnCheck,
  type TxnError,
  type TxnFailure,
  type TxnRead,
  type TxnVerdict,
  type TxnWrite,
  type TxnWriteResult,
  txnBytes,
} from '../../domain/kv/txn.js';
import type { Version } from '../../domain/kv/version.js';
import type { StoredValue } from '../../ports/stored-value.js';

/** The state that a transaction sees. */
export interface TxnState {
  /** The version that writes receive. */
  readonly version: Version;
  /** What TTLs count from. */
  readonly timeMs: number;
  /** Undefined if the key is absent or has expired. Its errors pass through the evaluation. */
  get(key: Uint8Array): StoredValue | undefined;
  /** Receives the current value of a touched key, which the write must store again. */
  onTouch?(write: TxnWrite, value: Uint8Array): void;
}

type Rejection = TxnFailure | TxnError;

/** Returns the stored value unless it has expired by `timeMs`. */
export const live = (stored: StoredValue | undefined, timeMs: number): StoredValue | undefined =>
  stored === undefined || (stored.expiresAtMs > 0 && stored.expiresAtMs <= timeMs) ? undefined : stored;

const versionOf = ({ term, index }: StoredValue): Version => ({ term, index });

const rejection = (reason: Rejection['reason'], index: number, current: StoredValue | undefined): Rejection => ({
  ok: false,
  reason,
  index,
  current: current && versionOf(current),
});

const holds = (check: TxnCheck, current: StoredValue | undefined): boolean => {
  if (check.kind !== 'version') return (current === undefined) === (check.kind === 'absent');
  return current !== undefined && current.term === check.version.term && current.index === check.version.index;
};

const expiryOf = (ttlMs: number, timeMs: number): number => (ttlMs > 0 ? timeMs + ttlMs : 0);

/** A put whose absolute expiry has passed is evaluated as a delete. */
const effectiveWrite = (write: TxnWrite, timeMs: number): TxnWrite =>
  write.kind === 'put' && write.expiresAtMs !== undefined && write.expiresAtMs <= timeMs
    ? { kind: 'delete', key: write.key }
    : write;

/** The result of one write, or the reason to reject the transaction. */
const evaluateWrite = (
  write: TxnWrite,
  current: StoredValue | undefined,
  { version, timeMs }: TxnState,
): TxnWriteResult | Rejection['reason'] => {
  switch (write.kind) {
    case 'put': {
      const expiresAtMs = write.expiresAtMs ?? current?.expiresAtMs ?? expiryOf(write.ttlMs, timeMs);
      return { version, deleted: false, value: 0n, expiresAtMs };
    }
    case 'delete':
      return { version, deleted: current !== undefined, value: 0n, expiresAtMs: 0 };
    case 'touch':
      if (current === undefined) return 'absent';
      return { version: versionOf(current), deleted: false, value: 0n, expiresAtMs: expiryOf(write.ttlMs, timeMs) };
    case 'increment': {
      const before = current === undefined ? 0n : parseCounter(current.value);
      if (before === undefined) return 'not_a_number';
      const { by, min, max, ttlMs } = write;
      const value = before + by;
      if ((min !== undefined && value < min) || (max !== undefined && value > max)) return 'bounds';
      if (!isInt64(value)) return 'overflow';
      return { version, deleted: false, value, expiresAtMs: current?.expiresAtMs ?? expiryOf(ttlMs, timeMs) };
    }
  }
};

/**
 * Evaluates the checks, then the writes, then the reads, each in order, and stops at the first rejection. Changes
 * nothing. The values read are views of what `state` returns.
 */
export const evaluateTxn = (txn: Txn, state: TxnState): TxnVerdict => {
  for (let i = 0; i < txn.checks.length; i++) {
    const check = txn.checks[i]!;
    const current = state.get(check.key);
    if (!holds(check, current)) return rejection('check', i, current);
  }
  const writes = new Array<TxnWriteResult>(txn.writes.length);
  let writtenBytes: number | undefined;
  for (let i = 0; i < writes.length; i++) {
    // The check has shown whether the key exists, which saves a lookup.
    if (isCheckedDelete(txn, i)) {
      writes[i] = { version: state.version, deleted: txn.checks[i]!.kind !== 'absent', value: 0n, expiresAtMs: 0 };
      continue;
    }
    const write = effectiveWrite(txn.writes[i]!, state.timeMs);
    const current = write.kind === 'put' && !write.keepTtl ? undefined : state.get(write.key);
    const result = evaluateWrite(write, current, state);
    if (result === 'bounds' && current !== undefined) {
      return { ok: false, reason: result, index: i, current: versionOf(current), expiresAtMs: current.expiresAtMs };
    }
    if (typeof result === 'string') return rejection(result, i, current);
    writes[i] = result;
    if (write.kind !== 'touch') continue;
    writtenBytes = (writtenBytes ?? txnBytes(txn)) + current!.value.length;
    if (writtenBytes > LIMITS.requestBytesMax) return rejection('touches_too_large', i, current);
    state.onTouch?.(write, current!.value);
  }
  const reads = new Array<TxnRead | undefined>(txn.reads.length);
  let leftBytes = writes.length === 0 ? LIMITS.txnReadBytesMax : LIMITS.txnStoredReadBytesMax;
  for (let i = 0; i < reads.length; i++) {
    const current = state.get(txn.reads[i]!);
    leftBytes -= current?.value.length ?? 0;
    if (leftBytes < 0) return rejection('reads_too_large', i, current);
    reads[i] = current && { value: current.value, version: versionOf(current), expiresAtMs: current.expiresAtMs };
  }
  return { ok: true, reads, writes };
};
