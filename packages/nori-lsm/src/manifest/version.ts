import { mustAscend, mustHold } from 'nori-observe/invariants';
import { compareKeys } from '../base/bytes.js';
import type { KeyRange } from '../base/key-range.js';
import { LEVELS } from '../base/limits.js';
import { SortedRun } from '../table/sorted-run.js';
import type { Table } from '../table/table.js';
import { firstEndingAtOrAfter } from '../table/table-iterator.js';

let generations = 0;

/**
 * An immutable list of tables per level. L0 tables may overlap and are ordered newest first. The tables of every other
 * level are disjoint and in key order. Successive versions share the arrays of unchanged levels.
 *
 * L0 is also a list of sorted runs, one for each flush, ingestion or intra-L0 compaction that still has tables there.
 * The manifest does not store runs: the tables of a run are those with the same `largestSeq`.
 *
 * A version starts with one reference. The last {@link Version.release} releases its tables.
 */
export class Version {
  /** Larger in each later version. */
  readonly generation = ++generations;
  readonly levels: readonly (readonly Table[])[];
  readonly #sizes: readonly LevelSize[];
  #references = 1;
  #runs: readonly SortedRun[] | undefined;
  #l0Runs: readonly SortedRun[] | undefined;

  /** @param sizes the size of each level, where already known */
  constructor(levels: readonly (readonly Table[])[], sizes: readonly (LevelSize | undefined)[] = []) {
    this.levels = levels;
    this.#sizes = levels.map((tables, level) => sizes[level] ?? sizeOf(tables));
    for (const tables of levels) for (const table of tables) table.retain();
  }

  static empty(): Version {
    return new Version(Array.from({ length: LEVELS }, () => []));
  }

  retain(): void {
    this.#references++;
  }

  release(): void {
    if (--this.#references > 0) return;
    globalThis.NORI_CHECKS && mustAscend('0 <= references', 0, this.#references);
    for (const tables of this.levels) for (const table of tables) table.release();
  }

  tablesIn(level: number): readonly Table[] {
    return this.levels[level]!;
  }

  /** The non-empty levels below L0, from the top. */
  get runs(): readonly SortedRun[] {
    this.#runs ??= this.levels.slice(1).flatMap((tables) => (tables.length > 0 ? [new SortedRun(tables)] : []));
    return this.#runs;
  }

  /** The sorted runs of L0, newest first. A read searches at most one table of each. */
  get l0Runs(): readonly SortedRun[] {
    this.#l0Runs ??= runsOf(this.levels[0]!);
    return this.#l0Runs;
  }

  /** The size of a level before compression: see {@link Table.uncompressedBytes}. */
  bytesIn(level: number): number {
    return this.#sizes[level]!.fileBytes + this.#sizes[level]!.savedBytes;
  }

  fileBytesIn(level: number): number {
    return this.#sizes[level]!.fileBytes;
  }

  /** Bytes of all table files. */
  get bytes(): number {
    return this.#sizes.reduce((sum, { fileBytes }) => sum + fileBytes, 0);
  }

  /** What compression saves in all tables. */
  get savedBytes(): number {
    return this.#sizes.reduce((sum, { savedBytes }) => sum + savedBytes, 0);
  }

  /** Level of the deepest table; 0 if there is none below L0. */
  get deepestLevel(): number {
    let level = LEVELS - 1;
    while (level > 0 && this.levels[level]!.length === 0) level--;
    return level;
  }

  /** The tables of a level that overlap an inclusive key range. */
  overlapping(level: number, smallest: Uint8Array, largest: Uint8Array): readonly Table[] {
    const tables = this.levels[level]!;
    if (tables.length === 0) return tables;
    if (level === 0) {
      return tables.filter(
        (table) => compareKeys(table.largestKey, smallest) >= 0 && compareKeys(table.smallestKey, largest) <= 0,
      );
    }
    return overlappingIn(tables, smallest, largest);
  }

  /** The tables of a level that overlap [`start`, `end`). An empty `end` means no upper bound. */
  overlappingRange(level: number, start: Uint8Array, end: Uint8Array): readonly Table[] {
    const tables = this.levels[level]!;
    const isBefore = ({ smallestKey }: Table): boolean => end.length === 0 || compareKeys(smallestKey, end) < 0;
    if (level === 0) return tables.filter((table) => compareKeys(table.largestKey, start) >= 0 && isBefore(table));
    const first = firstEndingAtOrAfter(tables, start);
    let last = first;
    while (last < tables.length && isBefore(tables[last]!)) last++;
    return tables.slice(first, last);
  }

  /**
   * A key at which to split a range so that its first part has about `bytes` in one level. This limits the tables that
   * a partial export opens. Undefined if the range is smaller.
   */
  endOfPart({ lower, upper }: KeyRange, bytes: number): Uint8Array | undefined {
    for (let level = LEVELS - 1; level > 0; level--) {
      let sum = 0;
      for (const table of this.overlappingRange(level, lower, upper ?? new Uint8Array(0))) {
        if (sum >= bytes) return table.smallestKey;
        sum += table.uncompressedBytes;
      }
    }
    return undefined;
  }

  /** Returns the next version, with tables removed and added. */
  edited(removed: ReadonlySet<number>, added: readonly { readonly level: number; readonly table: Table }[]): Version {
    const sizes: (LevelSize | undefined)[] = [...this.#sizes];
    const levels = this.levels.map((tables, level) => {
      const isChanged =
        added.some((each) => each.level === level) ||
        (removed.size > 0 && tables.some((table) => removed.has(table.meta.number)));
      if (!isChanged) return tables;
      sizes[level] = undefined;
      const kept = tables.filter((table) => !removed.has(table.meta.number));
      for (const each of added) if (each.level === level) kept.push(each.table);
      sortLevel(level, kept);
      globalThis.NORI_CHECKS && mustBeDisjoint(level, kept);
      return kept;
    });
    return new Version(levels, sizes);
  }
}

/** The tables that overlap an inclusive key range. The list must be disjoint and ordered. */
export const overlappingIn = (
  tables: readonly Table[],
  smallest: Uint8Array,
  largest: Uint8Array,
): readonly Table[] => {
  const first = firstEndingAtOrAfter(tables, smallest);
  let end = first;
  while (end < tables.length && compareKeys(tables[end]!.smallestKey, largest) <= 0) end++;
  return tables.slice(first, end);
};

/** Groups the tables of L0, given newest first, by `largestSeq`. */
const runsOf = (tables: readonly Table[]): SortedRun[] => {
  const runs: SortedRun[] = [];
  for (let first = 0, end = 0; first < tables.length; first = end) {
    while (end < tables.length && tables[end]!.meta.largestSeq === tables[first]!.meta.largestSeq) end++;
    const group = tables.slice(first, end);
    const byKey = [...group].sort((a, b) => compareKeys(a.smallestKey, b.smallestKey));
    const isRun = byKey.every((table, i) => i === 0 || compareKeys(byKey[i - 1]!.largestKey, table.smallestKey) < 0);
    // Earlier versions could merge part of an ingestion into a table that overlaps the rest.
    runs.push(...(isRun ? [new SortedRun(byKey)] : group.map((table) => new SortedRun([table]))));
  }
  return runs;
};

/** Sorts L0 newest first, and other levels by key. */
export const sortLevel = (level: number, tables: Table[]): void => {
  // The tables of a run share their largestSeq. One that was merged with older tables has a lower smallestSeq.
  if (level === 0) {
    tables.sort((a, b) => b.meta.largestSeq - a.meta.largestSeq || b.meta.smallestSeq - a.meta.smallestSeq);
  } else tables.sort((a, b) => compareKeys(a.smallestKey, b.smallestKey));
};

/** Asserts that the tables of a level below L0 are disjoint. */
const mustBeDisjoint = (level: number, tables: readonly Table[]): void => {
  for (let i = 1; level > 0 && i < tables.length; i++) {
    const before = tables[i - 1]!;
    const table = tables[i]!;
    const isDisjoint = compareKeys(before.largestKey, table.smallestKey) < 0;
    mustHold('tables of a level are disjoint', isDisjoint, level, before.meta.number, table.meta.number);
  }
};

interface LevelSize {
  readonly fileBytes: number;
  readonly savedBytes: number;
}

const sizeOf = (tables: readonly Table[]): LevelSize => {
  let fileBytes = 0;
  let savedBytes = 0;
  for (const table of tables) {
    fileBytes += table.meta.fileBytes;
    savedBytes += table.savedBytes;
  }
  return { fileBytes, savedBytes };
};
