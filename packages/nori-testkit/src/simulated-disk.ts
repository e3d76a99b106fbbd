import { checkOptions } from './check-options.js';

export const SECTOR_BYTES = 512;

export type DiskOperation = 'write' | 'sync' | 'sync-directory';

/** Result of `complete`. `stale`: it predates a crash, so ignore it. `stalled`: it was rescheduled. */
export type DiskResult = 'ok' | 'error' | 'stale' | 'stalled';

/** A pending completion. Pass it to {@link SimulatedDisk.complete} when it is due. */
export interface DiskCompletion {
  readonly operation: DiskOperation;
  /** The caller's tag. */
  readonly tag: number;
  readonly generation: number;
  /** Operations complete in this order. */
  readonly order: number;
  readonly file: DiskFile | undefined;
  /** Sectors as they were when a sync was called. */
  readonly captured: readonly CapturedSector[];
  readonly length: number;
  /** Number of directory changes, since the start, that a directory sync covers. */
  readonly changes: number;
  readonly fails: boolean;
}

interface CapturedSector {
  readonly sector: number;
  readonly version: number;
  readonly bytes: Uint8Array;
}

/** One file. Opaque outside. */
interface DiskFile {
  cache: Uint8Array;
  length: number;
  durable: Uint8Array;
  durableLength: number;
  /** Unsynced sectors, with the version of their last write. */
  readonly dirty: Map<number, number>;
  /** Sectors of failed syncs. They are marked clean but may not be on disk. */
  readonly abandoned: Set<number>;
}

type DirectoryChange =
  | { readonly type: 'create'; readonly name: string; readonly file: DiskFile }
  | { readonly type: 'rename'; readonly name: string; readonly to: string }
  | { readonly type: 'remove'; readonly name: string };

/** A stalled operation is retried at this interval, because the stall can end early. */
const STALL_RETRY_MS = 500;

const NOTHING_CAPTURED: readonly CapturedSector[] = [];

/** How long operations take, uniform in [min, max]. */
export interface DiskLatency {
  readonly writeMinMs: number;
  readonly writeMaxMs: number;
  readonly syncMinMs: number;
  readonly syncMaxMs: number;
}

/** An ordinary SSD. */
export const SSD_LATENCY: DiskLatency = { writeMinMs: 0.02, writeMaxMs: 0.1, syncMinMs: 0.1, syncMaxMs: 1 };

/** Cumulative counters. */
export interface DiskStats {
  writes: number;
  syncs: number;
  errors: number;
  crashes: number;
  sectorsLost: number;
  sectorsTorn: number;
}

/** Options of {@link SimulatedDisk}. */
export interface SimulatedDiskOptions {
  /** A source in [0, 1). */
  readonly random: () => number;
  /** Puts a completion on the event heap, `delayMs` from now. */
  readonly schedule: (delayMs: number, completion: DiskCompletion) => void;
  readonly latency?: DiskLatency;
}

/**
 * A disk in virtual time: one directory of files, with 512-byte sectors behind a volatile cache.
 *
 *     write ──▶ cache (visible to `read`) ──sync──▶ durable (survives a crash)
 *
 * A call changes the cache immediately and passes a {@link DiskCompletion} to `schedule`. When it is due, the owner
 * calls `complete`, which applies durability and returns the result. Operations complete in call order.
 *
 * A crash keeps, loses or tears each unsynced sector independently. As on Linux, a failed sync leaves its sectors
 * readable and marked clean, so later syncs skip them. Directory changes survive in order, and are durable only after
 * `syncDirectory`.
 */
export class SimulatedDisk {
  readonly stats: DiskStats = { writes: 0, syncs: 0, errors: 0, crashes: 0, sectorsLost: 0, sectorsTorn: 0 };
  latency: DiskLatency;
  /** Share of writes and of syncs that fail. */
  writeErrorRate = 0;
  syncErrorRate = 0;
  readonly #random: () => number;
  readonly #schedule: (delayMs: number, completion: DiskCompletion) => void;
  #files = new Map<string, DiskFile>();
  #durableFiles = new Map<string, DiskFile>();
  /** Directory changes that are not durable yet. `#changesDone` counts the earlier ones. */
  #changes: DirectoryChange[] = [];
  #changesDone = 0;
  #version = 0;
  #generation = 0;
  /** Number of operations submitted and completed. */
  #planned = 0;
  #completed = 0;
  #stalledUntilMs = 0;
  #lastDueMs = 0;
  #failing: DiskOperation | undefined;

  constructor(options: SimulatedDiskOptions) {
    checkOptions('SimulatedDisk', options, ['random', 'schedule', 'latency']);
    this.#random = options.random;
    this.#schedule = options.schedule;
    this.latency = options.latency ?? SSD_LATENCY;
  }

  /** Writes to the cache, visibly to `read`. A write that is going to fail writes only a prefix. */
  write(nowMs: number, name: string, offset: number, bytes: Uint8Array, tag: number): void {
    this.stats.writes++;
    const file = this.#files.get(name) ?? this.#create(name);
    const fails = this.#drawFailure('write', this.writeErrorRate);
    this.#writeCache(file, offset, fails ? bytes.subarray(0, Math.floor(this.#random() * bytes.length)) : bytes);
    const { writeMinMs, writeMaxMs } = this.latency;
    this.#plan(nowMs, writeMinMs, writeMaxMs, 'write', tag, fails, file, NOTHING_CAPTURED, 0);
  }

  /** Makes durable what was written to the file before this call. */
  sync(nowMs: number, name: string, tag: number): void {
    this.stats.syncs++;
    const file = this.#files.get(name);
    if (file === undefined) throw new Error(`There is no file ${name}.`);
    const captured: CapturedSector[] = [];
    for (const [sector, version] of file.dirty) {
      const start = sector * SECTOR_BYTES;
      captured.push({ sector, version, bytes: file.cache.slice(start, start + SECTOR_BYTES) });
    }
    const fails = this.#drawFailure('sync', this.syncErrorRate);
    const { syncMinMs, syncMaxMs } = this.latency;
    this.#plan(nowMs, syncMinMs, syncMaxMs, 'sync', tag, fails, file, captured, 0);
  }

  /** Renames a file, replacing any file named `to`. */
  rename(name: string, to: string): void {
    const file = this.#files.get(name);
    if (file === undefined) throw new Error(`There is no file ${name}.`);
    this.#change({ type: 'rename', name, to });
  }

  remove(name: string): void {
    this.#change({ type: 'remove', name });
  }

  /** Makes durable the creations, renames and removals made before this call. */
  syncDirectory(nowMs: number, tag: number): void {
    this.stats.syncs++;
    const fails = this.#drawFailure('sync-directory', this.syncErrorRate);
    const { syncMinMs, syncMaxMs } = this.latency;
    const changes = this.#changesDone + this.#changes.length;
    this.#plan(nowMs, syncMinMs, syncMaxMs, 'sync-directory', tag, fails, undefined, NOTHING_CAPTURED, changes);
  }

  /** The cached content, as a view that is valid until the next write. */
  read(name: string): Uint8Array | undefined {
    const file = this.#files.get(name);
    return file?.cache.subarray(0, file.length);
  }

  /** What is certain to survive a crash. A view, as with {@link SimulatedDisk.read}. */
  readDurable(name: string): Uint8Array | undefined {
    const file = this.#durableFiles.get(name);
    return file?.durable.subarray(0, file.durableLength);
  }

  /** Names of the files, ascending. */
  names(): string[] {
    return [...this.#files.keys()].sort();
  }

  /** Delays all completions until `atMs`. */
  stallUntil(atMs: number): void {
    this.#stalledUntilMs = Math.max(this.#stalledUntilMs, atMs);
  }

  /** Ends a stall. Stalled operations complete at their next retry. */
  endStall(): void {
    this.#stalledUntilMs = 0;
  }

  /** Stops injecting errors. Does not end a stall. */
  heal(): void {
    this.writeErrorRate = 0;
    this.syncErrorRate = 0;
    this.#failing = undefined;
  }

  /** Makes the next operation of this type fail. */
  failNext(operation: DiskOperation): void {
    this.#failing = operation;
  }

  /** Completes an operation that is due. */
  complete(nowMs: number, completion: DiskCompletion): DiskResult {
    if (completion.generation !== this.#generation) return 'stale';
    if (nowMs < this.#stalledUntilMs || completion.order !== this.#completed) {
      this.#schedule(Math.min(Math.max(0, this.#stalledUntilMs - nowMs), STALL_RETRY_MS), completion);
      return 'stalled';
    }
    this.#completed++;
    const { operation, file, fails } = completion;
    if (fails) this.stats.errors++;
    if (operation === 'sync') finishSync(file!, completion);
    else if (operation === 'sync-directory' && !fails) this.#finishDirectory(completion.changes - this.#changesDone);
    return fails ? 'error' : 'ok';
  }

  /** Simulates a process crash: pending completions become stale, and the cache survives. */
  abandon(): void {
    this.#generation++;
    this.#completed = this.#planned;
    this.#lastDueMs = 0;
  }

  /** Simulates a power failure: the cache is lost. */
  crash(): void {
    this.abandon();
    this.stats.crashes++;
    this.#finishDirectory(Math.floor(this.#random() * (this.#changes.length + 1)));
    this.#changesDone += this.#changes.length;
    this.#changes = [];
    this.#files = new Map(this.#durableFiles);
    for (const file of new Set(this.#files.values())) this.#crashFile(file);
  }

  #create(name: string): DiskFile {
    const file: DiskFile = {
      cache: new Uint8Array(8 * SECTOR_BYTES),
      length: 0,
      durable: new Uint8Array(0),
      durableLength: 0,
      dirty: new Map(),
      abandoned: new Set(),
    };
    this.#change({ type: 'create', name, file });
    return file;
  }

  #change(change: DirectoryChange): void {
    applyChange(this.#files, change);
    this.#changes.push(change);
  }

  #writeCache(file: DiskFile, offset: number, bytes: Uint8Array): void {
    if (bytes.length === 0) return;
    const end = offset + bytes.length;
    file.cache = grown(file.cache, end);
    file.cache.set(bytes, offset);
    file.length = Math.max(file.length, end);
    const version = ++this.#version;
    for (let sector = Math.floor(offset / SECTOR_BYTES); sector * SECTOR_BYTES < end; sector++) {
      file.dirty.set(sector, version);
      file.abandoned.delete(sector);
    }
  }

  #drawFailure(operation: DiskOperation, rate: number): boolean {
    if (this.#failing === operation) {
      this.#failing = undefined;
      return true;
    }
    return rate > 0 && this.#random() < rate;
  }

  #plan(
    nowMs: number,
    minMs: number,
    maxMs: number,
    operation: DiskOperation,
    tag: number,
    fails: boolean,
    file: DiskFile | undefined,
    captured: readonly CapturedSector[],
    changes: number,
  ): void {
    const delayMs = minMs + this.#random() * (maxMs - minMs);
    // `complete` handles stalls, because they can also start later.
    this.#lastDueMs = Math.max(this.#lastDueMs, nowMs + delayMs);
    const length = file === undefined ? 0 : file.length;
    const order = this.#planned++;
    const generation = this.#generation;
    const completion = { operation, tag, generation, order, file, captured, length, changes, fails };
    this.#schedule(this.#lastDueMs - nowMs, completion);
  }

  #finishDirectory(changes: number): void {
    for (const change of this.#changes.splice(0, Math.max(0, changes))) {
      applyChange(this.#durableFiles, change);
      this.#changesDone++;
    }
  }

  #crashFile(file: DiskFile): void {
    let length = file.durableLength;
    const unsynced = [...file.dirty.keys(), ...file.abandoned].sort((a, b) => a - b);
    for (const sector of unsynced) {
      const start = sector * SECTOR_BYTES;
      const end = Math.min(start + SECTOR_BYTES, file.length);
      const fate = this.#random();
      if (fate < 0.35) {
        this.stats.sectorsLost++;
        continue;
      }
      let from = start;
      let to = end;
      if (fate < 0.65) {
        this.stats.sectorsTorn++;
        const cut = start + Math.floor(this.#random() * (end - start + 1));
        if (this.#random() < 0.7) to = cut;
        else from = cut;
      }
      file.durable = grown(file.durable, end);
      file.durable.set(file.cache.subarray(from, to), from);
      length = Math.max(length, to);
    }
    // A file system may have recorded the new length and lost the bytes: they read as zeros.
    if (unsynced.length > 0 && this.#random() < 0.3) {
      length = Math.max(length, file.length);
      file.durable = grown(file.durable, length);
    }
    file.durableLength = length;
    file.length = length;
    file.cache = file.durable.slice();
    file.dirty.clear();
    file.abandoned.clear();
  }
}

function finishSync(file: DiskFile, completion: DiskCompletion): void {
  for (const { sector, version, bytes } of completion.captured) {
    const unchanged = file.dirty.get(sector) === version;
    if (unchanged) file.dirty.delete(sector);
    if (completion.fails) {
      if (unchanged) file.abandoned.add(sector);
      continue;
    }
    const start = sector * SECTOR_BYTES;
    file.durable = grown(file.durable, start + bytes.length);
    file.durable.set(bytes, start);
  }
  if (!completion.fails) file.durableLength = Math.max(file.durableLength, completion.length);
}

function applyChange(files: Map<string, DiskFile>, change: DirectoryChange): void {
  if (change.type === 'create') {
    files.set(change.name, change.file);
    return;
  }
  const file = files.get(change.name);
  files.delete(change.name);
  if (change.type === 'rename' && file !== undefined) files.set(change.to, file);
}

/** The bytes with room for `length`, zeros at the end. */
function grown(bytes: Uint8Array, length: number): Uint8Array {
  if (bytes.length >= length) return bytes;
  const larger = new Uint8Array(Math.max(length, 2 * bytes.length, SECTOR_BYTES));
  larger.set(bytes);
  return larger;
}
