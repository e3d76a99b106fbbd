import types from 'node:util/types';
import { builtinModule } from './builtin-module.js';
import type { LockHolder } from './lock-holder.js';
import { stayedBusy } from './while-busy.js';

/** Stable codes of {@link IoError}. */
export type IoErrorCode =
  /** No such file or directory. */
  | 'IO_NOT_FOUND'
  /** The file already exists. */
  | 'IO_EXISTS'
  /** The lock's holder is alive, or its liveness is unknown. See {@link IoError.holder}. */
  | 'IO_LOCKED'
  /** The file system, or the quota, is full. */
  | 'IO_NO_SPACE'
  /** Not permitted, the file system is mounted read-only, or the file is busy. See {@link IoError.isBusy}. */
  | 'IO_PERMISSION'
  /** Expected a file and found a directory, or the reverse. */
  | 'IO_WRONG_KIND'
  /** Too many open files in this process or on this system. */
  | 'IO_TOO_MANY_FILES'
  /** The file was used after `close`. */
  | 'IO_CLOSED'
  /** A path, mode, position or buffer has the wrong type or is out of range. */
  | 'IO_INVALID_ARGUMENT'
  /** Not supported by this runtime or this version. */
  | 'IO_UNSUPPORTED'
  /** Compressed bytes, or the header of an encrypted file, are not valid. */
  | 'IO_CORRUPT'
  /** The file is encrypted with a key that was not given. See {@link IoError.keyId}. */
  | 'IO_KEY_MISSING'
  /** A device error, or any other failure. See `cause`. */
  | 'IO_FAILED';

/** Fields of an {@link IoError}. */
export interface IoErrorDetails {
  readonly path: string;
  readonly cause?: unknown;
  readonly holder?: LockHolder;
  readonly keyId?: string;
  readonly isBusy?: boolean;
  readonly isDamaged?: boolean;
}

/** A failed file system operation. Maps errno values to a few stable codes, with Node's error as `cause`. */
export class IoError extends Error {
  override readonly name = 'IoError';
  readonly code: IoErrorCode;
  /** The affected path, or an empty string. */
  readonly path: string;
  /** For `IO_LOCKED`, the lock's holder if it is known. */
  readonly holder?: LockHolder;
  /** For `IO_KEY_MISSING`, the ID of the key. */
  declare readonly keyId?: string;
  /** True if Windows refused a call on a path, perhaps because the file is open elsewhere. The call changed nothing. */
  declare readonly isBusy?: boolean;
  /** For `IO_LOCKED`, true if the lock file is damaged or foreign, so that waiting does not help. */
  declare readonly isDamaged?: boolean;

  /** Also matches errors from another copy of this package, such as the one that provides an injected file system. */
  static override [Symbol.hasInstance](value: unknown): boolean {
    return types.isNativeError(value) && value.name === 'IoError' && 'code' in value && 'path' in value;
  }

  constructor(code: IoErrorCode, message: string, details: IoErrorDetails) {
    super(message, details.cause === undefined ? undefined : { cause: details.cause });
    this.code = code;
    this.path = details.path;
    if (details.holder !== undefined) this.holder = details.holder;
    if (details.keyId !== undefined) this.keyId = details.keyId;
    if (details.isBusy) this.isBusy = true;
    if (details.isDamaged) this.isDamaged = true;
  }
}

const CODES: Readonly<Record<string, IoErrorCode>> = {
  ENOENT: 'IO_NOT_FOUND',
  EEXIST: 'IO_EXISTS',
  ENOSPC: 'IO_NO_SPACE',
  EACCES: 'IO_PERMISSION',
  EPERM: 'IO_PERMISSION',
  EROFS: 'IO_PERMISSION',
  ERR_ACCESS_DENIED: 'IO_PERMISSION',
  EISDIR: 'IO_WRONG_KIND',
  ENOTDIR: 'IO_WRONG_KIND',
  EMFILE: 'IO_TOO_MANY_FILES',
  ENFILE: 'IO_TOO_MANY_FILES',
};

const REASONS: Readonly<Record<IoErrorCode, string>> = {
  IO_NOT_FOUND: 'no such file or directory',
  IO_EXISTS: 'it already exists',
  IO_LOCKED: 'another process holds the lock',
  IO_NO_SPACE: 'the disk or the quota is full; free some space',
  IO_PERMISSION: 'the operation is not permitted; check owner, mode and mount options',
  IO_WRONG_KIND: 'expected a file and found a directory, or the reverse',
  IO_TOO_MANY_FILES: 'too many files are open; raise the limit (ulimit -n)',
  IO_CLOSED: 'the file is closed',
  IO_INVALID_ARGUMENT: 'an argument is not valid',
  IO_UNSUPPORTED: 'this system does not support it',
  IO_CORRUPT: 'the bytes are not valid',
  IO_KEY_MISSING: 'its encryption key was not given',
  IO_FAILED: 'the system reported an error; check the device and its mount',
};

/** More exact reasons for `IO_PERMISSION`, by Node's code. */
const DENIALS: Readonly<Record<string, string>> = {
  EROFS: 'the file system is mounted read-only',
  ERR_ACCESS_DENIED: "Node's permission model forbids it; run without --permission, which is not supported",
};

const BUSY = 'another program has the file open, such as a virus scanner or a backup tool';

/** The error for a file that is open elsewhere on Windows. `IO_FAILED` would make a repair give the file up. */
export function busyError(action: string, path: string, cause?: unknown): IoError {
  const isCertain = (cause as NodeJS.ErrnoException | undefined)?.code === 'EBUSY';
  const reason = isCertain ? BUSY : `the operation is not permitted, or ${BUSY}`;
  return new IoError('IO_PERMISSION', `Cannot ${action} ${path}: ${reason}`, { path, cause, isBusy: true });
}

/** Creates an {@link IoError} with the wording that all file systems share. `action` is a verb, such as "open". */
export function ioError(code: IoErrorCode, action: string, path: string, cause?: unknown): IoError {
  const nodeCode = (cause as NodeJS.ErrnoException | undefined)?.code ?? '';
  const reason = DENIALS[nodeCode] ?? REASONS[code];
  const hasDetail = code === 'IO_FAILED' || nodeCode === 'ERR_ACCESS_DENIED';
  const detail = hasDetail && types.isNativeError(cause) ? ` (${cause.message})` : '';
  return new IoError(code, `Cannot ${action} ${path}: ${reason}${detail}`, { path, cause });
}

/** Converts a `node:fs` error to an {@link IoError}. */
export function fromNodeError(error: unknown, action: string, path: string): IoError {
  if (error instanceof IoError) return error;
  const { code, errno } = error as NodeJS.ErrnoException;
  const known = typeof code === 'string' ? CODES[code] : undefined;
  if (stayedBusy(error)) return busyError(action, path, error);
  if (known) return ioError(known, action, path, error);
  // Node reports EDQUOT only by number.
  const isQuota = errno === -builtinModule('node:os').constants.errno.EDQUOT;
  return ioError(isQuota ? 'IO_NO_SPACE' : 'IO_FAILED', action, path, error);
}
