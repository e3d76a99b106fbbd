// The --temp-dir option of `export` and `import`. Temporary files hold keys and values, so they are owner-only.
import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import type { File, FileSystem } from 'nori-io';
import { parsePath } from '../arguments.js';
import { CommandFailure } from '../failure.js';

export const parseTempDir = (given: string | undefined): string =>
  given === undefined ? tmpdir() : parsePath('--temp-dir', given);

export const tempDirFailure = (parent: string, error: unknown): CommandFailure =>
  new CommandFailure(
    'TEMP_DIR_FAILED',
    `Cannot write temporary files in ${parent} (${(error as Error).message}). Use --temp-dir to move them.`,
  );

/** Keeps the open files of `fs` in `files`. */
const tracking = (fs: FileSystem, files: Set<File>): FileSystem => {
  const track = (file: File): File => {
    const forgetting =
      <T>(close: () => T) =>
      (): T => {
        files.delete(file);
        return close.call(file);
      };
    files.add(file);
    return Object.assign(file, { close: forgetting(file.close), closeSync: forgetting(file.closeSync) });
  };
  return { ...fs, open: (...args) => fs.open(...args).then(track), openSync: (...args) => track(fs.openSync(...args)) };
};

/**
 * Runs `use` with a new directory of mode 0700, and removes it afterwards, also if `process.exit` ends the command.
 * `use` must open its files through the file system that it receives, because Windows cannot remove open ones.
 */
export const withTempDir = async <T>(
  fs: FileSystem,
  parent: string,
  use: (dir: string, fs: FileSystem) => Promise<T>,
): Promise<T> => {
  let dir: string;
  try {
    dir = mkdtempSync(join(parent, 'norikv-'));
  } catch (error) {
    throw tempDirFailure(parent, error);
  }
  const openFiles = new Set<File>();
  const remove = (): void => {
    for (const file of openFiles) file.closeSync();
    // A file operation that is still running can create an entry during the removal.
    rmSync(dir, { recursive: true, force: true, maxRetries: 5 });
  };
  process.on('exit', remove);
  try {
    return await use(dir, process.platform === 'win32' ? tracking(fs, openFiles) : fs);
  } finally {
    process.off('exit', remove);
    remove();
  }
};
