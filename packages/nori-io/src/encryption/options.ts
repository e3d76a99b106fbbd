import type { FileSystem } from '../file-system.js';
import { nodeFileSystem } from '../node-file-system.js';
import { encryptedFileSystem } from './encrypted-file-system.js';
import type { EncryptionKeys } from './keyring.js';

/**
 * The file system that a library's options `fs` and `encryptionKeys` select. The library checks its other options.
 * @throws IoError `IO_INVALID_ARGUMENT` for keys that are invalid, empty or undefined
 */
export function selectFileSystem(options: {
  readonly fs?: FileSystem | undefined;
  readonly encryptionKeys?: EncryptionKeys | undefined;
}): FileSystem {
  const fs = options.fs ?? nodeFileSystem;
  return 'encryptionKeys' in options ? encryptedFileSystem(fs, options.encryptionKeys!) : fs;
}
