// Fake timers in a user's tests must not stall the database.
import { execFile } from 'node:child_process';
import fs from 'node:fs/promises';
import os from 'node:os';
import path from 'node:path';
import { promisify } from 'node:util';
import { afterEach, beforeEach, expect, test, vi } from 'vitest';

const PROCESS = path.join(import.meta.dirname, 'frozen-process.mjs');
const HOLDER = path.join(import.meta.dirname, 'lock', 'lock-holder.mjs');
const run = promisify(execFile);
let dir: string;

beforeEach(async () => {
  dir = await fs.mkdtemp(path.join(os.tmpdir(), 'nori-time-'));
});
afterEach(async () => {
  vi.useRealTimers();
  vi.resetModules();
  await fs.rm(dir, { recursive: true, force: true });
});

test.each([
  ['after', ''],
  ['before', 'late'],
])('lock and clock work with all timers frozen %s the module is loaded', async (_, isLate) => {
  const lockPath = path.join(dir, 'LOCK');
  await expect(run(process.execPath, [HOLDER, lockPath, 'die'])).rejects.toMatchObject({ signal: 'SIGKILL' });
  const { stdout } = await run(process.execPath, [PROCESS, lockPath, isLate], { timeout: 25_000 });
  expect(stdout.split('\n')).toEqual(['locked', 'turned', 'waited', 'dated', 'released', '']);
});

test.each([false, true])('the clock advances when it is loaded under fake timers: %s', async (again) => {
  const realNow = Date.now();
  vi.useFakeTimers({ now: 0, toFake: ['setTimeout', 'clearTimeout', 'setImmediate', 'Date', 'performance'] });
  if (again) vi.resetModules();
  const { systemClock } = await import('../src/system-clock.js');
  await new Promise<void>((resolve) => systemClock.nextTurn(resolve));
  await new Promise<void>((resolve) => systemClock.setTimer(1, resolve));
  systemClock.setTimer(1, () => expect.unreachable('cancelled')).cancel();
  expect(systemClock.now()).toBeGreaterThanOrEqual(realNow);
  const before = systemClock.monotonic();
  await new Promise<void>((resolve) => systemClock.setTimer(5, resolve));
  expect(systemClock.monotonic()).toBeGreaterThan(before);
});

test.each(['nori-io', 'nori-observe'])('%s keeps no mock of node:test, and names one that blocks it', async (name) => {
  const { stdout } = await run(process.execPath, [path.join(import.meta.dirname, 'mocked-process.mjs'), name]);
  expect(stdout).toBe('node:test has mocked setTimeout. Import NoriKV before mock.timers.enable()\nwaited true\n');
});
