// Applies the steps of transactions over several groups (docs/rules.md, 18). Replicas must decide alike, so a change to
// these rules needs a new entry format.
import { mustHold } from 'nori-observe/invariants';
import type { GroupId } from '../../domain/cluster/groups.js';
import { keyText } from '../../domain/codec/byte-text.js';
import { type Outcome, txnOutcome } from '../../domain/dedup/outcome.js';
import { NO_VALUE } from '../../domain/kv/read.js';
import { keysOf, type Txn } from '../../domain/kv/txn.js';
import { NodeError } from '../../domain/node-error.js';
import { mergeResults } from '../../domain/txn/parts.js';
import {
  type AttemptId,
  type DecideStep,
  nameOf,
  type PrepareStep,
  type ResolveStep,
  type TxnStep,
} from '../../domain/txn/step.js';
import {
  type CommitRecord,
  copyOfChange,
  type PreparedPart,
  partBytes,
  recordBytes,
  type TxnTable,
} from '../../domain/txn/txn-table.js';
import type { Change } from '../../domain/watch/change.js';
import type { ApplyStorage } from '../../ports/storage.js';
import type { EntryTxns } from './entry-txns.js';

/** The result of a prepare. Its term and index are those of the entry. */
export interface PrepareOutcome extends Outcome {
  /** See `PartResult`. */
  readonly bytes: number;
}

export const stageChanges = (group: GroupId, changes: readonly Change[], storage: Omit<ApplyStorage, 'get'>): void => {
  for (const { kind, key, value, version, expiresAtMs } of changes) {
    if (kind === 'delete') storage.stageDelete(group, key);
    else storage.stagePut(group, key, value, version.term, version.index, expiresAtMs);
  }
};

/** The steps of one log entry. They are all decided against the table as it was before the entry. */
export class EntrySteps {
  readonly #table: TxnTable;
  readonly #txns: EntryTxns;
  readonly #prepared: PreparedPart[] = [];
  readonly #records: CommitRecord[] = [];
  readonly #forgotten: AttemptId[] = [];
  /** Whether each commits. */
  readonly #resolved = new Map<PreparedPart, boolean>();
  /** For the resolved parts whose decisions have their changes. */
  #decisionIndexes: Map<PreparedPart, number> | undefined;
  readonly #bytesMax: number;
  #partBytes: number;
  #recordBytes: number;

  /** @param bytesMax for the table's parts, and again for its records */
  constructor(table: TxnTable, txns: EntryTxns, bytesMax: number) {
    this.#bytesMax = bytesMax;
    this.#table = table;
    this.#txns = txns;
    this.#partBytes = table.partBytes;
    this.#recordBytes = table.recordBytes;
  }

  /** A rejected part is locked too, so that its rejection still holds when the home evaluates its own part. */
  prepare({ attempt, shares }: PrepareStep, txn: Txn): PrepareOutcome | NodeError | 'full' | 'void' {
    // Shared locks do not stop a duplicate, which would replace the part that the vote has named.
    if (shares && this.#table.parts.has(nameOf(attempt))) return 'void';
    const txns = this.#txns;
    const outcome = txns.decide(txn);
    if (outcome instanceof NodeError) return outcome;
    const shared = shares ? txns.readOnlyExpiries(txn) : undefined;
    if (shared instanceof NodeError) return shared;
    const { term, index } = txns.version;
    const writes = outcome.verdict!.ok ? txns.changesOf(txn, outcome.verdict!).map(copyOfChange) : [];
    const part = { attempt, term, index, timeMs: txns.timeMs, keys: keysOf(txn), shared, writes };
    globalThis.NORI_CHECKS && mustLockItsWrites(part);
    const bytes = partBytes(part);
    if (this.#partBytes + bytes > this.#bytesMax) return 'full';
    this.#partBytes += bytes;
    this.#prepared.push(part);
    return { ...outcome, term, index, bytes: txns.bytesOf(txn) };
  }

  /** @returns the outcome of the whole transaction, and the one by which the home's part is staged */
  decide(step: DecideStep, txn: Txn): { readonly whole: Outcome; readonly own: Outcome } | NodeError | 'full' {
    const txns = this.#txns;
    globalThis.NORI_CHECKS &&
      mustHold(
        "a decision is applied only in its attempt's term",
        step.attempt.term === txns.version.term,
        step.attempt.term,
        txns.version.term,
      );
    const own = txns.decide(txn);
    if (own instanceof NodeError) return own;
    const verdict = mergeResults(step.layout, [...step.votes, { verdict: own.verdict!, bytes: txns.bytesOf(txn) }]);
    const whole = txnOutcome(verdict, txns.timeMs);
    if (!verdict.ok) return { whole, own: whole };
    globalThis.NORI_CHECKS &&
      mustHold(
        'a transaction commits only if every part has succeeded',
        own.verdict!.ok && step.votes.every((vote) => vote.verdict.ok),
        txns.version.index,
      );
    // A part without writes ends alike whether it commits or aborts, so it needs no record.
    const writers = step.votes.filter((vote) => vote.verdict.ok && vote.verdict.writes.length > 0);
    if (writers.length === 0) return { whole, own };
    const prepares = writers.map(({ group, term, index }) => ({ group, term, index }));
    const record = { attempt: step.attempt, prepares, decisionIndex: step.changes && txns.version.index };
    if (this.#recordBytes + recordBytes(record) > this.#bytesMax) return 'full';
    this.#recordBytes += recordBytes(record);
    this.#records.push(record);
    return { whole, own };
  }

  /** Takes a resolve or a forget. One that names nothing in the table has no effect, so both may be repeated. */
  release(step: Exclude<TxnStep, PrepareStep | DecideStep>): void {
    if (step.kind === 'forget') for (const attempt of step.attempts) this.#forgotten.push(attempt);
    else this.#resolve(step);
  }

  #resolve({ attempt, index, commits, decisionIndex }: ResolveStep): void {
    const part = this.#table.parts.get(nameOf(attempt));
    if (part === undefined || this.#resolved.has(part)) return;
    if (index === part.index || (index === 0 && !commits)) this.#resolved.set(part, commits);
    if (decisionIndex !== undefined && this.#resolved.has(part)) {
      this.#decisionIndexes ??= new Map();
      this.#decisionIndexes.set(part, decisionIndex);
    }
    globalThis.NORI_CHECKS &&
      commits &&
      this.#resolved.has(part) &&
      mustHold('a commit applies only the prepare that it names', index === part.index, index, part.index);
  }

  /** The keys that the entry unlocks without writing them, as `keyText`. They may have expired meanwhile. */
  *unwrittenKeys(): IterableIterator<string> {
    for (const [{ keys, writes }, commits] of this.#resolved) {
      if (commits && writes.length === keys.length) continue;
      const written = new Set(commits ? writes.map(({ key }) => keyText(key)) : []);
      for (const key of keys) {
        if (!this.#endsExclusiveLock(key)) continue;
        if (!written.has(key)) yield key;
      }
    }
  }

  /** A key whose lock is still shared has not expired. One that has expired waits for its last locker. */
  #endsExclusiveLock(key: string): boolean {
    const { locks, sharers } = this.#table;
    return locks.has(key) && [...(sharers.get(key) ?? [])].every((part) => this.#resolved.has(part));
  }

  /** Stages the writes of the parts that commit, and returns them as a watch reports them, if there are any. */
  stage(group: GroupId, storage: ApplyStorage): readonly Change[] | undefined {
    const changes: Change[] = [];
    for (const [prepared, commits] of this.#resolved) {
      if (!commits) continue;
      const { writes, index: prepareIndex, attempt } = prepared;
      for (const key of this.#txns.absentKeysOf(prepared)) storage.stageDelete(group, key);
      stageChanges(group, writes, storage);
      const decisionIndex = this.#decisionIndexes?.get(prepared);
      const part = decisionIndex && { group, prepareIndex, home: attempt.home, decisionIndex, isCopy: false };
      for (const write of writes) {
        const { kind, key, version, expiresAtMs } = write;
        const value = kind === 'touch' ? NO_VALUE : write.value;
        changes.push(part ? { kind, key, value, version, expiresAtMs, part } : { ...write, value });
      }
    }
    return changes.length === 0 ? undefined : changes;
  }

  /** Updates the table. Call it after the storage's commit, which can collect the applied state. */
  finish(): void {
    const table = this.#table;
    for (const part of this.#resolved.keys()) table.removePart(part);
    for (const part of this.#prepared) table.addPart(part);
    for (const attempt of this.#forgotten) table.forget(attempt);
    for (const record of this.#records) table.addRecord(record);
  }
}

const mustLockItsWrites = ({ keys, shared, writes, index }: PreparedPart): void => {
  const locked = new Set(keys);
  mustHold('a part locks each key once', locked.size === keys.length, index);
  const isExclusive = (key: string): boolean => locked.has(key) && shared?.has(key) !== true;
  mustHold(
    'a part locks what it writes exclusively',
    writes.every(({ key }) => isExclusive(keyText(key))),
    index,
  );
};
