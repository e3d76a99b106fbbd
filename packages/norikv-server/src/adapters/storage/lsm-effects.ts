import { type DamagedRange, type Lsm, LsmError, WriteBatch } from 'nori-lsm';
import { asGroupId, GROUP_COUNT_MAX, type GroupId } from '../../domain/cluster/groups.js';
import { ByteReader } from '../../domain/codec/byte-reader.js';
import { ByteWriter } from '../../domain/codec/byte-writer.js';
import type { EffectStorage } from '../../ports/effect-storage.js';
import { GROUP_BYTES, prefixOf, readFailure } from './stored-entry.js';

/** Added to a group ID, it gives the key prefix of the group's records and the ID of the mark with its floor. */
const EFFECTS_BASE = 0x8000;
const INDEX_BYTES = 8;
const FLOOR_FORMAT = 1;
const NO_BYTES = new Uint8Array(0);

/** Sorts after all user keys and before all effect records. */
export const EFFECTS_START: Uint8Array = prefixOf(EFFECTS_BASE);

/** The keys of a group's effect records. */
export const effectRangeOf = (group: GroupId): { readonly gte: Uint8Array; readonly lt: Uint8Array } => ({
  gte: prefixOf(EFFECTS_BASE + group),
  lt: prefixOf(EFFECTS_BASE + group + 1),
});

const keyOf = (group: GroupId, index: number): Uint8Array => {
  const key = Buffer.allocUnsafe(GROUP_BYTES + INDEX_BYTES);
  key.writeUInt16BE(EFFECTS_BASE + group);
  key.writeUInt32BE(Math.floor(index / 2 ** 32), GROUP_BYTES);
  key.writeUInt32BE(index >>> 0, GROUP_BYTES + 4);
  return key;
};

const indexOf = (key: Uint8Array): number =>
  Number(new DataView(key.buffer, key.byteOffset, key.length).getBigUint64(GROUP_BYTES));

/**
 * {@link EffectStorage} on the tree of `LsmStorage` (docs/formats/effect-record.md). Records are keys above those of
 * all groups. Floors are marks, so a corrupt table cannot take a floor with it.
 *
 * A seal collects the marks before the batch that caused it. A floor that is raised right after its range delete is
 * therefore durable exactly when that delete is.
 */
export class LsmEffects implements EffectStorage {
  readonly #lsm: Lsm;
  readonly #batch: WriteBatch;
  readonly #floors = new Map<GroupId, number>();
  /** For the groups that may have records: no record has a higher index. */
  readonly #newest = new Map<GroupId, number>();
  /** The groups whose mark has changed since the last seal. */
  readonly #dirty = new Set<GroupId>();
  #onDiscard: ((groups: readonly GroupId[]) => void) | undefined;

  /** @param batch the batch in which the storage stages its writes */
  constructor(lsm: Lsm, batch: WriteBatch) {
    this.#lsm = lsm;
    this.#batch = batch;
    for (const [id, mark] of lsm.durableMarks()) {
      // A floor of an unknown format counts as none, which only shortens the history.
      if (id < EFFECTS_BASE || id >= EFFECTS_BASE + GROUP_COUNT_MAX || mark[0] !== FLOOR_FORMAT) continue;
      const group = asGroupId(id - EFFECTS_BASE);
      const from = new ByteReader(mark, 1);
      this.#floors.set(group, from.varint());
      const newest = from.varint();
      if (newest > 0) this.#newest.set(group, newest);
    }
  }

  floor(group: GroupId): number | undefined {
    return this.#floors.get(group);
  }

  setFloor(group: GroupId, floor: number | undefined): void {
    if (floor === this.#floors.get(group)) return;
    if (floor === undefined) this.#floors.delete(group);
    else this.#floors.set(group, floor);
    this.#dirty.add(group);
  }

  stage(group: GroupId, index: number, record: Uint8Array): void {
    this.#batch.put(keyOf(group, index), record);
    this.#newest.set(group, index);
    this.#dirty.add(group);
  }

  async read(group: GroupId, fromIndex: number, toIndex: number): Promise<ReadonlyMap<number, Uint8Array>> {
    const records = new Map<number, Uint8Array>();
    if (fromIndex > (this.#newest.get(group) ?? 0)) return records;
    try {
      const range = { gte: keyOf(group, fromIndex), lte: keyOf(group, toIndex) };
      for await (const [key, record] of this.#lsm.scan(range)) records.set(indexOf(key), record);
    } catch (error) {
      throw readFailure(error);
    }
    return records;
  }

  onDiscard(listener: (groups: readonly GroupId[]) => void): void {
    this.#onDiscard = listener;
  }

  groupsWithRecords(): Iterable<GroupId> {
    return this.#newest.keys();
  }

  trim(floors: ReadonlyMap<GroupId, number>): boolean {
    const raised = [...floors].filter(([group, floor]) => floor > (this.#floors.get(group) ?? floor));
    const batch = new WriteBatch();
    for (const [group, floor] of raised) batch.deleteRange(effectRangeOf(group).gte, keyOf(group, floor + 1));
    try {
      if (batch.count > 0) this.#lsm.apply(batch);
    } catch (error) {
      if (error instanceof LsmError) return false;
      throw error;
    }
    for (const [group, floor] of raised) this.#raiseFloor(group, floor);
    return true;
  }

  /**
   * Deletes the unreadable records, so that compaction can remove their table. The groups that may have had records in
   * these ranges lose all their records.
   * @throws LsmError if the tree accepts no write now. Nothing was changed.
   */
  discard(damaged: readonly DamagedRange[]): void {
    const batch = new WriteBatch();
    const groups = new Set<GroupId>();
    for (const { gte, lt } of damaged) {
      const endsAfter = (key: Uint8Array): boolean => lt === undefined || Buffer.compare(lt, key) > 0;
      if (!endsAfter(EFFECTS_START)) continue;
      batch.deleteRange(Buffer.compare(gte, EFFECTS_START) > 0 ? gte : EFFECTS_START, lt ?? NO_BYTES);
      for (const group of this.#newest.keys()) {
        const range = effectRangeOf(group);
        if (endsAfter(range.gte) && Buffer.compare(gte, range.lt) < 0) groups.add(group);
      }
    }
    for (const { gte, lt } of [...groups].map(effectRangeOf)) batch.deleteRange(gte, lt);
    if (batch.count > 0) this.#lsm.apply(batch);
    for (const group of groups) this.#raiseFloor(group, this.#newest.get(group)!);
    if (groups.size > 0) this.#onDiscard?.([...groups]);
  }

  /**
   * Call it before an ingestion replaces {@link effectRangeOf} the group. The ingestion flushes first, so no crash
   * leaves the former floor with the new state.
   */
  forget(group: GroupId): void {
    this.setFloor(group, undefined);
    this.#newest.delete(group);
  }

  /** The marks that have changed since the last call. An empty one stands for no floor. */
  collectMarks(): [id: number, mark: Uint8Array][] {
    const marks = Array.from(this.#dirty, (group): [number, Uint8Array] => [EFFECTS_BASE + group, this.#markOf(group)]);
    this.#dirty.clear();
    return marks;
  }

  #markOf(group: GroupId): Uint8Array {
    const floor = this.#floors.get(group);
    if (floor === undefined) return NO_BYTES;
    const to = new ByteWriter(32);
    to.u8(FLOOR_FORMAT);
    to.varint(floor);
    to.varint(this.#newest.get(group) ?? 0);
    return to.view();
  }

  /** The records up to `index` have been deleted. */
  #raiseFloor(group: GroupId, index: number): void {
    const floor = this.#floors.get(group);
    if (floor !== undefined) this.#floors.set(group, Math.max(floor, index));
    if (index >= (this.#newest.get(group) ?? 0)) this.#newest.delete(group);
    this.#dirty.add(group);
  }
}
