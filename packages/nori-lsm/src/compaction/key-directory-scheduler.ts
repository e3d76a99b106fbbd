import type { BlockCache } from 'nori-sstable';
import type { KeyDirectoryStats } from '../base/stats.js';
import { keyDirectoryName } from '../base/table-meta.js';
import type { KeyDirectoryTask } from '../base/task.js';
import type { BackgroundContext } from '../context/background.js';
import { taskKeys } from '../fs/encryption.js';
import type { KeyDirectories } from '../read/merged/directory-chooser.js';
import type { DirectoryView } from '../read/merged/directory-source.js';
import { KeyDirectory, ROWS_MAX } from '../table/key-directory.js';
import type { SortedRun } from '../table/sorted-run.js';
import type { Table } from '../table/table.js';
import { inlineHost } from '../task/inline-executor.js';
import { runKeyDirectoryTask } from '../task/key-directory-task.js';

/** The memory of all directories, and of the key blocks that one build holds, relative to `blockCacheBytes`. */
const MEMORY_SHARE = 1 / 8;
const BUILD_MEMORY_SHARE = 1 / 2;
/** The least that a directory takes for an entry. */
const ROW_BYTES = 4.25;
/** A build takes about as long for this many entries as one seek in key blocks that are not in the CPU cache. */
const ENTRIES_PER_SEEK = 32;
/** With `keyFiles: 'auto'`, smaller runs are left to compactions, which merge them cheaply. */
const ENTRIES_MIN = 4096;
const MIN_DELAY_MS = 1_000;
const MAX_DELAY_MS = 300_000;

class RunState {
  directory: KeyDirectory | undefined;
  views = new WeakMap<SortedRun, DirectoryView>();
  mayHaveFile = false;
  isQueued = false;
  /** Seeks that found no directory. */
  seeks = 0;
  /** The run is not queued before this monotonic time. */
  notBeforeMs = Number.NEGATIVE_INFINITY;
  delayMs = 0;
}

/**
 * Provides the key directories of L0 runs. A run is known by the `largestSeq` that its tables share.
 *
 * 1. Count the seeks of merged cursors in each run that has no usable directory. Once they have cost about as much as
 *    a build, queue the run.
 * 2. Load its file. If that is absent, invalid or does not list the run's scan indexes, build it on the executor first.
 * 3. Drop the directory and its file when the run's last table has left L0.
 *
 * Invariants:
 * - Only cursors start builds, so a database without merged cursors has no directories and spends nothing on them.
 * - All file operations run one at a time, and the attempts for one run back off exponentially.
 * - No failure becomes a background error.
 */
export class KeyDirectoryScheduler implements KeyDirectories {
  readonly #background: BackgroundContext;
  readonly #cache: BlockCache;
  readonly #runs = new Map<number, RunState>();
  readonly #stats = { runs: 0, bytes: 0, built: 0, failedBuilds: 0, discarded: 0 };
  /** The end of the queue. It never rejects. */
  #tail: Promise<void> = Promise.resolve();

  constructor(background: BackgroundContext, cache: BlockCache) {
    this.#background = background;
    this.#cache = cache;
  }

  stats(): KeyDirectoryStats {
    return { ...this.#stats };
  }

  /** Records that these runs have a file on disk. */
  add(runSeqs: readonly number[]): void {
    for (const seq of runSeqs) this.#stateOf(seq).mayHaveFile = true;
  }

  viewOf(run: SortedRun): DirectoryView | undefined {
    const state = this.#runs.get(seqOf(run));
    if (state?.directory === undefined) return undefined;
    let view = state.views.get(run);
    if (view === undefined || view.listed.some((each) => each !== undefined && each.keyFile !== each.table.keyFile)) {
      view = viewOf(state.directory, run);
      state.views.set(run, view);
    }
    return view;
  }

  wanted(run: SortedRun, prefixLength: number, seeks: number): void {
    const { options, clock, isStopping } = this.#background;
    if (isStopping || options.readOnly || options.keyFiles === 'never') return;
    const state = this.#stateOf(seqOf(run));
    if (state.isQueued) return;
    state.seeks += seeks;
    const entries = entriesOf(run.tables);
    const isWorthIt = entries >= ENTRIES_MIN && state.seeks * ENTRIES_PER_SEEK >= entries;
    if ((options.keyFiles === 'auto' && !isWorthIt) || clock.monotonic() < state.notBeforeMs) return;
    state.isQueued = true;
    this.#enqueue(async () => {
      await this.#provide(seqOf(run), state, prefixLength);
      state.isQueued = false;
      state.seeks = 0;
      state.notBeforeMs = clock.monotonic() + state.delayMs;
      state.delayMs = Math.min(MAX_DELAY_MS, Math.max(MIN_DELAY_MS, 2 * state.delayMs));
    });
  }

  /** Drops the directories of runs that have left L0. */
  prune(): void {
    if (this.#background.isStopping) return;
    for (const [seq, state] of this.#runs) {
      if (this.#currentRun(seq) !== undefined) continue;
      this.#runs.delete(seq);
      if (state.mayHaveFile || state.isQueued) this.#enqueue(() => this.#drop(seq, state));
    }
  }

  /** Discards the files whose checksum is wrong. */
  async verify(): Promise<void> {
    for (const [seq, state] of [...this.#runs].filter(([, { mayHaveFile }]) => mayHaveFile)) {
      this.#enqueue(async () => {
        if (this.#background.isStopping || !state.mayHaveFile) return;
        if ((await KeyDirectory.read(this.#background.options.fs, this.#pathOf(seq))) !== undefined) return;
        this.#stats.discarded++;
        await this.#drop(seq, state);
      });
      await this.#tail;
    }
  }

  /** Resolves once the work that is queued now has ended. */
  settled(): Promise<void> {
    return this.#tail;
  }

  #enqueue(work: () => Promise<void>): void {
    this.#tail = this.#tail.then(work).catch(() => {});
  }

  async #provide(seq: number, state: RunState, prefixLength: number): Promise<void> {
    const { options, isStopping } = this.#background;
    const tables = this.#currentRun(seq)?.tables.filter(({ keyFile }) => keyFile !== undefined) ?? [];
    if (isStopping || tables.length === 0) return;
    this.#set(state, undefined);
    const roomBytes = options.blockCacheBytes * MEMORY_SHARE - this.#stats.bytes;
    const keyBytes = tables.reduce((sum, { keyFile }) => sum + keyFile!.fileBytes, 0);
    if (entriesOf(tables) > Math.min(ROWS_MAX, roomBytes / ROW_BYTES)) return;
    if (keyBytes > options.blockCacheBytes * BUILD_MEMORY_SHARE) return;
    const load = async (): Promise<boolean> => {
      const found = await KeyDirectory.read(options.fs, this.#pathOf(seq), roomBytes);
      const isCurrent = found?.prefixLength === prefixLength && tables.every((table) => found.indexOf(table) >= 0);
      if (isCurrent) this.#set(state, found);
      return isCurrent;
    };
    for (const table of tables) table.retain();
    try {
      if (state.mayHaveFile && (await load())) return;
      if (state.mayHaveFile) this.#stats.discarded++;
      state.mayHaveFile = true;
      const isBuilt = (await this.#build(seq, tables, prefixLength).catch(() => false)) && (await load());
      this.#stats[isBuilt ? 'built' : 'failedBuilds']++;
      if (!isBuilt) await this.#drop(seq, state);
    } finally {
      for (const table of tables) table.release();
    }
  }

  /** False if the disk is nearly full. */
  async #build(runSeq: number, inputs: readonly Table[], prefixLength: number): Promise<boolean> {
    const { options, cancel, clock } = this.#background;
    const { fs, dir, executor, openFiles } = options;
    if ((await fs.freeBytes(dir)) < this.#background.scanIndexHeadroom(entriesOf(inputs) * ROW_BYTES)) return false;
    const tables = inputs.map(({ meta }) => meta.number);
    const task: KeyDirectoryTask = { kind: 'directory', dir, cancel, runSeq, tables, prefixLength };
    await (executor.buildKeyDirectory?.({ ...task, ...taskKeys(fs) }) ??
      runKeyDirectoryTask(openFiles.withEviction(fs), task, inlineHost(clock)));
    return true;
  }

  /** A file that cannot be deleted is left to the next open of the database. */
  async #drop(seq: number, state: RunState): Promise<void> {
    this.#set(state, undefined);
    state.mayHaveFile = false;
    await this.#background.options.fs.unlink(this.#pathOf(seq)).catch(() => {});
  }

  #set(state: RunState, directory: KeyDirectory | undefined): void {
    const addedBytes = (directory?.sizeBytes ?? 0) - (state.directory?.sizeBytes ?? 0);
    this.#stats.runs += Number(directory !== undefined) - Number(state.directory !== undefined);
    this.#stats.bytes += addedBytes;
    state.directory = directory;
    state.views = new WeakMap();
    this.#cache.pin(addedBytes, 0);
    this.#background.metrics.keyFiles.directoryBytes.set(this.#stats.bytes);
  }

  #currentRun(seq: number): SortedRun | undefined {
    return this.#background.versions.current.l0Runs.find((run) => seqOf(run) === seq);
  }

  #stateOf(seq: number): RunState {
    if (!this.#runs.has(seq)) this.#runs.set(seq, new RunState());
    return this.#runs.get(seq)!;
  }

  #pathOf(seq: number): string {
    return `${this.#background.options.dir}/${keyDirectoryName(seq)}`;
  }
}

const seqOf = ({ tables }: SortedRun): number => tables[0]!.largestSeq;

const entriesOf = (tables: readonly Table[]): number => tables.reduce((sum, { meta }) => sum + meta.entries, 0);

const viewOf = (directory: KeyDirectory, run: SortedRun): DirectoryView => {
  const listed: DirectoryView['listed'][number][] = [];
  const unlisted: Table[] = [];
  for (const table of run.tables) {
    const index = directory.indexOf(table);
    if (index < 0) unlisted.push(table);
    else listed[index] = { table, keyFile: table.keyFile! };
  }
  return { directory, run, listed, unlisted };
};
