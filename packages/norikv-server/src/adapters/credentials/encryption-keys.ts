// Loads encryption keys from a file or a command. No message quotes their text, or a value that may be a key.
import { spawn } from 'node:child_process';
import { realpath, stat } from 'node:fs/promises';
import { resolve, sep } from 'node:path';
import { Keyring } from 'nori-io';
import { ConfigError } from '../../config/config-error.js';
import { commandWords, keyCommandProblem, keyPathProblem, shownKeySource } from '../../config/key-source.js';
import type { NodeConfig } from '../../config/node-config.js';
import { trimmed } from '../../config/text.js';
import { StartupError } from '../../domain/startup-error.js';
import { readBounded, readBoundedFile } from '../process/bounded-input.js';

const TEXT_BYTES_MAX = 64 * 1024;
const COMMAND_TIMEOUT_MS = 30_000;
const READABLE_BY_OTHERS = 0o004;

const READ_PROBLEMS: Readonly<Record<string, string>> = {
  ENOENT: 'does not exist; check the path of the key file',
  EACCES: 'cannot be read; give the user that runs norikv access to the file and its directory',
  EISDIR: 'is a directory; Docker creates one if the source of a mount does not exist',
};

export interface KeySource {
  readonly file?: string | undefined;
  readonly command?: string | undefined;
}

export interface LoadKeysOptions {
  /** The name of the two options, without `-file` and `-command`. Default: `encryption-key`. */
  readonly option?: string;
  /** The directory that the keys protect, in which their file must not be. */
  readonly outside?: string | undefined;
  readonly warn?: (message: string) => void;
  /** Kills the command, and rejects with its reason. */
  readonly signal?: AbortSignal | undefined;
  /** Default: 30 s. */
  readonly timeoutMs?: number;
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
  if (file !== undefined) return fromFile(trimmed(file), `${option}-file`, options);
  return command === undefined ? undefined : fromCommand(command.trim(), `${option}-command`, options);
};

/** The source in a node's settings, where an empty value means none. */
export const keySourceOf = (config: Pick<NodeConfig, 'encryptionKeyFile' | 'encryptionKeyCommand'>): KeySource => ({
  file: config.encryptionKeyFile || undefined,
  command: config.encryptionKeyCommand || undefined,
});

const invalid = (name: string, problem: string): ConfigError =>
  new ConfigError('INVALID_CONFIG', [`${name}: ${problem}`]);

const fromFile = async (path: string, name: string, { outside, warn }: LoadKeysOptions): Promise<Keyring> => {
  const problem = path === '' ? 'it is empty' : keyPathProblem(path);
  if (problem !== undefined) throw invalid(name, `the value is not allowed: ${problem}`);
  // The error of the system quotes the path, so it is not kept as a cause.
  const bytes = await readBoundedFile(path, TEXT_BYTES_MAX).catch(({ code = '' }: NodeJS.ErrnoException) => {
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

const realPathOf = (path: string): Promise<string> => realpath(path).catch(() => resolve(path));

const fromCommand = async (command: string, name: string, options: LoadKeysOptions): Promise<Keyring> => {
  const { signal, timeoutMs = COMMAND_TIMEOUT_MS } = options;
  const problem = command === '' ? 'it is empty' : keyCommandProblem(command);
  if (problem !== undefined) throw invalid(name, `the value is not allowed: ${problem}`);
  signal?.throwIfAborted();
  const [program = '', ...args] = commandWords(command);
  const shown = shownKeySource(program);
  const failure = (what: string): StartupError =>
    new StartupError(
      'KEY_COMMAND_FAILED',
      `${name}: ${what}. Nothing was changed. Its output may hold keys and is not shown; run it by hand to see why.`,
    );
  // In a process group of its own, so that a script's children end with it.
  const child = spawn(program, args, { stdio: ['ignore', 'pipe', 'ignore'], detached: process.platform !== 'win32' });
  let timer: NodeJS.Timeout | undefined;
  let onAbort = (): void => {};
  let bytes: Uint8Array;
  try {
    bytes = await new Promise<Uint8Array>((done, fail) => {
      timer = setTimeout(() => fail(failure(`${shown} did not finish within ${timeoutMs / 1000} s`)), timeoutMs);
      onAbort = () => fail(signal!.reason);
      signal?.addEventListener('abort', onAbort);
      child.on('error', ({ code }: NodeJS.ErrnoException) =>
        fail(invalid(name, `${shown} cannot be run (${code}); check its path and permissions`)),
      );
      const exited = new Promise<number | string | null>((end) => child.once('exit', (code, by) => end(code ?? by)));
      readBounded(child.stdout, TEXT_BYTES_MAX).then(async (output) => {
        if (output === undefined) return fail(failure(`${shown} printed more than 64 KiB`));
        const status = await exited;
        if (status === 0) return done(output);
        fail(failure(`${shown} ended with ${typeof status === 'number' ? 'exit code ' : ''}${status}`));
      }, fail);
    });
  } catch (error) {
    try {
      if (child.pid !== undefined) process.kill(-child.pid, 'SIGKILL');
    } catch {
      child.kill('SIGKILL');
    }
    child.stdout?.destroy();
    throw error;
  } finally {
    clearTimeout(timer);
    signal?.removeEventListener('abort', onAbort);
  }
  try {
    return Keyring.from(bytes, `the output of ${shown}`);
  } catch (error) {
    // A pipeline whose first program fails still exits with 0.
    throw failure((error as Error).message);
  }
};
