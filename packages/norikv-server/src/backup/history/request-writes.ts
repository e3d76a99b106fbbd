// The writes of an applied request. Unlike the changes of a watch, they tell increments from puts, show the use of
// locks, and include deletes of absent keys.
import { keyText } from '../../domain/codec/byte-text.js';
import type { Outcome } from '../../domain/dedup/outcome.js';
import type { Command } from '../../domain/kv/command.js';
import { counterText } from '../../domain/kv/counter.js';
import { NO_VALUE } from '../../domain/kv/read.js';
import { appliedKindOf, claimOf, type Txn } from '../../domain/kv/txn.js';
import type { Version } from '../../domain/kv/version.js';
import type { StoredValue } from '../../ports/stored-value.js';
import type { KeyEvent, KeyState } from './key-event.js';

export interface KeyWrite extends KeyEvent {
  readonly key: Uint8Array;
  /** False for the delete of an absent key. */
  readonly isChange: boolean;
}

/** A change as a prepared part or the SDK's watch has it. */
export interface ReportedChange {
  readonly kind: 'put' | 'delete' | 'touch' | 'expire';
  readonly key: Uint8Array;
  readonly value?: Uint8Array;
  readonly version: Version;
  readonly expiresAtMs?: number;
}

const LOCK_NAME = /(?<![a-z])(?:lock|leader|lease|mutex|election)s?(?![a-z])/i;

/** For a key whose put is older than the log. The SDKs give a lock an empty value by default. */
export const guessLock = (key: Uint8Array, { value, expiresAtMs }: StoredValue): KeyState['lock'] => {
  if (expiresAtMs === 0) return 'no';
  return value.length === 0 || LOCK_NAME.test(keyText(key)) ? 'yes' : 'maybe';
};

/** Whether a transaction is a lock's renewal (clients/locks.md). */
const isRenewal = ({ checks, writes }: Txn): boolean =>
  checks.length === 1 &&
  writes.length === 1 &&
  checks[0]!.kind === 'version' &&
  writes[0]!.kind === 'touch' &&
  writes[0]!.ttlMs > 0 &&
  keyText(checks[0]!.key) === keyText(writes[0]!.key);

/** Empty for a rejection. @param outcome what the command's own entry has decided */
export const writesOfRequest = ({ operations, txn, step }: Command, outcome: Outcome): KeyWrite[] => {
  const { status, verdict, term, index, timeMs, existed } = outcome;
  if (status === 'done') {
    return operations.map(({ kind, key, value, ttlMs, ifAbsent, ifVersion }, at) => {
      const expiresAtMs = ttlMs > 0 ? timeMs + ttlMs : 0;
      const isClaim = ifAbsent && ttlMs > 0 && LOCK_NAME.test(keyText(key));
      const lock = isClaim ? 'yes' : kind === 'delete' && ifVersion !== undefined ? 'maybe' : 'no';
      return { kind, key, value, term, index, expiresAtMs, lock, isChange: existed[at] !== false };
    });
  }
  if (txn === undefined || !verdict?.ok) return [];
  // The verdict of a decision covers all parts, of which the home's is the last.
  const results =
    step?.kind === 'decide'
      ? verdict.writes.filter((_, at) => step.layout.writes[at] === step.votes.length)
      : verdict.writes;
  const lock = step === undefined && (claimOf(txn) !== undefined || isRenewal(txn)) ? 'yes' : 'no';
  return txn.writes.map((write, at) => {
    const { key } = write;
    const kind = appliedKindOf(write, results[at]!);
    const { version, deleted, value: counter, expiresAtMs } = results[at]!;
    const value =
      kind === 'put' && write.kind === 'put' ? write.value : kind === 'increment' ? counterText(counter) : NO_VALUE;
    const isChange = kind !== 'delete' || deleted;
    return { kind, key, value, term: version.term, index: version.index, expiresAtMs, lock, isChange };
  });
};

export const writeOfChange = ({ kind, key, value = NO_VALUE, version, expiresAtMs = 0 }: ReportedChange): KeyWrite => ({
  kind: kind === 'expire' ? 'delete' : kind,
  key,
  value,
  term: version.term,
  index: version.index,
  expiresAtMs,
  lock: 'no',
  isChange: true,
});
