// Descriptors of tables that are about to be read, taken as soon as their names are known: a file that is open stays readable when
// another process removes it. They are kept from one try to the next, so that each try has only to open what is new, however fast
// tables come and go. Numbers of tables are used once: a file that was opened under a name is what the name stands for.
import type { File, FileSystem } from 'nori-io';
import { codeOf, LsmError } from '../base/errors.js';
import { tableName } from '../base/table-meta.js';
import { withOpening } from '../fs/with-opening.js';

const OPEN_AT_ONCE = 64;

/** See the top of the file. */
export class PreopenedTables {
  readonly #fs: FileSystem;
  readonly #dir: string;
  readonly #files = new Map<string, File>();

  constructor(fs: FileSystem, dir: string) {
    this.#fs = fs;
    this.#dir = dir;
  }

  /**
   * Opens these tables, all that can be, and closes others.
   * @throws LsmError `LSM_MISSING_TABLE`, or what opening one threw
   */
  async open(numbers: readonly number[]): Promise<void> {
    const paths = new Set(numbers.map((number) => `${this.#dir}/${tableName(number)}`));
    for (const [path, file] of this.#files) if (!paths.has(path) && this.#files.delete(path)) await file.close();
    const missing = [...paths].filter((path) => !this.#files.has(path));
    const failures: unknown[] = [];
    for (let i = 0; i < missing.length; i += OPEN_AT_ONCE) {
      await Promise.all(missing.slice(i, i + OPEN_AT_ONCE).map((path) => this.#open(path, failures)));
    }
    if (failures.length > 0) throw failures[0];
  }

  /** The file system with the held files in it: who opens one takes it over. */
  get fs(): FileSystem {
    const fs = this.#fs;
    return withOpening(fs, { open: (path, mode) => this.#take(path) ?? fs.open(path, mode) });
  }

  /** Closes what nobody took. */
  async close(): Promise<void> {
    const files = [...this.#files.values()];
    this.#files.clear();
    for (const file of files) await file.close();
  }

  #take(path: string): Promise<File> | undefined {
    const file = this.#files.get(path);
    return file !== undefined && this.#files.delete(path) ? Promise.resolve(file) : undefined;
  }

  async #open(path: string, failures: unknown[]): Promise<void> {
    try {
      this.#files.set(path, await this.#fs.open(path, 'read'));
    } catch (cause) {
      const isMissing = codeOf(cause) === 'IO_NOT_FOUND';
      const what = `${path} is missing. Restore it from a backup.`;
      failures.push(isMissing ? new LsmError('LSM_MISSING_TABLE', what, { file: path, cause }) : cause);
    }
  }
}
