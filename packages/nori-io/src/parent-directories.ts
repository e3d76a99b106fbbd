import nodePath from 'node:path';
import type { FileSystem } from './file-system.js';
import { IoError } from './io-error.js';

/** The root of a share in the long form, which `node:path` takes for two directories. */
const LONG_UNC_ROOT = /^\\\\[?.]\\UNC\\[^\\]+\\[^\\]+\\?/i;

/**
 * Returns the parent directory of `path` without resolving it. A root is its own parent, and a relative path ends at
 * `.`. On Windows both separators count, and drives and shares are roots.
 */
export const parentOf = (path: string): string => {
  const isWindows = process.platform === 'win32';
  const rules = isWindows ? nodePath.win32 : nodePath.posix;
  const root = (isWindows && LONG_UNC_ROOT.exec(path)?.[0]) || rules.parse(path).root;
  const parent = rules.dirname(path).replace(isWindows ? /[\\/]+$/ : /\/+$/, '');
  return parent.length < root.length ? root : parent;
};

/**
 * Makes the directory entries of `dir` and all its ancestors durable. Any of them may be unsynced, because the process
 * that created them may have crashed. Directories that this user cannot open are skipped, since this user did not
 * create them. The syncs run concurrently, as their order does not matter.
 * @throws IoError
 */
export const syncParents = async (fs: FileSystem, dir: string): Promise<void> => {
  const syncs: Promise<void>[] = [];
  for (let path = dir, parent = parentOf(dir); parent !== path; path = parent, parent = parentOf(path)) {
    syncs.push(syncIfPermitted(fs, parent));
  }
  // Wait for all of them, so that none is still running when the caller sees a failure.
  for (const each of await Promise.allSettled(syncs)) if (each.status === 'rejected') throw each.reason;
};

const syncIfPermitted = async (fs: FileSystem, dir: string): Promise<void> => {
  try {
    await fs.syncDir(dir);
  } catch (error) {
    if (!(error instanceof IoError) || error.code !== 'IO_PERMISSION') throw error;
  }
};
