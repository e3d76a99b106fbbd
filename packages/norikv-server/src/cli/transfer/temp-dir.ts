// The --temp-dir option of `export` and `import`. Temporary files hold keys and values, so they are owner-only.
import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { parsePath } from '../arguments.js';
import { CommandFailure } from '../failure.js';

export const parseTempDir = (given: string | undefined): string =>
  given === undefined ? tmpdir() : parsePath('--temp-dir', given);

export const tempDirFailure = (parent: string, error: unknown): CommandFailure =>
  new CommandFailure(
    'TEMP_DIR_FAILED',
    `Cannot write temporary files in ${parent} (${(error as Error).message}). Use --temp-dir to move them.`,
  );

/** Runs `use` with a new directory of mode 0700, and removes it afterwards, also if `process.exit` ends the command. */
export const withTempDir = async <T>(parent: string, use: (dir: string) => Promise<T>): Promise<T> => {
  let dir: string;
  try {
    dir = mkdtempSync(join(parent, 'norikv-'));
  } catch (error) {
    throw tempDirFailure(parent, error);
  }
  // A file operation that is still running can create an entry during the removal.
  const remove = (): void => rmSync(dir, { recursive: true, force: true, maxRetries: 5 });
  process.on('exit', remove);
  try {
    return await use(dir);
  } finally {
    process.off('exit', remove);
    remove();
  }
};
