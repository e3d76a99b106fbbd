// The directory disappears while the database is open. Its open files would accept writes that are then lost.
import { mkdtemp, realpath, rename, rm } from 'node:fs/promises';
import { platform, tmpdir } from 'node:os';
import { join } from 'node:path';
import { type FileSystem, type IoError, nodeFileSystem } from 'nori-io';
import { afterEach, beforeEach, describe, expect, test } from 'vitest';
import { Lsm } from '../../src/index.js';

let base: string;
let dir: string;
let db: Lsm;
let look: () => Promise<IoError | undefined>;

/** The real file system. {@link look} triggers the lock's check immediately. */
const fs: FileSystem = {
  ...nodeFileSystem,
  lock: async (path) => {
    const lock = await nodeFileSystem.lock(path);
    look = () => lock.watch!.check();
    return lock;
  },
};

beforeEach(async () => {
  base = await realpath(await mkdtemp(join(tmpdir(), 'nori-lost-')));
  dir = join(base, 'db');
});
afterEach(async () => {
  await db.close();
  await rm(base, { recursive: true, force: true, maxRetries: 5 });
});

describe.skipIf(platform() === 'win32')('rejects writes when', () => {
  const losses: Record<string, () => Promise<unknown>> = {
    'the directory was moved': () => rename(dir, join(base, 'moved')),
    'the folder of the log was deleted': () => rm(join(dir, 'wal'), { recursive: true }),
  };
  test.each(Object.entries(losses))('%s; reads still work', async (_, lose) => {
    db = await Lsm.open({ dir, fs });
    await db.put('before', 'value');
    expect(await look()).toBeUndefined();
    await lose();
    expect(await look()).toBeDefined();
    const lost = { name: 'LsmError', code: 'LSM_DIRECTORY_LOST', message: expect.stringContaining(dir) };
    await expect(db.put('after', 'value')).rejects.toMatchObject(lost);
    await expect(db.flush()).rejects.toMatchObject(lost);
    expect(await db.get('before')).toBeDefined();
  });
});
