import { crc32c } from 'nori-io';
import type { History, KeyChange } from '../history/history.js';
import type { KeyState } from '../history/key-event.js';
import { areAlike, RESTORED_EXPIRY_TOLERANCE_MS } from './damage.js';
import type { TxnSets } from './txn-sets.js';

const hashOf = (key: Uint8Array, state: KeyState | undefined): number => {
  if (state === undefined) return 0;
  // A CRC is linear, so the changes of two keys that swap their values would too often add up to 0.
  const mixed = Math.imul(crc32c(state.value, 0, state.value.length, crc32c(key)), 0x9e37_79b1);
  return Math.imul(mixed ^ (mixed >>> 15), 0x9e37_79b1);
};

/** Adds modulo 2^32. */
const addTo = (sums: Map<number, number>, id: number, checksum: number): void =>
  void sums.set(id, ((sums.get(id) ?? 0) + checksum) | 0);

/**
 * Finds the sets that a plan must leave because of undos with other selections (docs/rules.md, 26).
 *
 * Setting a key back also takes back the undos that have written it since its first selected write. The log does not say
 * what those had selected, and equal values can make one seem to undo a set on one key and to redo it on another. But
 * each is a transaction too, so a set may take it back only as a whole:
 *
 *  1. Give each write of an undo the checksum `hash(key, after) - hash(key, before)`. The checksums of several writes
 *     then add up to 0 if they leave all values as they were.
 *  2. Add them up for each undo, and for what each set would take back.
 *  3. The sums differ if a set's undos have a lasting effect elsewhere. An undo and an undo of it have none.
 *
 * Here an undo is one request, or all those with one set ID.
 */
export class OtherUndos {
  readonly #history: History;
  readonly #sets: TxnSets;
  /** By the number of an undo's transaction, or by its negated set ID. */
  readonly #sums = new Map<number, number>();
  /** The undos that have also written outside the prefix. */
  readonly #partial = new Set<number>();
  /** For each write that a set takes back: a transaction of the set, the undo, and the checksum. */
  readonly #takenBack: number[] = [];
  #ofDamage: { undo: number; checksum: number; txn: number }[] = [];
  /** The current key's state before each unfinished undo, until another undo restores it. */
  readonly #beforeUnfinished = new Map<number, KeyState | undefined>();
  /** The set IDs of the unfinished undos that have not been taken back. */
  readonly #unfinished = new Set<number>();

  constructor(history: History, sets: TxnSets) {
    this.#history = history;
    this.#sets = sets;
  }

  /** Call it for each write of an undo. @param isTakenBack setting back the key's current damage takes it back */
  add({ key, before, after, origin }: KeyChange, isTakenBack: boolean): void {
    const { setId, txn, isPartial } = origin;
    for (const [id, state] of this.#beforeUnfinished)
      if (id !== setId && areAlike(after, state, RESTORED_EXPIRY_TOLERANCE_MS)) this.#beforeUnfinished.delete(id);
    if (txn === 0) return;
    if (this.#history.isUnfinished(setId)) this.#beforeUnfinished.set(setId, before);
    const undo = -setId || txn;
    const checksum = hashOf(key, after) - hashOf(key, before);
    addTo(this.#sums, undo, checksum);
    if (isPartial || this.#history.setsOutside.has(setId)) this.#partial.add(undo);
    if (isTakenBack) this.#ofDamage.push({ undo, checksum, txn });
  }

  /** The transaction of an undo that the current damage takes back, or 0. */
  get txnOfDamage(): number {
    return this.#ofDamage[0]?.txn ?? 0;
  }

  /** @param txn a member of the damage's set, or 0 */
  endDamage(txn: number): void {
    if (txn !== 0) for (const { undo, checksum } of this.#ofDamage) this.#takenBack.push(txn, undo, checksum);
    this.#ofDamage = [];
  }

  endKey(): void {
    for (const setId of this.#beforeUnfinished.keys()) this.#unfinished.add(setId);
    this.#beforeUnfinished.clear();
  }

  /**
   * Call it once all keys are known. `overlapping`: the roots of the sets that would take back a part of an undo.
   * `foreign`: the set IDs of the unfinished undos, unless one of them belongs to this selection.
   */
  end(): { overlapping: Map<number, 'left' | 'outside'>; foreign: number[] } {
    const sets = this.#sets;
    const remainders = new Map<number, number>();
    const undosByRoot = new Map<number, Set<number>>();
    for (let at = 0; at < this.#takenBack.length; at += 3) {
      const root = sets.rootOf(this.#takenBack[at]!);
      const undo = this.#takenBack[at + 1]!;
      if (undo > 0 && !sets.has(root, 'hasEffect')) continue;
      const undos = undosByRoot.get(root) ?? new Set<number>();
      addTo(remainders, root, (undos.has(undo) ? 0 : this.#sums.get(undo)!) - this.#takenBack[at + 2]!);
      undosByRoot.set(root, undos.add(undo));
    }
    const overlapping = new Map<number, 'left' | 'outside'>();
    let isOwn = false;
    for (const [root, undos] of undosByRoot) {
      const isPartial = [...undos].some((undo) => this.#partial.has(undo));
      if (isPartial || remainders.get(root) !== 0) overlapping.set(root, isPartial ? 'outside' : 'left');
      else isOwn ||= [...undos].some((undo) => this.#unfinished.has(-undo));
    }
    return { overlapping, foreign: isOwn ? [] : [...this.#unfinished] };
  }
}
