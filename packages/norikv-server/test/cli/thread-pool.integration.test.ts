// The size of libuv's thread pool, checked by counting the threads of real processes.
import { execFile } from 'node:child_process';
import { writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { promisify } from 'node:util';
import { describe, expect, test } from 'vitest';
import {
  nodePoolVariables,
  threadLimit,
  threadPoolProblem,
  threadPoolSize,
  workerPoolSize,
} from '../../src/adapters/process/thread-pool.js';
import { asksForWorkers } from '../../src/cli/peek-settings.js';
import { ENTRY, NodeProcess } from '../node-process.js';
import { withDirectory } from './norikv.js';

const ROOT_ENTRY = fileURLToPath(new URL('../../../../bin/norikv.js', import.meta.url));
/** Node.js itself has about seven threads besides the pool. */
const OTHER_THREADS_MAX = 16;
const PROBE = `process.on('exit', () => {
  // Starts the pool, if nothing has used it yet.
  require('node:fs').access('/', () => {});
  const threads = require('node:fs').readdirSync('/proc/self/task').length;
  process.stderr.write(JSON.stringify({ threads, size: Number(process.env.UV_THREADPOOL_SIZE ?? 4) }));
});`;

/** Runs `start --help`, checks that the pool has the size that the variable claims, and returns that size. */
const poolOf = (entry: string, env: Record<string, string>, options: readonly string[] = []): Promise<number> =>
  withDirectory(async (dir) => {
    const probe = join(dir, 'probe.cjs');
    await writeFile(probe, PROBE);
    const args = ['--require', probe, ...options, entry, 'start', '--help'];
    const { stderr } = await promisify(execFile)(process.execPath, args, { env });
    const { threads, size } = JSON.parse(stderr) as { threads: number; size: number };
    expect(threads).toBeGreaterThan(size);
    expect(threads).toBeLessThan(size + OTHER_THREADS_MAX);
    return size;
  });

describe.skipIf(process.platform !== 'linux')('norikv start', () => {
  test('enlarges the pool through both entry points', async () => {
    const size = Number(threadPoolSize({}));
    expect(await Promise.all([poolOf(ENTRY, {}), poolOf(ROOT_ENTRY, { UV_THREADPOOL_SIZE: '' })])).toEqual([
      size,
      size,
    ]);
  });

  test("keeps the user's size", async () => {
    expect(await poolOf(ENTRY, { UV_THREADPOOL_SIZE: '20' })).toBe(20);
  });

  test('claims no larger pool if a preloaded module has started it', async () => {
    const preload = 'data:text/javascript,import { access } from "node:fs/promises"; await access("/");';
    // The semi-space option keeps the process from re-executing itself.
    expect(await poolOf(ENTRY, {}, ['--max-semi-space-size=16', '--import', preload])).toBe(4);
  });
});

test('the pools of all nodes take at most a quarter of a limit on threads', () => {
  expect(threadPoolSize({}, 9, Number.POSITIVE_INFINITY)).toBe('72');
  expect(threadPoolSize({}, 1, 100)).toBe('25');
  expect(threadPoolSize({}, 4, 512)).toBe('32');
  expect(threadPoolSize({}, 9, 100)).toBe('4');
});

test("workers divide the node's pool, but not the user's", () => {
  const supervisor = { UV_THREADPOOL_SIZE: '4', NORI_NODE_THREADS: '72' };
  expect([1, 2, 4, 24].map((workers) => workerPoolSize(supervisor, workers, Infinity))).toEqual([
    '72',
    '36',
    '18',
    '8',
  ]);
  expect(workerPoolSize(nodePoolVariables({}, false), 4, 100)).toBe('6');
  const given = { UV_THREADPOOL_SIZE: '72' };
  expect(workerPoolSize({ ...given, ...nodePoolVariables(given, true) }, 4, 100)).toBe('72');
});

test('the launcher recognizes a supervisor by flag, variable and file, in that order', () =>
  withDirectory(async (dir) => {
    const file = join(dir, 'norikv.yaml');
    await writeFile(file, 'node-id: a\r\nworkers: 4 # two cores each\r\n');
    for (const [args, env, isSupervisor] of [
      [['--workers', '2'], {}, true],
      [['--workers', '2', '--workers=1'], { NORIKV_WORKERS: '2' }, false],
      [['--workers', 'auto'], {}, false],
      [[], { NORIKV_WORKERS: '2' }, true],
      [['--config', file], {}, true],
      [[], { NORIKV_CONFIG: file, NORIKV_WORKERS: '' }, true],
      [['--config', file], { NORIKV_WORKERS: '1' }, false],
      [['--config', dir], {}, false],
      [[], {}, false],
    ]) {
      expect(asksForWorkers(args, env), JSON.stringify([args, env])).toBe(isSupervisor);
    }
  }));

test('the limit on threads is the lowest of the cgroup and the user', () => {
  const limitOf = (files: Record<string, string>): number => threadLimit((path) => files[path] ?? '');
  const user = { '/proc/self/limits': 'Max processes             900      1000      processes\n' };
  expect(limitOf({ '/sys/fs/cgroup/pids.max': 'max\n' })).toBe(Number.POSITIVE_INFINITY);
  expect(limitOf(user)).toBe(900);
  expect(limitOf({ ...user, '/sys/fs/cgroup/pids/pids.max': '100\n' })).toBe(100);
  expect(limitOf({ '/proc/self/cgroup': '0::/a.service\n', '/sys/fs/cgroup/a.service/pids.max': '512\n' })).toBe(512);
});

test('an invalid size is reported with the size that libuv makes of it', () => {
  const problemOf = (size: string | undefined) => threadPoolProblem({ UV_THREADPOOL_SIZE: size });
  for (const size of [undefined, '', '1', ' 72\r', '1024']) expect(problemOf(size)).toBeUndefined();
  const sizes = { abc: 1, '0': 1, '"64"': 1, '1e2': 1, '0x40': 1, '8.5': 8, '-1': 1024, '1025': 1024 };
  for (const [size, threads] of Object.entries(sizes)) expect(problemOf(size)).toContain(`has size ${threads}.`);
});

test('a node starts with an invalid size, and logs a warning', () =>
  withDirectory(async (dir) => {
    const node = await NodeProcess.start(dir, [], { env: { UV_THREADPOOL_SIZE: 'abc' } });
    await node.stop();
    expect(node.log).toMatch(/UV_THREADPOOL_SIZE is .*abc.*whole number from 1 to 1024/);
  }));
