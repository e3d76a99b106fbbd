// Bounds how many table files are open. Tables that are in use stay ready to be read, with what they pin in memory; of their files, the one that was
// not read for longest gives up its descriptor when another one is to be opened, and is opened again by its path when it is read.
//
//   a read ─► RestingFile ─► its descriptor, or a new one ◄─ room made by a clock's hand, which passes files read since it last came
//
// Only for files that never change and keep their names while they are in use. That another file stands under the name is noticed.
import { type File, type FileSystem, IoError, nodeFileSystem, type OpenMode } from 'nori-io';
import { codeOf, type LsmError } from '../base/errors.js';
import { withOpening } from './with-opening.js';

/** Makes the error for a file that is no longer at its path when it is to be opened again. */
export type MissingFileError = (path: string, cause: unknown) => LsmError;

/** See the top of the file. */
export class FileCache {
  readonly max: number;
  /** Files that have a descriptor, in no order. */
  readonly #open: CachedFile[] = [];
  #hand = 0;
  /** Those being opened now. */
  #opening = 0;
  /** How many descriptors were given up so far. */
  #evictions = 0;

  /** @param max so many at a time; more only while awaited reads hold them */
  constructor(max: number) {
    this.max = max;
  }

  /** `fs`, but where the system has no descriptor left, opening a file takes some from tables. */
  withEviction(fs: FileSystem): FileSystem {
    return withOpening(fs, {
      open: (path, mode) => this.#tryOpen(fs, path, mode),
      openSync: (path, mode) => this.#tryOpenSync(fs, path, mode),
    });
  }

  /** As {@link OpenFiles.withRoom}; and files that are opened with `read` are bounded. */
  bounded(fs: FileSystem, missing: MissingFileError): FileSystem {
    return withOpening(fs, {
      open: async (path, mode) => {
        if (mode !== 'read') return this.#tryOpen(fs, path, mode);
        this.makeRoom(1);
        this.#opening++;
        try {
          return this.#added(await this.#tryOpen(fs, path, mode), fs, missing);
        } finally {
          this.#opening--;
        }
      },
      openSync: (path, mode) => {
        if (mode !== 'read') return this.#tryOpenSync(fs, path, mode);
        return this.#added(this.openSync(fs, path), fs, missing);
      },
    });
  }

  /** Closes such a share of the files, of those that can be spared, for others to be opened. Returns whether there were any. */
  evict(share = 0.5): boolean {
    return this.#closeUnused(Math.ceil(this.#open.length * share)) > 0;
  }

  /** For a {@link RestingFile}: its new descriptor. */
  openSync(fs: FileSystem, path: string): File {
    this.makeRoom(1);
    return this.#tryOpenSync(fs, path, 'read');
  }

  /** For a {@link RestingFile} that has a descriptor. */
  add(file: CachedFile): void {
    file.index = this.#open.length;
    this.#open.push(file);
  }

  /** For a {@link RestingFile} that is to have none. */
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

  /** Closes what is too much, if `more` are to be opened. */
  makeRoom(more: number): void {
    const count = this.#open.length + this.#opening + more;
    if (count > this.max) this.#closeUnused(count - this.max);
  }

  /** Closes up to `count` files and returns how many. */
  #closeUnused(count: number): number {
    let closed = 0;
    // The first round may only find files that were read since the last one.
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
        // Of several that fail at once, the first makes room for all.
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

/** True if the process, or the system, has as many files open as it may. */
export const isOutOfDescriptors = (error: unknown): boolean => codeOf(error) === 'IO_TOO_MANY_FILES';

interface Origin {
  readonly files: FileCache;
  readonly fs: FileSystem;
  readonly missing: MissingFileError;
}

/** An open file that may be without a descriptor between two reads. */
class CachedFile implements File {
  readonly path: string;
  /** Where {@link OpenFiles} has it. */
  index = 0;
  readonly #origin: Origin;
  /** Undefined while it rests, and once it is closed. */
  #file: File | undefined;
  #isReferenced = true;
  /** Awaited calls that use the descriptor. */
  #uses = 0;
  #modifiedMs: number | undefined;
  #isClosed = false;

  constructor(file: File, origin: Origin) {
    this.path = file.path;
    this.#file = file;
    this.#origin = origin;
  }

  /** Gives up the descriptor, unless it is in use or was used since this was last asked. */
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
      // Nothing was written that could be lost.
    }
    return true;
  }

  readSync(buffer: Uint8Array, position: number): number {
    return this.#opened().readSync(buffer, position);
  }

  read(buffer: Uint8Array, position: number): Promise<number> {
    return this.#use((file) => file.read(buffer, position));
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
    const file = this.#opened();
    this.#uses++;
    try {
      return await work(file);
    } finally {
      // Tables are opened several at once, and none can rest meanwhile.
      if (--this.#uses === 0) this.#origin.files.makeRoom(0);
    }
  }

  #opened(): File {
    this.#isReferenced = true;
    return this.#file ?? this.#reopen();
  }

  #reopen(): File {
    const { path } = this;
    if (this.#isClosed) throw new IoError('IO_CLOSED', `Cannot read ${path}: the file is closed`, { path });
    const { files, fs, missing } = this.#origin;
    let file: File;
    try {
      file = files.openSync(fs, path);
    } catch (error) {
      throw codeOf(error) === 'IO_NOT_FOUND' ? missing(path, error) : error;
    }
    // Who puts another database in the place of this one has tables of the same names, which may even be of the same shape.
    if (file.modifiedMsSync?.() !== this.#modifiedMs) {
      file.closeSync();
      throw missing(path, undefined);
    }
    this.#file = file;
    files.add(this);
    return file;
  }
}

const LIMITS = '/proc/self/limits';
/** That of Windows; macOS allows more. */
const LIMIT_ELSEWHERE = 8192;
/** What Node, its threads, the log and background work have open. */
const OTHERS = 64;
const TABLES_MIN = 8;

let shared: FileCache | undefined;

/** The bound that all databases share which have none of their own. */
export const sharedFileCache = (): FileCache => (shared ??= new FileCache(tableFileLimit(readLimits())));

/** Half of what is left is the application's. @param limits the text of /proc/self/limits; undefined: there is none */
export const tableFileLimit = (limits: string | undefined): number => {
  const soft = /^Max open files +(\d+|unlimited) /m.exec(limits ?? '')?.[1];
  if (soft === 'unlimited') return Number.POSITIVE_INFINITY;
  const limit = soft === undefined ? LIMIT_ELSEWHERE : Number(soft);
  return Math.max(TABLES_MIN, Math.floor((limit - OTHERS) / 2));
};

/** Node has raised the limit as far as it may by the time this runs. */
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
