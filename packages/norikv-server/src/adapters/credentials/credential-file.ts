// Reads one file of a certificates directory as text.
import { constants, open } from 'node:fs/promises';
import { decodeText, NOT_UTF8 } from '../../config/text.js';
import { CredentialsError } from '../../ports/credentials.js';

/** Several times the size of an operating system's whole CA bundle. */
const FILE_BYTES_MAX = 1024 * 1024;
const READABLE_BY_OTHERS = 0o004;
const BINARY_FIX =
  'If it is binary, convert DER with `openssl x509 -inform der` or `openssl pkey -inform der`, and PKCS#12 with ' +
  '`openssl pkcs12 -nodes`';

/** A file of certificates, keys or tokens. */
export interface CredentialFile {
  /** For messages. */
  readonly path: string;
  /** Without a byte order mark. */
  readonly text: string;
  /** Whether its permissions let every user read it. */
  readonly isPublic?: boolean;
}

/**
 * Follows symbolic links. Resolves with undefined if there is no such file.
 * @throws CredentialsError if it exists and cannot be read
 */
export const readCredentialFile = async (path: string): Promise<CredentialFile | undefined> => {
  try {
    // Without O_NONBLOCK, opening a named pipe would wait forever.
    const file = await open(path, constants.O_RDONLY | constants.O_NONBLOCK);
    try {
      const stats = await file.stat();
      if (!stats.isFile()) {
        const hint = stats.isDirectory() ? '. Docker creates a directory if the source of a mount does not exist' : '';
        throw new CredentialsError(`${path} is not a regular file; replace it with the file itself${hint}`);
      }
      if (stats.size > FILE_BYTES_MAX) {
        throw new CredentialsError(`${path} is larger than 1 MiB; check that it is the right file`);
      }
      const isPublic = process.platform !== 'win32' && (stats.mode & READABLE_BY_OTHERS) !== 0;
      const text = decodeText(await file.readFile());
      if (text === undefined) throw new CredentialsError(`${path} ${NOT_UTF8}. ${BINARY_FIX}`);
      return { path, text, isPublic };
    } finally {
      await file.close();
    }
  } catch (error) {
    if (error instanceof CredentialsError) throw error;
    const { code } = error as NodeJS.ErrnoException;
    if (code === 'ENOENT') return undefined;
    throw new CredentialsError(`${path} cannot be read (${code}); ${READ_FIXES[code ?? ''] ?? 'check the file'}`, {
      cause: error,
    });
  }
};

const READ_FIXES: Readonly<Record<string, string>> = {
  EACCES: 'give the user that runs norikv access to the file and its directory',
  ENOTDIR: '--certs-dir must name the directory, not a file in it',
};
