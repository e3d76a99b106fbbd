// Destinations that `norikv backup` and `norikv recover` refuse to write to.
import { mkdir, symlink, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { expect, test } from 'vitest';
import { openDestinationToWrite } from '../../src/cli/backup/destination.js';
import { withDirectory } from './norikv.js';

test.each(['data', 'data/backups', 'data/store-0/a/b', 'link/backups'])('%s is inside a data directory', (path) =>
  withDirectory(async (dir) => {
    await mkdir(join(dir, 'data/store-0'), { recursive: true });
    await writeFile(join(dir, 'data/NORIKV'), '');
    await symlink(join(dir, 'data/store-0'), join(dir, 'link'));
    await expect(openDestinationToWrite(join(dir, path))).rejects.toThrow(/inside the data directory .*\/data,/);
  }),
);

test('a directory beside a data directory, or beside a file named NORIKV, is allowed', () =>
  withDirectory(async (dir) => {
    await mkdir(join(dir, 'data/store-0'), { recursive: true });
    await writeFile(join(dir, 'data/NORIKV'), '');
    await writeFile(join(dir, 'NORIKV'), '');
    const dest = join(dir, 'data-backups');
    expect((await openDestinationToWrite(dest)).location).toBe(dest);
  }));
