// Entry point `nori-lsm/repair`: salvages a corrupt database that has no backup, and reports what was lost.
//
// It takes the lock, examines all files without changing them, repairs the tables or rebuilds the manifest, and then
// repairs the WAL. No original file is deleted (repair/lost-folder.ts). An interrupted repair can be run again.

import { resolve } from 'node:path';
import type { EncryptionKeys, FileSystem } from 'nori-io';
import { type CallShape, namesOf } from './base/call-shapes.js';
import { LsmError, toLsmError } from './base/errors.js';
import { checkOptions } from './base/option-check.js';
import { fileSystemOf, isRealFileSystem } from './fs/encryption.js';
import { rejectForeignStore } from './manifest/directory.js';
import { requireDatabaseKeys } from './manifest/directory-keys.js';
import type { KeyspaceMeta } from './manifest/keyspace-meta.js';
import { takeLock } from './recovery/open-directory.js';
import { buildReport } from './repair/build-report.js';
import { type Examination, examine } from './repair/examine.js';
import { LostFolder } from './repair/lost-folder.js';
import { rebuild } from './repair/rebuild.js';
import { repairLog } from './repair/repair-log.js';
import { repairTables } from './repair/repair-tables.js';
import type { RepairProgress, RepairReport } from './repair/report.js';

export { LsmError, type LsmErrorCode, type LsmErrorDetails } from './base/errors.js';
export type {
  LostRange,
  RecoveredKeyspace,
  RepairedLog,
  RepairedTable,
  RepairProgress,
  RepairReport,
} from './repair/report.js';

/** Options of {@link repair}. */
export interface RepairOptions {
  /** Directory of the database, which must not be open. */
  readonly dir: string;
  /** Default: the real file system. */
  readonly fs?: FileSystem;
  /** As passed to `Lsm.open`. */
  readonly encryptionKeys?: EncryptionKeys | undefined;
  /** Progress callback. It must not throw. */
  readonly onProgress?: (progress: RepairProgress) => void;
}

const REPAIR: CallShape<keyof RepairOptions> = {
  title: 'repair',
  code: 'LSM_INVALID_OPTIONS',
  names: namesOf({ dir: true, fs: true, encryptionKeys: true, onProgress: true }),
};

/**
 * Makes a corrupt database openable and keeps everything that is still readable. An intact database is not changed.
 * Files that are replaced or cannot be salvaged are moved to `lost/`. Lost entries may expose older values or deleted
 * keys; the report's `notes` state when that is possible.
 * @throws LsmError `LSM_NOT_FOUND`, `LSM_NOT_A_DATABASE`, `LSM_UNSUPPORTED_VERSION`, `LSM_LOCKED`, `LSM_KEY_MISSING`:
 *   nothing was changed. `LSM_NO_SPACE`, `LSM_IO_FAILED`: fix the disk and run the repair again.
 */
export const repair = async (options: RepairOptions): Promise<RepairReport> => {
  checkOptions(options, REPAIR);
  const { onProgress } = options;
  const fs = fileSystemOf(options);
  if (typeof options.dir !== 'string' || options.dir === '') {
    throw new LsmError('LSM_INVALID_OPTIONS', 'dir must be a non-empty path.');
  }
  // The working directory may change during the repair.
  const dir = isRealFileSystem(fs) ? resolve(options.dir) : options.dir;
  try {
    return await whileLocked(fs, dir, async () => {
      const found = await examine(fs, dir, onProgress);
      if (found.problems.length === 0) return buildReport(found, undefined, []);
      const lost = await LostFolder.open(fs, dir);
      return buildReport(found, lost, await applyRepairs(fs, dir, found, lost, onProgress));
    });
  } catch (error) {
    throw toLsmError(error, `Cannot repair ${dir}`);
  }
};

/**
 * Runs `body` while holding the lock of an existing database.
 * @throws LsmError `LSM_NOT_FOUND`, `LSM_LOCKED`
 */
export const whileLocked = async <T>(fs: FileSystem, dir: string, body: () => Promise<T>): Promise<T> => {
  const stat = await fs.stat(dir);
  if (stat?.kind !== 'directory')
    throw new LsmError('LSM_NOT_FOUND', `The directory ${dir} does not exist.`, { file: dir });
  // Check first, because the LOCK file of another store would be mistaken for ours.
  await rejectForeignStore(fs, dir);
  // Without its key, an intact file would look destroyed.
  await requireDatabaseKeys(fs, dir);
  const lock = await takeLock({ fs, dir });
  try {
    return await body();
  } finally {
    await lock.release();
  }
};

/** Returns the keyspaces that were recreated under generated names. */
const applyRepairs = async (
  fs: FileSystem,
  dir: string,
  found: Examination,
  lost: LostFolder,
  onProgress: RepairOptions['onProgress'],
): Promise<readonly KeyspaceMeta[]> => {
  if (found.mustRebuild) return rebuild(fs, dir, found, lost, onProgress);
  const number = await repairTables(fs, dir, found, lost, onProgress);
  if (found.log.state === 'damaged' || found.log.state === 'apart') await repairLog(fs, dir, number, lost, onProgress);
  return [];
};
