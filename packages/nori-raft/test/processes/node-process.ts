// The test's handle on one node process.
import { type ChildProcess, spawn } from 'node:child_process';
import { mkdirSync, rmSync } from 'node:fs';
import { join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { build } from 'esbuild';
import type { Command, NodeEvent, NodeOptions, Reply, Response, Result } from './protocol.js';

const PACKAGE = fileURLToPath(new URL('../..', import.meta.url));

/** Bundles the node script against the built package. Call `remove` after all processes have exited. */
export async function buildNodeScript(): Promise<{ readonly path: string; remove(): void }> {
  // The script goes inside the package, so that it resolves the package by name.
  const dir = join(PACKAGE, '.reports');
  mkdirSync(dir, { recursive: true });
  const path = join(dir, `node-process-${process.pid}-${Date.now()}.mjs`);
  const entryPoints = [fileURLToPath(new URL('child/main.ts', import.meta.url))];
  await build({ entryPoints, outfile: path, bundle: true, packages: 'external', platform: 'node', format: 'esm' });
  return { path, remove: () => rmSync(path, { force: true }) };
}

export class NodeProcess {
  /** Resolves with the signal or exit code, and the end of the error output. */
  readonly exited: Promise<string>;
  /** Rejects if the process exits before its node has opened. */
  readonly ready: Promise<void>;
  /** How often a snapshot from the leader has replaced an older state. */
  catchUps = 0;
  /** The end of the error output. */
  stderr = '';
  readonly #child: ChildProcess;
  readonly #waiting = new Map<number, (reply: Reply | undefined) => void>();
  #nextId = 1;

  constructor(script: string, options: NodeOptions) {
    const child = spawn(process.execPath, [script, JSON.stringify(options)], {
      stdio: ['ignore', 'ignore', 'pipe', 'ipc'],
    });
    this.#child = child;
    child.stderr!.on('data', (chunk) => (this.stderr = `${this.stderr}${String(chunk)}`.slice(-10_000)));
    child.on('error', () => {});
    this.exited = new Promise((resolve) =>
      child.once('close', (code, signal) => {
        for (const settle of this.#waiting.values()) settle(undefined);
        resolve(`${signal ?? `code ${code}`}\n${this.stderr}`);
      }),
    );
    this.ready = new Promise((resolve, reject) => {
      void this.exited.then((exit) => reject(new Error(`${options.id} did not start: ${exit}`)));
      child.on('message', (message: Response | NodeEvent) => {
        if (message === 'ready') resolve();
        else if (message === 'caught-up') this.catchUps++;
        else this.#waiting.get(message.id)?.(message);
      });
    });
  }

  /** Resolves with undefined if the process exits first, in which case it may have executed the request. */
  async request<F extends Command['f']>(command: Command & { f: F }): Promise<Reply<Result<F>> | undefined> {
    if (!this.#child.connected) return undefined;
    const id = this.#nextId++;
    this.#child.send({ ...command, id }, () => {});
    const reply = await new Promise((resolve) => this.#waiting.set(id, resolve));
    this.#waiting.delete(id);
    return reply as Reply<Result<F>> | undefined;
  }

  get pendingRequests(): number {
    return this.#waiting.size;
  }

  signal(signal: 'SIGSTOP' | 'SIGCONT'): void {
    this.#child.kill(signal);
  }

  /** Kills the process, whether it is paused or not. */
  kill(): Promise<string> {
    this.#child.kill('SIGKILL');
    return this.exited;
  }
}
