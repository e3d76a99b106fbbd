// Runs the README's test example as a reader would: in its own file, with plain node.
import { execFile } from 'node:child_process';
import { mkdir, mkdtemp, readdir, readFile, rm, symlink, writeFile } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { promisify } from 'node:util';
import { expect, test } from 'vitest';

const folder = fileURLToPath(new URL('..', import.meta.url));

test('the test example passes, exits and leaves no files behind', async () => {
  const readme = await readFile(join(folder, 'README.md'), 'utf8');
  const example = /```js\n(.*?)```/s.exec(readme)![1]!;
  const scratch = await mkdtemp(join(tmpdir(), 'norikv-readme-'));
  try {
    const temporary = join(scratch, 'tmp');
    await mkdir(temporary);
    await mkdir(join(scratch, 'node_modules'));
    await symlink(folder, join(scratch, 'node_modules/norikv-server'));
    await writeFile(join(scratch, 'example.mjs'), example);
    const env = { ...process.env, TMPDIR: temporary, NODE_TEST_CONTEXT: undefined };
    const { stdout } = await promisify(execFile)(process.execPath, ['example.mjs'], { cwd: scratch, env });
    expect(stdout).toContain('pass 2');
    expect(await readdir(temporary)).toEqual([]);
  } finally {
    await rm(scratch, { recursive: true, force: true });
  }
});
