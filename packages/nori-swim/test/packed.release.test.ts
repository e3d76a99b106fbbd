// Installs the packed package and runs the README example on three processes, without using the registry.
import { type ChildProcess, execFile, spawn } from 'node:child_process';
import { mkdtemp, readdir, readFile, rm, writeFile } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { promisify } from 'node:util';
import { transform } from 'esbuild';
import { freePort, until } from 'nori-testkit';
import { afterAll, beforeAll, expect, test } from 'vitest';
import { npmInstall, packAll } from '../../../scripts/examples.mjs';
import { WAIT } from './helpers/processes.js';

const run = promisify(execFile);
const processes: ChildProcess[] = [];
let dir: string;

beforeAll(async () => {
  dir = await mkdtemp(join(tmpdir(), 'nori-swim-packed-'));
  const archives = await packAll(join(dir, 'archives'), 'nori-swim');
  await writeFile(join(dir, 'package.json'), JSON.stringify({ name: 'example', private: true, type: 'module' }));
  await npmInstall(dir, [...archives.values()]);
  const source = await readFile(new URL('./readme-example.ts', import.meta.url), 'utf8');
  const { code } = await transform(source, { loader: 'ts', format: 'esm', target: 'node26' });
  await writeFile(join(dir, 'example.mjs'), code);
}, 120_000);

afterAll(async () => {
  await Promise.all(processes.map(end));
  await rm(dir, { recursive: true, force: true });
});

async function end(child: ChildProcess): Promise<void> {
  if (child.exitCode !== null || child.signalCode !== null) return;
  const exited = new Promise((resolve) => child.once('exit', resolve));
  child.kill('SIGKILL');
  await exited;
}

/** Starts the example; resolves once it listens. Its output grows. */
async function start(...args: readonly string[]) {
  const child = spawn(process.execPath, ['example.mjs', ...args], { cwd: dir, stdio: ['ignore', 'pipe', 'pipe'] });
  processes.push(child);
  const node = { child, output: '' };
  const take = (chunk: unknown) => {
    node.output += String(chunk);
  };
  child.stdout.on('data', take);
  child.stderr.on('data', take);
  await until(() => node.output.includes(' listens on ') || child.exitCode !== null, WAIT);
  return node;
}

test('three processes form a cluster, and the last one reports a crash and a departure', {
  timeout: 60_000,
}, async () => {
  const ports = [await freePort(), await freePort(), await freePort()];
  const seed = `127.0.0.1:${ports[0]}`;
  const n1 = await start('n1', `${ports[0]}`);
  const n2 = await start('n2', `${ports[1]}`, seed);
  const n3 = await start('n3', `${ports[2]}`, seed);
  expect(n3.output).toContain(`n3 listens on 127.0.0.1:${ports[2]}`);
  await until(
    () =>
      [n2, n3].every(({ output }) => output.includes('n1 is alive (joined)')) &&
      n2.output.includes('n3 is alive (joined)'),
    WAIT,
  );
  await end(n3.child);
  await until(
    () => /n3 is suspected by n[12]/.test(n1.output) && /n3 is dead, suspected by n[12]/.test(n1.output),
    WAIT,
  );
  n2.child.kill('SIGINT');
  await until(() => n1.output.includes('n2 has left'), WAIT);
  await until(() => n2.child.exitCode !== null, WAIT);
  expect(n2.child.exitCode).toBe(0);
});

test('the package can be loaded with require and has types', async () => {
  const { stdout } = await run(
    process.execPath,
    ['-e', "console.log(typeof require('nori-swim').Swim.start, typeof require('nori-swim/sim').Simulation)"],
    { cwd: dir },
  );
  expect(stdout.trim()).toBe('function function');
  const files = await readdir(join(dir, 'node_modules/nori-swim/dist'));
  expect(files).toEqual(expect.arrayContaining(['index.js', 'index.d.ts', 'sim.js', 'sim.d.ts']));
});
