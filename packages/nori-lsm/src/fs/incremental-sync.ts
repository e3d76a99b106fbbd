// Syncs tables incrementally while they are written, like RocksDB's bytes_per_sync. Otherwise a table accumulates in
// the page cache, and its one long sync delays the WAL's syncs on the same disk. Only synchronous writes are covered. A
// failed sync fails the write that triggered it, and so the table.
import { basename } from 'node:path';
import type { File, FileSystem } from 'nori-io';
import { scanIndexNumber } from '../base/table-meta.js';
import { withOpening } from './with-opening.js';

/** Wraps `fs` so that files opened with `create` are synced every `stepBytes`. Scan indexes are never synced. */
export const withIncrementalSync = (fs: FileSystem, stepBytes: number): FileSystem =>
  wrapCreated(fs, (file) => new IncrementallySyncedFile(file, stepBytes));

/** Wraps `fs` so that files opened with `create` are never synced. For temporary tables. */
export const withoutSync = (fs: FileSystem): FileSystem => wrapCreated(fs, (file) => new UnsyncedFile(file));

const wrapCreated = (fs: FileSystem, wrap: (file: File) => File): FileSystem =>
  withOpening(fs, {
    openSync: (path, mode) => {
      const file = fs.openSync(path, mode);
      return mode === 'create' && scanIndexNumber(basename(path)) === undefined ? wrap(file) : file;
    },
  });

class IncrementallySyncedFile implements File {
  readonly path: string;
  readonly #file: File;
  readonly #stepBytes: number;
  #unsynced = 0;

  constructor(file: File, stepBytes: number) {
    this.#file = file;
    this.path = file.path;
    this.#stepBytes = stepBytes;
  }

  writeSync(buffer: Uint8Array, position: number): void {
    this.#file.writeSync(buffer, position);
    this.#unsynced += buffer.length;
    if (this.#unsynced < this.#stepBytes) return;
    this.#unsynced = 0;
    this.#file.datasyncSync();
  }

  read(buffer: Uint8Array, position: number): Promise<number> {
    return this.#file.read(buffer, position);
  }

  readSync(buffer: Uint8Array, position: number): number {
    return this.#file.readSync(buffer, position);
  }

  write(buffers: readonly Uint8Array[], position: number): Promise<void> {
    return this.#file.write(buffers, position);
  }

  datasync(): Promise<void> {
    return this.#file.datasync();
  }

  datasyncSync(): void {
    this.#file.datasyncSync();
  }

  truncate(sizeBytes: number): Promise<void> {
    return this.#file.truncate(sizeBytes);
  }

  sizeSync(): number {
    return this.#file.sizeSync();
  }

  close(): Promise<void> {
    return this.#file.close();
  }

  closeSync(): void {
    this.#file.closeSync();
  }
}

class UnsyncedFile extends IncrementallySyncedFile {
  constructor(file: File) {
    super(file, Number.POSITIVE_INFINITY);
  }

  override datasyncSync(): void {}
}
