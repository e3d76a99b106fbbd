import type { FileSystem } from './file-system.js';
import { IoError } from './io-error.js';

/** Returns the parent directory of `path` without resolving it. A relative path ends at `.`. */
export const parentOf = (path: string): string => {
  const trimmed = path.replace(/\/+$/, '');
  const slash = trimmed.lastIndexOf('/');
  if (slash < 0) return trimmed === '' && path !== '' ? '/' : '.';
  return trimmed.slice(0, slash).replace(/\/+$/, '') || '/';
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
