// On Windows and macOS, the holder keeps an empty file open with libuv's UV_FS_O_EXLOCK. The kernel ends that lock with
// the process. Node closes the file when a worker thread ends, after the thread's pending writes.
//
// - Windows opens the file with share mode 0, so every other open fails with EBUSY. The handle is not inheritable.
// - macOS takes an flock, which belongs to the open file and so also excludes the same process. libuv adds O_CLOEXEC.
//
// A probe asks only for shared access. So neither another probe nor a scanner that reads the file looks like a holder.
import type { FileHandle } from 'node:fs/promises';
import { fs } from '../builtin-module.js';
import { removeLeftover } from './claims.js';

/** UV_FS_O_EXLOCK in libuv's include/uv/win.h. Node exports none of these three. */
const WINDOWS_EXLOCK = 0x10000000;
/** O_SHLOCK and O_EXLOCK in xnu's bsd/sys/fcntl.h. */
const DARWIN_SHLOCK = 0x10;
const DARWIN_EXLOCK = 0x20;

const { O_RDONLY, O_RDWR, O_CREAT, O_EXCL, O_NONBLOCK } = fs.constants;

/** Whether a holder still has a file that the kernel takes from it when it ends. */
export type HeldState = 'held' | 'free' | 'missing' | 'unknown';

/** A file that this thread holds. */
export interface HeldFile {
  readonly path: string;
  /** Releases and removes the file. */
  close(): Promise<void>;
}

/** Garbage collection would close a handle, and so end its lock. */
const handles = new Set<FileHandle>();

export const hasKernelLock = (): boolean => process.platform === 'win32' || process.platform === 'darwin';

/**
 * Creates and locks the file `path`. Returns undefined unless a second open then fails: other runtimes and some file
 * systems reject the flag, or ignore it.
 */
export async function takeKernelLock(path: string): Promise<HeldFile | undefined> {
  const exclusive = process.platform === 'win32' ? WINDOWS_EXLOCK : DARWIN_EXLOCK | O_NONBLOCK;
  let file: FileHandle;
  try {
    file = await fs.promises.open(path, O_RDWR | O_CREAT | O_EXCL | exclusive, 0o600);
  } catch {
    // macOS creates the file before it tries the lock.
    await removeLeftover(path);
    return undefined;
  }
  handles.add(file);
  const close = async (): Promise<void> => {
    handles.delete(file);
    await file.close();
    await removeLeftover(path);
  };
  if ((await openShared(path)) === 'held') return { path, close };
  await close();
  return undefined;
}

/** Checks whether `path` is locked. `scratch` is an unused path in the same directory. */
export async function probeKernelLock(path: string, scratch: string): Promise<HeldState> {
  const state = await openShared(path);
  // Windows enforces the lock against every open, and a locked file cannot be deleted.
  if (process.platform === 'win32') return state === 'missing' ? 'free' : state;
  if (state !== 'free') return state;
  // The open also succeeds if this runtime drops the flag, although the holder's did not.
  const control = await takeKernelLock(scratch);
  await control?.close();
  return control ? 'free' : 'unknown';
}

async function openShared(path: string): Promise<HeldState> {
  const isWindows = process.platform === 'win32';
  try {
    await (await fs.promises.open(path, isWindows ? O_RDONLY : O_RDONLY | DARWIN_SHLOCK | O_NONBLOCK)).close();
    return 'free';
  } catch (error) {
    const { code } = error as NodeJS.ErrnoException;
    if (code === (isWindows ? 'EBUSY' : 'EAGAIN')) return 'held';
    return code === 'ENOENT' ? 'missing' : 'unknown';
  }
}
