// Runs the programs of docs/frameworks.md that need no framework. The release test has the others.
import { execFile, spawn } from 'node:child_process';
import { once } from 'node:events';
import { existsSync, mkdirSync, mkdtempSync, rmSync, symlinkSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { createInterface } from 'node:readline';
import { promisify } from 'node:util';
import { build } from 'esbuild';
import { freePort } from 'nori-testkit';
import { afterAll, beforeAll, expect, onTestFinished, test } from 'vitest';
import { launchNode } from '../../packages/norikv-server/test/cluster/launch.js';
import { namedPrograms, shellBlocks } from '../support/manual-shell.js';
import { root } from '../support/workspace.js';

const PAGE = 'docs/frameworks.md';
const run = promisify(execFile);
let scratch: string;
let project: string;

beforeAll(() => {
  scratch = mkdtempSync(join(tmpdir(), 'norikv-frameworks-'));
  project = join(scratch, 'project');
  mkdirSync(join(project, 'node_modules'), { recursive: true });
  symlinkSync(root, join(project, 'node_modules/norikv'));
  const programs = new Map(namedPrograms(PAGE));
  for (const name of ['db.mjs', 'handler.mjs']) writeFileSync(join(project, name), programs.get(name));
});
afterAll(() => rmSync(scratch, { recursive: true, force: true }));

test('the bundled handler loads without a node, fails while there is none, and then works', async () => {
  const [command] = shellBlocks(PAGE);
  const args = command.trim().replace('npx esbuild ', '').replace('=dist/', '=../dist/').split(' ');
  await run(join(root, 'node_modules/.bin/esbuild'), args, { cwd: project });
  const platform = `
    import { createInterface } from 'node:readline';
    import { handler } from './dist/handler.mjs';
    const invoke = () => handler().then(({ body }) => body, ({ code }) => code);
    for await (const _ of createInterface(process.stdin)) console.log(await invoke());`;
  const rpc = `127.0.0.1:${await freePort()}`;
  const env = { ...process.env, NORIKV_ENDPOINTS: rpc };
  const child = spawn(process.execPath, ['--input-type=module', '-e', platform], { cwd: scratch, env });
  onTestFinished(() => void child.kill('SIGKILL'));
  const lines = createInterface(child.stdout);
  const invoke = async () => {
    child.stdin.write('\n');
    return (await Promise.race([once(lines, 'line'), once(child, 'close')]))[0];
  };
  expect(await invoke()).toBe('UNAVAILABLE');
  const node = await launchNode(join(scratch, 'data'), ['--rpc-addr', rpc]);
  onTestFinished(() => node.kill());
  await expect.poll(invoke, { timeout: 30_000 }).toMatch(/^\{"visits":\d+\}$/);
}, 60_000);

test.each(['esm', 'cjs'] as const)(
  'a test cluster in an %s bundle names the remedy, and creates nothing',
  async (format) => {
    const contents = `
    import { startTestCluster } from 'norikv/testing';
    startTestCluster({ dataDir: 'embedded', nodes: 1 }).catch(({ code, message }) => console.log(code, message));`;
    const outfile = join(scratch, format === 'esm' ? 'embedded.mjs' : 'embedded.cjs');
    const options = { bundle: true, platform: 'node', logLevel: 'error' } as const;
    await build({ stdin: { contents, resolveDir: project }, outfile, format, ...options });
    const { stdout } = await run(process.execPath, [outfile], { cwd: scratch });
    expect(stdout).toMatch(/^NODE_FAILED Cannot find the thread script .*serverExternalPackages.*--external:norikv/);
    expect(existsSync(join(scratch, 'embedded'))).toBe(false);
  },
);

test.each(['esm', 'cjs'] as const)('an embedded store in an %s bundle needs no setting', async (format) => {
  // It writes more than a memtable, which would otherwise be flushed in a thread.
  const contents = `
    import { openStore } from 'norikv/embedded';
    openStore('store-${format}').then(async (db) => {
      for (let key = 0; key < 20; key++) await db.put(String(key), new Uint8Array(1_000_000));
      console.log((await db.get('0')).value.length);
      await db.close();
    });`;
  const outfile = join(scratch, format === 'esm' ? 'store.mjs' : 'store.cjs');
  const options = { bundle: true, platform: 'node', logLevel: 'error' } as const;
  await build({ stdin: { contents, resolveDir: project }, outfile, format, ...options });
  expect(await run(process.execPath, [outfile], { cwd: scratch })).toEqual({ stdout: '1000000\n', stderr: '' });
});
