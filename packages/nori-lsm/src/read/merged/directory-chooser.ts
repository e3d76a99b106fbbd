import { compareKeys } from '../../base/bytes.js';
import { type PrefixId, prefixIdOf } from '../../table/key-directory.js';
import type { SortedRun } from '../../table/sorted-run.js';
import type { Table } from '../../table/table.js';
import { DirectorySource, type DirectoryView } from './directory-source.js';
import type { MergeSettings } from './merge-source.js';
import type { PrefixRange } from './prefix-range.js';

/** A seek in a key directory costs about as much as this many in scan indexes. */
export const SEEKS_PER_DIRECTORY = 3;
/** A cursor with a smaller share of a directory's prefixes would mostly skip rows. */
const PREFIX_SHARE_MIN = 1 / 8;

/** What cursors need of the `KeyDirectoryScheduler`. */
export interface KeyDirectories {
  viewOf(run: SortedRun): DirectoryView | undefined;
  /** Records that a cursor made `seeks` seeks in the run for lack of a directory. */
  wanted(run: SortedRun, prefixLength: number, seeks: number): void;
}

/** Decides for one cursor which L0 runs it reads through their key directories. */
export class DirectoryChooser {
  readonly #settings: MergeSettings;
  readonly #directories: KeyDirectories;
  readonly #ranges = new Map<PrefixId, PrefixRange>();
  readonly #lowest: PrefixRange;
  readonly #highest: PrefixRange;
  readonly #isAscending: boolean = true;
  /** False if only some prefixes are escaped. */
  readonly #hasOneLength: boolean = true;

  constructor(settings: MergeSettings, ranges: readonly PrefixRange[], directories: KeyDirectories) {
    this.#settings = settings;
    this.#directories = directories;
    this.#lowest = this.#highest = ranges[0]!;
    for (const range of ranges) {
      this.#ranges.set(prefixIdOf(range.lower, 0, range.prefixLength), range);
      if (range.prefixLength !== this.#lowest.prefixLength) this.#hasOneLength = false;
      if (compareKeys(range.lower, this.#highest.lower) >= 0) this.#highest = range;
      else this.#isAscending = false;
      if (!this.#isAscending && compareKeys(range.lower, this.#lowest.lower) < 0) this.#lowest = range;
    }
  }

  /** Undefined if the run needs a source for each prefix. */
  sourceFor(run: SortedRun): DirectorySource | undefined {
    if (!this.#hasOneLength) return undefined;
    const { prefixLength } = this.#lowest;
    const view = this.#directories.viewOf(run);
    if (view === undefined || view.unlisted.some((table) => this.#mayRead(table))) {
      const hasScanIndexes = run.tables.every((table) => table.keyFile !== undefined || !this.#mayRead(table));
      if (hasScanIndexes) this.#directories.wanted(run, prefixLength, this.#ranges.size);
      return undefined;
    }
    const { directory } = view;
    if (directory.prefixLength !== prefixLength) return undefined;
    // The cursor returns equal keys in the order of the caller's prefixes.
    if (directory.hasTies && !this.#isAscending) return undefined;
    if (this.#ranges.size < directory.prefixIds.length * PREFIX_SHARE_MIN) return undefined;
    return new DirectorySource(this.#settings, view, this.#ranges, this.#lowest);
  }

  #mayRead({ smallestKey, largestKey }: Table): boolean {
    const { upper } = this.#highest;
    if (upper !== undefined && compareKeys(smallestKey, upper) >= 0) return false;
    return compareKeys(largestKey, this.#lowest.lower) >= 0;
  }
}
