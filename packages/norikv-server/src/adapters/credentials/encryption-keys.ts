// Loads encryption keys from a file or a command. No message quotes their text, or a value that may be a key.
import { stat } from 'node:fs/promises';
import { sep } from 'node:path';
import { Keyring } from 'nori-io';
import { ConfigError } from '../../config/config-error.js';
import { keyCommandProblem, keyPathProblem, shownKeySource } from '../../config/key-source.js';
import type { NodeConfig } from '../../config/node-config.js';
import { trimmed } from '../../config/text.js';
import { StartupError } from '../../domain/startup-error.js';
import { isReadableAgain, NOT_PASSED, readBoundedFile, realPathOf } from '../process/bounded-input.js';
import { KEY_TEXT_BYTES_MAX, type KeyCommandOptions, runKeyCommand } from './key-command.js';

const READABLE_BY_OTHERS = 0o004;

const READ_PROBLEMS: Readonly<Record<string, string>> = {
  ENOENT: 'does not exist; check the path of the key file',
  EACCES: 'cannot be read; give the user that runs norikv access to the file and its directory',
  EBADF: NOT_PASSED,
  EISDIR: 'is a directory; Docker creates one if the source of a mount does not exist',
};

export interface KeySource {
  readonly file?: string | undefined;
  readonly command?: string | undefined;
  /** The operator has declared that it can be read only once, and vouches for a stored copy of its keys. */
  readonly once?: boolean | undefined;
}

export interface LoadKeysOptions extends KeyCommandOptions {
  /** The name of the options, without `-file`, `-command` and `-once`. Default: `encryption-key`. */
  readonly option?: string;
  /** The directory that the keys protect, in which their file must not be. */
  readonly outside?: string | undefined;
  readonly warn?: (message: string) => void;
}

/**
 * Resolves with undefined if there is neither a file nor a command.
 * @throws ConfigError, or StartupError `KEY_COMMAND_FAILED`, after which another try may succeed
 */
export const loadEncryptionKeys = async (
  { file, command }: KeySource,
  options: LoadKeysOptions = {},
): Promise<Keyring | undefined> => {
  const { option = 'encryption-key' } = options;
  if (file !== undefined && command !== undefined) {
    throw invalid(`${option}-file, ${option}-command`, 'set only one of them');
  }
  if (file === undefined && command === undefined) return undefined;
  const keys = await (file === undefined
    ? fromCommand(command!.trim(), `${option}-command`, options)
    : fromFile(trimmed(file), `${option}-file`, options));
  if (keys.currentId === Keyring.from([new Uint8Array(32)]).currentId) {
    options.warn?.('The encryption key is 32 zero bytes, which anyone can guess. Rotate to one from `norikv key new`');
  }
  return keys;
};

/**
 * Reads `source` a second time, to show that it stores the current key of `keys` and has not just generated it. Call it
 * before the first write under a key, unless the destination already needs that key.
 * @param keys what {@link loadEncryptionKeys} gave for `source`
 * @throws ConfigError, or StartupError `KEY_COMMAND_FAILED`
 */
export const assertKeyRetrievable = async (
  source: KeySource,
  keys: Pick<Keyring, 'current'> | undefined,
  options: Pick<LoadKeysOptions, 'option' | 'signal' | 'timeoutMs'> = {},
): Promise<void> => {
  const id = keys?.current?.id;
  if (id === undefined || source.once) return;
  const { option = 'encryption-key', signal, timeoutMs } = options;
  const name = `${option}-${source.file === undefined ? 'command' : 'file'}`;
  const optOut = `If the source works only once and its key is stored elsewhere, add --${option}-once`;
  if (source.file !== undefined && !(await isReadableAgain(trimmed(source.file)))) {
    throw invalid(
      name,
      `${shownKeySource(source.file)} is a pipe or a temporary file, so nothing shows that key ${id} can be read ` +
        `again. Nothing was written. Use a regular file or --${option}-command. ${optOut}`,
    );
  }
  const again = await loadEncryptionKeys(source, { option, signal, ...(timeoutMs && { timeoutMs }) }).catch((error) => {
    if (!(error instanceof StartupError)) throw error;
    const context = `That was its second run, which must confirm the new key ${id}`;
    throw new StartupError(error.code, `${error.message} ${context}. ${optOut}.`);
  });
  if (again?.find(id) !== undefined) return;
  throw invalid(
    name,
    `it gave the key ${id} and then ${again?.currentId}, so data under the first could never be read again. ` +
      'Nothing was written. The source must return a stored key, not generate one',
  );
};

/** The source in a node's settings, where an empty value means none. */
export const keySourceOf = (
  config: Pick<NodeConfig, 'encryptionKeyFile' | 'encryptionKeyCommand' | 'encryptionKeyOnce'>,
): KeySource => ({
  file: config.encryptionKeyFile || undefined,
  command: config.encryptionKeyCommand || undefined,
  once: config.encryptionKeyOnce,
});

const invalid = (name: string, problem: string): ConfigError =>
  new ConfigError('INVALID_CONFIG', [`${name}: ${problem}`]);

const fromFile = async (path: string, name: string, { outside, warn }: LoadKeysOptions): Promise<Keyring> => {
  const problem = path === '' ? 'it is empty' : keyPathProblem(path);
  if (problem !== undefined) throw invalid(name, `the value is not allowed: ${problem}`);
  // The error of the system quotes the path, so it is not kept as a cause.
  const bytes = await readBoundedFile(path, KEY_TEXT_BYTES_MAX).catch(({ code = '' }: NodeJS.ErrnoException) => {
    throw invalid(name, `${shownKeySource(path)} ${READ_PROBLEMS[code] ?? `cannot be read (${code})`}`);
  });
  if (bytes === undefined) throw invalid(name, `${path} is larger than 64 KiB; check that it is the right file`);
  if (outside !== undefined && (await realPathOf(path)).startsWith(`${await realPathOf(outside)}${sep}`)) {
    throw invalid(name, `${path} is inside ${outside}, so every copy of the data would have its key; move the file`);
  }
  const stats = await stat(path).catch(() => undefined);
  if (stats?.isFile() && process.platform !== 'win32' && (stats.mode & READABLE_BY_OTHERS) !== 0) {
    warn?.(`Every user can read the encryption key file ${path}. Restrict it with chmod o-r`);
  }
  try {
    return Keyring.from(bytes, `the encryption key file ${path}`);
  } catch (error) {
    throw invalid(name, (error as Error).message);
  }
};

const fromCommand = (command: string, name: string, options: LoadKeysOptions): Promise<Keyring> => {
  const problem = command === '' ? 'it is empty' : keyCommandProblem(command);
  if (problem !== undefined) throw invalid(name, `the value is not allowed: ${problem}`);
  return runKeyCommand(command, name, options);
};
