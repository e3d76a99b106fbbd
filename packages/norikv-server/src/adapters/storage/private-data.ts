// Restricts an existing data directory to its owner. Earlier releases left files readable, a copy can lose its modes,
// and Kubernetes opens a volume's files to its `fsGroup`.
import { chmod, readdir, stat } from 'node:fs/promises';
import { join } from 'node:path';
import { isForeignFile, STORE_DIR } from './data-dir.js';

const GROUP_AND_OTHERS = 0o077;
/** The names of the files are predictable, so entering a directory suffices to read them. */
const SEARCHABLE_BY_OTHERS = 0o001;
/** Marks a directory that users share, such as /tmp. */
const STICKY = 0o1000;

/** Resolves to whether others can still enter `path`, because it has another owner or its file system has no modes. */
const restrict = async (path: string): Promise<boolean> => {
  // A worker may delete a file at any time.
  const modeOf = async (): Promise<number> => (await stat(path).catch(() => undefined))?.mode ?? 0;
  const mode = await modeOf();
  if ((mode & GROUP_AND_OTHERS) === 0) return false;
  if ((mode & STICKY) === 0) await chmod(path, mode & 0o7777 & ~GROUP_AND_OTHERS).catch(() => {});
  return ((await modeOf()) & SEARCHABLE_BY_OTHERS) !== 0;
};

/**
 * Restricts `dir` and the node's files in it. The target of a symbolic link is restricted, but not searched.
 * @returns the stores that every user can still enter
 */
export const restrictDataDir = async (dir: string): Promise<string[]> => {
  if (process.platform === 'win32') return [];
  const isOpen = await restrict(dir);
  const exposed: string[] = [];
  for (const entry of await readdir(dir, { withFileTypes: true }).catch(() => [])) {
    if (isForeignFile(entry.name)) continue;
    const path = join(dir, entry.name);
    if (entry.isDirectory()) exposed.push(...(await restrictDataDir(path)));
    if ((await restrict(path)) && entry.name === STORE_DIR) exposed.push(path);
  }
  return isOpen ? exposed : [];
};
