// Salvages what can be read of a damaged database (`nori-lsm/repair`), and says what was lost. For when there is no backup.
//
//   lock ─ examine: changes nothing ─ mend the tables, or rebuild their list ─ mend the log
//
// Nothing is deleted: see repair/lost-folder.ts. A crash in the middle leaves a directory that can be repaired again.
import { resolve } from 'node:path';
import { type FileSystem, nodeFileSystem } from 'nori-io';
import { LsmError, toLsmError } from './base/errors.js';
import { rejectForeignStore } from './manifest/directory.js';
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
  /** Told how far it is; must not throw. */
  readonly onProgress?: (progress: RepairProgress) => void;
}

/**
 * Makes a database that can be opened of one that is damaged, with everything that can still be read. A sound one is not changed.
 * Whatever is replaced or given up is in `lost/` in the directory afterwards. What was lost may uncover what it had replaced or deleted:
 * older values, deleted entries; the report says so.
 * @throws LsmError `LSM_NOT_FOUND`, `LSM_NOT_A_DATABASE`, `LSM_UNSUPPORTED_VERSION`, `LSM_LOCKED`: nothing was changed;
 * `LSM_NO_SPACE`, `LSM_IO_FAILED`: see to the disk and repair again
 */
export const repair = async (options: RepairOptions): Promise<RepairReport> => {
  const { fs = nodeFileSystem, onProgress } = options;
  if (typeof options.dir !== 'string' || options.dir === '') {
    throw new LsmError('LSM_INVALID_OPTIONS', 'dir must name a directory.');
  }
  // The process may go elsewhere meanwhile.
  const dir = fs === nodeFileSystem ? resolve(options.dir) : options.dir;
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

/** Keeps a database that is there from being opened meanwhile. @throws LsmError `LSM_NOT_FOUND`, `LSM_LOCKED` */
export const whileLocked = async <T>(fs: FileSystem, dir: string, body: () => Promise<T>): Promise<T> => {
  const stat = await fs.stat(dir);
  if (stat?.kind !== 'directory') throw new LsmError('LSM_NOT_FOUND', `There is no directory ${dir}.`, { file: dir });
  // Another store has its own lock, which would be taken for one of ours.
  await rejectForeignStore(fs, dir);
  const lock = await takeLock({ fs, dir });
  try {
    return await body();
  } finally {
    await lock.release();
  }
};

/** Returns the keyspaces that were made because their names are lost. */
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
