// A claim is a file that only one process can create and that is never visible half written.
//
// With hard links, a claim is a link to the temporary record. Without them (exFAT, FAT, many network shares and
// phones), it is a directory that holds a copy of the record and is renamed into place. That rename fails unless the
// target is absent or an empty directory, which is what a partly removed claim leaves.
import { fs } from '../builtin-module.js';
import { linkWhileBusy, mayBeBusy, whileBusy } from '../while-busy.js';
import { type DamagedLock, type FoundLock, readLock } from './lock-record.js';

/** Errors from `link` where hard links are unsupported. Android and some shares report a permission error. */
const NO_LINKS: ReadonlySet<string | undefined> = new Set([
  'EPERM',
  'EACCES',
  'ENOTSUP',
  'EOPNOTSUPP',
  'ENOSYS',
  'EINVAL',
  'EISDIR', // libuv's name for ERROR_INVALID_FUNCTION, which Windows returns on FAT and exFAT.
]);
/** Errors from `rename` when the target exists. Windows reports EPERM. */
const TAKEN: ReadonlySet<string | undefined> = new Set(['ENOTEMPTY', 'EEXIST', 'ENOTDIR', 'ENOENT', 'EPERM', 'EACCES']);
const RECORD = 'record';

/**
 * Creates a hard link. Returns false if `path` exists or `existing` was swept, and undefined if the file system has no
 * hard links.
 */
export async function linked(existing: string, path: string): Promise<boolean | undefined> {
  try {
    await linkWhileBusy(() => fs.promises.link(existing, path));
    return true;
  } catch (error) {
    const { code } = error as NodeJS.ErrnoException;
    if (code === 'EEXIST' || code === 'ENOENT') return false;
    if (!NO_LINKS.has(code)) throw error;
    // Windows also denies a name whose deletion is pending. Contenders exclude each other only if all take one route.
    return mayBeBusy(error) && (await canLink(existing)) ? false : undefined;
  }
}

async function canLink(existing: string): Promise<boolean> {
  const trial = `${existing}.claim`;
  try {
    await linkWhileBusy(() => fs.promises.link(existing, trial));
  } catch (error) {
    return !NO_LINKS.has((error as NodeJS.ErrnoException).code);
  }
  await removeLeftover(trial);
  return true;
}

/** Publishes the record at `temporary` as `claim`. Returns false if another process won. */
export async function createClaim(temporary: string, claim: string): Promise<boolean> {
  return (await linked(temporary, claim)) ?? (await createClaimDirectory(temporary, claim));
}

async function createClaimDirectory(temporary: string, claim: string): Promise<boolean> {
  const directory = `${temporary}.claim`;
  await whileBusy(() => fs.promises.mkdir(directory, 0o700));
  try {
    await fs.promises.writeFile(`${directory}/${RECORD}`, await whileBusy(() => fs.promises.readFile(temporary)), {
      flush: true,
      mode: 0o600,
    });
    await whileBusy(
      () => fs.promises.rename(directory, claim),
      () => fs.existsSync(claim),
    );
    return true;
  } catch (error) {
    await removeClaim(directory);
    // Windows does not replace even an empty directory, so remove it for the next attempt.
    if (mayBeBusy(error)) await fs.promises.rmdir(claim).catch(() => undefined);
    if (TAKEN.has((error as NodeJS.ErrnoException).code)) return false;
    throw error;
  }
}

/** Reads the claimant's record, or returns undefined if there is no claim. */
export async function readClaim(claim: string): Promise<FoundLock | DamagedLock | undefined> {
  try {
    return await readLock(claim);
  } catch (error) {
    // The claimant may have removed the directory since the failed read.
    const wasDirectory = (error as NodeJS.ErrnoException).code === 'EISDIR' || (await isDirectory(claim));
    if (!wasDirectory) throw error;
    const found = await readLock(`${claim}/${RECORD}`);
    return found && { ...found, path: claim };
  }
}

/** Removes a file or a claim directory, if it exists. */
export async function removeClaim(claim: string): Promise<void> {
  if (await isDirectory(claim)) {
    await removeIfExists(`${claim}/${RECORD}`);
    // The removal fails if another claimant has already replaced the empty directory with its own.
    await whileBusy(() => fs.promises.rmdir(claim)).catch(() => undefined);
  } else {
    await removeIfExists(claim);
  }
}

export async function removeIfExists(path: string): Promise<void> {
  try {
    await whileBusy(() => fs.promises.unlink(path));
  } catch (error) {
    const { code } = error as NodeJS.ErrnoException;
    if (code !== 'ENOENT' && code !== 'ENOTDIR') throw error;
  }
}

/** Removes a file that does no harm if it stays. The next takeover sweeps it. */
export const removeLeftover = (path: string): Promise<void> => removeIfExists(path).catch(() => undefined);

async function isDirectory(path: string): Promise<boolean> {
  const found = await fs.promises.lstat(path).catch(() => undefined);
  return found?.isDirectory() ?? false;
}
