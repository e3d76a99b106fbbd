// A program with nori-lsm or `openStore` runs as one file, without node_modules and without configuring its bundler.
import { execFile } from 'node:child_process';
import {
  appendFileSync,
  cpSync,
  mkdirSync,
  mkdtempSync,
  readdirSync,
  readFileSync,
  rmSync,
  symlinkSync,
  writeFileSync,
} from 'node:fs';
import { createRequire } from 'node:module';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { promisify } from 'node:util';
import { build } from 'esbuild';
import { expect, onTestFinished, test } from 'vitest';
import { lacking, runs } from '../support/prerequisites.js';
import { readText, root } from '../support/workspace.js';

const run = promisify(execFile);
const PROGRAM = `import { Lsm } from 'nori-lsm';
  const [dir, step, executor] = process.argv.slice(2);
  Lsm.open({ dir, compression: ['lz4', 'deflate'], executor }).then(async (db) => {
    const before = await db.get('key');
    await db.put('key', 'v'.repeat(5_000_000));
    if (step === 'compact') await db.compact();
    await db.close();
    console.log(before?.length + ' ' + (db.stats().savedBytes > 0));
  });`;

const STORE_PROGRAM = `import { NoriClient } from 'norikv';
  import { openStore, StartupError } from 'norikv/embedded';
  openStore('data').then(async (db) => {
    const count = await db.increment('count');
    await db.close();
    const refusal = await openStore('.').catch((error) => error);
    console.log(count + ' ' + (db instanceof NoriClient) + ' ' + (refusal instanceof StartupError));
  });`;

const esbuild = async (app, format, outfile) => {
  await build({ entryPoints: [join(app, 'main.mjs')], outfile, format, bundle: true, platform: 'node', minify: true });
  return [process.execPath, outfile];
};

const FUSE = 'NODE_SEA_FUSE_fce680ab2cc467b6e072b8b5df1996b2';

/**
 * Copies Node.js to `out`/bin. `--build-sea` flips a flag in the executable, but conda-forge's build has that flag in a
 * shared library. So this flips it in a copy of the library, and gives the executable a dummy.
 */
const withFuse = (out) => {
  const executable = join(out, 'bin/node');
  cpSync(process.execPath, executable, { dereference: true });
  if (readFileSync(executable).includes(FUSE)) return executable;
  appendFileSync(executable, `${FUSE}:0`);
  mkdirSync(join(out, 'lib'));
  for (const name of readdirSync(join(process.execPath, '../../lib'))) {
    const [from, to] = [join(process.execPath, '../../lib', name), join(out, 'lib', name)];
    if (name.startsWith('libnode.so.')) {
      const library = readFileSync(from);
      library.write(`${FUSE}:1`, library.indexOf(`${FUSE}:0`));
      writeFileSync(to, library);
    } else symlinkSync(from, to);
  }
  return executable;
};

/** Each builds the program in `app` into `out`, and returns its command. */
const BUNDLERS = {
  'esbuild as an ES module': (app, out) => esbuild(app, 'esm', join(out, 'main.mjs')),
  'esbuild as CommonJS': (app, out) => esbuild(app, 'cjs', join(out, 'main.cjs')),
  async Vite(app, outDir) {
    const vite = await import(
      createRequire(createRequire(import.meta.url).resolve('vitest/package.json')).resolve('vite')
    );
    await vite.build({ root: app, logLevel: 'error', ssr: { noExternal: true }, build: { ssr: 'main.mjs', outDir } });
    return [process.execPath, join(outDir, 'main.mjs')];
  },
  async Bun(app, out) {
    await run('bun', ['build', '--compile', 'main.mjs', '--outfile', join(out, 'main')], { cwd: app });
    return [join(out, 'main')];
  },
  async "Node's single executable"(app, out) {
    const [, main] = await esbuild(app, 'cjs', join(app, 'main.cjs'));
    const output = join(out, 'bin/main');
    const executable = withFuse(out);
    writeFileSync(
      join(app, 'sea.json'),
      JSON.stringify({ main, output, executable, disableExperimentalSEAWarning: true }),
    );
    await run(process.execPath, ['--build-sea', 'sea.json'], { cwd: app });
    return [output];
  },
};
const LACKING = {
  Bun: lacking(runs('bun', '--version'), 'install Bun 1.5 or later'),
};

/** Bundles a program with the packages in these folders, and removes them. Returns the command and its folder. */
const bundled = async (bundle, program, folders) => {
  const scratch = mkdtempSync(join(tmpdir(), 'nori-single-file-'));
  onTestFinished(() => rmSync(scratch, { recursive: true, force: true }));
  const [app, out] = [join(scratch, 'app'), join(scratch, 'out')];
  for (const folder of folders) {
    const installed = join(app, 'node_modules', JSON.parse(readText(`${folder}/package.json`)).name);
    for (const part of ['dist', 'package.json'])
      cpSync(join(root, folder, part), join(installed, part), { recursive: true });
  }
  mkdirSync(out);
  writeFileSync(join(app, 'package.json'), '{}');
  writeFileSync(join(app, 'main.mjs'), program);
  const [command, ...args] = await bundle(app, out);
  rmSync(app, { recursive: true });
  return { command, args, out };
};

for (const [name, bundle] of Object.entries(BUNDLERS)) {
  test.skipIf(LACKING[name])(`${name}: openStore keeps its data, and prints nothing`, async () => {
    const { command, args, out } = await bundled(bundle, STORE_PROGRAM, ['.']);
    for (const count of [1, 2]) {
      expect(await run(command, args, { cwd: out })).toEqual({ stdout: `${count} true true\n`, stderr: '' });
    }
  });

  test.skipIf(LACKING[name])(`${name}: compresses, and warns once if it needs a thread`, async () => {
    const folders = ['lsm', 'io', 'observe', 'sstable', 'wal'].map((each) => `packages/nori-${each}`);
    const { command, args, out } = await bundled(bundle, PROGRAM, folders);
    const tool = (...steps) => run(command, [...args, 'data/db', ...steps], { cwd: out });

    expect(await tool('put')).toEqual({ stdout: 'undefined true\n', stderr: '' });
    const { stdout, stderr } = await tool('compact');
    expect(stdout).toBe('5000000 true\n');
    expect(stderr.match(/compacts on the main thread/g)).toHaveLength(1);
    expect(await tool('compact', 'inline')).toEqual({ stdout, stderr: '' });
  });
}
