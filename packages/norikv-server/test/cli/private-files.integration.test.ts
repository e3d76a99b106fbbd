// What other local users can read of the files that the command creates in existing directories.
import { chmodSync, lstatSync, mkdirSync, readdirSync, readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { nodeFileSystem } from 'nori-io';
import { afterAll, beforeAll, describe, expect, test } from 'vitest';
import { openDataDir } from '../../src/adapters/storage/data-dir.js';
import { restrictDataDir } from '../../src/adapters/storage/private-data.js';
import { openCursorFile } from '../../src/cli/cursor-file.js';
import { NodeProcess } from '../node-process.js';
import { norikv, withDirectory } from './norikv.js';

const shared = (dir: string): string[] =>
  readdirSync(dir, { recursive: true }).filter((name) => {
    const stats = lstatSync(join(dir, name), { throwIfNoEntry: false });
    return stats !== undefined && !stats.isSocket() && (stats.mode & 0o077) !== 0;
  });

describe.skipIf(process.platform === 'win32')('in directories that everyone can read', () => {
  let umask: number;
  beforeAll(() => void (umask = process.umask(0o022)));
  afterAll(() => void process.umask(umask));

  test(
    'a node, its keys, a backup, a restore and a debug bundle are private',
    () =>
      withDirectory(async (cwd) => {
        const folders = ['data', 'keys', 'backups', 'restored', 'bundles'];
        for (const name of folders) mkdirSync(join(cwd, name));
        const node = await NodeProcess.start(join(cwd, 'data'));
        for (const command of [
          'key new keys/data.key',
          'put card secret',
          'backup init backups',
          'backup backups',
          'restore backups --copy --data-dir restored',
          'debug bundle bundles/debug.tar.gz',
        ]) {
          const { code, stderr } = await norikv(command.split(' '), { cwd, env: { NORIKV_ENDPOINTS: node.rpc } });
          expect(code, stderr).toBe(0);
        }
        for (const name of folders) {
          expect(readdirSync(join(cwd, name))).not.toEqual([]);
          expect(shared(join(cwd, name)), name).toEqual([]);
        }
        expect(readFileSync(join(cwd, 'data/LOCK'), 'utf8')).not.toContain('--data-dir');
        const redirected = await norikv(['export', '--endpoints', node.rpc], {
          smallFile: join(cwd, 'bundles/export'),
        });
        await (await openCursorFile(join(cwd, 'bundles/cursor'))).save('cursor');
        expect([redirected.code, shared(join(cwd, 'bundles'))], redirected.stderr).toEqual([0, []]);
        await node.stop();

        for (const name of readdirSync(join(cwd, 'data'), { recursive: true }))
          chmodSync(join(cwd, 'data', name), 0o775);
        const again = await NodeProcess.start(join(cwd, 'data'));
        await again.stop();
        expect(shared(join(cwd, 'data'))).toEqual([]);
      }),
    60_000,
  );

  test("an embedded node's store is private, whatever the umask", () =>
    withDirectory(async (dir) => {
      const opened = await openDataDir({ fs: nodeFileSystem, dir, nodeId: 'n1', nowMs: 0 });
      await opened.saveIdentity({ clusterId: 'ab'.repeat(16), phase: 'formed' });
      writeFileSync(`${(await opened.store()).raft}/log`, '');
      await opened.lock.release();
      expect(shared(dir).filter((name) => !name.startsWith('store-0/'))).toEqual([]);
    }));

  test("a worker's store is restricted in a directory that cannot be, and other programs' files are left", () =>
    withDirectory(async (dir) => {
      for (const name of ['worker-1/store-0/raft', 'lost+found']) mkdirSync(join(dir, name), { recursive: true });
      chmodSync(dir, 0o1777);
      expect(await restrictDataDir(dir)).toEqual([]);
      expect([shared(dir), lstatSync(dir).mode & 0o7777]).toEqual([['lost+found'], 0o1777]);
    }));

  test('a store that stays open is reported', () =>
    withDirectory(async (dir) => {
      mkdirSync(join(dir, 'store-0'));
      for (const path of [dir, join(dir, 'store-0')]) chmodSync(path, 0o1777);
      expect(await restrictDataDir(dir)).toEqual([join(dir, 'store-0')]);
    }));
});
