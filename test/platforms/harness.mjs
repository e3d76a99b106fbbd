// What the checks share: a folder for each check, and child processes that end with it.
import assert from 'node:assert/strict';
import { spawn } from 'node:child_process';
import { mkdtemp, open, realpath, rm } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { test } from 'node:test';
import { setTimeout as sleep } from 'node:timers/promises';

export const IS_WINDOWS = process.platform === 'win32';
const WAIT_MS = 120_000;

/** @type {(() => unknown)[]} */
const cleanups = [];

/** Runs `step` at the end of the check, before those deferred earlier. @param {() => unknown} step */
export const defer = (step) => void cleanups.unshift(step);

/**
 * Declares a check. Its working directory is empty, and has a name that needs escaping in URLs and shells.
 * @param {string} title
 * @param {() => Promise<unknown>} body
 * @param {{ windowsOnly?: boolean }} [options]
 */
export function check(title, body, { windowsOnly = false } = {}) {
  test(title, { timeout: 3 * WAIT_MS, skip: windowsOnly && !IS_WINDOWS }, async (context) => {
    const before = process.cwd();
    const dir = await realpath(await mkdtemp(join(tmpdir(), 'nori é海 #%-')));
    process.chdir(dir);
    context.after(async () => {
      for (const step of cleanups.splice(0)) await step();
      process.chdir(before);
      await rm(dir, { recursive: true, maxRetries: 10 });
    });
    await body();
  });
}

/** @type {(condition: () => unknown, describe?: () => string) => Promise<void>} */
export const until = async (condition, describe = () => String(condition)) => {
  for (const endMs = Date.now() + WAIT_MS; !(await condition()); await sleep(50)) {
    assert.ok(Date.now() < endMs, `Timed out: ${describe()}`);
  }
};

/**
 * Runs `work` while `path` is open for reading, as by a virus scanner.
 * @type {<T>(path: string, forMs: number, work: () => Promise<T>) => Promise<T>}
 */
export const whileScanned = async (path, forMs, work) => {
  const file = await open(path);
  return (await Promise.all([work(), sleep(forMs).then(() => file.close())]))[0];
};

/** @typedef {{ env?: Record<string, string>, input?: string, ipc?: boolean }} ProgramOptions */

/** A Node.js process. */
export class Program {
  stdout = '';
  stderr = '';
  hasEnded = false;

  /** @param {readonly string[]} args @param {ProgramOptions} [options] */
  constructor(args, { env, input, ipc = false } = {}) {
    const inherited = Object.entries(process.env).filter(([name]) => !/^(NORIKV_|NODE_TEST_)/.test(name));
    this.child = spawn(process.execPath, args, {
      env: { ...Object.fromEntries(inherited), ...env },
      stdio: ['pipe', 'pipe', 'pipe', ...(ipc ? ['ipc'] : [])],
    });
    this.child.stdin.on('error', () => {}).end(input);
    for (const name of ['stdout', 'stderr'])
      this.child[name].setEncoding('utf8').on('data', (text) => (this[name] += text));
    /** @type {Promise<number | null>} */
    this.ended = new Promise((resolve) => this.child.on('close', resolve)).finally(() => (this.hasEnded = true));
    defer(() => this.kill());
  }

  /** Waits for output, and fails if the program ends without it. @type {(pattern: RegExp) => Promise<string[]>} */
  async prints(pattern) {
    const output = () => this.stdout + this.stderr;
    await until(() => this.hasEnded || pattern.test(output()), output);
    return pattern.exec(output()) ?? assert.fail(`${pattern} is not in: ${output()}`);
  }

  /** @returns {Promise<string>} stdout */
  async exits(status = 0) {
    const describe = () => `${this.child.spawnargs.slice(2).join(' ')}\n${this.stdout}${this.stderr}`;
    await until(() => this.hasEnded, describe);
    assert.equal(await this.ended, status, `Exit code ${await this.ended}: ${describe()}`);
    return this.stdout;
  }

  /** @returns {Promise<unknown>} */
  kill() {
    this.child.kill('SIGKILL');
    return this.ended;
  }
}

/**
 * The source of a program that calls `main` with the exports of `module`. `main` cannot use outer variables.
 * @type {(module: string, main: (exports: any) => unknown) => string}
 */
export const sourceOf = (module, main) => `import(${JSON.stringify(import.meta.resolve(module))}).then(${main})`;
