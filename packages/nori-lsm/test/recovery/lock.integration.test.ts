import { execFile } from 'node:child_process';
import { mkdtemp, rm, writeFile } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { promisify } from 'node:util';
import { generateEncryptionKey } from 'nori-io';
import { MemoryFileSystem } from 'nori-io/memory';
import { expect, onTestFinished, test, vi } from 'vitest';
import { NoriLevel } from '../../src/abstract-level.js';
import { Lsm } from '../../src/index.js';
import { DIR, entriesOf, open } from '../faults-support.js';

async function realDirectory(): Promise<string> {
  const dir = await mkdtemp(`${tmpdir()}/nori-lock-`);
  onTestFinished(() => rm(dir, { recursive: true }));
  return dir;
}

test('processes that create the same folder at once take turns', async () => {
  const dir = `${await realDirectory()}/app/db`;
  const program = `import { Lsm } from '${new URL('../../dist/index.js', import.meta.url)}';
    const db = await Lsm.open({ dir: process.argv[1], lockWaitMs: Infinity });
    const count = ((await db.get('n'))?.length ?? 0) + 1;
    await db.put('n', 'x'.repeat(count));
    if (count % 2 === 0) await db.close();`;
  const run = () => promisify(execFile)(process.execPath, ['--input-type=module', '-e', program, dir]);
  await Promise.all(Array.from({ length: 6 }, run));
  const db = await Lsm.open({ dir });
  expect(entriesOf(db)).toEqual({ n: 'xxxxxx' });
  await db.close();
}, 60_000);

test('lockWaitMs ends with LSM_LOCKED, and works through NoriLevel', async () => {
  const fs = new MemoryFileSystem();
  const first = await open(fs);
  const level = new NoriLevel(DIR, { fs, lockWaitMs: Infinity });
  await expect(open(fs)).rejects.toThrow('set lockWaitMs');
  await expect(open(fs, { lockWaitMs: 20 })).rejects.toMatchObject({
    code: 'LSM_LOCKED',
    message: expect.stringContaining('20 ms'),
  });
  await first.put('k', 'v');
  await first.close();
  expect(await level.get('k')).toBe('v');
  await level.close();
});

test('a waiter finds the database that the holder creates, and checks its keys', async () => {
  const [fs, encryptionKeys] = [new MemoryFileSystem(), [generateEncryptionKey()]];
  await fs.mkdir(DIR);
  const lock = await fs.lock(`${DIR}/LOCK`);
  const waiters = Promise.allSettled([
    open(fs, { lockWaitMs: Infinity, createIfMissing: false, ...(encryptionKeys && { encryptionKeys }) }).then((db) =>
      db.close(),
    ),
    open(fs, { lockWaitMs: Infinity }),
  ]);
  await (await open(fs, { lock: false, ...(encryptionKeys && { encryptionKeys }) })).close();
  await lock.release();
  expect(await waiters).toMatchObject([{ status: 'fulfilled' }, { reason: { code: 'LSM_KEY_MISSING' } }]);
});

test('a listing that misses CURRENT during its replacement is not reported as corruption', async () => {
  const fs = new MemoryFileSystem();
  await open(fs);
  const readdir = vi.spyOn(fs, 'readdir').mockResolvedValueOnce(['LOCK', 'MANIFEST-000002']);
  await expect(open(fs)).rejects.toMatchObject({ code: 'LSM_LOCKED' });
  readdir.mockResolvedValue(['LOCK', 'MANIFEST-000002']);
  await expect(open(fs, { lockWaitMs: 1 })).rejects.toMatchObject({ code: 'LSM_LOCKED' });
});

test('a damaged lock file is not called "in use"', async () => {
  const dir = await realDirectory();
  await writeFile(`${dir}/LOCK`, 'garbage');
  const { code, message } = await Lsm.open({ dir, lockWaitMs: Infinity }).catch((error) => error);
  expect(code).toBe('LSM_LOCKED');
  expect(message).toMatch(/damaged.*remove this file/);
  expect(message).not.toContain('in use');
});

test('on a full disk, the error names the lock and readOnly', async () => {
  const fs = new MemoryFileSystem();
  fs.inject({ on: 'lock', code: 'IO_NO_SPACE' });
  await expect(open(fs)).rejects.toMatchObject({
    code: 'LSM_NO_SPACE',
    message: expect.stringMatching(/lock file.*readOnly/),
  });
});
