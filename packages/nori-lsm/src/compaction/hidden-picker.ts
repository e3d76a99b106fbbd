// Picks compactions by the bytes that `GarbageSampler` has found hidden. The table with the newer versions is merged
// down, one level per compaction, until they meet the bytes that they hide. If that would rewrite too many live tables,
// a table that is mostly hidden is rewritten alone.
//
// Picking terminates: each compaction drops entries that are known to be hidden, or moves those that hide them down.
import { LAST_LEVEL } from '../base/limits.js';
import { stripeOf } from '../base/snapshot-stripes.js';
import type { Table } from '../table/table.js';
import { type Compaction, fileBytesOf, pickRewrite } from './compaction.js';
import { type GarbageFound, type GarbageView, PAYOFF_MIN } from './garbage-picker.js';
import { pickMergeDown } from './l0-picker.js';

/** A rewrite alone leaves the newer table to be merged later, so it has to free more. */
const PURGE_PAYOFF_MIN = 2 * PAYOFF_MIN;

/** Fewer hidden bytes in the whole database are not worth a flush or a compaction. */
export const hiddenBytesMin = ({ memtableBytes }: { readonly memtableBytes: number }): number => memtableBytes / 128;

/** Picks the compaction that frees the most per byte that it reads, so that a nearly full disk gains space first. */
export const pickHidden = (view: GarbageView, base: number, bytesMin: number): GarbageFound => {
  const { version, snapshots, isBlocked } = view;
  /** By table number: the bytes that the table hides in other tables, and those that a rewrite of it alone drops. */
  const below = new Map<number, number>();
  const inside = new Map<number, number>();
  let total = 0;
  let isHeldBySnapshot = false;
  for (const tables of version.levels) {
    for (const { hidden, meta } of tables) {
      for (const { tableNumber, seq, fromSeq, bytes } of hidden) {
        total += bytes;
        const sums = tableNumber === meta.number ? inside : below;
        if (stripeOf(snapshots, seq) !== stripeOf(snapshots, fromSeq)) isHeldBySnapshot = true;
        else sums.set(tableNumber, (sums.get(tableNumber) ?? 0) + bytes);
      }
    }
  }
  if (total < bytesMin) return { isHeldBySnapshot: false };
  const sumOf = (sums: ReadonlyMap<number, number>, tables: readonly Table[]): number =>
    tables.reduce((sum, { meta }) => sum + (sums.get(meta.number) ?? 0), 0);
  let best: Compaction | undefined;
  let bestPayoff = PAYOFF_MIN;
  const consider = (pick: Compaction, freedBelow: number): void => {
    const inputs = [...pick.upper, ...pick.lower];
    const payoff = (freedBelow + sumOf(inside, inputs)) / fileBytesOf(inputs);
    if (payoff < bestPayoff || inputs.some(isBlocked)) return;
    best = pick;
    bestPayoff = payoff;
  };
  for (let level = 0; level <= LAST_LEVEL; level++) {
    for (const table of version.tablesIn(level)) {
      if (inside.has(table.meta.number)) consider(pickRewrite('hidden', level, table), 0);
      if (level === LAST_LEVEL || !below.has(table.meta.number)) continue;
      const down = pickMergeDown(version, 'hidden', level, table, base);
      consider(down, sumOf(below, down.upper));
    }
  }
  const pick = best ?? pickMostlyHidden(view);
  return pick === undefined ? { isHeldBySnapshot } : { pick, isHeldBySnapshot };
};

const pickMostlyHidden = ({ version, snapshots, isBlocked }: GarbageView): Compaction | undefined => {
  const byNumber = new Map(version.levels.flat().map((table) => [table.meta.number, table]));
  for (let level = LAST_LEVEL; level >= 0; level--) {
    for (const table of version.tablesIn(level)) {
      if (table.hidden.length === 0 || isBlocked(table)) continue;
      const newer = new Set<Table>();
      let freed = 0;
      for (const { tableNumber, seq, fromSeq, bytes } of table.hidden) {
        const hiding = byNumber.get(tableNumber);
        if (hiding === undefined || hiding.isDamaged || isBlocked(hiding)) continue;
        if (stripeOf(snapshots, seq) !== stripeOf(snapshots, fromSeq)) continue;
        freed += bytes;
        if (hiding !== table) newer.add(hiding);
      }
      let read = table.meta.fileBytes;
      for (const each of newer)
        read += each.approximateOffset(table.largestKey) - each.approximateOffset(table.smallestKey);
      if (freed >= PURGE_PAYOFF_MIN * read) return { ...pickRewrite('hidden', level, table), newer: [...newer] };
    }
  }
  return undefined;
};
