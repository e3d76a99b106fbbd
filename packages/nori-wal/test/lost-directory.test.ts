import { mkdtemp, realpath, rename, rm } from 'node:fs/promises';
import { platform, tmpdir } from 'node:os';
import { join } from 'node:path';
import { type DirectoryLock, nodeFileSystem } from 'nori-io';
import { Wal } from 'nori-wal';
import { expect, test } from 'vitest';
import { bytes } from './helpers.js';

test.skipIf(platform() === 'win32')('a log whose directory was moved rejects appends', async () => {
  const base = await realpath(await mkdtemp(join(tmpdir(), 'nori-wal-lost-')));
  try {
    const dir = join(base, 'log');
    let lock: DirectoryLock | undefined;
    const fs = { ...nodeFileSystem, lock: async (path: string) => (lock = await nodeFileSystem.lock(path)) };
    const wal = await Wal.open({ dir, fs });
    await wal.append(bytes('before'));
    await rename(dir, join(base, 'moved'));
    await lock!.watch!.check();
    const refused = { code: 'WAL_POISONED', message: expect.stringContaining(dir) };
    await expect(wal.append(bytes('after'))).rejects.toMatchObject(refused);
    expect(wal.stats().poisoned).toBe(true);
    await wal.close();
  } finally {
    await rm(base, { recursive: true, force: true });
  }
});
