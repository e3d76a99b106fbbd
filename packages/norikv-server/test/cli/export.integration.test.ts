// A part of an export must not import like the whole.
import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { open } from 'node:fs/promises';
import { join } from 'node:path';
import { buffer } from 'node:stream/consumers';
import { afterEach, beforeEach, expect, onTestFinished, test } from 'vitest';
import { startTestCluster, type TestCluster } from '../../src/testing.js';
import { ENTRY } from '../node-process.js';
import { launch, norikv, withDirectory } from './norikv.js';

/** Kills the command at its second write to the file of its stdout. */
const KILL = `import fs from 'node:fs';
  import { syncBuiltinESMExports } from 'node:module';
  const { writeSync } = fs;
  fs.writeSync = (fd, ...rest) =>
    fd === 1 && fs.fstatSync(1).size > 0 ? process.kill(process.pid, 'SIGKILL') : writeSync(fd, ...rest);
  syncBuiltinESMExports();`;

let cluster: TestCluster;
let exporting: string[];

beforeEach(async () => {
  cluster = await startTestCluster({ nodes: 1 });
  exporting = ['export', '--endpoints', cluster.endpoints.join()];
}, 30_000);
afterEach(() => cluster?.close());

/** One transaction gives all keys the same version, and so their rows the same length. */
const putAll = (count, valueBytes) =>
  cluster.client.batch(
    Array.from({ length: count }, (_, at) => ({ type: 'put', key: `k${1000 + at}`, value: 'v'.repeat(valueBytes) })),
  );

const expectRefused = async (path) => expect((await norikv(['import', path, '--dry-run'])).code).not.toBe(0);

test('import refuses the file of an export that was killed', () =>
  withDirectory(async (dir) => {
    await putAll(200, 1000);
    await using file = await open(join(dir, 'part'), 'w');
    const args = ['--import', `data:text/javascript,${encodeURIComponent(KILL)}`, ENTRY, ...exporting];
    const [code] = await once(spawn(process.execPath, args, { stdio: ['ignore', file.fd, 'ignore'] }), 'exit');
    expect([code === 0, (await file.stat()).size > 0]).toEqual([false, true]);
    await expectRefused(join(dir, 'part'));
  }));

test('import refuses the file of an export that ran out of space at the end of a row', () =>
  withDirectory(async (dir) => {
    await putAll(200, 0);
    await putAll(200, 512 - ((await norikv(exporting)).text.indexOf('\n') + 1));
    expect((await norikv(exporting)).text.indexOf('\n')).toBe(511);
    expect((await norikv(exporting, { smallFile: join(dir, 'part') })).stderr).toContain('OUTPUT_FAILED');
    await expectRefused(join(dir, 'part'));
  }));

test('import refuses an export without a snapshot that has lost its node', { timeout: 60_000 }, async () => {
  for (let at = 0; at < 40; at++) await cluster.client.put(`big:${at}`, 'v'.repeat(1_000_000));
  const child = launch([...exporting, '--no-snapshot', '--timeout-ms', '3000']);
  onTestFinished(() => void child.kill('SIGKILL'));
  await once(child.stdout, 'readable');
  await cluster.close();
  const { stderr } = await norikv(['import', '-', '--dry-run'], { input: await buffer(child.stdout) });
  expect(stderr).toContain('only a part of an export');
});

test('export takes the bounds of scan, and an empty range survives export and import', async () => {
  await putAll(5, 0);
  const keysOf = async (...flags) => (await norikv([...exporting, ...flags])).text.match(/k\d+/g);
  expect(await keysOf('--start', 'k1001', '--end', 'k1003')).toEqual(['k1001', 'k1002']);
  expect(await keysOf('--prefix', 'k', '--after', 'k1003')).toEqual(['k1004']);
  const { stdout: input } = await norikv([...exporting, '--prefix', 'none']);
  expect(await norikv(['import', '-', ...exporting.slice(1)], { input })).toMatchObject({ code: 0 });
});
