// Writes the files of a certificate directory, encryption key files and token files.
import { randomBytes } from 'node:crypto';
import { fsync, type Stats } from 'node:fs';
import { link, mkdir, open, rm, stat } from 'node:fs/promises';
import { basename, dirname, join } from 'node:path';
import { promisify } from 'node:util';
import { nodeFileSystem } from 'nori-io';
import { PkiError } from './pki-error.js';

/** File contents by path, in the order in which they take effect. */
export type Files = readonly (readonly [path: string, content: string | Uint8Array, access?: Access])[];

type Access = Pick<Stats, 'mode'> & Partial<Pick<Stats, 'uid' | 'gid'>>;

/** What `link` gives on file systems such as FAT. On Windows, it is EISDIR. */
const NO_HARD_LINKS = ['EPERM', 'ENOTSUP', 'ENOSYS', 'EISDIR'];

const temporaryOf = (path: string): string => join(dirname(path), `.${basename(path)}.tmp`);

/**
 * Replaces each file atomically and durably. All are written before the first is renamed, so a full disk changes
 * nothing. New directories, and new files other than certificates, are for their owner only.
 */
export const writeFiles = async (files: Files): Promise<void> => {
  try {
    for (const file of files) await writeTemporary(...file);
    for (const [path] of files) {
      await nodeFileSystem.rename(temporaryOf(path), path);
      await nodeFileSystem.syncDir(dirname(path));
    }
  } finally {
    await Promise.allSettled(files.map(([path]) => rm(temporaryOf(path), { force: true })));
  }
};

const writeTemporary = async (...[path, content, access]: Files[number]): Promise<void> => {
  await mkdir(dirname(path), { recursive: true, mode: 0o700 });
  await rm(temporaryOf(path), { force: true });
  // When root renews a certificate in place, the node's user must still be able to read it.
  const mode = path.endsWith('.crt') ? 0o644 : 0o600;
  await writeNew(temporaryOf(path), content, access ?? { mode, ...(await ownerForRoot(path)) }, {
    ignoresUmask: access !== undefined,
  });
};

const ownerForRoot = async (path: string): Promise<Pick<Stats, 'uid' | 'gid'> | undefined> => {
  const found = process.getuid?.() === 0 ? await stat(path).catch(() => undefined) : undefined;
  return found && { uid: found.uid, gid: found.gid };
};

/** Fails if the path exists, also as a symbolic link. Removes a file that it could not complete. */
const writeNew = async (
  path: string,
  content: string | Uint8Array,
  access: Access,
  { ignoresUmask = false }: { readonly ignoresUmask?: boolean } = {},
): Promise<void> => {
  const file = await open(path, 'wx', ignoresUmask ? 0o600 : access.mode);
  try {
    const own = await file.stat();
    const { uid = own.uid, gid = own.gid } = access;
    if (uid !== own.uid || gid !== own.gid) await file.chown(uid, gid);
    if (ignoresUmask && (own.mode & 0o777) !== access.mode) await file.chmod(access.mode);
    await file.writeFile(content);
    // The handles of Yarn's Plug'n'Play cannot sync.
    await promisify(fsync)(file.fd);
  } catch (error) {
    await rm(path, { force: true });
    throw error;
  } finally {
    await file.close();
  }
};

/**
 * Creates a file for its owner only, atomically and durably. Root gives it to the owner of the directory.
 * @returns false if the path exists, which is then unchanged
 */
export const createSecretFile = async (path: string, text: string): Promise<boolean> => {
  const access = { mode: 0o600, ...(await ownerForRoot(dirname(path))) };
  const temporary = temporaryOf(`${path}.${randomBytes(6).toString('hex')}`);
  await writeNew(temporary, text, access);
  try {
    await link(temporary, path).catch((error: NodeJS.ErrnoException) =>
      NO_HARD_LINKS.includes(error.code!) ? writeNew(path, text, access) : Promise.reject(error),
    );
  } catch (error) {
    if ((error as NodeJS.ErrnoException).code === 'EEXIST') return false;
    throw error;
  } finally {
    await rm(temporary, { force: true });
  }
  await nodeFileSystem.syncDir(dirname(path));
  return true;
};

const WRITE_FIXES: Readonly<Record<string, string>> = {
  ENOENT: 'its directory does not exist',
  EACCES: 'run the command as a user who may write to its directory',
  EPERM: 'run the command as root, which can keep its owner and group',
  EROFS: 'its file system is read-only, so change the file or Secret that it comes from',
  EBUSY: 'it is a mount point, so change the file that it comes from',
  ENOSPC: 'the disk is full',
};

/** A handler that words the system's errors for a secret file. */
export const explainWriteError =
  (path: string) =>
  (error: NodeJS.ErrnoException): never => {
    const { code = '' } = (error.cause ?? error) as NodeJS.ErrnoException;
    if (!Object.hasOwn(WRITE_FIXES, code)) throw error;
    const isWindowsDenial = process.platform === 'win32' && (code === 'EPERM' || code === 'EBUSY');
    const fix = isWindowsDenial ? 'another program has it open, or this user may not change it' : WRITE_FIXES[code];
    throw new PkiError('FAILED_PRECONDITION', `Cannot write ${path} (${code}): ${fix}. Nothing was changed.`);
  };

/** Runs `change` while no other process has the lock `name` in the directory, which must exist. */
export const withLock = async <T>(dir: string, change: () => Promise<T>, name = '.lock'): Promise<T> => {
  const lock = await nodeFileSystem.lock(join(dir, name));
  try {
    return await change();
  } finally {
    await lock.release();
  }
};
