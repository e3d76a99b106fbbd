import type { FileSystem } from 'nori-io';
import { KeyFile } from 'nori-sstable';
import { scanIndexName } from '../base/table-meta.js';
import type { Table } from './table.js';

/** Receives what decides whether a scan index is built. */
export interface ScanIndexListener {
  wanted(table: Table, seeks: number): void;
  discarded(table: Table): void;
}

/**
 * Opens and deletes the scan indexes of one directory. A scan index is a cache, so no method fails. A file that cannot
 * be used is discarded, and one that cannot be deleted is left to the next open of the database.
 */
export class ScanIndexSet {
  listener: ScanIndexListener | undefined;
  readonly #fs: FileSystem;
  readonly #dir: string;
  readonly #isReadOnly: boolean;
  /** The numbers of the tables that have a scan index on disk, valid or not. */
  readonly #onDisk = new Set<number>();
  #discarding: Promise<void> = Promise.resolve();

  constructor(fs: FileSystem, dir: string, isReadOnly: boolean) {
    this.#fs = fs;
    this.#dir = dir;
    this.#isReadOnly = isReadOnly;
  }

  /** Records that the tables with these numbers have a scan index on disk. */
  add(numbers: Iterable<number>): void {
    for (const number of numbers) this.#onDisk.add(number);
  }

  /** True if the table has a scan index that is not open yet. */
  canOpen(table: Table): boolean {
    return table.keyFile === undefined && this.#onDisk.has(table.meta.number) && table.isOpen;
  }

  /** Sets `table.keyFile`, or discards the file. The caller keeps the table open meanwhile. */
  async open(table: Table): Promise<void> {
    try {
      table.keyFile = await KeyFile.open({ fs: this.#fs, path: this.#pathOf(table), table: table.reader });
    } catch {
      this.discard(table);
    }
  }

  /** Takes the table's scan index out of use at once, and deletes it in the background. */
  discard(table: Table): void {
    const { keyFile } = table;
    table.keyFile = undefined;
    this.#discarding = this.#discarding.then(() => keyFile?.close().catch(() => {})).then(() => this.delete(table));
    this.listener?.discarded(table);
  }

  /** Deletes the table's scan index, if it has one. It must not be open. */
  async delete(table: Table): Promise<void> {
    if (!this.#onDisk.delete(table.meta.number) || this.#isReadOnly) return;
    await this.#fs.unlink(this.#pathOf(table)).catch(() => {});
  }

  /** Resolves once the files discarded so far are deleted. */
  settled(): Promise<void> {
    return this.#discarding;
  }

  #pathOf({ meta }: Table): string {
    return `${this.#dir}/${scanIndexName(meta.number)}`;
  }
}
