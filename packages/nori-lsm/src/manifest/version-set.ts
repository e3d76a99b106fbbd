import type { FileSystem } from 'nori-io';
import type { Meter } from 'nori-observe';
import { mustAscend } from 'nori-observe/invariants';
import type { BlockCache, DeferredTable, SSTableReader } from 'nori-sstable';
import { LsmError, toLsmError } from '../base/errors.js';
import { FragmentedRangeTombstones, type RangeTombstone } from '../base/range-tombstones.js';
import { type TableMeta, tableName } from '../base/table-meta.js';
import { isBusy } from '../fs/busy-files.js';
import { openDeferredTable, openTable } from '../table/open-table.js';
import { ScanIndexSet } from '../table/scan-index-set.js';
import { Table } from '../table/table.js';
import type { Manifest } from './manifest.js';
import { sortLevel, Version } from './version.js';
import { ManifestState, type VersionEdit } from './version-edit.js';

const OPEN_AT_ONCE = 16;
const INSTALL_AT_ONCE = 2;

export interface VersionSetOptions {
  readonly fs: FileSystem;
  readonly dir: string;
  readonly cache: BlockCache;
  readonly meter: Meter;
  /** Called for a table that is corrupt at open, or at its first use. It stays in the version, and reads that need it fail. */
  readonly onCorruptTable: (error: LsmError) => void;
  /** See `LsmOptions.tolerateDamage`. */
  readonly tolerateDamage?: boolean;
  readonly readOnly?: boolean;
  /** The listed tables read their index and filter at their first use. Not with `tolerateDamage`. Default: false. */
  readonly defersTables?: boolean;
}

/**
 * The current `Version`, its open tables, and the manifest that makes changes to it durable.
 *
 * A compaction replaces several files by several others, and no file system does that atomically. After a crash, a
 * listing of the directory could not tell a complete output from half of one. So the manifest, a log of edits, says
 * which tables count. For example, tables 4 and 5 are merged into 9. After a crash before the edit, recovery deletes
 * table 9. After a later one, it deletes 4 and 5.
 *
 * Flushes, compactions, ingestions and keyspace changes all go through `install`:
 *
 * 1. Open and validate the added tables and their scan indexes.
 * 2. Sync the directory, so that their names are durable.
 * 3. Append the edit to the manifest and sync it.
 * 4. In one synchronous step, switch to the new version, range tombstones, marks and `flushedSeq`.
 * 5. Release the previous version.
 *
 * Invariants:
 * - A table is durable before the manifest lists it, and an edit is durable before readers see it.
 * - A table file is deleted only when the manifest no longer lists it and no version refers to it.
 * - The number of a table that was ever listed is not reused.
 * - After a failed `install` the visible state is unchanged, and the edit may be retried.
 */
export class VersionSet {
  readonly manifest: Manifest;
  readonly keyFiles: ScanIndexSet;
  /** Called when damage is found in an open table, or turns out to be gone. */
  onDamageChange: () => void = () => {};
  readonly #options: VersionSetOptions;
  #current: Version = Version.empty();
  /** The manifest state that matches the current version. `manifest.state` may be an edit ahead. */
  readonly #installed = new ManifestState();
  #rangeSet: FragmentedRangeTombstones | undefined;
  #nextNumber: number;
  readonly #open = new Map<number, Table>();
  readonly #closing = new Set<Promise<void>>();
  /** Paths of obsolete tables that were busy. They are tried again after later tables have been released. */
  readonly #undeleted: string[] = [];
  #lastClosing: Promise<void> = Promise.resolve();

  private constructor(manifest: Manifest, options: VersionSetOptions) {
    this.manifest = manifest;
    this.#options = options;
    this.keyFiles = new ScanIndexSet(options.fs, options.dir, options.readOnly ?? false);
    this.#nextNumber = manifest.state.nextNumber;
  }

  /**
   * Opens every table that the manifest lists.
   * @throws LsmError `LSM_MISSING_TABLE`, unless damage is tolerated
   */
  static async open(manifest: Manifest, options: VersionSetOptions): Promise<VersionSet> {
    const versions = new VersionSet(manifest, options);
    try {
      await versions.#openListed();
    } catch (error) {
      for (const table of versions.#open.values()) await table.close();
      throw error;
    }
    return versions;
  }

  /** The newest version. Retain it to use it after yielding. */
  get current(): Version {
    return this.#current;
  }

  /** The range tombstones in the manifest, by sequence number. */
  get ranges(): ReadonlyMap<number, RangeTombstone> {
    return this.#installed.ranges;
  }

  /**
   * {@link VersionSet.ranges} as a searchable set.
   * @param snapshots sequence numbers of the open snapshots, ascending
   */
  rangeSet(snapshots: readonly number[]): FragmentedRangeTombstones {
    // The cache stays valid for later snapshots, because they are newer than every tombstone in the manifest.
    this.#rangeSet ??= FragmentedRangeTombstones.of([...this.#installed.ranges.values()], snapshots);
    return this.#rangeSet;
  }

  /** The newest mark for each ID. */
  get marks(): ReadonlyMap<number, Uint8Array> {
    return this.#installed.marks;
  }

  /** Every write up to this sequence number is in the tables or the manifest. */
  get flushedSeq(): number {
    return this.#installed.flushedSeq;
  }

  /** Whether an ingestion without a flush has added a range tombstone that is still newer than the last flush. */
  get hasEarlyRanges(): boolean {
    if (this.#installed.usedSeq <= this.flushedSeq) return false;
    for (const seq of this.#installed.ranges.keys()) if (seq > this.flushedSeq) return true;
    return false;
  }

  /** The open table with this number, if there is one. */
  tableNumbered(number: number): Table | undefined {
    return this.#open.get(number);
  }

  /** True if the current version has the table with this number. */
  isListed(number: number): boolean {
    return this.#installed.levels.some((tables) => tables.has(number));
  }

  /** The tables that have left the current version, but stay on disk for a reader. */
  replacedTables(): Table[] {
    return [...this.#open.values()].filter((table) => table.isHeld && !this.isListed(table.meta.number));
  }

  /** Resolves once the files of the tables that have been released so far are deleted. */
  deleted(): Promise<void> {
    return this.#lastClosing;
  }

  /** True if the table has another encryption key than new tables get. Plaintext counts as a key. */
  hasOldKey(table: Table): boolean {
    const keys = this.#options.fs.encryption?.keys;
    return keys !== undefined && table.isOpen && table.reader.encryptionKeyId !== keys.currentId;
  }

  get hasOldKeys(): boolean {
    return this.#current.levels.some((tables) => tables.some((table) => this.hasOldKey(table)));
  }

  /** Allocates `count` consecutive file numbers and returns the first. */
  allocate(count = 1): number {
    const first = this.#nextNumber;
    this.#nextNumber += count;
    return first;
  }

  /** Returns the unused numbers in [`number`, `end`), unless others were allocated since. */
  returnUnused(number: number, end: number): void {
    if (this.#nextNumber === end) this.#nextNumber = number;
  }

  /**
   * Makes an edit durable, then visible. The data of added tables must already be synced.
   * @param onVisible called synchronously when the edit becomes visible
   */
  async install(edit: VersionEdit, onVisible?: () => void): Promise<void> {
    const added: { readonly level: number; readonly table: Table }[] = [];
    const tables = edit.added ?? [];
    // Open a few at a time, because decoding a table's index and filter blocks the event loop.
    for (let i = 0; i < tables.length; i += INSTALL_AT_ONCE) {
      const some = tables.slice(i, i + INSTALL_AT_ONCE);
      added.push(
        ...(await Promise.all(some.map(async ({ level, meta }) => ({ level, table: await this.#openNewTable(meta) })))),
      );
    }
    // Scan indexes open during the sync, so that they add little to a flush. A table that is held is merely moved.
    const keyFiles = added
      .filter(({ table }) => !table.isHeld && this.keyFiles.canOpen(table))
      .map(({ table }) => this.keyFiles.open(table));
    try {
      if (added.length > 0) await this.#options.fs.syncDir(this.#options.dir);
    } finally {
      for (const opening of keyFiles) await opening;
    }
    globalThis.NORI_CHECKS &&
      mustAscend('flushedSeq never decreases', this.flushedSeq, edit.flushedSeq ?? this.flushedSeq);
    await this.manifest.append({ nextNumber: this.#nextNumber, ...edit });
    const before = this.#current;
    this.#current = before.edited(new Set((edit.removed ?? []).map(({ number }) => number)), added);
    if (edit.addedRanges !== undefined || edit.removedRanges !== undefined) this.#rangeSet = undefined;
    this.#installed.apply({ nextNumber: this.#nextNumber, ...edit });
    onVisible?.();
    if (this.#options.fs.encryption && !this.hasOldKeys) await this.manifest.restoreFormat();
    before.release();
  }

  /** An edit that recreates the current state in an empty manifest. */
  snapshotEdit(): VersionEdit {
    return this.#installed.snapshot();
  }

  /** Closes the tables and the manifest. Tables of retained versions stay open until those are released. */
  async close(): Promise<void> {
    this.#current.release();
    await Promise.all([...this.#closing, this.keyFiles.settled()]);
    // Tables of edits that failed.
    for (const table of this.#open.values()) if (!table.isHeld) await table.close();
    await this.manifest.close();
  }

  async #openListed(): Promise<void> {
    const { levels } = this.manifest.state;
    // The keys of encrypted tables are checked at once.
    const isDeferred = this.#options.defersTables && !this.#options.fs.encryption;
    const listed = levels.flatMap((tables) => [...tables.values()]);
    for (let i = 0; i < listed.length; i += OPEN_AT_ONCE) {
      // Wait for all, even after a failure. Tables that are still being opened could not be closed.
      const opened = await Promise.allSettled(
        listed.slice(i, i + OPEN_AT_ONCE).map((meta) => this.#table(meta, isDeferred)),
      );
      for (const result of opened) if (result.status === 'rejected') throw result.reason;
    }
    this.#installed.apply(this.manifest.state.snapshot());
    this.#current = new Version(
      levels.map((tables, level) => {
        const opened = [...tables.keys()].map((number) => this.#open.get(number)!);
        sortLevel(level, opened);
        return opened;
      }),
    );
  }

  /** Opens a table for `install`. Unlike a table found at open, a corrupt one is rejected. */
  async #openNewTable(meta: TableMeta): Promise<Table> {
    // A table in a trivial move is already open.
    const known = this.#open.get(meta.number);
    if (known !== undefined) return known;
    const table = await this.#table(meta);
    try {
      const { filterProblem } = table.reader;
      if (filterProblem !== undefined) throw filterProblem;
      if (this.hasOldKey(table)) {
        throw new LsmError('LSM_INVALID_OPTIONS', 'The executor wrote a table without the encryptionKeys of its task.');
      }
      return table;
    } catch (error) {
      this.#open.delete(meta.number);
      await table.close();
      throw error;
    }
  }

  async #table(meta: TableMeta, isDeferred = false): Promise<Table> {
    const known = this.#open.get(meta.number);
    if (known !== undefined) return known;
    const table = new Table(meta, await this.#openReader(meta, isDeferred), {
      unused: (unused) => this.#releaseTable(unused),
      damageChanged: () => this.onDamageChange(),
      loadFailed: (error) => {
        this.#options.onCorruptTable(error);
        this.onDamageChange();
      },
      scanIndexWanted: (sought, seeks) => this.keyFiles.listener?.wanted(sought, seeks),
      scanIndexFailed: (failed) => this.keyFiles.discard(failed),
    });
    this.#open.set(meta.number, table);
    return table;
  }

  async #openReader(meta: TableMeta, isDeferred: boolean): Promise<SSTableReader | DeferredTable | LsmError> {
    const { fs, dir, cache, meter, onCorruptTable, tolerateDamage = false } = this.#options;
    const path = `${dir}/${tableName(meta.number)}`;
    const onDamageChange = (): void => this.onDamageChange();
    const options = { fs, path, cache, meter, onDamageChange };
    const opened = await (isDeferred
      ? openDeferredTable(options, meta)
      : openTable({ ...options, tolerateDamage }, meta));
    if (!(opened instanceof Error)) {
      const problem = 'load' in opened ? undefined : opened.filterProblem;
      if (problem !== undefined) onCorruptTable(toLsmError(problem, `Cannot open ${path}`));
      return opened;
    }
    if (opened.code === 'LSM_MISSING_TABLE' && !tolerateDamage) throw opened;
    onCorruptTable(opened);
    return opened;
  }

  #releaseTable(table: Table): void {
    const { fs, dir } = this.#options;
    const { number } = table.meta;
    const path = `${dir}/${tableName(number)}`;
    this.#open.delete(number);
    // Closing the database also releases tables, which must stay on disk.
    const isObsolete = !this.manifest.state.levels.some((tables) => tables.has(number));
    // One table at a time. Deleting many large files at once would delay WAL writes, which share the thread pool.
    const closing: Promise<void> = this.#lastClosing
      .then(() => table.close())
      .then(() => (isObsolete ? this.keyFiles.delete(table) : undefined))
      .then(() => (isObsolete ? fs.unlink(path) : undefined))
      .then(
        () => (this.#lastClosing === closing && this.#undeleted.length > 0 ? this.#retryDeletions() : undefined),
        (error: unknown) => (isObsolete ? this.#deletionFailed(path, error) : undefined),
      )
      .finally(() => this.#closing.delete(closing));
    this.#closing.add(closing);
    this.#lastClosing = closing;
  }

  async #retryDeletions(): Promise<void> {
    const { fs } = this.#options;
    const retry = (path: string): Promise<void> => fs.unlink(path).catch((error) => this.#deletionFailed(path, error));
    await Promise.all(this.#undeleted.splice(0).map(retry));
  }

  /** At the latest, the next open deletes the table as an orphan. */
  #deletionFailed(path: string, error: unknown): void {
    if (isBusy(error)) this.#undeleted.push(path);
  }
}
