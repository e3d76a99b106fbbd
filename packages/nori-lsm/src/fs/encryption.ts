// Puts `encryptedFileSystem` on top of a database's file system.
import {
  baseFileSystem,
  type EncryptionKeys,
  encryptedFileSystem,
  type FileSystem,
  IoError,
  nodeFileSystem,
  selectFileSystem,
} from 'nori-io';
import { LsmError } from '../base/errors.js';
import type { Task } from '../base/task.js';

/** The file system that the options select. @throws LsmError `LSM_INVALID_OPTIONS` */
export const fileSystemOf = (options: {
  readonly fs?: FileSystem;
  readonly encryptionKeys?: EncryptionKeys | undefined;
}): FileSystem => {
  try {
    return selectFileSystem(options);
  } catch (error) {
    throw error instanceof IoError ? new LsmError('LSM_INVALID_OPTIONS', `${error.message}.`) : error;
  }
};

/** True for the real file system, encrypted or not. Other threads can reach its files. */
export const isRealFileSystem = (fs: FileSystem): boolean => baseFileSystem(fs) === nodeFileSystem;

/** Applies `wrap` below the encryption of `fs`, if it has any. */
export const belowEncryption = (fs: FileSystem, wrap: (base: FileSystem) => FileSystem): FileSystem =>
  fs.encryption ? encryptedFileSystem(wrap(fs.encryption.base), fs.encryption.keys) : wrap(fs);

/** The file system of a task. */
export const withTaskKeys = (fs: FileSystem, { encryptionKeys }: Pick<Task, 'encryptionKeys'>): FileSystem =>
  encryptionKeys === undefined ? fs : encryptedFileSystem(fs, encryptionKeys);

/** The field that gives a task its keys. Databases with different keys share executors. */
export const taskKeys = ({ encryption }: FileSystem): { readonly encryptionKeys?: EncryptionKeys } =>
  encryption === undefined ? {} : { encryptionKeys: encryption.keys.toCloneable() };
