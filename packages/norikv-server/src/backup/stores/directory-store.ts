import { type FileSystem, IoError, type IoErrorCode, parentOf, syncParents } from 'nori-io';
import { BackupError, type BackupErrorCode } from '../backup-error.js';
import { isLitter } from './litter.js';
import { type ObjectInfo, type ObjectStore, UnreadableError } from './object-store.js';

const TEMPORARY = /\.\d+\.norikv-tmp$/;
/** Errors that concern one file. */
const UNREADABLE = /^(EIO|EBADMSG|EISDIR|EACCES)$/;
/** The number of directory entries that a listing examines concurrently. */
const STAT_BATCH = 64;

/**
 * Stores each object as a file below one directory, which the first write creates.
 *
 * A write fills a temporary file beside the object, syncs it, renames it and syncs the directory. After a crash, an
 * object is therefore whole or absent. Deletions are durable too, so they take effect in the caller's order. Only the
 * owner can read the files and directories that the store creates.
 */
export class DirectoryStore implements ObjectStore {
  readonly location: string;
  readonly isVersioned = false;
  readBytes = 0;
  readonly #fs: FileSystem;
  readonly #setOwner: ((path: string) => Promise<void>) | undefined;
  /** The directories that are known to exist durably. */
  readonly #directories = new Set<string>();
  /** The temporary files of writes in flight. */
  readonly #writing = new Set<string>();

  /** @param setOwner receives each directory that the store writes to, and each file before it gets its name */
  constructor(fs: FileSystem, dir: string, setOwner?: (path: string) => Promise<void>) {
    this.#setOwner = setOwner;
    this.#fs = fs;
    this.location = dir;
  }

  async put(name: string, bytes: Uint8Array): Promise<void> {
    await this.#write(name, bytes, (temporary, path) => this.#fs.rename(temporary, path));
  }

  async create(name: string, bytes: Uint8Array): Promise<boolean> {
    let isCreated = true;
    await this.#write(name, bytes, async (temporary, path) => {
      try {
        await this.#fs.link(temporary, path);
      } catch {
        const existing = await this.get(name, { offset: 0, bytes: bytes.length + 1 });
        // FAT and some network file systems have no hard links.
        if (existing === undefined) return this.#fs.rename(temporary, path);
        isCreated = Buffer.compare(existing, bytes) === 0;
      }
      await this.#fs.unlink(temporary);
    });
    return isCreated;
  }

  async get(name: string, part?: { readonly offset: number; readonly bytes: number }): Promise<Uint8Array | undefined> {
    try {
      const file = await this.#fs.open(this.#pathOf(name), 'read');
      try {
        const bytes = new Uint8Array(Math.min(part?.bytes ?? Number.POSITIVE_INFINITY, file.sizeSync()));
        const length = await file.read(bytes, part?.offset ?? 0);
        this.readBytes += length;
        return bytes.subarray(0, length);
      } finally {
        await file.close();
      }
    } catch (error) {
      if (hasCode(error, 'IO_NOT_FOUND')) return undefined;
      const failure = await this.#explain(error);
      const { code = '' } = ((error as Error).cause ?? {}) as NodeJS.ErrnoException;
      if (!(failure instanceof BackupError && UNREADABLE.test(code))) throw failure;
      throw new UnreadableError(failure.code, failure.message, code);
    }
  }

  async *list(prefix: string): AsyncGenerator<ObjectInfo> {
    for await (const file of this.#files(prefix)) if (!TEMPORARY.test(file.name)) yield file;
  }

  async delete(name: string): Promise<void> {
    const path = this.#pathOf(name);
    try {
      await this.#fs.unlink(path);
      await this.#fs.syncDir(parentOf(path));
    } catch (error) {
      if (!hasCode(error, 'IO_NOT_FOUND')) throw await this.#explain(error);
    }
  }

  async removeLeftovers(folder = ''): Promise<void> {
    const directories = new Set<string>();
    for await (const { name } of this.#files(folder, 1)) {
      directories.add(parentOf(this.#pathOf(name)));
      const path = this.#pathOf(name);
      if (!TEMPORARY.test(name) || this.#writing.has(path)) continue;
      // A write that begins now must take another name.
      this.#writing.add(path);
      await this.delete(name).finally(() => this.#writing.delete(path));
    }
    try {
      // A killed process may have renamed a file without syncing. The caller is about to rely on that file.
      for (const dir of directories) await this.#fs.syncDir(dir);
    } catch (error) {
      throw await this.#explain(error);
    }
  }

  #pathOf(name: string): string {
    return this.location.endsWith('/') ? this.location + name : `${this.location}/${name}`;
  }

  /** @param depth the levels of folders to enter */
  async *#files(prefix: string, depth = Number.POSITIVE_INFINITY): AsyncGenerator<ObjectInfo> {
    if (depth < 0) return;
    try {
      const entries = (await this.#fs.readdir(this.#pathOf(prefix))).filter((entry) => !isLitter(entry));
      for (let at = 0; at < entries.length; at += STAT_BATCH) {
        const names = entries.slice(at, at + STAT_BATCH).map((entry) => prefix + entry);
        const stats = await Promise.all(names.map((name) => this.#fs.stat(this.#pathOf(name))));
        for (const [i, stat] of stats.entries()) {
          if (stat?.kind === 'directory') yield* this.#files(`${names[i]}/`, depth - 1);
          else if (stat !== undefined) yield { name: names[i]!, bytes: stat.sizeBytes };
        }
      }
    } catch (error) {
      if (!hasCode(error, 'IO_NOT_FOUND')) throw await this.#explain(error);
    }
  }

  /** @param publish gives the synced temporary file its final name */
  async #write(
    name: string,
    bytes: Uint8Array,
    publish: (temporary: string, path: string) => Promise<void>,
  ): Promise<void> {
    const path = this.#pathOf(name);
    try {
      await this.#makeDirectory(parentOf(path));
      for (let attempt = 0; ; attempt++) {
        const temporary = `${path}.${attempt}.norikv-tmp`;
        if (await this.#writeThrough(temporary, bytes, () => publish(temporary, path))) break;
      }
      await this.#fs.syncDir(parentOf(path));
    } catch (error) {
      if (hasCode(error, 'IO_NOT_FOUND')) await this.#forgetDirectory(parentOf(path));
      throw await this.#explain(error);
    }
  }

  /** Lets the next write create a deleted directory again. If all are gone, the disk is unmounted, and may return. */
  async #forgetDirectory(dir: string): Promise<void> {
    const entries = await this.#fs.readdir(this.location).catch(() => []);
    if (entries.some((entry) => this.#directories.has(this.#pathOf(entry)))) this.#directories.delete(dir);
  }

  /** Returns false if the temporary name is taken. */
  async #writeThrough(temporary: string, bytes: Uint8Array, publish: () => Promise<void>): Promise<boolean> {
    if (this.#writing.has(temporary)) return false;
    this.#writing.add(temporary);
    try {
      const file = await this.#fs.open(temporary, 'create', 0o600);
      try {
        await this.#setOwner?.(temporary);
        await file.write([bytes], 0);
        await file.datasync();
      } finally {
        await file.close();
      }
      await publish();
      return true;
    } catch (error) {
      if (hasCode(error, 'IO_EXISTS')) return false;
      // On a full disk, this also frees the space that a prune needs for its lock.
      await this.#fs.unlink(temporary).catch(() => undefined);
      throw error;
    } finally {
      this.#writing.delete(temporary);
    }
  }

  async #makeDirectory(dir: string): Promise<void> {
    if (this.#directories.has(dir)) return;
    // The mode applies only to the last component of a path.
    await this.#fs.mkdir(this.location, 0o700);
    const parent = parentOf(dir);
    if (parent.length > this.location.length && (await this.#fs.stat(parent)) === undefined) {
      this.#directories.delete(parent);
      await this.#makeDirectory(parent);
    }
    await this.#fs.mkdir(dir, 0o700);
    await this.#setOwner?.(dir);
    await syncParents(this.#fs, dir);
    this.#directories.add(dir);
  }

  async #explain(error: unknown): Promise<unknown> {
    if (!(error instanceof IoError)) return error;
    const isFile = (await this.#fs.stat(this.location).catch(() => undefined))?.kind === 'file';
    const message = isFile ? `${this.location} is not a directory. Backups are kept in one.` : `${error.message}.`;
    return new BackupError(CODES[error.code] ?? 'DESTINATION_UNAVAILABLE', message, { cause: error });
  }
}

const hasCode = (error: unknown, code: IoErrorCode): boolean => error instanceof IoError && error.code === code;

const CODES: Partial<Record<IoErrorCode, BackupErrorCode>> = {
  IO_NO_SPACE: 'DESTINATION_FULL',
  IO_PERMISSION: 'DESTINATION_DENIED',
};
