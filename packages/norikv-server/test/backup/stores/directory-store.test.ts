import { mkdtemp, readdir, rm, stat } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { nodeFileSystem } from 'nori-io';
import { MemoryFileSystem } from 'nori-io/memory';
import { expect, onTestFinished, test } from 'vitest';
import { DirectoryStore } from '../../../src/backup/stores/directory-store.js';
import { collect } from '../repository/archive.js';

const [ONE, TWO] = [Uint8Array.of(1, 2, 3), Uint8Array.of(4)];

test('stores, reads, lists and deletes files that only their owner can read', async () => {
  const root = await mkdtemp(join(tmpdir(), 'norikv-store-'));
  onTestFinished(() => rm(root, { recursive: true }));
  const dir = join(root, 'new', 'backups');
  const store = new DirectoryStore(nodeFileSystem, `${dir}/`);
  expect([await store.get('a/b'), await collect(store.list(''))]).toEqual([undefined, []]);
  await Promise.all([store.put('a/b', ONE), store.put('a/b', ONE), store.create('c', TWO)]);
  expect(await store.get('a/b', { offset: 1, bytes: 5 })).toEqual(Uint8Array.of(2, 3));
  expect(await collect(store.list('a/'))).toEqual([{ name: 'a/b', bytes: 3 }]);
  const modes = await Promise.all(
    ['', 'a', 'a/b', 'c'].map(async (name) => (await stat(join(dir, name))).mode & 0o777),
  );
  expect(modes).toEqual([0o700, 0o700, 0o600, 0o600]);
  await Promise.all([store.delete('a/b'), store.delete('a/none')]);
  expect((await readdir(dir, { recursive: true })).sort()).toEqual(['a', 'c']);
  const onFile = new DirectoryStore(nodeFileSystem, join(dir, 'c'));
  await expect(onFile.get('x')).rejects.toThrow('is not a directory');
});

test.each([true, false])('create keeps an existing object (hard links: %s)', async (hasLinks) => {
  const fs = new MemoryFileSystem();
  if (!hasLinks) fs.inject({ on: 'link', times: Number.POSITIVE_INFINITY, code: 'IO_PERMISSION' });
  const store = new DirectoryStore(fs, '/d');
  const results = [await store.create('x', ONE), await store.create('x', TWO), await store.create('x', ONE)];
  expect(results).toEqual([true, false, true]);
  expect([await store.get('x'), await fs.readdir('/d')]).toEqual([ONE, ['x']]);
});

test('hides and removes the temporary files of a killed process, but not its own', async () => {
  const before = new MemoryFileSystem();
  let fs = before;
  before.onOperation = ({ kind }) => {
    if (kind === 'rename') fs = before.kill();
  };
  await new DirectoryStore(before, '/d').put('x', ONE);
  const store = new DirectoryStore(fs, '/d');
  expect(await collect(store.list(''))).toEqual([]);
  fs.onOperation = ({ kind }) => (kind === 'rename' ? store.removeLeftovers() : undefined);
  await store.put('x', TWO);
  expect([await store.get('x'), await fs.readdir('/d')]).toEqual([TWO, ['x']]);
});

test('a write does not use the name of a temporary file that is being removed', async () => {
  const fs = new MemoryFileSystem();
  const store = new DirectoryStore(fs, '/d');
  await store.put('x.0.norikv-tmp', ONE);
  let written = Promise.resolve();
  const remove = store.delete.bind(store);
  // As if the listed file had belonged to a write that has ended since.
  store.delete = async (name) => {
    await remove(name);
    await new Promise((resolve) => {
      fs.onOperation = ({ kind }) => (kind === 'rename' ? remove(name).then(resolve) : undefined);
      written = store.put('x', TWO);
    });
  };
  await store.removeLeftovers();
  await written;
  expect(await store.get('x')).toEqual(TWO);
});

test('reports a destination that it may not write to', async () => {
  const fs = new MemoryFileSystem();
  fs.inject({ on: 'mkdir', code: 'IO_PERMISSION' });
  await expect(new DirectoryStore(fs, '/d').put('x', ONE)).rejects.toMatchObject({ code: 'DESTINATION_DENIED' });
});

test('creates a deleted directory again, but none below an empty mount point', async () => {
  const fs = new MemoryFileSystem();
  const store = new DirectoryStore(fs, '/d');
  const remove = (dir) => store.delete(`${dir}/x`).then(() => fs.rmdir(`/d/${dir}`));
  for (const dir of ['a', 'b']) await store.put(`${dir}/x`, ONE);
  await remove('a');
  await expect(store.put('a/x', ONE)).rejects.toMatchObject({ code: 'DESTINATION_UNAVAILABLE' });
  await store.put('a/x', ONE);
  for (const dir of ['a', 'b']) await remove(dir);
  for (const _ of [1, 2]) await expect(store.put('a/x', ONE)).rejects.toThrow();
});
