// Keeps backups out of a node's data directory, which an operator empties or moves away before a restore.
import { realpath, stat } from 'node:fs/promises';
import { dirname, join, resolve } from 'node:path';
import { STORE_DIR } from '../../adapters/storage/data-dir.js';
import { IDENTITY_FILE } from '../../domain/cluster/identity-file.js';
import { usageFailure } from '../failure.js';

/** @param dir need not exist @throws CommandFailure */
export const checkOutsideDataDir = async (dir: string): Promise<void> => {
  for (let path = await nearestRealPath(resolve(dir)); path !== dirname(path); path = dirname(path)) {
    if (!((await exists(join(path, IDENTITY_FILE))) && (await exists(join(path, STORE_DIR))))) continue;
    throw usageFailure(
      `DEST: ${dir} is inside the data directory ${path}, and would be lost with it. Nothing was written. ` +
        'Choose a destination elsewhere, preferably on another disk.',
    );
  }
};

/** The real path of `path`, or of its nearest ancestor that has one. */
const nearestRealPath = (path: string): Promise<string> =>
  realpath(path).catch(() => (path === dirname(path) ? path : nearestRealPath(dirname(path))));

const exists = (path: string): Promise<boolean> => stat(path).then(Boolean, () => false);
