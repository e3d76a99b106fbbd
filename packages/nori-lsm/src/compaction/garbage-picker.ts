// Picks compactions that reclaim space, when no level exceeds its target.
//
// A table that range tombstones cover is dropped or rewritten in place (range-garbage.ts). Other tables are rated by
// payoff: the entries dropped per entry rewritten. Tables with an expiry sample are also rated by bytes.
// - A bottommost table is rewritten in place, or dropped if all of it has expired.
// - Any other table is merged into the first deeper level that it overlaps, where its tombstones meet their entries.
//
// Picking terminates. Garbage that a snapshot may see waits until the snapshot closes. After a compaction that
// reclaimed less than estimated, its outputs need a higher payoff (`ReclaimBackoff`). Entries that have not expired yet
// are checked again on a timer (`nextExpiryCheckMs`).

import { LAST_LEVEL, LEVELS } from '../base/limits.js';
import type { FragmentedRangeTombstones } from '../base/range-tombstones.js';
import type { ExpiryHorizon } from '../base/task.js';
import type { Version } from '../manifest/version.js';
import type { Table } from '../table/table.js';
import {
  type Compaction,
  isBottommost,
  keyRange,
  nextLevelWith,
  pickDrop,
  pickInto,
  pickRewrite,
} from './compaction.js';
import { l0Piece } from './l0-picker.js';
import type { TreeShape } from './level-targets.js';
import { rangeGarbage } from './range-garbage.js';

/** The minimum payoff that justifies a compaction. */
export const PAYOFF_MIN = 0.25;
const PAYOFF_MAX = 0.95;
/** A table not worth merging down is rewritten in place if this fraction has expired and its entries are this large. */
const IN_PLACE_SHARE_MIN = 0.5;
const IN_PLACE_ENTRY_BYTES_MIN = 128;

/** Raises the required payoff of a table after an unproductive compaction. */
export interface ReclaimBackoff {
  /** The backoff applies until the oldest snapshot is newer than this. */
  readonly oldestSnapshot: number;
  readonly payoffMin: number;
}

/** Inputs of the picker. */
export interface GarbageView {
  readonly version: Version;
  readonly shape: TreeShape;
  /** Sequence number of the oldest open snapshot; infinite if there is none. */
  readonly oldestSnapshot: number;
  readonly horizon: ExpiryHorizon;
  /** See `TaskSettings`. */
  readonly hasMappedKeys: boolean;
  readonly ranges: FragmentedRangeTombstones;
  /** Sequence numbers of the open snapshots, ascending. */
  readonly snapshots: readonly number[];
  /** A range tombstone is newer than the last flush. A rewritten table would not count as clean of it. */
  readonly hasEarlyRanges: boolean;
  readonly isBlocked: (table: Table) => boolean;
  readonly backoffOf: (table: Table) => ReclaimBackoff | undefined;
}

export interface GarbageFound {
  readonly pick?: Compaction;
  /** A compaction would be worthwhile if a snapshot were closed. */
  readonly isHeldBySnapshot: boolean;
}

/** Picks the first compaction with enough payoff, searching from the last level up. */
export const pickGarbage = (view: GarbageView, base: number): GarbageFound => {
  let isHeldBySnapshot = false;
  /** L0 tables whose piece has been rated. */
  const rated = new Set<Table>();
  for (let level = LAST_LEVEL; level >= 0; level--) {
    for (const table of view.version.tablesIn(level)) {
      const range = rangeGarbage(view.ranges, view.snapshots, table);
      if (range === 'held') isHeldBySnapshot = true;
      else if ((range === 'all' || (range === 'much' && !view.hasEarlyRanges)) && !view.isBlocked(table)) {
        const pick =
          range === 'all' ? pickDrop('ranges', level, whollyHidden(view, level)) : pickRewrite('ranges', level, table);
        return { pick, isHeldBySnapshot };
      }
      const { tombstones, shadowed, expiring } = table.meta;
      if (tombstones + shadowed + expiring === 0 || view.isBlocked(table)) continue;
      if (isWhollyExpired(view, level, table)) {
        // A snapshot also keeps the deletes after it, by which its owner detects changes.
        if (tombstones > 0 && isHeld(view, [table])) isHeldBySnapshot = true;
        else return { pick: pickDrop('expired', level, [table]), isHeldBySnapshot };
      }
      // L0 tables overlap each other, so they are rated in pieces.
      const upper = level > 0 ? [table] : rated.has(table) ? [] : l0Piece(view, table, base);
      if (level === 0) for (const each of upper) rated.add(each);
      if (upper.length === 0 || !isWorthwhile(view, level, upper, base)) {
        if (!hasManyExpiredValues(view, table)) continue;
        if (!isHeld(view, [table])) return { pick: pickRewrite('expired', level, table), isHeldBySnapshot };
        isHeldBySnapshot = true;
        continue;
      }
      if (isHeld(view, upper)) isHeldBySnapshot = true;
      else {
        const pick = pickDown(view, level, upper, base);
        if (!pick.lower.some(view.isBlocked)) return { pick, isHeldBySnapshot };
      }
    }
  }
  return { isHeldBySnapshot };
};

/** All tables of a level that range tombstones cover completely, so that one edit drops them together. */
const whollyHidden = ({ version, ranges, snapshots, isBlocked }: GarbageView, level: number): readonly Table[] =>
  version.tablesIn(level).filter((table) => !isBlocked(table) && rangeGarbage(ranges, snapshots, table) === 'all');

/**
 * The next wall-clock time at which enough of some table will have expired; undefined if there is none. If that time
 * has passed for a table without a compaction, its next check is when all its entries have expired.
 */
export const nextExpiryCheckMs = (version: Version, nowMs: number): number | undefined => {
  let next = Number.POSITIVE_INFINITY;
  for (let level = 0; level < LEVELS; level++) {
    for (const table of version.tablesIn(level)) {
      const { entries, expiring, earliestExpiryMs } = table.meta;
      if (expiring === 0) continue;
      const share = (PAYOFF_MIN * entries) / expiring;
      const latest = table.latestExpiryMs;
      if (share <= 1) {
        const due = earliestExpiryMs + share * (latest - earliestExpiryMs);
        if (due > nowMs) next = Math.min(next, due);
      }
      if (latest > nowMs) next = Math.min(next, latest);
    }
  }
  return Number.isFinite(next) ? Math.ceil(next) : undefined;
};

const pickDown = ({ version }: GarbageView, level: number, upper: readonly Table[], base: number): Compaction => {
  const reason = upper.some(({ meta }) => meta.tombstones + meta.shadowed > 0) ? 'tombstones' : 'expired';
  if (level === 0) return { ...pickInto(version, reason, 0, upper, base), kind: 'merge' };
  if (isBottommost(version, level, upper[0]!)) return pickRewrite(reason, level, upper[0]!);
  return pickInto(version, reason, level, upper, nextLevelWith(version, level, upper));
};

/** True if every put in the table is past the expiry horizon and the table is bottommost. */
const isWhollyExpired = (view: GarbageView, level: number, table: Table): boolean => {
  const { entries, tombstones, expiring } = table.meta;
  if (expiring === 0 || expiring + tombstones < entries) return false;
  return table.latestExpiryMs <= horizonOf(view, table, 'strict') && isBottommost(view.version, level, table);
};

/** Rewriting the table alone turns its expired entries into tombstones, which frees their values. */
const hasManyExpiredValues = (view: GarbageView, table: Table): boolean => {
  const { fileBytes, entries } = table.meta;
  if (fileBytes < IN_PLACE_ENTRY_BYTES_MIN * entries || view.backoffOf(table) !== undefined) return false;
  return expiredBytesIn(view, table) >= IN_PLACE_SHARE_MIN * fileBytes;
};

/** 0 for a table without a sample. */
const expiredBytesIn = ({ horizon }: GarbageView, { meta, expirySample }: Table): number =>
  expirySample === undefined ? 0 : (meta.fileBytes * expirySample.expiredBy(horizon)) / expirySample.size;

/** True if a snapshot may see entries that the compaction would drop. */
const isHeld = ({ oldestSnapshot }: GarbageView, upper: readonly Table[]): boolean =>
  upper.some(({ meta }) => meta.largestSeq > oldestSnapshot);

const isWorthwhile = (view: GarbageView, level: number, upper: readonly Table[], base: number): boolean => {
  const { version } = view;
  const next = level === 0 ? base : level < LAST_LEVEL ? nextLevelWith(version, level, upper) : LAST_LEVEL;
  const [smallest, largest] = keyRange(upper);
  const lower = level === LAST_LEVEL ? [] : version.overlapping(next, smallest, largest);
  let rewritten = 0;
  let dropped = 0;
  let rewrittenBytes = 0;
  let droppedBytes = 0;
  let payoffMin = PAYOFF_MIN;
  for (const table of [...upper, ...lower]) {
    rewritten += table.meta.entries;
    dropped += table.meta.shadowed + expiredIn(view, table);
    rewrittenBytes += table.meta.fileBytes;
    droppedBytes += expiredBytesIn(view, table);
    const backoff = view.backoffOf(table);
    const isBackingOff = backoff !== undefined && view.oldestSnapshot <= backoff.oldestSnapshot;
    if (isBackingOff) payoffMin = Math.max(payoffMin, backoff.payoffMin);
  }
  // A tombstone drops the entry that it covers, here or further down, and is itself dropped at the bottom.
  let tombstones = 0;
  for (const { meta } of upper) tombstones += meta.tombstones;
  dropped += Math.min(
    tombstones,
    entriesBelow(version, next, smallest, largest, { isExclusive: level === LAST_LEVEL }),
  );
  if (entriesBelow(version, next, smallest, largest, { isExclusive: true }) === 0) dropped += tombstones;
  return (dropped > 0 && dropped >= payoffMin * rewritten) || droppedBytes >= payoffMin * rewrittenBytes;
};

/** Counts the entries of overlapping tables in level `first` (unless `isExclusive`) and deeper. */
const entriesBelow = (
  version: Version,
  first: number,
  smallest: Uint8Array,
  largest: Uint8Array,
  { isExclusive }: { readonly isExclusive: boolean },
): number => {
  let entries = 0;
  for (let level = isExclusive ? first + 1 : first; level < LEVELS; level++) {
    for (const { meta } of version.overlapping(level, smallest, largest)) entries += meta.entries;
  }
  return entries;
};

/** Estimates the expired entries of a table. Without a sample, assumes that expiry times are spread evenly. */
const expiredIn = (view: GarbageView, table: Table): number => {
  const { expiring, earliestExpiryMs } = table.meta;
  if (expiring === 0) return 0;
  const { expirySample } = table;
  if (expirySample !== undefined && expirySample.expiriesMs.length > 0) {
    return (expiring * expirySample.expiredBy(view.horizon)) / expirySample.expiriesMs.length;
  }
  const nowMs = horizonOf(view, table, 'likely');
  const latest = table.latestExpiryMs;
  if (nowMs < earliestExpiryMs) return 0;
  return nowMs >= latest ? expiring : (expiring * (nowMs - earliestExpiryMs + 1)) / (latest - earliestExpiryMs + 1);
};

/**
 * The expiry horizon of a whole table: with per-prefix horizons, the minimum over its key range. `likely` ignores
 * prefixes without a horizon, which usually have no keys.
 */
const horizonOf = (
  { horizon, hasMappedKeys }: GarbageView,
  { smallestKey, largestKey }: Table,
  mode: 'strict' | 'likely',
): number => {
  if (typeof horizon === 'number') return horizon;
  // The stored position of an escaped or keyspace key does not reveal its prefix.
  if (hasMappedKeys && largestKey[0] === 0xff) return 0;
  if (smallestKey.length < 2 || largestKey.length < 2) return 0;
  const last = (largestKey[0]! << 8) | largestKey[1]!;
  if (last >= horizon.length) return 0;
  let least = Number.POSITIVE_INFINITY;
  for (let prefix = (smallestKey[0]! << 8) | smallestKey[1]!; prefix <= last; prefix++) {
    const nowMs = horizon[prefix]!;
    if (nowMs > 0 || mode === 'strict') least = Math.min(least, nowMs);
  }
  return Number.isFinite(least) ? least : 0;
};

/** Returns the backoff for a compaction's outputs, if it reclaimed less than estimated. */
export const backoffAfter = (
  entriesBefore: number,
  entriesAfter: number,
  oldestSnapshot: number,
  before: number,
): ReclaimBackoff | undefined => {
  if (entriesBefore - entriesAfter >= (PAYOFF_MIN / 2) * entriesBefore) return undefined;
  return { oldestSnapshot, payoffMin: before >= 0.5 ? Number.POSITIVE_INFINITY : Math.min(PAYOFF_MAX, before * 2) };
};
