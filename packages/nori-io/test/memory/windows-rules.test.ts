import { MemoryFileSystem } from 'nori-io/memory';
import { expect, test } from 'vitest';

const BUSY = { code: 'IO_PERMISSION', isBusy: true };

async function withFiles(platform?: 'windows'): Promise<MemoryFileSystem> {
  const fs = new MemoryFileSystem({ platform });
  await fs.mkdir('/d');
  for (const path of ['/d/a', '/b']) fs.openSync(path, 'create').closeSync();
  return fs;
}

test('a read-only handle cannot be synced, also after a crash', async () => {
  await (await withFiles()).openSync('/b', 'read').datasync();
  const fs = await withFiles('windows');
  for (const each of [fs, fs.kill(), fs.crash({ next: () => 0.99 })]) {
    await expect(each.openSync('/b', 'read').datasync()).rejects.toMatchObject({ code: 'IO_PERMISSION' });
  }
});

test('an open file can be renamed but not replaced', async () => {
  const fs = await withFiles('windows');
  const file = fs.openSync('/d/a', 'read');
  await fs.rename('/d/a', '/c');
  await expect(fs.rename('/b', '/c')).rejects.toMatchObject(BUSY);
  file.closeSync();
  await fs.rename('/b', '/c');
});

test('a deleted file blocks its name until it is closed', async () => {
  const fs = await withFiles('windows');
  const file = fs.openSync('/d/a', 'read');
  await fs.unlink('/d/a');
  expect(await fs.readdir('/d')).toEqual(['a']);
  const calls = [fs.open('/d/a', 'read'), fs.open('/d/a', 'create'), fs.link('/b', '/d/a'), fs.stat('/d/a')];
  for (const result of await Promise.allSettled(calls)) expect(result).toMatchObject({ reason: BUSY });
  await expect(fs.rmdir('/d')).rejects.toMatchObject({ code: 'IO_FAILED' });
  file.closeSync();
  await fs.rmdir('/d');
});
