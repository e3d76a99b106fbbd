// The token files that `--save-token` writes.
import { readCredentialFile } from '../../adapters/credentials/credential-file.js';
import { trimmed } from '../../config/text.js';
import { CommandFailure } from '../failure.js';

export const tokenFileExists = (path: string, problem: string): CommandFailure =>
  new CommandFailure(
    'ALREADY_EXISTS',
    `${path} ${problem}. Nothing was changed. Remove the file if nothing needs it, or choose another.`,
  );

/** The ID of the token in a file. Undefined if there is no such file. */
export const readSavedToken = async (path: string): Promise<string | undefined> => {
  const file = await readCredentialFile(path);
  const id = file && /^nkv_([0-9a-f]+)_[\w-]{43}$/.exec(trimmed(file.text))?.[1];
  if (file !== undefined && id === undefined) throw tokenFileExists(path, 'exists, but holds no token');
  return id;
};
