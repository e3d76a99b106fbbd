// Decides which keys a log entry reports as expired (docs/rules.md, 16). Replicas must decide alike, so a change to
// these rules needs a new entry format.
import type { GroupId } from '../../domain/cluster/groups.js';
import { keyText } from '../../domain/codec/byte-text.js';
import type { Command } from '../../domain/kv/command.js';
import { asNodeError, type NodeError } from '../../domain/node-error.js';
import type { TxnTable } from '../../domain/txn/txn-table.js';
import type { ExpiredKey } from '../../domain/watch/effect-record.js';
import { keyBytes } from '../../domain/watch/key-ranges.js';
import { type ApplyStorage, SHOW_EXPIRED } from '../../ports/storage.js';

/** Saves the lookups of keys that are certainly not pending. */
export interface PendingFilter {
  /** @param timeMs the group's time at the entry */
  mayBePending(key: Uint8Array, timeMs: number): boolean;
  /** Whether no key at all is pending. If so, this call replaces those of `mayBePending` for so many keys. */
  rulesOut?(keys: number, timeMs: number): boolean;
}

/** Whether an entry needs no {@link EntryExpiries}: it has only puts and deletes, and no key is pending. */
export const needsNoExpiries = (commands: readonly Command[], timeMs: number, filter?: PendingFilter): boolean => {
  let keys = 0;
  for (let i = 0; i < commands.length; i++) {
    const { length } = commands[i]!.operations;
    if (length === 0) return false;
    keys += length;
  }
  return filter?.rulesOut?.(keys, timeMs) === true;
};

/** Calls `visit` for the keys of a request that may be pending. Without a filter, those are all that it names. */
export const forEachCandidate = (
  { operations, txn, sweep }: Command,
  timeMs: number,
  filter: PendingFilter | undefined,
  visit: (key: Uint8Array) => void,
): void => {
  for (const { key } of operations) if (filter?.mayBePending(key, timeMs) !== false) visit(key);
  if (sweep !== undefined) for (const key of sweep.keys) visit(key);
  if (txn === undefined) return;
  for (const { key } of txn.checks) if (filter?.mayBePending(key, timeMs) !== false) visit(key);
  for (const key of txn.reads) if (filter?.mayBePending(key, timeMs) !== false) visit(key);
  for (const { key } of txn.writes) if (filter?.mayBePending(key, timeMs) !== false) visit(key);
};

/** The pending keys that one entry names, and the horizon after it. A locked key stays until its resolve. */
export class EntryExpiries {
  horizonMs: number;
  readonly #group: GroupId;
  readonly #horizonBeforeMs: number;
  readonly #timeMs: number;
  readonly #storage: ApplyStorage;
  readonly #txns: TxnTable;
  #expired: Map<string, ExpiredKey> | undefined;
  #error: NodeError | undefined;

  constructor(group: GroupId, horizonMs: number, timeMs: number, storage: ApplyStorage, txns: TxnTable) {
    this.horizonMs = horizonMs;
    this.#group = group;
    this.#horizonBeforeMs = horizonMs;
    this.#timeMs = timeMs;
    this.#storage = storage;
    this.#txns = txns;
  }

  /** Looks up the keys of a request. Returns the error if one is unreadable; a sweep then leaves the horizon. */
  examine(command: Command, filter: PendingFilter | undefined): NodeError | undefined {
    forEachCandidate(command, this.#timeMs, filter, this.#lookUpUnlocked);
    const error = this.#error;
    this.#error = undefined;
    if (command.sweep !== undefined && error === undefined) {
      this.horizonMs = Math.max(this.horizonMs, Math.min(command.sweep.horizonMs, this.#timeMs));
    }
    return error;
  }

  /** Looks up the keys that the entry unlocks, given as `keyText`. Returns the error if one is unreadable. */
  examineUnlocked(keys: Iterable<string>): NodeError | undefined {
    for (const key of keys) this.#lookUp(keyBytes(key));
    return this.#error;
  }

  readonly #lookUpUnlocked = (key: Uint8Array): void => {
    if (!this.#txns.isLocked(key)) this.#lookUp(key);
  };

  readonly #lookUp = (key: Uint8Array): void => {
    try {
      const stored = this.#storage.get(this.#group, key, SHOW_EXPIRED);
      if (stored === undefined) return;
      const { term, index, expiresAtMs } = stored;
      if (expiresAtMs <= this.#horizonBeforeMs || expiresAtMs > this.#timeMs) return;
      this.#expired ??= new Map();
      this.#expired.set(keyText(key), { key, version: { term, index }, expiresAtMs });
    } catch (error) {
      this.#error = asNodeError(error);
    }
  };

  /** Stages the removal of the keys and returns them, if there are any. Call it before the writes are staged. */
  stage(): readonly ExpiredKey[] | undefined {
    if (this.#expired === undefined) return undefined;
    const expired = [...this.#expired.values()];
    // A key at or below the horizon needs no tombstone: it is no longer pending, and compaction drops it.
    for (const { key, expiresAtMs } of expired) {
      if (expiresAtMs > this.horizonMs) this.#storage.stageDelete(this.#group, key);
    }
    return expired;
  }
}
