import fs from 'node:fs';
import os from 'node:os';
import { nodeFileSystem } from 'nori-io';
import { afterEach, beforeEach, expect, test, vi } from 'vitest';
import { pretendPlatform, systemError } from './platform.js';

vi.mock('../src/time.js', async (original) => ({
  ...(await original<object>()),
  setTimeout: (work: () => void) => setImmediate(work),
}));

let dir: string;
beforeEach(() => {
  dir = fs.mkdtempSync(`${os.tmpdir()}/nori-io-`);
  fs.writeFileSync(`${dir}/a`, 'a');
  fs.mkdirSync(`${dir}/d`);
});
afterEach(() => fs.rmSync(dir, { recursive: true }));

const CALLS = {
  rename: () => nodeFileSystem.rename(`${dir}/a`, `${dir}/b`),
  unlink: () => nodeFileSystem.unlink(`${dir}/a`),
  link: () => nodeFileSystem.link(`${dir}/a`, `${dir}/b`),
  rmdir: () => nodeFileSystem.rmdir!(`${dir}/d`),
  mkdir: () => nodeFileSystem.mkdir(`${dir}/e`),
  readdir: () => nodeFileSystem.readdir(dir),
  stat: () => nodeFileSystem.stat(`${dir}/a`),
};

test.each(Object.keys(CALLS) as (keyof typeof CALLS)[])('on Windows, %s waits for a busy file', async (name) => {
  pretendPlatform('win32');
  const call = vi.spyOn(fs.promises, name);
  for (const code of ['EBUSY', 'EPERM', 'EACCES']) call.mockRejectedValueOnce(systemError(code));
  await CALLS[name]();
  expect(call).toHaveBeenCalledTimes(4);
});

test('on Windows, open and openSync wait for a busy file', async () => {
  pretendPlatform('win32');
  vi.spyOn(fs, 'open').mockImplementationOnce((...args) => args.at(-1)(systemError('EBUSY')));
  await (await nodeFileSystem.open(`${dir}/a`, 'write')).close();
  vi.spyOn(fs, 'openSync').mockImplementationOnce(() => {
    throw systemError('EPERM');
  });
  nodeFileSystem.openSync(`${dir}/a`, 'read').closeSync();
});

test('a file that stays busy fails with a message that names the cause', async () => {
  pretendPlatform('win32');
  vi.spyOn(fs.promises, 'rename').mockRejectedValue(systemError('EBUSY'));
  await expect(CALLS.rename()).rejects.toThrow('another program has the file open');
  await expect(CALLS.rename()).rejects.toMatchObject({ code: 'IO_PERMISSION', isBusy: true });
});

test('opening a read-only file for writing fails at once', async () => {
  pretendPlatform('win32');
  fs.chmodSync(`${dir}/a`, 0o444);
  const open = vi.spyOn(fs, 'open').mockImplementation((...args) => args.at(-1)(systemError('EPERM')));
  await expect(nodeFileSystem.open(`${dir}/a`, 'write')).rejects.toMatchObject({ code: 'IO_PERMISSION' });
  expect(open).toHaveBeenCalledTimes(1);
});

test('other systems do not retry', async () => {
  pretendPlatform('linux');
  vi.spyOn(fs.promises, 'rename').mockRejectedValueOnce(systemError('EPERM'));
  await expect(CALLS.rename()).rejects.toMatchObject({ code: 'IO_PERMISSION' });
});

test('a failed sync is never retried', async () => {
  pretendPlatform('win32');
  const file = await nodeFileSystem.open(`${dir}/a`, 'write');
  vi.spyOn(fs, 'fdatasync').mockImplementationOnce((_, done) => done(systemError('EBUSY')));
  const { code, isBusy } = await file.datasync().catch((error) => error);
  expect([code, isBusy]).toEqual(['IO_FAILED', undefined]);
  await file.close();
});

test('the lock works on exFAT, where Windows reports a link as EISDIR, and with busy files', async () => {
  pretendPlatform('win32');
  vi.spyOn(fs.promises, 'link').mockRejectedValue(systemError('EISDIR'));
  for (const name of ['open', 'mkdir', 'rename', 'unlink', 'rmdir'] as const) {
    const real = fs.promises[name];
    let calls = 0;
    vi.spyOn(fs.promises, name).mockImplementation((...args) =>
      calls++ % 2 === 0 ? Promise.reject(systemError('EBUSY')) : real(...args),
    );
  }
  await (await nodeFileSystem.lock(`${dir}/d/LOCK`)).release();
  expect(fs.readdirSync(`${dir}/d`)).toEqual([]);
});
