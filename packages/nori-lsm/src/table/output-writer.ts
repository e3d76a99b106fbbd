import type { FileSystem } from 'nori-io';
import { SSTableWriter, type SSTableWriterOptions } from 'nori-sstable';
import { compareRange, prefixHigh } from '../base/bytes.js';
import { LsmError } from '../base/errors.js';
import type { InternalIterator } from '../base/internal-iterator.js';
import { keyspaceOf } from '../base/key-codec.js';
import { KIND_PUT, KIND_TOMBSTONE } from '../base/limits.js';
import { metaOf, scanIndexName, type TableMeta, tableName } from '../base/table-meta.js';
import type { ScanIndexSettings, TableSettings } from '../base/task.js';

const NO_VALUE = new Uint8Array(0);
const DISK_BLOCK_BYTES = 4096;
const CUT_FROM = 0.8;
const CUT_STEP = 0.05;
const CUT_FROM_MAX = 0.95;
const WAIT_FOR_CUT = 1.5;
/** Keys that start with 0xff, as those of named keyspaces do, have at least this prefix word. */
const MAPPED_FROM = 0x7f00_0000;

export interface OutputSettings {
  readonly dir: string;
  readonly tables: TableSettings;
  /** Keyspaces that get their own tables, with their settings. Default: none. */
  readonly keyspaces?: readonly (readonly [id: number, tables: TableSettings])[];
  readonly level: number;
  readonly firstNumber: number;
  readonly numbers: number;
  readonly tableBytes: number;
  /** Preferred split points, ascending. A table may end after each of these keys. */
  readonly cuts?: readonly Uint8Array[];
  /** Partition boundaries, ascending. A table of at least `splitBytesMin` (default 0) ends after each of these keys. */
  readonly boundaries?: readonly Uint8Array[];
  readonly splitBytesMin?: number;
  /** A table of any size ends after this key. */
  readonly splitKey?: Uint8Array | undefined;
  readonly keyFiles?: ScanIndexSettings | undefined;
}

/**
 * Writes sorted entries as one or more tables. All versions of a key stay in one table. Only
 * {@link OutputWriter.abandon} is asynchronous.
 *
 * A table normally ends at the first new key after it reaches its target size. If `cuts` are given, it ends at one of
 * these grandparent boundaries instead, so that it overlaps fewer tables in its next compaction. A boundary is taken
 * from 0.8 of the target size (slightly later if many were passed) and awaited up to 1.5 times that size. This saves an
 * eighth of the bytes that compactions write. A table also ends at each of the partition `boundaries`, and at
 * `splitKey`. These sizes are measured before compression.
 */
export class OutputWriter {
  /** The numbers of the finished tables that got a scan index. */
  readonly keyFiles: number[] = [];
  readonly #fs: FileSystem;
  readonly #settings: OutputSettings;
  readonly #done: TableMeta[] = [];
  readonly #cuts: SplitPoints;
  readonly #boundaries: SplitPoints;
  readonly #splitKey: SplitPoints;
  /** Cuts passed since the current table started. */
  #cutsPassed = 0;
  #writer: SSTableWriter | undefined;
  #used = 0;
  #doneBytes = 0;
  #savedBytes = 0;
  readonly #keyspaces: ReadonlyMap<number, TableSettings>;
  /** The keyspace of the current key if it has its own tables, otherwise 0. */
  #keyspace = 0;

  constructor(fs: FileSystem, settings: OutputSettings) {
    this.#fs = fs;
    this.#settings = settings;
    this.#cuts = new SplitPoints(settings.cuts ?? []);
    this.#boundaries = new SplitPoints(settings.boundaries ?? []);
    this.#splitKey = new SplitPoints(settings.splitKey === undefined ? [] : [settings.splitKey]);
    this.#keyspaces = new Map(settings.keyspaces);
  }

  /** Approximate bytes written so far. */
  get bytes(): number {
    return this.#doneBytes + (this.#writer?.estimatedFileBytes ?? 0);
  }

  /** As {@link OutputWriter.bytes}, with the last block of each file counted in full. */
  get diskBytes(): number {
    return this.bytes + DISK_BLOCK_BYTES * this.#used;
  }

  /** Size of the tables that are finished, before compression. */
  get doneBytes(): number {
    return this.#doneBytes + this.#savedBytes;
  }

  /**
   * Call this before the first entry of each key. It may end the current table. `high` is the key's first prefix word.
   */
  beginKey(high: number, keyBytes: Uint8Array, keyStart: number, keyLength: number): void {
    if (this.#keyspaces.size > 0 && high >= MAPPED_FROM) this.#enter(keyspaceOf(keyBytes, keyStart, keyLength));
    if (this.#splitKey.advanceTo(high, keyBytes, keyStart, keyLength) > 0) this.#finishTable();
    const cuts = this.#cuts.advanceTo(high, keyBytes, keyStart, keyLength);
    const isBoundary = this.#boundaries.advanceTo(high, keyBytes, keyStart, keyLength) > 0;
    this.#cutsPassed += cuts;
    const writer = this.#writer;
    if (writer === undefined) {
      this.#cutsPassed = 0;
      return;
    }
    const full = this.#settings.tableBytes;
    const bytes = writer.estimatedFileBytes + writer.savedBytes;
    if (isBoundary && bytes >= (this.#settings.splitBytesMin ?? 0)) this.#finishTable();
    else if (cuts > 0) {
      if (bytes >= full * Math.min(CUT_FROM_MAX, CUT_FROM + CUT_STEP * (this.#cutsPassed - 1))) this.#finishTable();
    } else if (bytes >= full && (bytes >= full * WAIT_FOR_CUT || this.#cuts.isAtEnd)) {
      this.#finishTable();
    }
  }

  /** Appends the current entry of `source` under `key`. */
  addPut(key: Uint8Array, source: InternalIterator, expiresAtMs: number): void {
    const writer = this.#writer ?? this.#begin();
    writer.addFrom(key, source.seq, KIND_PUT, expiresAtMs, source.valueMemory, source.valueStart, source.valueLength);
  }

  /** As {@link OutputWriter.addPut}, with another value. */
  addValue(key: Uint8Array, seq: number, expiresAtMs: number, value: Uint8Array): void {
    const writer = this.#writer ?? this.#begin();
    writer.add(key, seq, KIND_PUT, expiresAtMs, value);
  }

  addTombstone(key: Uint8Array, seq: number): void {
    const writer = this.#writer ?? this.#begin();
    writer.add(key, seq, KIND_TOMBSTONE, 0, NO_VALUE);
  }

  /** Finishes the last table and returns all of them. */
  finish(): readonly TableMeta[] {
    this.#finishTable();
    return this.#done;
  }

  /** Removes what was written, as far as possible. */
  async abandon(): Promise<void> {
    await this.#writer?.abandon().catch(() => {});
    const names = [...this.keyFiles.map(scanIndexName), ...this.#done.map(({ number }) => tableName(number))];
    for (const name of names) await this.#fs.unlink(`${this.#settings.dir}/${name}`).catch(() => {});
  }

  #enter(of: number): void {
    const keyspace = this.#keyspaces.has(of) ? of : 0;
    if (keyspace === this.#keyspace) return;
    this.#finishTable();
    this.#keyspace = keyspace;
  }

  #begin(): SSTableWriter {
    const { dir, tables, level, firstNumber, numbers } = this.#settings;
    if (this.#used === numbers) throw new LsmError('LSM_INTERNAL', 'A compaction ran out of file numbers.');
    const path = `${dir}/${tableName(firstNumber + this.#used)}`;
    this.#writer = SSTableWriter.createSync({
      fs: this.#fs,
      path,
      level,
      ...(this.#keyspaces.get(this.#keyspace) ?? tables),
      ...this.#scanIndexOption(firstNumber + this.#used),
    });
    this.#used++;
    this.#cutsPassed = 0;
    return this.#writer;
  }

  #scanIndexOption(number: number): Pick<SSTableWriterOptions, 'keyFile'> {
    const { dir, keyFiles, splitKey } = this.#settings;
    const isAfterSplitKey = splitKey !== undefined && this.#splitKey.isAtEnd;
    if (keyFiles === undefined || (isAfterSplitKey && !keyFiles.afterSplitKey)) return {};
    return { keyFile: { path: `${dir}/${scanIndexName(number)}`, entryBytesMin: keyFiles.entryBytesMin } };
  }

  #finishTable(): void {
    const writer = this.#writer;
    if (writer === undefined) return;
    const properties = writer.finishSync();
    this.#writer = undefined;
    this.#doneBytes += properties.fileBytes;
    this.#savedBytes += properties.savedBytes;
    const number = this.#settings.firstNumber + this.#used - 1;
    this.#done.push(metaOf(number, properties));
    if (writer.keyFileBytes > 0) this.keyFiles.push(number);
  }
}

/** Follows ascending keys through an ascending list of split points. */
class SplitPoints {
  readonly #keys: readonly Uint8Array[];
  #next = 0;
  /** Prefix word of the next point; infinite if there is none. */
  #high = 0;

  constructor(keys: readonly Uint8Array[]) {
    this.#keys = keys;
    this.#load();
  }

  get isAtEnd(): boolean {
    return this.#next === this.#keys.length;
  }

  /** Passes the points before a key, and returns their number. `high` is the key's first prefix word. */
  advanceTo(high: number, keyBytes: Uint8Array, keyStart: number, keyLength: number): number {
    const first = this.#next;
    while (high >= this.#high) {
      const point = this.#keys[this.#next]!;
      if (high === this.#high && compareRange(keyBytes, keyStart, keyLength, point, 0, point.length, 0) <= 0) break;
      this.#next++;
      this.#load();
    }
    return this.#next - first;
  }

  #load(): void {
    const point = this.#keys[this.#next];
    this.#high = point === undefined ? Number.POSITIVE_INFINITY : prefixHigh(point, 0, point.length);
  }
}
