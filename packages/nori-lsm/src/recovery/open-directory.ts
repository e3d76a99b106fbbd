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

import { type DirectoryLock, type IoError, syncParents, waitForLock } from 'nori-io';
import { codeOf, LsmError } from '../base/errors.js';
import { keyDirectorySeq, scanIndexNumber, tableNumber } from '../base/table-meta.js';
import type { ResolvedOptions } from '../context/options.js';
import { removeUnlessBusy, unlessBusy } from '../fs/busy-files.js';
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
  const seen = await inspectUnlocked(options);
  if (seen?.kind === 'missing') await fs.mkdir(dir);
  // Run both concurrently and wait for both, so that a failure leaves nothing in flight.
  const [named, locked] = await Promise.allSettled([
    seen?.kind === 'database' ? undefined : syncParents(fs, dir),
    options.lock ? takeLock(options) : NO_LOCK,
  ]);
  if (locked.status === 'rejected') throw locked.reason;
  const lock = locked.value;
  try {
    if (named.status === 'rejected') throw named.reason;
    // Another process may have created or changed the database before the lock was taken.
    const state = await inspectWanted(options);
    if (seen === undefined || manifestOf(state) !== manifestOf(seen)) await checkKeys(options, state);
    // Make CURRENT durable before deleting the manifests that it makes obsolete.
    if (state.kind === 'database') await fs.syncDir(dir);
    const number = manifestOf(state);
    for (const name of state.kind === 'missing' ? [] : state.names) {
      const other = manifestNumber(name);
      if (other === undefined || other === number) continue;
      // A newer one must go, because its name will be used again.
      await fs.unlink(`${dir}/${name}`).catch(other < number ? unlessBusy : undefined);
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

const manifestOf = (state: DirectoryState): number => (state.kind === 'database' ? state.manifest : 0);

/** What an inspection can report while the lock's holder creates the database or replaces CURRENT. */
const RACES: ReadonlySet<string> = new Set(['LSM_NOT_FOUND', 'LSM_CORRUPT_MANIFEST', 'IO_NOT_FOUND']);

/** Validates the directory without its lock. Returns undefined if the verdict has to wait for the lock. */
const inspectUnlocked = async (options: ResolvedOptions): Promise<DirectoryState | undefined> => {
  const { fs, dir, lock, lockWaitMs } = options;
  const seen = await inspectWanted(options).catch(async (error: unknown) => {
    if (!lock || !RACES.has(codeOf(error))) throw error;
    const willWait = lockWaitMs > 0 && (await fs.stat(`${dir}/${LOCK_FILE}`)) !== undefined;
    return willWait ? undefined : inspectWanted(options);
  });
  if (seen) await checkKeys(options, seen);
  return seen;
};

const checkKeys = async ({ fs, dir }: ResolvedOptions, seen: DirectoryState): Promise<void> => {
  const hasLostCurrent = seen.kind === 'empty' && seen.names.includes(LOG_DIR);
  if (hasLostCurrent || (seen.kind === 'database' && seen.isEncrypted))
    await requireDatabaseKeys(fs, dir, { skipBusy: !hasLostCurrent });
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
  const orphans: string[] = [];
  for (const name of await fs.readdir(dir)) {
    const owner = scanIndexNumber(name);
    const runSeq = keyDirectorySeq(name);
    if (keyFiles !== 'never' && owner !== undefined && isListed(owner)) kept.keyFiles.push(owner);
    else if (keyFiles !== 'never' && runSeq !== undefined && runSeqs.has(runSeq)) kept.keyDirectories.push(runSeq);
    else if ((owner ?? runSeq) !== undefined) await fs.unlink(`${dir}/${name}`).catch(() => {});
    const number = tableNumber(name);
    if (number === undefined || isListed(number)) continue;
    if (!manifest.mayStillList(number)) orphans.push(`${dir}/${name}`);
  }
  await removeUnlessBusy(fs, orphans);
  return kept;
};

type LockOptions = Pick<ResolvedOptions, 'fs' | 'dir'> & Partial<Pick<ResolvedOptions, 'lockWaitMs' | 'clock'>>;

/** Takes the lock of a directory. @throws LsmError `LSM_LOCKED`, `LSM_NO_SPACE` */
export const takeLock = async (options: LockOptions): Promise<DirectoryLock> => {
  const { fs, dir, lockWaitMs = 0, clock } = options;
  const file = `${dir}/${LOCK_FILE}`;
  try {
    return await waitForLock(fs, file, lockWaitMs, clock);
  } catch (cause) {
    if (codeOf(cause) === 'IO_LOCKED')
      throw new LsmError('LSM_LOCKED', lockedMessage(options, cause as IoError), { file, cause });
    if (codeOf(cause) !== 'IO_NO_SPACE') throw cause;
    const what =
      `Cannot open ${dir} for writing: no space is left on the device for its lock file. ` +
      'Free disk space and try again. To read the database meanwhile, open it with readOnly: true.';
    throw new LsmError('LSM_NO_SPACE', what, { file, cause });
  }
};

const lockedMessage = ({ dir, lockWaitMs }: LockOptions, { holder, isDamaged, message }: IoError): string => {
  if (isDamaged) return `${message}. The lock file holds no data.`;
  const who =
    holder === undefined ? 'another process' : `process ${holder.pid} on ${holder.hostname} (${holder.command})`;
  // This happens when a server reloads its modules, or when another thread opens the database.
  const what = holder?.isOwn
    ? `${dir} is already open in this process. Use the open instance, or close it first`
    : `${dir} is in use by ${who}. Stop that process, or use another directory`;
  const sentences = [what, 'To read it concurrently, open it with readOnly: true'];
  if (lockWaitMs === 0) sentences.push('To wait until it is closed, set lockWaitMs');
  else if (lockWaitMs !== undefined) sentences.push(`It was not released within lockWaitMs (${lockWaitMs} ms)`);
  return `${sentences.join('. ')}. (${message})`;
};
