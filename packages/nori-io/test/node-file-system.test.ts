import { mkdir, mkdtemp, rm, symlink } from 'node:fs/promises';
import os from 'node:os';
import path from 'node:path';
import { nodeFileSystem } from 'nori-io';
import { expect, test } from 'vitest';
import { fileSystemConformance } from './file-system-conformance.js';

fileSystemConformance('nodeFileSystem', async () => {
  const dir = await mkdtemp(path.join(os.tmpdir(), 'nori-io-'));
  return { fs: nodeFileSystem, dir, remove: () => rm(dir, { recursive: true }) };
});

test.runIf(process.platform === 'linux')(
  'mkdir fails instead of looping where a directory cannot take entries',
  async () => {
    await expect(nodeFileSystem.mkdir('/proc/none')).rejects.toMatchObject({ code: 'IO_NOT_FOUND' });
    await expect(nodeFileSystem.mkdir('/proc/none/below')).rejects.toMatchObject({ code: 'IO_NOT_FOUND' });
  },
);

test.runIf(process.platform === 'linux')('syncDir succeeds on a file system that cannot sync directories', async () => {
  await nodeFileSystem.syncDir('/proc');
  await expect(nodeFileSystem.syncDir('/proc/none')).rejects.toMatchObject({ code: 'IO_NOT_FOUND' });
});

test('concurrent mkdir calls for the same missing directories succeed', async () => {
  const dir = await mkdtemp(path.join(os.tmpdir(), 'nori-io-'));
  try {
    for (let round = 0; round < 10; round++) {
      const nodes = Array.from({ length: 12 }, (_, i) => `${dir}/${round}/a/b/n${i % 6}/data`);
      // Simulate another process acting between any two of our steps.
      const others = nodes.map((node) => mkdir(path.dirname(node), { recursive: true }));
      await Promise.all([...nodes.map((node) => nodeFileSystem.mkdir(node)), ...others]);
      for (const node of nodes) expect(await nodeFileSystem.stat(node)).toMatchObject({ kind: 'directory' });
    }
  } finally {
    await rm(dir, { recursive: true });
  }
});

test('mkdir reports a broken symbolic link as such', async () => {
  const dir = await mkdtemp(path.join(os.tmpdir(), 'nori-io-'));
  try {
    await symlink(`${dir}/nowhere`, `${dir}/data`);
    for (const target of ['data', 'data/n1']) {
      const making = nodeFileSystem.mkdir(`${dir}/${target}`);
      await expect(making).rejects.toMatchObject({ code: 'IO_NOT_FOUND', message: expect.stringContaining('mounted') });
    }
  } finally {
    await rm(dir, { recursive: true });
  }
});

test('mkdir creates no directory named ~, which only a shell expands', async () => {
  const dir = await mkdtemp(path.join(os.tmpdir(), 'nori-io-'));
  try {
    await expect(nodeFileSystem.mkdir(`${dir}/~/data`)).rejects.toThrow('is not the home directory');
    await mkdir(`${dir}/~`);
    await nodeFileSystem.mkdir(`${dir}/~/data`);
  } finally {
    await rm(dir, { recursive: true });
  }
});
