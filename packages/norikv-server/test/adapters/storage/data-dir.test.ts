import { mkdir, mkdtemp, rm, stat, symlink, writeFile } from 'node:fs/promises';
import { platform, tmpdir } from 'node:os';
import { join } from 'node:path';
import { encryptedFileSystem, nodeFileSystem } from 'nori-io';
import { MemoryFileSystem } from 'nori-io/memory';
import { afterEach, beforeEach, describe, expect, test } from 'vitest';
import { openDataDir } from '../../../src/adapters/storage/data-dir.js';
import { idOf, KEY_A, KEY_B } from '../../encryption-keys.js';

test('reopens the directory of an initial member of the largest cluster', async () => {
  const members = Array.from({ length: 1024 }, (_, i) => `n${i}`.padEnd(63, 'x'));
  const options = { fs: new MemoryFileSystem(), dir: '/data', nodeId: members[0]!, nowMs: 0 };
  const first = await openDataDir(options);
  await first.saveIdentity({ clusterId: '0'.repeat(32), phase: 'formed', members });
  await first.lock.release();
  expect((await openDataDir(options)).identity?.members).toEqual(members);
});

test('stores the group count in a format that older versions refuse', async () => {
  const fs = new MemoryFileSystem();
  const written = async (groups: number | undefined): Promise<unknown> => {
    const dir = `/data ${groups}`;
    const options = { fs, dir, nodeId: 'n1', nowMs: 0 };
    const first = await openDataDir(options);
    await first.saveIdentity({
      clusterId: '0'.repeat(32),
      phase: 'accepted',
      ...(groups === undefined ? {} : { groups }),
    });
    await first.saveIdentity({ clusterId: '0'.repeat(32), phase: 'formed' });
    await first.lock.release();
    return (await openDataDir(options)).identity;
  };
  expect(await written(24)).toMatchObject({ format: 2, groups: 24 });
  const alone = await written(undefined);
  expect(alone).toMatchObject({ format: 1 });
  expect(alone).not.toHaveProperty('groups');
});

test('refuses the log of a development version without replication', async () => {
  const fs = new MemoryFileSystem();
  const opened = await openDataDir({ fs, dir: '/data', nodeId: 'n1', nowMs: 0 });
  await fs.mkdir('/data/store-0/log');
  await opened.store();
  await (await fs.open('/data/store-0/log/000000000001.wal', 'create')).close();
  const message = expect.stringContaining('without replication');
  await expect(opened.store()).rejects.toMatchObject({ code: 'DATA_CORRUPT', message });
});

describe('on a real disk', () => {
  let base: string;
  const open = async (dir: string): Promise<void> => {
    const opened = await openDataDir({ fs: nodeFileSystem, dir, nodeId: 'n1', nowMs: 0 });
    await opened.lock.release();
  };

  beforeEach(async () => {
    base = await mkdtemp(join(tmpdir(), 'norikv-data-dir-'));
  });
  afterEach(() => rm(base, { recursive: true }));

  test('accepts files of operating systems and tools, and refuses other files', async () => {
    await mkdir(join(base, 'lost+found'));
    for (const name of ['.gitkeep', '.DS_Store', 'Thumbs.db']) await writeFile(join(base, name), '');
    await open(base);
    await writeFile(join(base, 'photo.jpg'), '');
    const message = expect.stringContaining('photo.jpg');
    await expect(open(base)).rejects.toMatchObject({ code: 'DATA_DIR_FOREIGN', message });
  });

  test.skipIf(platform() === 'win32')(
    'only its owner may look into a directory that the node makes; others stay as they are',
    async () => {
      const modeOf = async (dir: string): Promise<number> => (await stat(dir)).mode & 0o777;
      await open(join(base, 'above', 'new'));
      expect(await modeOf(join(base, 'above', 'new'))).toBe(0o700);
      await mkdir(join(base, 'old'));
      const before = await modeOf(join(base, 'old'));
      await open(join(base, 'old'));
      expect(await modeOf(join(base, 'old'))).toBe(before);
    },
  );

  test.skipIf(platform() === 'win32')('reports a dangling symbolic link', async () => {
    await symlink(join(base, 'nowhere'), join(base, 'link'));
    for (const dir of [join(base, 'link'), join(base, 'link', 'data')]) {
      const message = expect.stringMatching(/link.* is a broken symbolic link/);
      await expect(open(dir), dir).rejects.toMatchObject({ code: 'DATA_DIR_NOT_WRITABLE', message });
    }
  });
});

test('a start with a new encryption key takes its room from the ballast if the disk is full', async () => {
  const disk = new MemoryFileSystem({ capacityBytes: 2 ** 30 });
  const open = (...keys) => openDataDir({ fs: encryptedFileSystem(disk, keys), dir: '/data', nodeId: 'n1', nowMs: 0 });
  const first = await open(KEY_A);
  await first.saveIdentity({ clusterId: '0'.repeat(32), phase: 'formed' });
  const ballast = await disk.open((await first.store()).ballast, 'create');
  await ballast.write([new Uint8Array(64 * 1024)], 0);
  await ballast.close();
  await first.lock.release();
  disk.capacityBytes -= await disk.freeBytes('/data');
  expect((await open(KEY_B, KEY_A)).identity.encryptionKeyIds).toContain(idOf(KEY_B));
});
