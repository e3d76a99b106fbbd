import { type EncryptionKeys, type FileSystem, IoError, nodeFileSystem, selectFileSystem } from 'nori-io';
import { checkLocation, SSTableError } from './errors.js';

/** Where a table is stored. */
export interface TableLocation {
  readonly path: string;
  /** Default: the real file system. */
  readonly fs?: FileSystem | undefined;
  /** The first key encrypts a new table, and all decrypt. Default: no encryption. */
  readonly encryptionKeys?: EncryptionKeys | undefined;
}

/** The file system that the options select. @throws SSTableError `SSTABLE_INVALID_OPTION` */
export function fileSystemOf(options: TableLocation): FileSystem {
  checkLocation({ fs: options?.fs ?? nodeFileSystem, path: options?.path });
  try {
    return selectFileSystem(options);
  } catch (error) {
    throw error instanceof IoError ? new SSTableError('SSTABLE_INVALID_OPTION', error.message) : error;
  }
}
