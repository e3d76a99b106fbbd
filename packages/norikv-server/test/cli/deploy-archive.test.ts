import { execFileSync } from 'node:child_process';
import { mkdirSync, readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, test } from 'vitest';
import { readArchive } from '../../src/cli/deploy/archive.js';
import { withDirectory } from './norikv.js';

test('reads the version of an archive of norikv, and refuses other files', () =>
  withDirectory(async (dir) => {
    const path = join(dir, 'norikv.tgz');
    mkdirSync(join(dir, 'package/inner'), { recursive: true });
    writeFileSync(join(dir, 'package/inner/package.json'), '{"name":"norikv","version":"0.0.0"}');
    const pack = (name: string) => {
      writeFileSync(join(dir, 'package/package.json'), JSON.stringify({ name, version: '1.2.3' }));
      execFileSync('tar', ['-czf', path, '-C', dir, 'package/inner', 'package/package.json']);
    };
    pack('nori-lsm');
    await expect(readArchive(path)).rejects.toThrow('it is not the package norikv');
    pack('norikv');
    expect(await readArchive(path)).toMatchObject({ version: '1.2.3' });
    writeFileSync(path, readFileSync(path).subarray(0, -20));
    await expect(readArchive(path)).rejects.toThrow('cannot be used');
  }));
