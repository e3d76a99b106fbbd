import { misnamedSecurityOption } from 'nori-observe/security-options';
import type { FileSystem } from '../file-system.js';
import { IoError } from '../io-error.js';
import { nodeFileSystem } from '../node-file-system.js';
import { encryptedFileSystem } from './encrypted-file-system.js';
import type { EncryptionKeys } from './keyring.js';

/**
 * The file system that a library's options `fs` and `encryptionKeys` select. The libraries ignore unknown options, but
 * an ignored near miss of `encryptionKeys` would mean plaintext.
 * @param ownNames options of the library that only resemble it
 * @throws IoError `IO_INVALID_ARGUMENT` for invalid keys, or for such a near miss without any keys
 */
export function selectFileSystem(
  options: {
    readonly fs?: FileSystem | undefined;
    readonly encryptionKeys?: EncryptionKeys | undefined;
  },
  ownNames: readonly string[] = [],
): FileSystem {
  const fs = encryptedFileSystem(options.fs ?? nodeFileSystem, options.encryptionKeys);
  if (fs.encryption !== undefined) return fs;
  const problem = misnamedSecurityOption(options, 'data', ['encryptionKeys', ...ownNames]);
  if (problem === undefined) return fs;
  const message = `${problem}. Nothing was written. To encrypt, pass encryptionKeys: [key]`;
  throw new IoError('IO_INVALID_ARGUMENT', message, { path: '' });
}
