// Argument checks shared by all file systems. `node:fs` treats a negative or non-numeric position as the current file
// offset, so a caller's bug would silently overwrite the start of a file.
import type { OpenMode } from './file-system.js';
import { IoError } from './io-error.js';
import { isBytes } from './is-bytes.js';

const MODES: readonly OpenMode[] = ['read', 'write', 'write-through', 'create'];

/** @throws IoError `IO_INVALID_ARGUMENT` */
export function checkPath(path: string, action: string): void {
  if (typeof path !== 'string') throw invalidArgument(action, '', `a path must be a string, not ${typeof path}`);
}

/** @throws IoError `IO_INVALID_ARGUMENT` */
export function checkOpening(path: string, mode: OpenMode): void {
  checkPath(path, 'open');
  if (!MODES.includes(mode)) {
    throw invalidArgument('open', path, `the mode must be one of ${MODES.join(', ')}, not ${String(mode)}`);
  }
}

/** Checks a position or a size. @throws IoError `IO_INVALID_ARGUMENT` */
export function checkOffset(offset: number, action: string, path: string): void {
  if (Number.isSafeInteger(offset) && offset >= 0) return;
  throw invalidArgument(action, path, `an offset must be an integer from 0 to 2^53 - 1, not ${String(offset)}`);
}

/** @throws IoError `IO_INVALID_ARGUMENT` */
export function checkBuffer(buffer: Uint8Array, action: string, path: string): void {
  if (isBytes(buffer)) return;
  throw invalidArgument(action, path, `bytes must be a Uint8Array, not ${typeof buffer}`);
}

/** @throws IoError `IO_INVALID_ARGUMENT` */
export function checkBuffers(buffers: readonly Uint8Array[], action: string, path: string): void {
  if (!Array.isArray(buffers)) throw invalidArgument(action, path, 'an array of Uint8Array is needed');
  for (const buffer of buffers) checkBuffer(buffer, action, path);
}

const invalidArgument = (action: string, path: string, what: string): IoError =>
  new IoError('IO_INVALID_ARGUMENT', `Cannot ${action} ${path || 'a file'}: ${what}`, { path });
