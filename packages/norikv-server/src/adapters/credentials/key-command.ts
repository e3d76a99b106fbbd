// Runs the command that prints encryption keys.
import { type ChildProcess, spawn } from 'node:child_process';
import type { Socket } from 'node:net';
import { Keyring } from 'nori-io';
import { ConfigError } from '../../config/config-error.js';
import { commandWords, shownKeySource } from '../../config/key-source.js';
import { withoutKeys } from '../../config/text.js';
import { escapeControls } from '../../domain/display-text.js';
import { asClause } from '../../domain/punctuation.js';
import { StartupError } from '../../domain/startup-error.js';
import { BATCH_FILE_ADVICE, killWindowsTree } from '../process/windows-programs.js';

export const KEY_TEXT_BYTES_MAX: number = 64 * 1024;
const TIMEOUT_MS = 30_000;
/** How long output may still arrive after the exit. An agent that the command has started may never close it. */
const LINGER_MS = 500;
const STDERR_CHARS = { kept: 8192, shown: 600 };

export interface KeyCommandOptions {
  /** Kills the command, and rejects with its reason. */
  readonly signal?: AbortSignal | undefined;
  /** Default: 30 s. */
  readonly timeoutMs?: number;
}

/**
 * @param name of the setting, for messages
 * @throws ConfigError if the program cannot be run, or StartupError `KEY_COMMAND_FAILED`
 */
export const runKeyCommand = async (command: string, name: string, options: KeyCommandOptions): Promise<Keyring> => {
  const { signal, timeoutMs = TIMEOUT_MS } = options;
  signal?.throwIfAborted();
  const [program = '', ...args] = commandWords(command);
  const shown = shownKeySource(program);
  const isWindows = process.platform === 'win32';
  const cannotRun = ({ code }: NodeJS.ErrnoException): ConfigError => {
    const problem = `${name}: ${shown} cannot be run (${code}); check its path and permissions`;
    return new ConfigError('INVALID_CONFIG', [isWindows ? `${problem}. ${BATCH_FILE_ADVICE}` : problem]);
  };
  let child: ChildProcess;
  try {
    // In a process group of its own, so that a script's children end with it.
    child = spawn(program, args, { stdio: ['ignore', 'pipe', 'pipe'], detached: !isWindows, windowsHide: true });
  } catch (error) {
    throw cannotRun(error as Error);
  }
  const chunks: Buffer[] = [];
  let bytes = 0;
  let stderr = '';
  const failure = (what: string): StartupError => {
    const excerpt = excerptOf(stderr, args);
    const why = excerpt === '' ? 'It printed no error' : `Its error output: ${excerpt}`;
    return new StartupError('KEY_COMMAND_FAILED', `${name}: ${asClause(what)}. Nothing was changed. ${asClause(why)}.`);
  };
  const timers: NodeJS.Timeout[] = [];
  let onAbort = (): void => {};
  try {
    await new Promise<void>((done, fail) => {
      timers.push(setTimeout(() => fail(failure(`${shown} did not finish within ${timeoutMs / 1000} s`)), timeoutMs));
      onAbort = () => fail(signal!.reason);
      signal?.addEventListener('abort', onAbort);
      child.on('error', (error) => fail(cannotRun(error)));
      child.stdout?.on('error', fail).on('data', (chunk: Buffer) => {
        bytes += chunk.length;
        if (bytes > KEY_TEXT_BYTES_MAX) fail(failure(`${shown} printed more than 64 KiB`));
        else chunks.push(chunk);
      });
      child.stderr?.setEncoding('utf8');
      child.stderr?.on('error', fail).on('data', (text: string) => {
        stderr += text;
        // The rest of a word that was cut could be part of a key, too short to be recognized.
        if (stderr.length > STDERR_CHARS.kept) stderr = stderr.slice(-STDERR_CHARS.kept).replace(/^\S+/, '');
      });
      child.once('exit', (code, by) => {
        const finish = (): void =>
          code === 0 ? done() : fail(failure(`${shown} ended with ${code === null ? by : `exit code ${code}`}`));
        child.once('close', finish);
        // After a blocked event loop the timer runs first, and the pipes are read before the immediate.
        timers.push(setTimeout(() => setImmediate(finish), LINGER_MS));
      });
    });
  } catch (error) {
    killWithChildren(child);
    throw error;
  } finally {
    for (const timer of timers) clearTimeout(timer);
    signal?.removeEventListener('abort', onAbort);
    // Closing the pipes would end an agent with SIGPIPE.
    for (const pipe of [child.stdout, child.stderr]) (pipe?.removeAllListeners('data').resume() as Socket)?.unref();
  }
  try {
    return Keyring.from(Buffer.concat(chunks), `the output of ${shown}`);
  } catch (error) {
    // A pipeline whose first program fails still exits with 0.
    throw failure((error as Error).message);
  }
};

const killWithChildren = (child: ChildProcess): void => {
  if (child.pid === undefined) return;
  try {
    if (process.platform !== 'win32') process.kill(-child.pid, 'SIGKILL');
    else if (child.exitCode === null) killWindowsTree(child.pid);
  } catch {
    child.kill('SIGKILL');
  }
};

/** The end of `stderr` on one line, without what may be a key, or a passphrase among the arguments. */
const excerptOf = (stderr: string, args: readonly string[]): string => {
  const secrets = args.map((arg) => arg.replace(/^-[\w-]*=?/, '')).filter((arg) => /^[^/.].{7}/s.test(arg));
  const masked = secrets.reduce((text, secret) => text.replaceAll(secret, '(hidden)'), withoutKeys(stderr));
  const line = escapeControls(shownKeySource(masked).replace(/\s+/g, ' ').trim());
  return line.length > STDERR_CHARS.shown ? `...${line.slice(-STDERR_CHARS.shown)}` : line;
};
