import { READ_DEFERRED } from 'nori-sstable';
import type { Version } from '../../manifest/version.js';
import type { Memtable } from '../../memtable/memtable.js';
import { MemtableIterator } from '../../memtable/memtable-iterator.js';
import type { SortedRun } from '../../table/sorted-run.js';
import { DirectoryChooser, type KeyDirectories, SEEKS_PER_DIRECTORY } from './directory-chooser.js';
import type { DirectorySource } from './directory-source.js';
import { type EntrySource, type MergeSettings, MergeSource } from './merge-source.js';
import type { PrefixRange } from './prefix-range.js';

/** The most seeks that wait for the disk at once, so that one cursor does not fill the read queue. */
const DEFERRED_MAX = 256;
/** The cost of a seek in a scan index, relative to one that reads a data block. */
const SCAN_INDEX_SEEK_COST = 1 / 16;

/** The state that a merged cursor has captured. */
export interface MergeInputs extends MergeSettings {
  readonly ranges: readonly PrefixRange[];
  readonly memtables: readonly Memtable[];
  readonly version: Version;
  readonly directories: KeyDirectories;
  /** The table seeks that the cursor would have saved if L0 were one run. */
  readonly l0Seeks: { count: number };
}

/** Returns false if the move was deferred by a disk read. */
export const tryMove = (source: EntrySource): boolean => {
  try {
    source.move();
    return true;
  } catch (error) {
    if (error !== READ_DEFERRED) throw error;
    return false;
  }
};

/**
 * Creates and positions a source for each prefix in each memtable and run, one per step. A deferred seek does not stop
 * the others, so their reads overlap. An L0 run with a key directory needs only one source.
 */
export class SourceOpener {
  /** The positioned sources that have an entry. */
  readonly sources: EntrySource[] = [];
  readonly #inputs: MergeInputs;
  readonly #start: Uint8Array | undefined;
  readonly #total: number;
  #created = 0;
  #deferred: MergeSource[] = [];
  #toRepeat: MergeSource[] = [];
  /** Whether each range has sought in L0. */
  readonly #hasL0Seek: boolean[];
  #chooser: DirectoryChooser | undefined;

  /** @param start replaces the bound at which the sources start */
  constructor(inputs: MergeInputs, start: Uint8Array | undefined) {
    const { ranges, memtables, version } = inputs;
    this.#inputs = inputs;
    this.#start = start;
    this.#total = ranges.length * (memtables.length + version.l0Runs.length + version.runs.length);
    this.#hasL0Seek = new Array<boolean>(ranges.length).fill(false);
  }

  /** Keeps a cursor's `sources`, but replaces one that has given up with a source for each prefix. */
  static replacing(inputs: MergeInputs, old: DirectorySource, sources: readonly EntrySource[]): SourceOpener {
    const opener = new SourceOpener(inputs, undefined);
    opener.#created = opener.#total;
    for (const source of sources) if (source.valid) opener.sources.push(source);
    for (const range of inputs.ranges) {
      opener.#toRepeat.push(new MergeSource(inputs, range, old.continuationIn(range), old.view.run, undefined));
    }
    return opener;
  }

  get canStep(): boolean {
    return (this.#toRepeat.length > 0 || this.#created < this.#total) && this.#deferred.length < DEFERRED_MAX;
  }

  step(): void {
    const repeated = this.#toRepeat.pop();
    if (repeated === undefined) this.#openNext();
    else this.#position(repeated);
  }

  /** Schedules the deferred seeks for the next steps, which must wait for their reads. False if there are none. */
  repeatDeferred(): boolean {
    this.#toRepeat.push(...this.#deferred);
    this.#deferred = [];
    return this.#toRepeat.length > 0;
  }

  // All prefixes of one run follow each other, while its tables and their indexes are in the CPU cache.
  #openNext(): void {
    const inputs = this.#inputs;
    const { ranges, memtables } = inputs;
    const { l0Runs, runs } = inputs.version;
    const range = ranges[this.#created % ranges.length]!;
    const n = Math.floor(this.#created++ / ranges.length);
    const start = this.#start ?? (inputs.direction > 0 ? range.lower : range.upper);
    if (n < memtables.length) {
      this.#position(new MergeSource(inputs, range, start, undefined, new MemtableIterator(memtables[n]!.entries)));
      return;
    }
    const run = n - memtables.length;
    const isL0 = run < l0Runs.length;
    // This seek does not count towards a compaction, whose output would again need a seek for each prefix.
    if (isL0 && range.index === 0 && this.#openDirectory(l0Runs[run]!)) {
      this.#created += ranges.length - 1;
      return;
    }
    const source = new MergeSource(inputs, range, start, isL0 ? l0Runs[run] : runs[run - l0Runs.length], undefined);
    this.#position(source);
    if (!isL0 || source.table === undefined) return;
    if (this.#hasL0Seek[range.index]) inputs.l0Seeks.count += source.keyFile === undefined ? 1 : SCAN_INDEX_SEEK_COST;
    this.#hasL0Seek[range.index] = true;
  }

  /** False if the run needs a source for each prefix. */
  #openDirectory(run: SortedRun): boolean {
    const { ranges, directories } = this.#inputs;
    if (ranges.length < SEEKS_PER_DIRECTORY) return false;
    this.#chooser ??= new DirectoryChooser(this.#inputs, ranges, directories);
    const source = this.#chooser.sourceFor(run);
    if (source === undefined) return false;
    source.move();
    if (source.valid) this.sources.push(source);
    return !source.hasGivenUp;
  }

  #position(source: MergeSource): void {
    if (!tryMove(source)) this.#deferred.push(source);
    else if (source.valid) this.sources.push(source);
  }
}
