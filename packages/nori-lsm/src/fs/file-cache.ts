import { type File, type FileSystem, IoError, nodeFileSystem, type OpenMode, type ReadThreads } from 'nori-io';
import { codeOf, type LsmError } from '../base/errors.js';
import { belowEncryption } from './encryption.js';
import { withOpening } from './with-opening.js';

/** Creates the error for a file that is gone or replaced when it is reopened. */
export type MissingFileError = (path: string, cause: unknown) => LsmError;

/**
 * Limits the number of open table files. Unlike LevelDB's table cache it evicts only the descriptor: a table's index
 * and filter stay in memory. Eviction uses the clock algorithm, and the next read reopens the file by its path.
 *
 * Files must be immutable and keep their names while in use. A replaced file is detected by its modification time.
 */
export class FileCache {
  readonly max: number;
  /** Files that have a descriptor, in no particular order. */
  readonly #open: CachedFile[] = [];
  #hand = 0;
  /** Opens in flight. */
  #opening = 0;
  /** Total number of evictions. */
  #evictions = 0;

  /** @param max the limit. It is exceeded only while asynchronous reads use the descriptors. */
  constructor(max: number) {
    this.max = max;
  }

  /** True if opening another file would evict one. */
  get isFull(): boolean {
    return this.#open.length + this.#opening >= this.max;
  }

  /** Wraps `fs` so that an open evicts table files and retries if the process is out of descriptors. */
  withEviction(fs: FileSystem): FileSystem {
    if (fs.encryption) return belowEncryption(fs, (base) => this.withEviction(base));
    return withOpening(fs, {
      open: (path, mode) => this.#tryOpen(fs, path, mode),
      openSync: (path, mode) => this.#tryOpenSync(fs, path, mode),
    });
  }

  /** As {@link FileCache.withEviction}. In addition, files opened with `read` join the cache. */
  bounded(fs: FileSystem, missing: MissingFileError): FileSystem {
    // An evicted file then keeps its derived key.
    if (fs.encryption) return belowEncryption(fs, (base) => this.bounded(base, missing));
    return withOpening(fs, {
      open: async (path, mode) => {
        if (mode !== 'read') return this.#tryOpen(fs, path, mode);
        return this.open(fs, path, (file) => this.#added(file, fs, missing));
      },
      openSync: (path, mode) => {
        if (mode !== 'read') return this.#tryOpenSync(fs, path, mode);
        return this.#added(this.openSync(fs, path), fs, missing);
      },
    });
  }

  /** Evicts this fraction of the open files. Returns whether any were evicted. */
  evict(share = 0.5): boolean {
    return this.#closeUnused(Math.ceil(this.#open.length * share)) > 0;
  }

  /** Opens a descriptor for a {@link CachedFile}. It counts against the limit until `adopt` has taken it over. */
  async open(fs: FileSystem, path: string, adopt: (file: File) => File): Promise<File> {
    this.makeRoom(1);
    this.#opening++;
    try {
      return adopt(await this.#tryOpen(fs, path, 'read'));
    } finally {
      this.#opening--;
    }
  }

  /** Opens a descriptor for a {@link CachedFile}. */
  openSync(fs: FileSystem, path: string): File {
    this.makeRoom(1);
    return this.#tryOpenSync(fs, path, 'read');
  }

  /** Registers a file that has a descriptor. */
  add(file: CachedFile): void {
    file.index = this.#open.length;
    this.#open.push(file);
  }

  /** Unregisters a file that gives up its descriptor. */
  remove(file: CachedFile): void {
    const last = this.#open.pop()!;
    if (last === file) return;
    last.index = file.index;
    this.#open[file.index] = last;
  }

  #added(file: File, fs: FileSystem, missing: MissingFileError): File {
    const added = new CachedFile(file, { files: this, fs, missing });
    this.add(added);
    return added;
  }

  /** Evicts files until `more` can be opened within the limit. */
  makeRoom(more: number): void {
    const count = this.#open.length + this.#opening + more;
    if (count > this.max) this.#closeUnused(count - this.max);
  }

  /** Evicts up to `count` files and returns how many. */
  #closeUnused(count: number): number {
    let closed = 0;
    // Two rounds, because the first may only clear reference bits.
    for (let steps = 2 * this.#open.length; steps > 0 && closed < count; steps--) {
      if (this.#hand >= this.#open.length) this.#hand = 0;
      const file = this.#open[this.#hand]!;
      if (file.tryEvict()) closed++;
      else this.#hand++;
    }
    this.#evictions += closed;
    return closed;
  }

  async #tryOpen(fs: FileSystem, path: string, mode: OpenMode): Promise<File> {
    for (;;) {
      const evictionsBefore = this.#evictions;
      try {
        return await fs.open(path, mode);
      } catch (error) {
        if (!isOutOfDescriptors(error)) throw error;
        // If several opens fail together, the first one evicts for all.
        if (this.#evictions === evictionsBefore && !this.evict()) throw error;
      }
    }
  }

  #tryOpenSync(fs: FileSystem, path: string, mode: OpenMode): File {
    for (;;) {
      try {
        return fs.openSync(path, mode);
      } catch (error) {
        if (!isOutOfDescriptors(error) || !this.evict()) throw error;
      }
    }
  }
}

/** True if the process or the system has reached its limit of open files. */
export const isOutOfDescriptors = (error: unknown): boolean => codeOf(error) === 'IO_TOO_MANY_FILES';

interface Origin {
  readonly files: FileCache;
  readonly fs: FileSystem;
  readonly missing: MissingFileError;
}

/** A file whose descriptor may be closed between reads. */
class CachedFile implements File {
  readonly path: string;
  /** Its index in the cache's list. */
  index = 0;
  readonly #origin: Origin;
  /** Undefined while evicted, and once closed. */
  #file: File | undefined;
  #isReferenced = true;
  /** Asynchronous calls in flight on the descriptor. */
  #uses = 0;
  /** An asynchronous reopening in flight. */
  #reopening: Promise<File> | undefined;
  #modifiedMs: number | undefined;
  #isClosed = false;

  constructor(file: File, origin: Origin) {
    this.path = file.path;
    this.#file = file;
    this.#origin = origin;
  }

  /** Closes the descriptor, unless it is in use or was read since the last attempt. */
  tryEvict(): boolean {
    const file = this.#file!;
    if (this.#uses > 0) return false;
    if (this.#isReferenced) {
      this.#isReferenced = false;
      return false;
    }
    this.#file = undefined;
    this.#origin.files.remove(this);
    try {
      this.#modifiedMs = file.modifiedMsSync?.();
      file.closeSync();
    } catch {
      // The file is read-only, so a failed close loses nothing.
    }
    return true;
  }

  readSync(buffer: Uint8Array, position: number): number {
    return this.#opened().readSync(buffer, position);
  }

  read(buffer: Uint8Array, position: number, threads?: ReadThreads): Promise<number> {
    return this.#use((file) => file.read(buffer, position, threads));
  }

  sizeSync(): number {
    return this.#opened().sizeSync();
  }

  write(buffers: readonly Uint8Array[], position: number): Promise<void> {
    return this.#use((file) => file.write(buffers, position));
  }

  writeSync(buffer: Uint8Array, position: number): void {
    this.#opened().writeSync(buffer, position);
  }

  datasync(): Promise<void> {
    return this.#use((file) => file.datasync());
  }

  datasyncSync(): void {
    this.#opened().datasyncSync();
  }

  truncate(sizeBytes: number): Promise<void> {
    return this.#use((file) => file.truncate(sizeBytes));
  }

  async close(): Promise<void> {
    await this.#detach()?.close();
  }

  closeSync(): void {
    this.#detach()?.closeSync();
  }

  #detach(): File | undefined {
    const file = this.#file;
    this.#isClosed = true;
    this.#file = undefined;
    if (file !== undefined) this.#origin.files.remove(this);
    return file;
  }

  async #use<T>(work: (file: File) => Promise<T>): Promise<T> {
    this.#isReferenced = true;
    this.#uses++;
    try {
      return await work(this.#file ?? (await this.#reopen()));
    } finally {
      // Tables are opened concurrently and cannot be evicted while in use, so enforce the limit now.
      if (--this.#uses === 0) this.#origin.files.makeRoom(0);
    }
  }

  #opened(): File {
    this.#isReferenced = true;
    return this.#file ?? this.#reopenSync();
  }

  async #reopen(): Promise<File> {
    this.#assertNotClosed();
    const { files, fs } = this.#origin;
    try {
      return await (this.#reopening ??= files.open(fs, this.path, (file) => this.#adopt(file)));
    } catch (error) {
      throw this.#openFailure(error);
    } finally {
      this.#reopening = undefined;
    }
  }

  #reopenSync(): File {
    this.#assertNotClosed();
    const { files, fs } = this.#origin;
    try {
      return this.#adopt(files.openSync(fs, this.path));
    } catch (error) {
      throw this.#openFailure(error);
    }
  }

  #assertNotClosed(): void {
    const { path } = this;
    if (this.#isClosed) throw new IoError('IO_CLOSED', `Cannot read ${path}: the file is closed`, { path });
  }

  #openFailure(error: unknown): unknown {
    return codeOf(error) === 'IO_NOT_FOUND' ? this.#origin.missing(this.path, error) : error;
  }

  /** Takes over a new descriptor, and returns the one to use. */
  #adopt(file: File): File {
    const { files, missing } = this.#origin;
    // During an asynchronous open, the file may have been closed, or reopened by a synchronous read.
    if (this.#isClosed || this.#file !== undefined) {
      file.closeSync();
      return this.#opened();
    }
    // If the database was replaced by another, its tables have the same names and may have the same sizes.
    if (file.modifiedMsSync?.() !== this.#modifiedMs) {
      file.closeSync();
      throw missing(this.path, undefined);
    }
    this.#file = file;
    files.add(this);
    return file;
  }
}

const LIMITS = '/proc/self/limits';
/** The limit on Windows. macOS allows more. */
const LIMIT_ELSEWHERE = 8192;
/** Descriptors reserved for Node, its threads, the WAL and background tasks. */
const OTHERS = 64;
const TABLES_MIN = 8;

let shared: FileCache | undefined;

/** The cache shared by all databases in the process that do not set `maxOpenFiles`. */
export const sharedFileCache = (): FileCache => (shared ??= new FileCache(tableFileLimit(readLimits())));

/**
 * Leaves half of the remaining descriptors to the application.
 * @param limits the contents of /proc/self/limits, if it exists
 */
export const tableFileLimit = (limits: string | undefined): number => {
  const soft = /^Max open files +(\d+|unlimited) /m.exec(limits ?? '')?.[1];
  if (soft === 'unlimited') return Number.POSITIVE_INFINITY;
  const limit = soft === undefined ? LIMIT_ELSEWHERE : Number(soft);
  return Math.max(TABLES_MIN, Math.floor((limit - OTHERS) / 2));
};

/** Node raises the soft limit at startup, before this runs. */
const readLimits = (): string | undefined => {
  try {
    const file = nodeFileSystem.openSync(LIMITS, 'read');
    try {
      const bytes = new Uint8Array(4096);
      return new TextDecoder().decode(bytes.subarray(0, file.readSync(bytes, 0)));
    } finally {
      file.closeSync();
    }
  } catch {
    return undefined;
  }
};
