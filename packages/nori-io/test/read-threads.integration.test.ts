import { execFile } from 'node:child_process';
import { randomBytes } from 'node:crypto';
import fs from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { promisify } from 'node:util';
import { expect, onTestFinished, test, vi } from 'vitest';
import { encryptedFileSystem, generateEncryptionKey, nodeFileSystem, ReadThreads, systemClock } from '../src/index.js';

const CONTENT = randomBytes(256 * 1024);

/** Threads with a manual tick, a file, and a count of the reads of the thread pool. */
const prepare = async (fileSystem = nodeFileSystem) => {
  const dir = fs.mkdtempSync(join(tmpdir(), 'read-threads-'));
  const file = await fileSystem.open(join(dir, 'file'), 'create');
  await file.write([CONTENT], 0);
  const timers: (() => void)[] = [];
  const setTimer = (_: number, fn: () => void) => ({ cancel: () => {}, at: timers.push(fn) });
  const threads = new ReadThreads({ ...systemClock, setTimer });
  const pool = vi.spyOn(fs, 'read');
  onTestFinished(async () => {
    pool.mockRestore();
    await threads.stop();
    await file.close();
    fs.rmSync(dir, { recursive: true });
  });
  const tick = (wanted: number): void => {
    for (let i = 0; i < wanted; i++) threads.accepts(4096);
    for (const fn of timers.splice(0)) fn();
  };
  const start = async (): Promise<void> => {
    tick(2000);
    await expect.poll(() => threads.accepts(4096), { timeout: 20_000 }).toBe(true);
  };
  const check = async (position: number, length: number): Promise<void> => {
    const buffer = Buffer.alloc(length);
    const count = await file.read(buffer, position, threads);
    expect(buffer.subarray(0, count).equals(CONTENT.subarray(position, position + length))).toBe(true);
  };
  return { dir, file, threads, pool, timers, tick, start, check };
};

const each = (count: number, work: (i: number) => Promise<void>) =>
  Promise.all(Array.from({ length: count }, (_, i) => work(i)));

test('concurrent reads get their own bytes, and the pool takes only what the threads cannot', async () => {
  const { dir, file, threads, pool, start, check } = await prepare();
  await start();
  await each(threads.concurrentMax, async (caller) => {
    for (let i = 0; i < 50; i++) await check(caller * 3001 + i * 7, 1 + ((caller * 257 + i * 331) % 16_384));
  });
  expect(pool).not.toHaveBeenCalled();
  await each(threads.concurrentMax + 3, (i) => check(i, 100));
  await check(0, 16_385);
  expect([pool.mock.calls.length, threads.accepts(16_385)]).toEqual([4, false]);

  await check(CONTENT.length - 10, 100);
  await check(CONTENT.length + 10, 100);
  const directory = await nodeFileSystem.open(dir, 'read');
  const failure = (given?: ReadThreads) => directory.read(new Uint8Array(8), 0, given).catch((error) => error.message);
  expect(await failure(threads)).toBe(await failure());
  await directory.close();
  const buffer = new Uint8Array(100);
  const detached = file.read(buffer, 0, threads);
  structuredClone(buffer.buffer, { transfer: [buffer.buffer] });
  await expect(detached).rejects.toMatchObject({ code: 'IO_INVALID_ARGUMENT' });
});

test('an encrypted file is decrypted, and reads in flight survive a stop', async () => {
  const { threads, pool, start, check } = await prepare(encryptedFileSystem(nodeFileSystem, [generateEncryptionKey()]));
  await start();
  await check(1234, 4096);
  expect(pool).not.toHaveBeenCalled();
  await Promise.all([each(60, (i) => check(i * 100, 4096)), threads.stop()]);
  await check(0, 100);
});

test('the threads start only under load, and stop after ten quiet seconds', async () => {
  const { threads, timers, tick, start } = await prepare();
  tick(1999);
  expect(timers).toEqual([]);
  await start();
  for (let second = 0; second < 9; second++) tick(100);
  expect(timers).toHaveLength(1);
  tick(0);
  expect([timers.length, threads.accepts(4096)]).toEqual([0, false]);
});

test('the threads keep a process alive for its reads, and no longer', async () => {
  const { file } = await prepare();
  const program = `
    const { nodeFileSystem, ReadThreads, systemClock } = await import(${JSON.stringify(new URL('../dist/index.js', import.meta.url))});
    const threads = new ReadThreads({ setTimer: (_, fn, options) => systemClock.setTimer(threads.isUp ? 1e6 : 1, fn, options) });
    const file = await nodeFileSystem.open(process.argv[1], 'read');
    for (let i = 0; i < 2000; i++) threads.accepts(1);
    threads.isUp = true;
    while (!threads.accepts(1)) await new Promise((resolve) => setTimeout(resolve, 10));
    let bytes = 0;
    for (let i = 0; i < 200; i++) bytes += await file.read(new Uint8Array(10), i, threads);
    console.log(bytes);`;
  const { stdout } = await promisify(execFile)(process.execPath, ['--input-type=module', '-e', program, file.path]);
  expect(stdout.trim()).toBe('2000');
});
