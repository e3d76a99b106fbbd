import type { File, FileSystem } from 'nori-io';
import { codeOf, LsmError, RESTORE_FILE, withRemedy } from '../base/errors.js';
import { tableName } from '../base/table-meta.js';
import { withOpening } from '../fs/with-opening.js';

const OPEN_AT_ONCE = 64;

/**
 * Opens table files as soon as a read-only view knows their names, because an open file stays readable after the writer
 * deletes it. Files stay open between attempts, so each attempt opens only new tables. That is safe because table
 * numbers are never reused.
 */
export class PreopenedTables {
  readonly #fs: FileSystem;
  readonly #dir: string;
  readonly #files = new Map<string, File>();

  constructor(fs: FileSystem, dir: string) {
    this.#fs = fs;
    this.#dir = dir;
  }

  /**
   * Opens as many of these tables as possible and closes all others.
   * @throws LsmError `LSM_MISSING_TABLE`, or the first error from opening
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

  /** A file system that returns the preopened files. Opening one transfers its ownership. */
  get fs(): FileSystem {
    const fs = this.#fs;
    const preopened = withOpening(fs, { open: (path, mode) => this.#take(path) ?? fs.open(path, mode) });
    return fs.encryption ? { ...preopened, encryption: fs.encryption } : preopened;
  }

  /** Closes the files that were not taken. */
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
      // A damaged encryption header fails only the reads that need the table.
      if (codeOf(cause) === 'IO_CORRUPT') return;
      const isMissing = codeOf(cause) === 'IO_NOT_FOUND';
      const what = withRemedy(`${path} is missing.`, RESTORE_FILE);
      failures.push(isMissing ? new LsmError('LSM_MISSING_TABLE', what, { file: path, cause }) : cause);
    }
  }
}
