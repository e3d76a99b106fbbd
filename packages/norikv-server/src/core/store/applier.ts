import type { Clock } from 'nori-io';
import type { GroupConfig } from '../../domain/cluster/group-config.js';
import type { GroupId } from '../../domain/cluster/groups.js';
import { type Command, STEP_FORMAT } from '../../domain/kv/command.js';
import { hasTouch } from '../../domain/kv/txn.js';
import { limitsOf, type MemoryLimited } from '../../domain/memory-limits.js';
import { NodeError } from '../../domain/node-error.js';
import { nameOf } from '../../domain/txn/step.js';
import type { PreparedPart, TxnTable } from '../../domain/txn/txn-table.js';
import type { CommittedEntry, EntryPosition, GroupPosition } from '../../ports/replicated-log.js';
import type { ApplyStorage, Storage } from '../../ports/storage.js';
import type { GroupTimelines } from '../changes/group-timelines.js';
import type { ReplicaChanges } from '../changes/replica-changes.js';
import type { LockedKeyQueue } from '../contention/locked-key-queue.js';
import type { Expiries } from '../expiry/expiries.js';
import type { OutcomeGuard } from '../proposals/outcome-guard.js';
import type { OvertakenWrites } from '../proposals/overtaken-writes.js';
import type { ProposalQueue } from '../proposals/proposal-queue.js';
import { type DecodedEntry, decodeEntry } from '../state-machine/decoded-entry.js';
import type { GroupClocks } from '../state-machine/group-clocks.js';
import type { ApplyResult } from '../state-machine/group-state-machine.js';
import { sleepUnref } from '../time/waiting.js';
import { ApplyPrefetcher, hasManyLookups } from './apply-prefetcher.js';
import type { ReplicaDamage } from './replica-damage.js';
import type { ReplicaTable } from './replica-table.js';
import type { Responder } from './responder.js';
import type { StoreListener } from './store-listener.js';

/** How often a full disk is checked again. */
const RETRY_AFTER_MS = 100;

const touches = ({ txn }: Command): boolean => txn !== undefined && hasTouch(txn);

/** The prepared parts that the resolves among these commands name. */
const partsNamedBy = (commands: readonly Command[], { parts }: TxnTable): PreparedPart[] => {
  const named: PreparedPart[] = [];
  for (const { step } of commands) {
    const part = step?.kind === 'resolve' ? parts.get(nameOf(step.attempt)) : undefined;
    if (part !== undefined) named.push(part);
  }
  return named;
};

export interface ApplierDependencies extends MemoryLimited {
  readonly storage: Storage;
  readonly clock: Clock;
  readonly replicas: Pick<ReplicaTable, 'getOrCreate'>;
  readonly writes: Pick<ProposalQueue, 'isStopped'>;
  readonly damage: Pick<ReplicaDamage, 'of' | 'explain'>;
  readonly clocks: Pick<GroupClocks, 'advanceTo'>;
  readonly expiries: Pick<Expiries, 'filterOf' | 'open' | 'wake'>;
  readonly outcomeGuard: Pick<OutcomeGuard, 'onDecided'>;
  readonly overtaken: Pick<OvertakenWrites, 'onEntryApplied'>;
  readonly timelines: Pick<GroupTimelines, 'onEntryApplied'>;
  readonly changes: Pick<ReplicaChanges, 'stage' | 'onEntryApplied' | 'onMoved'>;
  readonly waits: Pick<LockedKeyQueue, 'onUnlocked'>;
  readonly responder: Pick<Responder, 'onLocksMet'>;
  readonly listeners: readonly StoreListener[];
}

/**
 * Applies committed entries, on leaders and followers alike. It waits while the storage is stalled, and on a slow disk
 * lets the {@link ApplyPrefetcher} read the keys that the entries depend on. `#apply` lists all that follows an entry.
 */
export class Applier {
  readonly #deps: ApplierDependencies;
  readonly #storage: Storage;
  readonly #prefetcher: ApplyPrefetcher;

  constructor(deps: ApplierDependencies) {
    this.#deps = deps;
    this.#storage = deps.storage;
    this.#prefetcher = new ApplyPrefetcher(deps.storage, limitsOf(deps).diskReadBytes);
  }

  apply(entry: EntryPosition, data: Uint8Array): readonly ApplyResult[] {
    return this.#apply(decodeEntry(entry, data), this.#storage);
  }

  applyAll(group: GroupId, entries: readonly CommittedEntry[]): readonly unknown[] | Promise<readonly unknown[]> {
    const decoded = entries.map(({ term, index, data }) => decodeEntry({ group, term, index }, data));
    const { hasSlowReads, sizes } = this.#storage;
    // An entry is applied without yielding, so many lookups that may find large values are made ahead.
    const storage =
      hasSlowReads || (sizes.largestBytes > 0 && decoded.some(hasManyLookups))
        ? this.#prefetcher.prefetch(group, decoded, this.#deps.expiries.filterOf(group))
        : this.#storage;
    const results: unknown[] = [];
    if (!(storage instanceof Promise) && this.#applyUntilStalled(decoded, storage, results)) return results;
    return this.#applyWhenWritable(decoded, storage, results);
  }

  /**
   * Applies the entries that have no result yet, and returns whether it has reached the end. A touch rewrites a value
   * that its entry does not contain, so a few small entries can fill many memtables.
   */
  #applyUntilStalled(entries: readonly DecodedEntry[], storage: ApplyStorage, results: unknown[]): boolean {
    while (results.length < entries.length) {
      const entry = entries[results.length]!;
      results.push(this.#apply(entry, storage));
      if (entry.format > 2 && entry.commands.some(touches) && this.#mustWait) break;
      if (results.length < entries.length && this.#storage.sizes.pause !== undefined) break;
    }
    return results.length === entries.length;
  }

  async #applyWhenWritable(
    entries: readonly DecodedEntry[],
    prefetch: ApplyStorage | Promise<ApplyStorage>,
    results: unknown[],
  ): Promise<unknown[]> {
    const storage = await prefetch;
    do {
      const { pause } = this.#storage.sizes;
      if (pause !== undefined) await pause;
      // Other groups may have filled the memtables meanwhile.
      while (this.#mustWait) await this.#untilWritable();
    } while (!this.#applyUntilStalled(entries, storage, results));
    return results;
  }

  /** Applies one entry and runs what follows it, in this order. No other entry is applied in between. */
  #apply(entry: DecodedEntry, storage: ApplyStorage): readonly ApplyResult[] {
    const { replicas, clocks, expiries, overtaken, timelines, changes, waits, responder, listeners } = this.#deps;
    const { position, timeMs, format, commands } = entry;
    const { group } = position;
    const machine = replicas.getOrCreate(group);
    const beforeMs = machine.timeMs;
    const pending = expiries.filterOf(group);
    const { hasLocks } = machine.txns;
    const resolving = format >= STEP_FORMAT ? partsNamedBy(commands, machine.txns) : undefined;
    const { onDecided } = this.#deps.outcomeGuard;
    const results = machine.apply(position, timeMs, format, commands, storage, changes, pending, onDecided);

    // 1. The group's clock comes first, because later steps read it and may propose entries.
    clocks.advanceTo(group, machine.timeMs);
    // 2. If the entry has started the group's expiry events, the index must see the next entry's writes.
    if (pending === undefined) expiries.open(machine);
    // 3. Every replica notes the outcomes of reissued writes, so that no later leader repeats one.
    overtaken.onEntryApplied(machine, commands, results);
    // 4. The entry's time is anchored before a watch can learn its position.
    timelines.onEntryApplied(machine, beforeMs);
    // 5. Watches receive the changes.
    changes.onEntryApplied(machine, entry);
    // 6. Listeners, such as the consistency check, see the state of exactly this entry.
    for (const listener of listeners) listener.onEntryApplied?.(machine, commands);
    if (resolving !== undefined) {
      // 7. The requests that wait for the unlocked keys run before the next entry can lock them again.
      for (const part of resolving) waits.onUnlocked(group, part);
      // 8. Two-phase commit takes up the new parts and commit records.
      for (const listener of listeners) listener.onTxnState?.(group);
    }
    // 9. The results return to the log. On the proposing node, it passes them to the responder.
    const explained = this.#deps.damage.of(group) === undefined ? results : this.#explainDamage(group, results);
    if (hasLocks && results.includes('locked')) responder.onLocksMet(group, explained);
    return explained;
  }

  #explainDamage(group: GroupId, results: readonly ApplyResult[]): readonly ApplyResult[] {
    return results.map((each) => (each instanceof NodeError ? this.#deps.damage.explain(group, each) : each));
  }

  /** Moves the applied position past Raft's own entries. */
  advance(group: GroupId, { term, index, config }: GroupPosition & { readonly config: GroupConfig }): void {
    const machine = this.#deps.replicas.getOrCreate(group);
    const hasMoved = index > machine.index;
    machine.moveTo(term, index, config);
    this.#deps.expiries.wake(group);
    if (hasMoved) this.#deps.changes.onMoved(machine);
  }

  /** Resolves when more entries may be applied. Undefined: they may be applied now. */
  writable(): Promise<void> | undefined {
    return this.#mustWait ? this.#untilWritable() : undefined;
  }

  /**
   * A stall behind a corrupt table ends only with a repair, which needs a started node and sources that are up to date.
   * Applying therefore ignores it, and the node proposes nothing meanwhile. A stall on a full disk is ignored up to a
   * limit, because reads wait for the committed entries.
   */
  get #mustWait(): boolean {
    return this.#storage.stalled && !this.#storage.isStalledByDamage && !this.#storage.mayOverfill;
  }

  /** Keeps waiting after an error, because neither a full disk nor a corrupt table must fail the replica. */
  async #untilWritable(): Promise<void> {
    while (this.#mustWait) {
      try {
        await this.#storage.whenWritable();
      } catch (error) {
        const mayPass = this.#storage.isFull || this.#storage.integrity.damage().length > 0;
        if (this.#deps.writes.isStopped || (this.#mustWait && !mayPass)) throw error;
        await sleepUnref(this.#deps.clock, RETRY_AFTER_MS);
      }
    }
  }
}
