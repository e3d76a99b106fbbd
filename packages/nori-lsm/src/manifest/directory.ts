// The database directory and its CURRENT file, which names the manifest.
//
//   CURRENT          "nori-lsm <format version>\n" "MANIFEST-000001\n" "<CRC32C of those lines, 8 hex digits>\n"
//   MANIFEST-000001  see manifest-records.ts
//   000002.sst …     tables
//   000002.keys …    scan indexes, which are derived from tables
//   004711.kdir …    key directories, which are derived from the scan indexes of L0 runs
//   wal/             the write-ahead log
//   LOCK             exists while the database is open
//   lost/            files that a repair replaced or could not salvage
//
// CURRENT is replaced by writing CURRENT.tmp, syncing it, renaming it and syncing the directory. It is never
// encrypted, so that versions without encryption can read its format, and refuse to open or repair the database.
import { baseFileSystem, crc32c, type FileSystem } from 'nori-io';
import { LsmError, RESTORE_FILE, withRemedy } from '../base/errors.js';
import { keyDirectorySeq, scanIndexNumber, tableNumber } from '../base/table-meta.js';
import { describeForeignStore, isIgnorable } from '../fs/foreign-files.js';
import { FORMAT_VERSION } from './manifest-records.js';

const CURRENT = 'CURRENT';
const CURRENT_TMP = 'CURRENT.tmp';
/** Name of the lock file. nori-io creates auxiliary files whose names start with it. */
export const LOCK_FILE = 'LOCK';
/** Name of the WAL directory. */
export const LOG_DIR = 'wal';

/** The format in CURRENT while any other file may be encrypted. */
const ENCRYPTED_VERSION = 2;

/** The first line of CURRENT. */
const OURS = /^nori-lsm (\d{1,9})\n/;

const encoder = new TextEncoder();
const decoder = new TextDecoder('utf-8', { fatal: true });

/** Name of the directory for files that a repair replaced or could not salvage. */
export const LOST_DIR = 'lost';

/** File name of a manifest. */
export const manifestName = (number: number): string => `MANIFEST-${String(number).padStart(6, '0')}`;

/** The number in a manifest's file name, or undefined. */
export const manifestNumber = (name: string): number | undefined =>
  /^MANIFEST-\d{6,15}$/.test(name) ? Number.parseInt(name.slice(9), 10) : undefined;

const isLockName = (name: string): boolean => name === LOCK_FILE || name.startsWith(`${LOCK_FILE}.`);

const isOurs = (name: string): boolean =>
  (tableNumber(name) ?? scanIndexNumber(name) ?? keyDirectorySeq(name) ?? manifestNumber(name)) !== undefined ||
  name === LOST_DIR;

/** Whether the files beside an unrecognizable CURRENT are those of a database. */
const hasOurLayout = (names: readonly string[]): boolean =>
  names.some(isOurs) &&
  (names.includes(LOG_DIR) ||
    names.every((name) => isOurs(name) || name.startsWith(CURRENT) || isLockName(name) || isIgnorable(name)));

/** The result of {@link inspectDirectory}. */
export type DirectoryState =
  | { readonly kind: 'missing' }
  | { readonly kind: 'empty'; readonly names: readonly string[] }
  | {
      readonly kind: 'database';
      readonly names: readonly string[];
      readonly manifest: number;
      readonly isEncrypted: boolean;
    };

/**
 * Classifies a directory without changing it.
 * @throws LsmError `LSM_NOT_A_DATABASE`, `LSM_CORRUPT_MANIFEST`, `LSM_UNSUPPORTED_VERSION`
 */
export const inspectDirectory = async (fs: FileSystem, dir: string): Promise<DirectoryState> => {
  const stat = await fs.stat(dir);
  if (stat === undefined) return { kind: 'missing' };
  if (stat.kind !== 'directory') {
    throw new LsmError('LSM_NOT_A_DATABASE', `${dir} is not a directory.`, { file: dir });
  }
  const names = await fs.readdir(dir);
  if (names.includes(CURRENT)) return { kind: 'database', names, ...(await readCurrent(fs, dir)) };
  // A crash during creation leaves at most the first manifest, and no write was acknowledged.
  const others = names.filter(
    (name) =>
      !isLockName(name) && name !== CURRENT_TMP && name !== manifestName(1) && name !== LOG_DIR && !isIgnorable(name),
  );
  if (others.length === 0) return { kind: 'empty', names };
  if (others.every(isOurs)) {
    const file = `${dir}/${CURRENT}`;
    throw new LsmError(
      'LSM_CORRUPT_MANIFEST',
      withRemedy(`${file} is missing, but other database files exist.`, RESTORE_FILE),
      {
        file,
        offset: 0,
      },
    );
  }
  const what =
    describeForeignStore(dir, names, undefined) ??
    `${dir} is not a database and contains other files ` +
      `(${others.slice(0, 3).join(', ')}). Nothing was changed. Choose another ` +
      'directory.';
  throw new LsmError('LSM_NOT_A_DATABASE', what, { file: dir });
};

/** @throws LsmError `LSM_NOT_A_DATABASE` if the directory is recognized as that of another store */
export const rejectForeignStore = async (fs: FileSystem, dir: string): Promise<void> => {
  const names = await fs.readdir(dir);
  // An unreadable CURRENT may be a corrupt one of ours.
  const current = names.includes(CURRENT) ? await currentText(fs, dir).catch(() => '') : undefined;
  if (current !== undefined && OURS.test(current)) return;
  const what = describeForeignStore(dir, names, current);
  if (what !== undefined) throw new LsmError('LSM_NOT_A_DATABASE', what, { file: dir });
};

/** Writes and syncs CURRENT.tmp, naming manifest `number`. */
export const prepareCurrent = async (
  fs: FileSystem,
  dir: string,
  number: number,
  isEncrypted = false,
): Promise<void> => {
  const lines = `nori-lsm ${isEncrypted ? ENCRYPTED_VERSION : FORMAT_VERSION}\n${manifestName(number)}\n`;
  const text = encoder.encode(`${lines}${checksumOf(lines)}\n`);
  const temporary = `${dir}/${CURRENT_TMP}`;
  if ((await fs.stat(temporary)) !== undefined) await fs.unlink(temporary);
  const file = await baseFileSystem(fs).open(temporary, 'create');
  try {
    if (file.encryption) {
      const what = 'fs hides an encryptedFileSystem. Wrap the unencrypted file system, and pass encryptionKeys.';
      throw new LsmError('LSM_INVALID_OPTIONS', what);
    }
    await file.write([text], 0);
    await file.datasync();
  } finally {
    await file.close();
  }
};

/** Durably replaces CURRENT with CURRENT.tmp. After a failure either one may be in effect. */
export const switchCurrent = async (fs: FileSystem, dir: string): Promise<void> => {
  await fs.rename(`${dir}/${CURRENT_TMP}`, `${dir}/${CURRENT}`);
  await fs.syncDir(dir);
};

/** Reads a whole file, or its first `bytesMax` bytes. */
export const readWhole = async (fs: FileSystem, path: string, bytesMax = Infinity): Promise<Uint8Array> => {
  const file = await fs.open(path, 'read');
  try {
    const bytes = new Uint8Array(Math.min(file.sizeSync(), bytesMax));
    const count = await file.read(bytes, 0);
    return bytes.subarray(0, count);
  } finally {
    await file.close();
  }
};

/** Far more than its three lines. The start of a longer file fails the checksum. */
const CURRENT_BYTES_MAX = 64 * 1024;

const currentText = async (fs: FileSystem, dir: string): Promise<string> =>
  decode(await readWhole(baseFileSystem(fs), `${dir}/${CURRENT}`, CURRENT_BYTES_MAX));

const readCurrent = async (fs: FileSystem, dir: string): Promise<{ manifest: number; isEncrypted: boolean }> => {
  const file = `${dir}/${CURRENT}`;
  const text = await currentText(fs, dir);
  const version = OURS.exec(text)?.[1];
  const corrupt = (): LsmError =>
    new LsmError('LSM_CORRUPT_MANIFEST', withRemedy(`${file} is corrupt.`, RESTORE_FILE), { file, offset: 0 });
  if (version === undefined) {
    await rejectForeignStore(fs, dir);
    if (!/nori|lsm|MANIFEST/.test(text) && !hasOurLayout(await fs.readdir(dir))) {
      throw new LsmError(
        'LSM_NOT_A_DATABASE',
        `${dir} is not a nori-lsm database: its CURRENT file has an unknown format.`,
        {
          file,
        },
      );
    }
    throw corrupt();
  }
  const lines = text.slice(0, text.lastIndexOf('\n', text.length - 2) + 1);
  const isWhole = `${lines}${checksumOf(lines)}\n` === text;
  const isEncrypted = Number(version) === ENCRYPTED_VERSION;
  if (isWhole && Number(version) !== FORMAT_VERSION && !isEncrypted) {
    throw new LsmError(
      'LSM_UNSUPPORTED_VERSION',
      `${dir} has format version ${version}; this version reads 1 and 2. Open it with a newer version.`,
      { file, offset: 0 },
    );
  }
  const number = manifestNumber(lines.split('\n')[1] ?? '');
  if (!isWhole || number === undefined) throw corrupt();
  return { manifest: number, isEncrypted };
};

const decode = (bytes: Uint8Array): string => {
  try {
    return decoder.decode(bytes);
  } catch {
    return '';
  }
};

const checksumOf = (lines: string): string => crc32c(encoder.encode(lines)).toString(16).padStart(8, '0');
