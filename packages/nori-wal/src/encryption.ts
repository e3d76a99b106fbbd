// The log's use of `encryptedFileSystem`: checking keys, and moving segments to the current key.
import {
  type EncryptionKeys,
  encryptedFileSystem,
  type FileSystem,
  IoError,
  nodeFileSystem,
  rekeyFile,
  requireKeys,
} from 'nori-io';
import { inDirectory, type Segment } from './segment.js';
import { parseSegmentName, spareName } from './segment-format.js';
import { isNoSpace, WalError } from './wal-error.js';

/** The file system that the options select. @throws WalError `WAL_INVALID_OPTION` */
export function fileSystemOf(options: {
  readonly fs?: FileSystem;
  readonly encryptionKeys?: EncryptionKeys | undefined;
}): FileSystem {
  try {
    return encryptedFileSystem(options.fs ?? nodeFileSystem, options.encryptionKeys);
  } catch (error) {
    throw error instanceof IoError ? new WalError('WAL_INVALID_OPTION', error.message) : error;
  }
}

/** @throws IoError `IO_KEY_MISSING` */
export async function requireSegmentKeys(fs: FileSystem, dir: string): Promise<void> {
  const names = (await fs.readdir(dir)).filter((name) => parseSegmentName(name) !== undefined);
  await requireKeys(
    fs,
    names.map((name) => inDirectory(dir, name)),
  );
}

/**
 * Replaces each segment of another key with a copy. An unfinished copy has a spare's name, so recovery removes it. A
 * full disk leaves the remaining segments for the next open, because the log must open in order to be truncated.
 * Returns whether all segments have the current key.
 */
export async function rekeySegments(fs: FileSystem, dir: string, segments: readonly Segment[]): Promise<boolean> {
  for (const { id, path } of segments) {
    try {
      if (!(await rekeyFile(fs, path, inDirectory(dir, spareName(id))))) continue;
    } catch (error) {
      if (isNoSpace(error)) return false;
      throw error;
    }
    await fs.syncDir(dir);
  }
  return true;
}
