import path from 'node:path';
import { fs } from './builtin-module.js';
import { checkOpening, checkPath } from './file-arguments.js';
import type { DirectoryLock, File, FileStat, FileSystem, OpenMode } from './file-system.js';
import { fromNodeError, IoError } from './io-error.js';
import { acquireLock } from './lock/lock-file.js';
import { NodeFile } from './node-file.js';
import { openHandle } from './open-handle.js';
import { parentOf } from './parent-directories.js';
import { linkWhileBusy, whileBusy, whileBusySync } from './while-busy.js';

const { O_RDWR, O_DSYNC } = fs.constants;

/** Only on Linux is O_DSYNC equivalent to fdatasync, including the disk cache. Elsewhere a sync follows each write. */
const HAS_WRITE_THROUGH = process.platform === 'linux' && O_DSYNC !== undefined;

/** Errors from fsync where directories cannot be synced: squashfs, /proc, VirtualBox shared folders and Windows. */
const NO_DIRECTORY_SYNC: ReadonlySet<string | undefined> = new Set([
  'EINVAL',
  'EPERM',
  'ENOTSUP',
  'EOPNOTSUPP',
  'ENOSYS',
  'EISDIR',
]);

const FLAGS: Readonly<Record<OpenMode, string | number>> = {
  read: 'r',
  write: 'r+',
  'write-through': HAS_WRITE_THROUGH ? O_RDWR | O_DSYNC : 'r+',
  create: 'wx+',
};

/** Bounds the retries while another process keeps removing the directories. */
const MAKING_ATTEMPTS_MAX = 10;

const openFile = (target: string, fd: number, mode: OpenMode): File =>
  new NodeFile(target, fd, mode === 'write-through' && !HAS_WRITE_THROUGH);

const openDescriptor = (target: string, mode: OpenMode, permissions: number): Promise<number> =>
  new Promise((resolve, reject) => {
    fs.open(target, FLAGS[mode], permissions, (error, fd) => (error ? reject(error) : resolve(fd)));
  });

/** True if the file's read-only attribute forbids `mode`. */
function isReadOnly(target: string, mode: OpenMode): boolean {
  try {
    return mode !== 'read' && (fs.statSync(target).mode & 0o200) === 0;
  } catch {
    return false;
  }
}

async function guarded<T>(action: string, target: string, work: () => Promise<T>): Promise<T> {
  try {
    return await work();
  } catch (error) {
    throw fromNodeError(error, action, target);
  }
}

/**
 * Unlike recursive `mkdir`, this refuses a tilde, names a broken symbolic link, and waits for a busy directory on
 * Windows. Tolerates other processes that create or remove the same directories.
 */
const makeDirectories = async (target: string, mode = 0o700): Promise<void> => {
  // Only a shell expands a tilde.
  if (/(^|[/\\])~$/.test(target) && (await kindOf(target)) === undefined) {
    throw new IoError('IO_INVALID_ARGUMENT', `${target} is not the home directory; give its whole path`, {
      path: target,
    });
  }
  for (let attempt = 1; ; attempt++) {
    try {
      // Windows denies the creation of a drive's root, although it exists.
      await whileBusy(
        () => fs.promises.mkdir(target, mode),
        () => fs.existsSync(target),
      );
      return;
    } catch (error) {
      const found = await kindOf(target);
      if (found === 'directory') return;
      const { code } = error as NodeJS.ErrnoException;
      if (found === 'dangling') throw danglingLink(target, error);
      const parent = parentOf(target);
      const isWorthTrying = (code === 'ENOENT' && parent !== target) || (code === 'EEXIST' && found === undefined);
      if (!isWorthTrying || attempt === MAKING_ATTEMPTS_MAX) throw error;
      if (code === 'ENOENT') await makeDirectories(parent);
    }
  }
};

/** Returns `dangling` for a broken symlink, and undefined if the path is missing or inaccessible. */
const kindOf = async (target: string): Promise<'directory' | 'other' | 'dangling' | undefined> => {
  try {
    return (await fs.promises.stat(target)).isDirectory() ? 'directory' : 'other';
  } catch {
    const link = await fs.promises.lstat(target).catch(() => undefined);
    return link?.isSymbolicLink() ? 'dangling' : undefined;
  }
};

const danglingLink = (target: string, cause: unknown): IoError =>
  new IoError(
    'IO_NOT_FOUND',
    `Cannot create directory ${target}: it is a broken symbolic link; check that the disk is mounted`,
    { path: target, cause },
  );

/** The real file system, implemented with `node:fs`. */
export const nodeFileSystem: FileSystem = Object.freeze({
  async open(target: string, mode: OpenMode, permissions = 0o600): Promise<File> {
    checkOpening(target, mode);
    try {
      const fd = await whileBusy(
        () => openDescriptor(target, mode, permissions),
        () => isReadOnly(target, mode),
      );
      return openFile(target, fd, mode);
    } catch (error) {
      throw fromNodeError(error, mode === 'create' ? 'create' : 'open', target);
    }
  },

  openSync(target: string, mode: OpenMode): File {
    checkOpening(target, mode);
    try {
      const fd = whileBusySync(
        () => fs.openSync(target, FLAGS[mode], 0o600),
        () => isReadOnly(target, mode),
      );
      return openFile(target, fd, mode);
    } catch (error) {
      throw fromNodeError(error, mode === 'create' ? 'create' : 'open', target);
    }
  },

  readdir: (target: string): Promise<string[]> =>
    guarded('list', target, async () => (await whileBusy(() => fs.promises.readdir(target))).sort()),

  mkdir: (target: string, mode?: number): Promise<void> =>
    guarded('create directory', target, () => makeDirectories(target, mode)),

  async stat(target: string): Promise<FileStat | undefined> {
    try {
      const found = await whileBusy(() => fs.promises.stat(target));
      const kind = found.isFile() ? 'file' : found.isDirectory() ? 'directory' : 'other';
      return { kind, sizeBytes: found.size };
    } catch (error) {
      const failed = fromNodeError(error, 'stat', target);
      if (failed.code === 'IO_NOT_FOUND') return undefined;
      throw failed;
    }
  },

  rename: (from: string, to: string): Promise<void> =>
    guarded('rename', from, () => whileBusy(() => fs.promises.rename(from, to))),

  unlink: (target: string): Promise<void> =>
    guarded('remove', target, () => whileBusy(() => fs.promises.unlink(target))),

  rmdir: (target: string): Promise<void> =>
    guarded('remove directory', target, () => whileBusy(() => fs.promises.rmdir(target))),

  link: (existing: string, target: string): Promise<void> =>
    guarded('link', target, () => linkWhileBusy(() => fs.promises.link(existing, target))),

  syncDir: (target: string): Promise<void> =>
    guarded('sync directory', target, async () => {
      const directory = await openHandle(target, 'r').catch((error: unknown) => {
        // Windows would refuse the sync anyway, so a directory that is busy or cannot be opened loses nothing.
        // Opening a root in the long form can fail with ENOENT, although the drive exists.
        const isMissing = (error as NodeJS.ErrnoException).code === 'ENOENT' && parentOf(target) !== target;
        if (process.platform !== 'win32' || isMissing) throw error;
      });
      if (!directory) return;
      try {
        await directory.sync();
      } catch (error) {
        if (!NO_DIRECTORY_SYNC.has((error as NodeJS.ErrnoException).code)) throw error;
      } finally {
        await directory.close();
      }
    }),

  freeBytes: (target: string): Promise<number> =>
    guarded('stat the file system of', target, async () => {
      const found = await fs.promises.statfs(target);
      return found.bavail * found.bsize;
    }),

  async lock(target: string): Promise<DirectoryLock> {
    checkPath(target, 'lock');
    return acquireLock(path.resolve(target));
  },
});
