// How the command re-executes itself with the memory options of a node.
import { execFile } from 'node:child_process';
import { mkdtemp, readFile, rm, symlink } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { promisify } from 'node:util';
import { expect, test } from 'vitest';
import { ENTRY, NodeProcess } from '../node-process.js';
import { norikv, withDirectory } from './norikv.js';

const run = promisify(execFile);
const canBecomeAnother = process.platform === 'linux';

test.skipIf(!canBecomeAnother)('a node keeps its PID and gets huge pages and a larger young generation', async () => {
  await withDirectory(async (dir) => {
    const node = await NodeProcess.start(dir);
    expect(node.readyLine).toContain(` pid=${node.pid} `);
    const environment = await readFile(`/proc/${node.pid}/environ`, 'utf8');
    expect(environment.split('\0')).toContain('GLIBC_TUNABLES=glibc.malloc.hugetlb=1');
    expect(await readFile(`/proc/${node.pid}/cmdline`, 'utf8')).toContain('--max-semi-space-size=32\0');
    expect(await node.stop()).toBe(0);
  });
});

test.skipIf(process.platform === 'win32')('a node under nohup ignores SIGHUP', async () => {
  await withDirectory(async (dir) => {
    const node = await NodeProcess.start(dir, [], { wrapper: ['bash', '-c', 'nohup "$@"', 'bash'] });
    node.signal('SIGHUP');
    expect((await norikv(['put', 'still', 'there', '--endpoints', node.rpc])).code).toBe(0);
    expect(await node.stop()).toBe(0);
    expect(node.log).not.toContain('SIGHUP');
  });
});

test.skipIf(process.platform === 'win32')('the command needs no shell', async () => {
  const dir = await mkdtemp(join(tmpdir(), 'norikv-path-'));
  try {
    await symlink(process.execPath, join(dir, 'node'));
    expect((await run(ENTRY, ['--version'], { env: { PATH: dir } })).stdout).toMatch(/^\d+\.\d+\.\d+\n$/);
  } finally {
    await rm(dir, { recursive: true });
  }
});

test('the default data directory is ./data if only that holds a node, else ./norikv-data', async () => {
  await withDirectory(async (dir) => {
    const dataDir = async (): Promise<string> => {
      const { stdout } = await run(ENTRY, ['config', 'print', '-o', 'json'], { cwd: dir });
      return JSON.stringify(JSON.parse(stdout)).match(/"(\.\/(?:norikv-)?data)"/)![1]!;
    };
    expect(await dataDir()).toBe('./norikv-data');
    for (const [made, expected] of [
      ['data', './data'],
      ['norikv-data', './norikv-data'],
    ]) {
      const node = await NodeProcess.start(join(dir, made!));
      await node.stop();
      expect(await dataDir()).toBe(expected);
    }
  });
});
