// Opens or creates the directory of a database.
//
// Create: make the directory; sync its parents and take the lock; write and sync the manifest and CURRENT.tmp; sync the
// directory; rename to CURRENT; sync the directory.
//
// Open: take the lock; sync the directory; delete manifests that CURRENT does not name; read the manifest.
//
// Crash safety:
// - Writes are acknowledged only in a directory that has a CURRENT. The rename happens only after the parent
//   directories, the manifest, its directory entry and the contents of CURRENT are durable. So whatever CURRENT names
//   exists, and the parents need not be synced again. The manifest and CURRENT.tmp may become durable in either order,
//   because neither counts without CURRENT.
// - Without a CURRENT no write was acknowledged, so leftover files can be deleted. With one, obsolete files are deleted
//   only after the directory sync has made that CURRENT durable.

import { type DirectoryLock, type LockHolder, syncParents } from 'nori-io';
import { codeOf, LsmError } from '../base/errors.js';
import { keyDirectorySeq, scanIndexNumber, tableNumber } from '../base/table-meta.js';
import type { ResolvedOptions } from '../context/options.js';
import { type DirectoryState, inspectDirectory, LOCK_FILE, LOG_DIR, manifestNumber } from '../manifest/directory.js';
import { removeOldCaches, requireDatabaseKeys } from '../manifest/directory-keys.js';
import { Manifest } from '../manifest/manifest.js';

/** For `lock: false` and read-only views. */
export const NO_LOCK: DirectoryLock = { release: async () => {} };

/** An open directory. */
export interface OpenDirectory {
  readonly manifest: Manifest;
  readonly lock: DirectoryLock;
}

/**
 * @throws LsmError `LSM_NOT_A_DATABASE`, `LSM_NOT_FOUND`, `LSM_EXISTS`, `LSM_LOCKED`, `LSM_UNSUPPORTED_VERSION`,
 *   `LSM_CORRUPT_MANIFEST`
 */
export const openDirectory = async (options: ResolvedOptions): Promise<OpenDirectory> => {
  const { fs, dir } = options;
  // Validate before the first change, so that a foreign directory, or one of a newer version, is left untouched.
  const seen = await inspectWanted(options);
  const hasLostCurrent = seen.kind === 'empty' && seen.names.includes(LOG_DIR);
  if (hasLostCurrent || (seen.kind === 'database' && seen.isEncrypted)) await requireDatabaseKeys(fs, dir);
  if (seen.kind === 'missing') await fs.mkdir(dir);
  // Run both concurrently and wait for both, so that a failure leaves nothing in flight.
  const [named, locked] = await Promise.allSettled([
    seen.kind === 'database' ? undefined : syncParents(fs, dir),
    options.lock ? takeLock(options) : NO_LOCK,
  ]);
  if (locked.status === 'rejected') throw locked.reason;
  const lock = locked.value;
  try {
    if (named.status === 'rejected') throw named.reason;
    // Another process may have created or changed the database before the lock was taken.
    const state = await inspectWanted(options);
    // Make CURRENT durable before deleting the manifests that it makes obsolete.
    if (state.kind === 'database') await fs.syncDir(dir);
    const number = state.kind === 'database' ? state.manifest : 0;
    for (const name of state.kind === 'missing' ? [] : state.names) {
      const other = manifestNumber(name);
      if (other !== undefined && other !== number) await fs.unlink(`${dir}/${name}`);
    }
    const manifest =
      number === 0
        ? await Manifest.create(fs, dir, { ownLog: options.wal, mappedKeys: true })
        : await Manifest.open(fs, dir, number);
    if (manifest.state.ownLog !== options.wal) {
      await manifest.close();
      const was = manifest.state.ownLog;
      throw new LsmError('LSM_INVALID_OPTIONS', `${dir} was created with wal: ${was}; open it with wal: ${was}.`);
    }
    return { manifest, lock };
  } catch (error) {
    await lock.release();
    throw error;
  }
};

/** @throws LsmError `LSM_NOT_FOUND`, `LSM_EXISTS`, or an error of `inspectDirectory` */
const inspectWanted = async ({ fs, dir, createIfMissing, errorIfExists }: ResolvedOptions): Promise<DirectoryState> => {
  const seen = await inspectDirectory(fs, dir);
  if (seen.kind === 'database' && errorIfExists)
    throw new LsmError('LSM_EXISTS', `A database already exists in ${dir}, and errorIfExists is true.`);
  if (seen.kind !== 'database' && !createIfMissing) {
    throw new LsmError('LSM_NOT_FOUND', `A database does not exist in ${dir}, and createIfMissing is false.`);
  }
  return seen;
};

/** The derived files on disk: scan indexes by table number, and key directories by their run's sequence number. */
interface DerivedFiles {
  readonly keyFiles: number[];
  readonly keyDirectories: number[];
}

/**
 * Deletes tables that the manifest does not list: outputs of interrupted tasks, and obsolete inputs. If the manifest
 * could not be rewritten for lack of space, tries that again afterwards. Also deletes scan indexes without a listed
 * table, and key directories without a run, which versions that do not know them leave behind.
 */
export const removeOrphans = async (options: ResolvedOptions, manifest: Manifest): Promise<DerivedFiles> => {
  if (options.fs.encryption) await removeOldCaches(options.fs, options.dir);
  const kept = await removeUnlisted(options, manifest);
  if (manifest.isSettled) return kept;
  await manifest.settle();
  if (manifest.isSettled) await removeUnlisted(options, manifest);
  return kept;
};

const removeUnlisted = async ({ fs, dir, keyFiles }: ResolvedOptions, manifest: Manifest): Promise<DerivedFiles> => {
  const { levels } = manifest.state;
  const isListed = (number: number): boolean => levels.some((tables) => tables.has(number));
  const runSeqs = new Set(Array.from(levels[0]!.values(), ({ largestSeq }) => largestSeq));
  const kept: DerivedFiles = { keyFiles: [], keyDirectories: [] };
  for (const name of await fs.readdir(dir)) {
    const owner = scanIndexNumber(name);
    const runSeq = keyDirectorySeq(name);
    if (keyFiles !== 'never' && owner !== undefined && isListed(owner)) kept.keyFiles.push(owner);
    else if (keyFiles !== 'never' && runSeq !== undefined && runSeqs.has(runSeq)) kept.keyDirectories.push(runSeq);
    else if ((owner ?? runSeq) !== undefined) await fs.unlink(`${dir}/${name}`).catch(() => {});
    const number = tableNumber(name);
    if (number === undefined || isListed(number)) continue;
    if (!manifest.mayStillList(number)) await fs.unlink(`${dir}/${name}`);
  }
  return kept;
};

/** Takes the lock of a directory. @throws LsmError `LSM_LOCKED` */
export const takeLock = async ({ fs, dir }: Pick<ResolvedOptions, 'fs' | 'dir'>): Promise<DirectoryLock> => {
  try {
    return await fs.lock(`${dir}/${LOCK_FILE}`);
  } catch (error) {
    if (codeOf(error) !== 'IO_LOCKED') throw error;
    const { holder } = error as { holder?: LockHolder };
    const who =
      holder === undefined ? 'another process' : `process ${holder.pid} on ${holder.hostname} (${holder.command})`;
    // This happens when a server reloads its modules, or when another thread opens the database.
    const what = holder?.isOwn
      ? `${dir} is already open in this process. Use the open instance, or close it first`
      : `${dir} is in use by ${who}. Stop that process, or use another directory`;
    const detail = (error as Error).message;
    throw new LsmError('LSM_LOCKED', `${what}. To read it concurrently, open it with readOnly: true. (${detail})`, {
      file: `${dir}/${LOCK_FILE}`,
      cause: error,
    });
  }
};
