// The interface to the effect records of a node's replicas (docs/formats/effect-record.md).
import type { GroupId } from '../domain/cluster/groups.js';

/**
 * Stores at most one record per log entry, and a *history floor* per group: every applied entry after the floor that
 * needs a record has it. Records, floors, keys and applied states become durable together.
 *
 * The storage raises a floor when it finds records corrupt. It removes the floor and the records when it installs a
 * snapshot of the group or drops it.
 */
export interface EffectStorage {
  /** A log index. Undefined: no records are known to be complete. */
  floor(group: GroupId): number | undefined;
  /** Sets the floor of a group that has no records after it, or removes it. */
  setFloor(group: GroupId, floor: number | undefined): void;
  /** Adds a record to what the next `Storage.commit` applies. The storage takes ownership of the bytes. */
  stage(group: GroupId, index: number, record: Uint8Array): void;
  /**
   * The records of the entries from `fromIndex` to `toIndex`, both included, by index. They are complete only if the
   * floor is still below `fromIndex` afterwards.
   * @throws NodeError `CORRUPTION`
   */
  read(group: GroupId, fromIndex: number, toIndex: number): Promise<ReadonlyMap<number, Uint8Array>>;
  /** Sets the one listener that learns which groups have lost their records to corruption. */
  onDiscard(listener: (groups: readonly GroupId[]) => void): void;
  /** The groups that may have records. */
  groupsWithRecords(): Iterable<GroupId>;
  /**
   * Raises floors and deletes the records up to them. A floor that is not higher than the current one is ignored.
   * @returns false if the storage accepts no write now. Nothing was changed.
   */
  trim(floors: ReadonlyMap<GroupId, number>): boolean;
}
