import type { FileSystem } from '../file-system.js';
import { IoError } from '../io-error.js';
import { nodeFileSystem } from '../node-file-system.js';
import { encryptedFileSystem } from './encrypted-file-system.js';
import type { EncryptionKeys } from './keyring.js';

/** For names in lower case, without separators. The second branch is "encryption" with letters swapped or missing. */
const ASKS_FOR_ENCRYPTION = /encrypt|^[ein][ceinoprty]{6,}[keys]{3}|^(enc|crypto?|cipher)key/;

/**
 * The file system that a library's options `fs` and `encryptionKeys` select. The libraries ignore unknown options, but
 * an ignored near miss of `encryptionKeys` would mean plaintext.
 * @throws IoError `IO_INVALID_ARGUMENT` for invalid keys, or for such a near miss without any keys
 */
export function selectFileSystem(options: {
  readonly fs?: FileSystem | undefined;
  readonly encryptionKeys?: EncryptionKeys | undefined;
}): FileSystem {
  const fs = encryptedFileSystem(options.fs ?? nodeFileSystem, options.encryptionKeys);
  if (fs.encryption !== undefined) return fs;
  for (const name in options) {
    if (name === 'encryptionKeys' || !ASKS_FOR_ENCRYPTION.test(name.toLowerCase().replace(/[^a-z]/g, ''))) continue;
    if ((options as Record<string, unknown>)[name] === false) continue;
    const message =
      `There is no option ${JSON.stringify(name)}, and ignoring it would leave the data in plaintext. ` +
      'Nothing was written. To encrypt, pass encryptionKeys: [key]';
    throw new IoError('IO_INVALID_ARGUMENT', message, { path: '' });
  }
  return fs;
}
