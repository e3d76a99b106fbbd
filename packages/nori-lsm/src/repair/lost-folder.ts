import { baseFileSystem, type FileSystem } from 'nori-io';
import { copyFile, linkOrCopy } from '../db/checkpoint.js';
import { withOpening } from '../fs/with-opening.js';
import { LOG_DIR, LOST_DIR } from '../manifest/directory.js';

const UNFINISHED = 'unfinished';

/**
 * Preserves every file that a repair replaces or cannot salvage. Each repair gets a numbered directory.
 *
 *   lost/001/CURRENT, MANIFEST-000007   as they were before the repair
 *   lost/001/000042.sst                 a corrupt table
 *   lost/001/wal/000000000001.wal       a corrupt WAL segment
 *   lost/unfinished/                    tables that a repair is writing
 *
 * A file to be replaced is first hard-linked here, and unlinked from the database only after its replacement has taken
 * effect. An unreferenced file is moved.
 */
export class LostFolder {
  readonly path: string;
  /** Tables are written here and then renamed into the database. */
  readonly staging: string;
  readonly #fs: FileSystem;
  readonly #dir: string;
  readonly #moved = new Set<string>();
  /** Files that are linked here and still have to be unlinked from the database. */
  readonly #replaced = new Set<string>();

  private constructor(fs: FileSystem, dir: string, number: number) {
    this.#fs = fs;
    this.#dir = dir;
    this.path = `${dir}/${LOST_DIR}/${String(number).padStart(3, '0')}`;
    this.staging = `${dir}/${LOST_DIR}/${UNFINISHED}`;
  }

  /** Creates the next numbered directory, and deletes the unfinished tables of an earlier repair. */
  static async open(fs: FileSystem, dir: string): Promise<LostFolder> {
    const parent = `${dir}/${LOST_DIR}`;
    await fs.mkdir(parent);
    const numbers = (await fs.readdir(parent)).filter((name) => /^\d{3,9}$/.test(name)).map(Number);
    const folder = new LostFolder(fs, dir, Math.max(0, ...numbers) + 1);
    await fs.mkdir(folder.staging);
    await fs.mkdir(folder.path);
    await fs.syncDir(dir);
    await fs.syncDir(parent);
    for (const name of await fs.readdir(folder.staging)) await fs.unlink(`${folder.staging}/${name}`);
    return folder;
  }

  /** A file system for tasks that redirects creating and deleting files to the staging directory. */
  get staged(): FileSystem {
    const fs = this.#fs;
    const inStaging = (path: string): string => `${this.staging}${path.slice(this.#dir.length)}`;
    const opening = withOpening(fs, {
      open: (path, mode) => fs.open(mode === 'create' ? inStaging(path) : path, mode),
      openSync: (path, mode) => fs.openSync(mode === 'create' ? inStaging(path) : path, mode),
    });
    return { ...opening, unlink: (path) => fs.unlink(inStaging(path)) };
  }

  /** The preserved files, relative to {@link path}. */
  get moved(): readonly string[] {
    return [...this.#moved].sort();
  }

  /** Copies a file that may be modified in place. */
  async copy(name: string): Promise<void> {
    if ((await this.#fs.stat(`${this.#dir}/${name}`)) === undefined) return;
    await copyFile(baseFileSystem(this.#fs), `${this.#dir}/${name}`, `${this.path}/${name}`);
    this.#moved.add(name);
  }

  /** Hard-links CURRENT here. It is only ever replaced, never modified, and may be unreadable. */
  async keepCurrent(): Promise<void> {
    if ((await this.#fs.stat(`${this.#dir}/CURRENT`)) !== undefined) await this.#link('CURRENT');
  }

  /** Hard-links a file that will be replaced. {@link dropReplaced} unlinks the original. */
  async keep(name: string): Promise<void> {
    await this.#link(name);
    this.#replaced.add(name);
  }

  async #link(name: string): Promise<void> {
    await linkOrCopy(this.#fs, `${this.#dir}/${name}`, `${this.path}/${name}`);
    this.#moved.add(name);
  }

  /** Moves an unreferenced file here. */
  async move(name: string): Promise<void> {
    await this.#fs.rename(`${this.#dir}/${name}`, `${this.path}/${name}`);
    this.#moved.add(name);
  }

  /** Makes all earlier copies, links and moves durable. */
  async sync(): Promise<void> {
    // A rename is durable once both directories are.
    for (const dir of [this.path, this.staging, this.#dir]) await this.#fs.syncDir(dir);
  }

  /** Moves a finished table from the staging folder into the database; durable after {@link sync}. */
  async finishTable(name: string): Promise<void> {
    await this.#fs.rename(`${this.staging}/${name}`, `${this.#dir}/${name}`);
  }

  /** Unlinks the files passed to {@link keep} from the database. */
  async dropReplaced(): Promise<void> {
    for (const name of this.#replaced) await this.#fs.unlink(`${this.#dir}/${name}`).catch(ignoreMissing);
    this.#replaced.clear();
    await this.#fs.syncDir(this.#dir);
  }

  /** Moves all WAL files here. */
  async moveLog(): Promise<void> {
    const from = `${this.#dir}/${LOG_DIR}`;
    if ((await this.#fs.stat(from)) === undefined) return;
    const to = `${this.path}/${LOG_DIR}`;
    await this.#fs.mkdir(to);
    await this.#fs.syncDir(this.path);
    for (const name of await this.#fs.readdir(from)) {
      if (!/\.(wal|spare)$/.test(name)) continue;
      await this.#fs.rename(`${from}/${name}`, `${to}/${name}`);
      this.#moved.add(`${LOG_DIR}/${name}`);
    }
    await this.#fs.syncDir(to);
    await this.#fs.syncDir(from);
  }
}

const ignoreMissing = (error: unknown): void => {
  if ((error as { code?: string }).code !== 'IO_NOT_FOUND') throw error;
};
