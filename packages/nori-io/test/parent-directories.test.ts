import { parentOf, syncParents } from 'nori-io';
import { MemoryFileSystem } from 'nori-io/memory';
import { Rng } from 'nori-testkit';
import { expect, test } from 'vitest';
import { pretendPlatform } from './platform.js';

test('parentOf works on the text of a path and ends at a root', () => {
  const parents: Record<string, string> = {
    '/a/b/c': '/a/b',
    '/a/b/': '/a',
    '/a//b': '/a',
    '/a': '/',
    '/': '/',
    '//': '/',
    'a/b': 'a',
    './a': '.',
    a: '.',
    '.': '.',
    '': '.',
  };
  for (const [path, parent] of Object.entries(parents)) expect([path, parentOf(path)]).toEqual([path, parent]);
});

const synced = async (dir: string, prepare: (fs: MemoryFileSystem) => void = () => {}): Promise<string[]> => {
  const fs = new MemoryFileSystem();
  await fs.mkdir(dir);
  const paths: string[] = [];
  fs.onOperation = (operation) => {
    if (operation.kind === 'sync-dir') paths.push(operation.path);
  };
  prepare(fs);
  await syncParents(fs, dir);
  return paths;
};

test('syncParents makes new directories survive a power failure', async () => {
  expect(await synced('/data/node/log')).toEqual(['/data/node', '/data', '/']);
  const fs = new MemoryFileSystem();
  await fs.mkdir('/data/node/log');
  await syncParents(fs, '/data/node/log');
  for (let i = 0; i < 10; i++)
    expect(await fs.crash(new Rng(i)).stat('/data/node/log')).toMatchObject({ kind: 'directory' });
});

test('syncParents skips inaccessible directories and reports other errors', async () => {
  const denied = (fs: MemoryFileSystem) => fs.inject({ on: 'sync-dir', path: '/data', code: 'IO_PERMISSION' });
  await expect(synced('/data/log', denied)).resolves.toContain('/');
  const failing = (fs: MemoryFileSystem) => fs.inject({ on: 'sync-dir', after: 1 });
  await expect(synced('/data/log', failing)).rejects.toMatchObject({ code: 'IO_FAILED' });
});

test.each([
  ['C:\\a\\b', 'C:\\a'],
  ['C:\\a\\\\b\\', 'C:\\a'],
  ['C:\\a/b\\c', 'C:\\a/b'],
  ['C:/a', 'C:/'],
  ['C:\\', 'C:\\'],
  ['\\\\host\\share\\a', '\\\\host\\share\\'],
  ['\\\\host\\share\\', '\\\\host\\share\\'],
  ['\\\\?\\C:\\a', '\\\\?\\C:\\'],
  ['\\\\?\\UNC\\host\\share\\a', '\\\\?\\UNC\\host\\share\\'],
  ['\\\\?\\UNC\\host\\share\\', '\\\\?\\UNC\\host\\share\\'],
  ['.\\a', '.'],
  ['/a/b', '/a'],
])('on Windows, the parent of %s is %s', (path, parent) => {
  pretendPlatform('win32');
  expect(parentOf(path)).toBe(parent);
});

test('on Windows, a memory file system takes both separators', async () => {
  pretendPlatform('win32');
  expect(await synced('C:\\data\\node/log')).toEqual(['/C:/data/node', '/C:/data', '/C:']);
});
