// Installs NoriKV from its git URL and from its archive into empty folders. Needs the npm registry.
import { execFileSync } from 'node:child_process';
import { mkdirSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { pathToFileURL } from 'node:url';
import { build } from 'esbuild';
import { afterAll, beforeAll, describe, expect, test } from 'vitest';
import { NodeProcess } from '../../packages/norikv-server/test/node-process.js';
import { commandRunner } from '../support/command-runner.js';
import { IS_CI, skipping } from '../support/prerequisites.js';
import { copyWorkingTree } from '../support/working-tree.js';
import { root } from '../support/workspace.js';

const run = commandRunner();
const TIMEOUT_MS = 600_000;
const isSkipped = skipping(!IS_CI, 'set CI=true (needs the npm registry, and takes minutes)');

const PROGRAM = `
import { once } from 'node:events';
import { NoriClient } from 'norikv';
import { Lsm } from 'norikv/lsm';
import { NoriLevel } from 'norikv/lsm/abstract-level';
import { Wal } from 'norikv/wal';

const client = await NoriClient.connect({ endpoints: [process.argv[2]] });
await client.put('from', 'the client');
console.log(new TextDecoder().decode((await client.get('from')).value));
await client.close();

const db = await Lsm.open({ dir: 'lsm', compression: 'lz4' });
await db.put('from', 'the engine');
await db.flush(); // by a worker thread
console.log(new TextDecoder().decode(db.getSync('from')), db.stats().flushes);
await db.close();

const level = new NoriLevel('level', { valueEncoding: 'json' });
await level.put('from', { level: true });
console.log(await level.get('from'));
await level.close();

const wal = await Wal.open({ dir: 'wal' });
await wal.append(new TextEncoder().encode('record'));
await wal.close();
`;

let scratch: string;
beforeAll(() => {
  scratch = mkdtempSync(join(tmpdir(), 'norikv-install-'));
});
afterAll(() => rmSync(scratch, { recursive: true, force: true }));

/** Creates a git repository from this working tree, uncommitted changes included. */
const makeRepository = (): string => {
  const dir = join(scratch, 'repository');
  copyWorkingTree(dir);
  const git = (...args: string[]) => execFileSync('git', args, { cwd: dir });
  git('init', '--quiet');
  git('add', '--all');
  git('-c', 'user.name=test', '-c', 'user.email=test@localhost', 'commit', '--quiet', '--message', 'all');
  return dir;
};

const project = (name: string): string => {
  const dir = join(scratch, name);
  mkdirSync(dir);
  writeFileSync(join(dir, 'package.json'), '{ "type": "module" }\n');
  return dir;
};

/** Exercises the client, the server and each library installed in a folder. */
const tryOut = async (dir: string): Promise<void> => {
  writeFileSync(join(dir, 'main.js'), PROGRAM);
  const node = await NodeProcess.start(join(dir, 'data'), [], {
    binary: join(dir, 'node_modules/norikv/bin/norikv.js'),
  });
  try {
    const { stdout } = await run(process.execPath, ['main.js', node.rpc], { cwd: dir });
    expect(stdout).toBe('the client\nthe engine 1\n{ level: true }\n');
    const get = ['norikv', 'get', 'from', '--endpoints', node.rpc];
    expect((await run('npx', get, { cwd: dir })).stdout).toBe('the client\n');
  } finally {
    await node.stop();
  }
};

/** The recipe of nori-lsm's README, with the name that it gives for this package. */
const tryBundled = async (dir: string): Promise<void> => {
  const program = `import { Lsm } from 'norikv/lsm';
const db = await Lsm.open({ dir: 'bundled' });
await db.put('from', 'a bundle');
await db.flush();
console.log(new TextDecoder().decode(await db.get('from')));
await db.close();`;
  writeFileSync(join(dir, 'embedded.js'), program);
  const entryPoints = { main: 'embedded.js', 'lsm-worker': 'norikv/lsm/lsm-worker' };
  const outdir = project('bundle');
  await build({ absWorkingDir: dir, entryPoints, outdir, bundle: true, platform: 'node', format: 'esm' });
  expect((await run(process.execPath, ['main.js'], { cwd: outdir })).stdout).toBe('a bundle\n');
};

describe.skipIf(isSkipped)('norikv', () => {
  test(
    'installs from the URL of its repository',
    async () => {
      const dir = project('from-git');
      await run('npm', ['install', '--allow-git=root', `git+${pathToFileURL(makeRepository())}`], {
        cwd: dir,
        maxBuffer: 1 << 26,
      });
      await tryOut(dir);
    },
    TIMEOUT_MS,
  );

  test(
    'installs from the archive that `npm run pack` makes, and runs from it with npx',
    async () => {
      const dir = project('from-archive');
      const { stdout } = await run('npm', ['run', '--silent', 'pack', '--', '--pack-destination', dir], { cwd: root });
      const archive = join(dir, stdout.trim().split('\n').at(-1)!);
      await run('npm', ['install', archive], { cwd: dir });
      await tryOut(dir);
      await tryBundled(dir);
      const version = ['--yes', `--package=${archive}`, 'norikv', '--version'];
      expect((await run('npx', version, { cwd: scratch })).stdout).toMatch(/^\d+\.\d+\.\d+\n$/);
    },
    TIMEOUT_MS,
  );
});
