// Next.js (`output: 'standalone'`), Vercel, Nuxt and others ship only the files of node_modules that @vercel/nft
// traces.
import { execFile } from 'node:child_process';
import { cpSync, mkdtempSync, realpathSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { promisify } from 'node:util';
import { nodeFileTrace } from '@vercel/nft';
import { afterAll, expect, test } from 'vitest';
import { root } from '../support/workspace.js';

const run = promisify(execFile);
const scratch = realpathSync(mkdtempSync(join(tmpdir(), 'nori-traced-')));
afterAll(() => rmSync(scratch, { recursive: true, force: true }));

const PROGRAM = `(async () => {
  const db = await Lsm.open({ dir: process.argv[2], compression: 'lz4' });
  await db.put('a', 'b'.repeat(10_000));
  await db.flush();
  console.log(db.getSync('a').length, db.stats().flushes);
  await db.close();
})();`;

test.each([
  ['main.mjs', "import { Lsm } from 'nori-lsm';"],
  ['main.cjs', "const { Lsm } = require('nori-lsm');"],
])('what is traced of nori-lsm from %s is enough to flush in a thread, and to compress', async (name, load) => {
  const [app, shipped] = [join(scratch, name, 'app'), join(scratch, name, 'shipped')];
  for (const each of ['nori-lsm', 'nori-io', 'nori-observe', 'nori-sstable', 'nori-wal']) {
    for (const part of ['package.json', 'dist']) {
      cpSync(join(root, 'packages', each, part), join(app, 'node_modules', each, part), { recursive: true });
    }
  }
  writeFileSync(join(app, name), `${load}\n${PROGRAM}`);
  const { fileList } = await nodeFileTrace([join(app, name)], { base: app, processCwd: app });
  for (const file of fileList) cpSync(join(app, file), join(shipped, file));
  const { stdout, stderr } = await run(process.execPath, [name, join(scratch, name, 'data')], { cwd: shipped });
  expect(stdout).toBe('10000 1\n');
  expect(stderr).not.toContain('LSM_NO_WORKER');
});
