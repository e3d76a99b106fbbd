// Runs the published entry point of the norikv command in a child process. Needs a built package.
import { type ChildProcessWithoutNullStreams, spawn } from 'node:child_process';
import { once } from 'node:events';
import { mkdirSync, readdirSync, writeFileSync } from 'node:fs';
import { mkdtemp, rm } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { ENTRY, environment, type Variables } from '../node-process.js';

/** Starts a command. The caller must end it. */
export const launch = (args: readonly string[], env: Variables = {}, cwd?: string): ChildProcessWithoutNullStreams =>
  spawn(ENTRY, args, { env: environment(env), cwd, stdio: 'pipe' });

const launchIntoFile = (path: string, args: readonly string[], env: Variables = {}) =>
  spawn('sh', ['-c', 'ulimit -f 16; exec "$@" > "$0"', path, ENTRY, ...args], { env: environment(env), stdio: 'pipe' });

export interface Finished {
  readonly code: number | null;
  readonly stdout: Buffer;
  readonly text: string;
  readonly stderr: string;
}

export interface RunOptions {
  readonly env?: Variables;
  readonly cwd?: string;
  readonly input?: Uint8Array;
  /** Leaves stdin open after the input. */
  readonly isEndless?: boolean;
  /** Redirects stdout to this file, which is limited to 16 KiB. */
  readonly smallFile?: string;
}

/** Runs a command to its end. */
export const norikv = async (args: readonly string[], options: RunOptions = {}): Promise<Finished> => {
  const { env, smallFile } = options;
  const child = smallFile === undefined ? launch(args, env, options.cwd) : launchIntoFile(smallFile, args, env);
  const stdout: Buffer[] = [];
  let stderr = '';
  child.stdout.on('data', (chunk: Buffer) => stdout.push(chunk));
  child.stderr.setEncoding('utf8').on('data', (chunk: string) => {
    stderr += chunk;
  });
  // A command that refuses its arguments does not read its input.
  child.stdin.on('error', () => undefined);
  child.stdin.write(options.input ?? new Uint8Array());
  if (!options.isEndless) child.stdin.end();
  const [code] = (await once(child, 'close')) as [number | null];
  const bytes = Buffer.concat(stdout);
  return { code, stdout: bytes, text: bytes.toString('utf8'), stderr };
};

/** Runs a command, closes its stdout after the first bytes, and waits for its end. */
export const norikvCutOff = async (args: readonly string[]): Promise<{ code: number | null; stderr: string }> => {
  const child = launch(args);
  let stderr = '';
  child.stderr.setEncoding('utf8').on('data', (chunk: string) => {
    stderr += chunk;
  });
  child.stdout.once('data', () => child.stdout.destroy());
  const [code] = (await once(child, 'exit')) as [number | null];
  return { code, stderr };
};

/** Runs `use` with a new directory, which is removed afterwards. */
export const withDirectory = async <T>(use: (dir: string) => Promise<T>): Promise<T> => {
  const dir = await mkdtemp(join(tmpdir(), 'norikv-cli-'));
  try {
    return await use(dir);
  } finally {
    await rm(dir, { recursive: true, force: true });
  }
};

/** Does what `norikv backup init` does, without the cost of a process. Returns `dir`. */
export const newDestination = (dir: string): string => {
  mkdirSync(join(dir, 'notes'), { recursive: true, mode: 0o700 });
  writeFileSync(join(dir, 'notes', 'initialized'), '', { mode: 0o600 });
  return dir;
};

/** The paths of a destination's manifests, oldest first. */
export const manifestsOf = (destination: string): string[] =>
  readdirSync(join(destination, 'backups'))
    .sort()
    .map((name) => join(destination, 'backups', name));
