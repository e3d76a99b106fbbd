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
export type Gone = (path: string, cause: unknown) => LsmError;

/** See the top of the file. */
export class OpenFiles {
  readonly max: number;
  /** Files that have a descriptor, in no order. */
  readonly #open: RestingFile[] = [];
  #hand = 0;
  /** Those being opened now. */
  #opening = 0;
  /** How many descriptors were given up so far. */
  #rests = 0;

  /** @param max so many at a time; more only while awaited reads hold them */
  constructor(max: number) {
    this.max = max;
  }

  /** `fs`, but where the system has no descriptor left, opening a file takes some from tables. */
  withRoom(fs: FileSystem): FileSystem {
    return withOpening(fs, {
      open: (path, mode) => this.#tryOpen(fs, path, mode),
      openSync: (path, mode) => this.#tryOpenSync(fs, path, mode),
    });
  }

  /** As {@link OpenFiles.withRoom}; and files that are opened with `read` are bounded. */
  bounded(fs: FileSystem, gone: Gone): FileSystem {
    return withOpening(fs, {
      open: async (path, mode) => {
        if (mode !== 'read') return this.#tryOpen(fs, path, mode);
        this.makeRoom(1);
        this.#opening++;
        try {
          return this.#added(await this.#tryOpen(fs, path, mode), fs, gone);
        } finally {
          this.#opening--;
        }
      },
      openSync: (path, mode) => {
        if (mode !== 'read') return this.#tryOpenSync(fs, path, mode);
        return this.#added(this.openSync(fs, path), fs, gone);
      },
    });
  }

  /** Closes such a share of the files, of those that can be spared, for others to be opened. Returns whether there were any. */
  spare(share = 0.5): boolean {
    return this.#rest(Math.ceil(this.#open.length * share)) > 0;
  }

  /** For a {@link RestingFile}: its new descriptor. */
  openSync(fs: FileSystem, path: string): File {
    this.makeRoom(1);
    return this.#tryOpenSync(fs, path, 'read');
  }

  /** For a {@link RestingFile} that has a descriptor. */
  add(file: RestingFile): void {
    file.place = this.#open.length;
    this.#open.push(file);
  }

  /** For a {@link RestingFile} that is to have none. */
  remove(file: RestingFile): void {
    const last = this.#open.pop()!;
    if (last === file) return;
    last.place = file.place;
    this.#open[file.place] = last;
  }

  #added(file: File, fs: FileSystem, gone: Gone): File {
    const added = new RestingFile(file, { files: this, fs, gone });
    this.add(added);
    return added;
  }

  /** Closes what is too much, if `more` are to be opened. */
  makeRoom(more: number): void {
    const count = this.#open.length + this.#opening + more;
    if (count > this.max) this.#rest(count - this.max);
  }

  /** Closes up to `count` files and returns how many. */
  #rest(count: number): number {
    let closed = 0;
    // The first round may only find files that were read since the last one.
    for (let looks = 2 * this.#open.length; looks > 0 && closed < count; looks--) {
      if (this.#hand >= this.#open.length) this.#hand = 0;
      const file = this.#open[this.#hand]!;
      if (file.rest()) closed++;
      else this.#hand++;
    }
    this.#rests += closed;
    return closed;
  }

  async #tryOpen(fs: FileSystem, path: string, mode: OpenMode): Promise<File> {
    for (;;) {
      const restsBefore = this.#rests;
      try {
        return await fs.open(path, mode);
      } catch (error) {
        if (!lacksDescriptors(error)) throw error;
        // Of several that fail at once, the first makes room for all.
        if (this.#rests === restsBefore && !this.spare()) throw error;
      }
    }
  }

  #tryOpenSync(fs: FileSystem, path: string, mode: OpenMode): File {
    for (;;) {
      try {
        return fs.openSync(path, mode);
      } catch (error) {
        if (!lacksDescriptors(error) || !this.spare()) throw error;
      }
    }
  }
}

/** True if the process, or the system, has as many files open as it may. */
export const lacksDescriptors = (error: unknown): boolean => codeOf(error) === 'IO_TOO_MANY_FILES';

interface Origin {
  readonly files: OpenFiles;
  readonly fs: FileSystem;
  readonly gone: Gone;
}

/** An open file that may be without a descriptor between two reads. */
class RestingFile implements File {
  readonly path: string;
  /** Where {@link OpenFiles} has it. */
  place = 0;
  readonly #origin: Origin;
  /** Undefined while it rests, and once it is closed. */
  #file: File | undefined;
  #wasRead = true;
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
  rest(): boolean {
    const file = this.#file!;
    if (this.#uses > 0) return false;
    if (this.#wasRead) {
      this.#wasRead = false;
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
    await this.#taken()?.close();
  }

  closeSync(): void {
    this.#taken()?.closeSync();
  }

  #taken(): File | undefined {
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
    this.#wasRead = true;
    return this.#file ?? this.#openAgain();
  }

  #openAgain(): File {
    const { path } = this;
    if (this.#isClosed) throw new IoError('IO_CLOSED', `Cannot read ${path}: the file is closed`, { path });
    const { files, fs, gone } = this.#origin;
    let file: File;
    try {
      file = files.openSync(fs, path);
    } catch (error) {
      throw codeOf(error) === 'IO_NOT_FOUND' ? gone(path, error) : error;
    }
    // Who puts another database in the place of this one has tables of the same names, which may even be of the same shape.
    if (file.modifiedMsSync?.() !== this.#modifiedMs) {
      file.closeSync();
      throw gone(path, undefined);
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

let shared: OpenFiles | undefined;

/** The bound that all databases share which have none of their own. */
export const processFiles = (): OpenFiles => (shared ??= new OpenFiles(tablesFor(readLimits())));

/** Half of what is left is the application's. @param limits the text of /proc/self/limits; undefined: there is none */
export const tablesFor = (limits: string | undefined): number => {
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
