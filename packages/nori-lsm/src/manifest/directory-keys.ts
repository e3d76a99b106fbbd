// Which encryption keys the files of a database directory need.
import { bytesByKey, type FileSystem, fileKey, PLAINTEXT, requireKeys } from 'nori-io';
import { keyDirectorySeq, scanIndexNumber, tableName, tableNumber } from '../base/table-meta.js';
import { unlessBusy } from '../fs/busy-files.js';
import { isIgnorable } from '../fs/foreign-files.js';
import { LOG_DIR, manifestNumber } from './directory.js';
import type { ManifestState } from './version-edit.js';

const segmentPaths = async (fs: FileSystem, dir: string): Promise<string[]> => {
  const log = `${dir}/${LOG_DIR}`;
  if ((await fs.stat(log))?.kind !== 'directory') return [];
  return (await fs.readdir(log)).filter((name) => /^\d+\.wal$/.test(name)).map((name) => `${log}/${name}`);
};

/**
 * Checks the keys of all files that may hold data. It runs before the first change, even that of the lock file.
 * @param skipBusy pass over busy files: they are obsolete, or their reader reports them
 * @throws IoError `IO_KEY_MISSING`
 */
export const requireDatabaseKeys = async (fs: FileSystem, dir: string, { skipBusy = false } = {}): Promise<void> => {
  const names = (await fs.readdir(dir)).filter((name) => (manifestNumber(name) ?? tableNumber(name)) !== undefined);
  for (const path of [...names.map((name) => `${dir}/${name}`), ...(await segmentPaths(fs, dir))]) {
    await requireKeys(fs, [path]).catch(skipBusy ? unlessBusy : undefined);
  }
};

/** True if new files are encrypted, or if the WAL or a table of `state` still is. */
export const needsKeys = async (fs: FileSystem, dir: string, { levels }: ManifestState): Promise<boolean> => {
  if (fs.encryption?.keys.current !== undefined) return true;
  const tables = levels.flatMap((listed) => [...listed.keys()]).map((number) => `${dir}/${tableName(number)}`);
  for (const path of [...tables, ...(await segmentPaths(fs, dir))]) if (await hasOldKey(fs, path)) return true;
  return false;
};

/** True if the file has another key than new files get. Plaintext counts as a key. */
export const hasOldKey = async (fs: FileSystem, path: string): Promise<boolean> => {
  const found = await fileKey(fs, path);
  return found !== undefined && found.keyId !== (fs.encryption?.keys.currentId ?? PLAINTEXT);
};

/**
 * Deletes the scan indexes and key directories of old keys, unless the rewrite of their table will. They are caches.
 */
export const removeOldCaches = async (fs: FileSystem, dir: string): Promise<void> => {
  const keyOf = async (name: string): Promise<string | undefined> =>
    (await fileKey(fs, `${dir}/${name}`).catch(() => undefined))?.keyId;
  for (const name of await fs.readdir(dir)) {
    const table = scanIndexNumber(name);
    if ((table ?? keyDirectorySeq(name)) === undefined) continue;
    const keyId = await keyOf(name);
    if (keyId === fs.encryption?.keys.currentId) continue;
    if (table === undefined || keyId !== (await keyOf(tableName(table))))
      await fs.unlink(`${dir}/${name}`).catch(unlessBusy);
  }
};

/** See `Lsm.bytesByKey`. CURRENT holds no data, and is never encrypted. */
export const databaseBytesByKey = (fs: FileSystem, dir: string, sync: boolean): Promise<Record<string, number>> =>
  bytesByKey(fs, dir, { skip: (name) => name.startsWith('CURRENT') || isIgnorable(name), sync });
