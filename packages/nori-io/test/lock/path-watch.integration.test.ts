import fs from 'node:fs/promises';
import os from 'node:os';
import path from 'node:path';
import { type DirectoryLock, nodeFileSystem } from 'nori-io';
import { afterEach, beforeEach, describe, expect, test } from 'vitest';

let base: string;
let dir: string;
let lock: DirectoryLock;

beforeEach(async () => {
  base = await fs.realpath(await fs.mkdtemp(path.join(os.tmpdir(), 'nori-watch-')));
  dir = path.join(base, 'parent', 'data');
  await fs.mkdir(dir, { recursive: true });
});
afterEach(async () => {
  await lock.release();
  await fs.rm(base, { recursive: true, force: true });
});

const take = async (at = dir): Promise<void> => {
  lock = await nodeFileSystem.lock(path.join(at, 'LOCK'));
};

describe.skipIf(os.platform() === 'win32')('the directory of a lock', () => {
  const losses: Record<string, () => Promise<unknown>> = {
    'is deleted': () => fs.rm(dir, { recursive: true }),
    'is renamed': () => fs.rename(dir, `${dir}.old`),
    'is below a directory that is renamed': () => fs.rename(path.dirname(dir), path.join(base, 'other')),
    'is replaced by a copy of itself': async () => {
      await fs.rename(dir, `${dir}.old`);
      await fs.mkdir(dir);
      await fs.copyFile(path.join(`${dir}.old`, 'LOCK'), path.join(dir, 'LOCK'));
    },
    'becomes a file': async () => {
      await fs.rm(dir, { recursive: true });
      await fs.writeFile(dir, '');
    },
  };
  test.each(Object.entries(losses))('that %s is lost, and named', async (_, lose) => {
    await take();
    await lose();
    const error = await lock.watch!.check();
    expect(error).toMatchObject({ name: 'IoError', code: 'IO_NOT_FOUND', path: dir });
    expect(error!.message).toContain(dir);
    expect(await lock.watch!.lost).toBe(error);
  });

  test('is checked periodically', async () => {
    await take();
    await fs.rm(dir, { recursive: true });
    expect(await lock.watch!.lost).toMatchObject({ path: dir });
  });

  test('is lost when a symbolic link on its path is retargeted', async () => {
    const link = path.join(base, 'link');
    await fs.symlink(dir, link);
    await take(link);
    await fs.mkdir(path.join(base, 'elsewhere'));
    await fs.unlink(link);
    await fs.symlink('elsewhere', link);
    expect(await lock.watch!.check()).toMatchObject({ path: link });
  });

  test('is not lost when its content changes, or when it is moved and replaced by a link', async () => {
    await take();
    await fs.writeFile(path.join(dir, 'file'), 'text');
    await fs.rm(path.join(dir, 'file'));
    expect(await lock.watch!.check()).toBeUndefined();
    await fs.rename(dir, path.join(base, 'moved'));
    await fs.symlink(path.join(base, 'moved'), dir);
    expect(await lock.watch!.check()).toBeUndefined();
  });
});

describe.skipIf(os.platform() === 'win32')('other watched paths', () => {
  test('include the lock file, whose removal would let others acquire the lock', async () => {
    await take();
    await fs.unlink(path.join(dir, 'LOCK'));
    expect(await lock.watch!.check()).toMatchObject({ path: path.join(dir, 'LOCK') });
  });

  test('can be added', async () => {
    await take();
    const tables = path.join(dir, 'tables');
    await fs.mkdir(tables);
    await lock.watch!.add(tables);
    expect(await lock.watch!.check()).toBeUndefined();
    await fs.rmdir(tables);
    expect(await lock.watch!.check()).toMatchObject({ path: tables });
  });

  test('are ignored if they do not exist when added', async () => {
    await take();
    await lock.watch!.add(path.join(dir, 'nothing'));
    expect(await lock.watch!.check()).toBeUndefined();
  });
});
