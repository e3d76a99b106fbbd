// Starts the built command as a child process, on free ports, and waits for its ready line.
import { type ChildProcess, spawn } from 'node:child_process';
import { mkdtemp, rm } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { afterAll } from 'vitest';

const BINARY = fileURLToPath(new URL('../../bin/norikv.js', import.meta.url));

export interface LaunchedNode {
  readonly process: ChildProcess;
  readonly pid: number;
  readonly rpc: string;
  readonly http: string;
  readonly readyLine: string;
  /** Everything written to stderr so far. */
  readonly log: () => string;
  readonly exited: Promise<{ readonly code: number | null; readonly signal: NodeJS.Signals | null }>;
  /** Sends SIGTERM and resolves with the exit code. */
  stop(): Promise<number | null>;
  /** Sends SIGKILL and waits for the exit. */
  kill(): Promise<void>;
}

/** The exit code and output of a node that exited before it was ready. */
export class LaunchError extends Error {
  constructor(
    readonly code: number | null,
    readonly stdout: string,
    readonly stderr: string,
  ) {
    super(`The node exited with code ${code}: ${stderr}`);
  }
}

export const temporaryDir = async (): Promise<{ readonly path: string; remove(): Promise<void> }> => {
  const path = await mkdtemp(join(tmpdir(), 'norikv-test-'));
  return { path, remove: () => rm(path, { recursive: true, force: true }) };
};

/** An empty variable counts as unset. */
export const DEFAULT_BALLAST: Readonly<Record<string, string>> = { NORIKV_BALLAST_MB: '' };

const running = new Set<ChildProcess>();
// A test that times out while its node is starting must leave no process behind.
afterAll(() => {
  for (const child of running) child.kill('SIGKILL');
});

/**
 * The node has no ballast unless `env` includes {@link DEFAULT_BALLAST}, which saves writing 64 MiB per start.
 * @throws LaunchError if the process exits before it is ready
 */
export const launchNode = async (
  dataDir: string,
  args: readonly string[] = [],
  env: Readonly<Record<string, string>> = {},
): Promise<LaunchedNode> => {
  const child = spawn(
    BINARY,
    ['start', '--data-dir', dataDir, '--rpc-addr', '127.0.0.1:0', '--http-addr', '127.0.0.1:0', ...args],
    { stdio: ['ignore', 'pipe', 'pipe'], env: { ...process.env, NORIKV_BALLAST_MB: '0', ...env } },
  );
  running.add(child);
  child.once('close', () => running.delete(child));
  let stdout = '';
  let stderr = '';
  child.stderr.on('data', (chunk) => (stderr += String(chunk)));
  const exited = new Promise<{ code: number | null; signal: NodeJS.Signals | null }>((resolve) =>
    child.once('close', (code, signal) => resolve({ code, signal })),
  );
  const readyLine = await new Promise<string>((resolve, reject) => {
    child.stdout.on('data', (chunk) => {
      stdout += String(chunk);
      const line = stdout.split('\n').find((one) => one.includes('norikv ready'));
      if (line !== undefined && stdout.includes('\n')) resolve(line);
    });
    void exited.then(({ code }) => reject(new LaunchError(code, stdout, stderr)));
  });
  const field = (name: string): string => {
    const value = new RegExp(`${name}=(\\S+)`).exec(readyLine)?.[1];
    if (value === undefined) throw new Error(`The ready line has no ${name}: ${readyLine}`);
    return value;
  };
  return {
    process: child,
    pid: Number(field('pid')),
    rpc: field('rpc'),
    http: field('http'),
    readyLine,
    log: () => stderr,
    exited,
    stop: async () => {
      child.kill('SIGTERM');
      return (await exited).code;
    },
    kill: async () => {
      child.kill('SIGKILL');
      await exited;
    },
  };
};
