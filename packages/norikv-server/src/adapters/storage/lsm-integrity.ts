import type { Clock } from 'nori-io';
import { type DamagedRange, type Lsm, LsmError, WriteBatch } from 'nori-lsm';
import { asGroupId, GROUP_COUNT_MAX, type GroupId } from '../../domain/cluster/groups.js';
import type { KeySpan } from '../../ports/salvage.js';
import type { ScrubPace, StorageIntegrity, TableDamage } from '../../ports/storage-integrity.js';
import type { LsmEffects } from './lsm-effects.js';
import type { LsmExpiryIndex } from './lsm-expiry-index.js';
import { describeDamage, GROUP_BYTES, groupOfStored, prefixOf, rangeOf } from './stored-entry.js';

/** How soon a deletion is tried again that an ingestion has refused. */
const RETRY_AFTER_MS = 100;

/**
 * {@link StorageIntegrity} on the tree of `LsmStorage`: converts damaged key ranges to groups.
 *
 * A range can span groups that have no keys on this node, because they were never here or were dropped. No repair will
 * replace those, so this class deletes their prefixes. The tree can then remove the table once the others are repaired.
 * Unreadable effect records and index entries are no group's state, so they are deleted too and need no repair.
 */
export class LsmIntegrity implements StorageIntegrity {
  readonly #lsm: Lsm;
  readonly #clock: Clock;
  readonly #effects: LsmEffects;
  readonly #expiryIndex: LsmExpiryIndex;
  /** By group: 1 if it may have keys. A flush stores a group's keys together with its applied state. */
  readonly #mayHaveKeys = new Uint8Array(GROUP_COUNT_MAX);
  readonly #listeners: (() => void)[] = [];
  #deletion: { cancel(): void } | undefined;
  /** The last report, once the tree is closed. */
  #final: readonly TableDamage[] | undefined;

  /** @param stored the groups that have a durable applied state */
  constructor(lsm: Lsm, clock: Clock, stored: Iterable<GroupId>, effects: LsmEffects, expiryIndex: LsmExpiryIndex) {
    this.#expiryIndex = expiryIndex;
    this.#effects = effects;
    this.#lsm = lsm;
    this.#clock = clock;
    for (const group of stored) this.setMayHaveKeys(group, true);
    this.changed();
  }

  /** Call it with true before keys are added to a group, and with false after the group was dropped. */
  setMayHaveKeys(group: GroupId, mayHaveKeys: boolean): void {
    this.#mayHaveKeys[group] = mayHaveKeys ? 1 : 0;
  }

  damage(): readonly TableDamage[] {
    if (this.#final !== undefined) return this.#final;
    return this.#lsm.damage().flatMap(({ file, error, ranges }) => {
      const groups = groupsIn(ranges).filter((group) => !this.#isVacant(group));
      return groups.length === 0 ? [] : [{ file, reason: describeDamage(error), groups }];
    });
  }

  unreadable(group: GroupId): readonly KeySpan[] {
    const own = rangeOf(group);
    // A shortened bound, such as 02 after 01 ff, lies behind all keys of the group.
    const isPast = (bound: Uint8Array): boolean => groupOfStored(bound) > group;
    return this.#lsm
      .damage()
      .flatMap(({ ranges }) => ranges)
      .filter(({ gte, lt }) => !isPast(gte) && (lt === undefined || Buffer.compare(lt, own.gte) > 0))
      .map(({ gte, lt }) => ({
        start: groupOfStored(gte) < group ? new Uint8Array(0) : gte.subarray(GROUP_BYTES),
        end: lt === undefined || isPast(lt) ? undefined : lt.subarray(GROUP_BYTES),
      }));
  }

  onChange(listener: () => void): void {
    this.#listeners.push(listener);
  }

  scrub(pace: ScrubPace, signal: AbortSignal, start?: number): Promise<void> {
    return this.#lsm.scrub({ pace, signal, start });
  }

  verify(files: readonly string[]): Promise<void> {
    return this.#lsm.scrub({ files });
  }

  /** Call it when the tree's damage has changed. */
  changed(): void {
    if (this.#final !== undefined) return;
    if (this.#lsm.damage().length > 0) this.#scheduleDeletion(0);
    for (const listener of this.#listeners) listener();
  }

  /** Call it before the tree is closed. */
  close(): void {
    this.#final = this.damage();
    this.#deletion?.cancel();
  }

  #isVacant(group: GroupId): boolean {
    return this.#mayHaveKeys[group] === 0;
  }

  /** The tree reports damage from within a read, where it accepts no write. */
  #scheduleDeletion(delayMs: number): void {
    this.#deletion ??= this.#clock.setTimer(delayMs, () => this.#deleteUnneeded(), { unref: true });
  }

  /** Checks and deletes in one step, so that a replica that is created meanwhile loses nothing. */
  #deleteUnneeded(): void {
    this.#deletion = undefined;
    const batch = new WriteBatch();
    const damaged = this.#lsm.damage().flatMap(({ ranges }) => ranges);
    for (const group of groupsIn(damaged)) {
      if (this.#isVacant(group)) batch.deleteRange(prefixOf(group), prefixOf(group + 1));
    }
    try {
      if (batch.count > 0) this.#lsm.apply(batch);
      this.#expiryIndex.onDiscard(damaged);
      this.#effects.discard(damaged);
    } catch (error) {
      if (!(error instanceof LsmError)) throw error;
      this.#scheduleDeletion(RETRY_AFTER_MS);
    }
    // A group that got its first keys since the damage was found is now part of it.
    for (const listener of this.#listeners) listener();
  }
}

/** The groups whose key ranges overlap `ranges`, ascending. */
const groupsIn = (ranges: readonly DamagedRange[]): GroupId[] => {
  const groups = new Set<number>();
  for (const { gte, lt } of ranges) {
    // A bound can be shorter than a prefix, because index separators are shortened. 02 is in the range of 01 ff.
    const end = lt === undefined ? GROUP_COUNT_MAX : groupOfStored(lt) + (lt.length > GROUP_BYTES ? 1 : 0);
    const first = Math.max(0, groupOfStored(gte) - (gte.length < GROUP_BYTES ? 1 : 0));
    for (let group = first; group < Math.min(end, GROUP_COUNT_MAX); group++) groups.add(group);
  }
  return [...groups].sort((a, b) => a - b).map((group) => asGroupId(group));
};
