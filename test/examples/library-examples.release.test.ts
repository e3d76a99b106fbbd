// Installs the examples of nori-swim, nori-wal and nori-sstable from archives, and kills and restarts them.
import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { existsSync, mkdtempSync, readdirSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { freePorts, until } from 'nori-testkit';
import { afterAll, beforeAll, expect, onTestFinished, test } from 'vitest';
import * as examples from '../../scripts/examples.mjs';

const WAIT = { timeoutMs: 60_000 };
const scratch = mkdtempSync(join(tmpdir(), 'nori-library-examples-'));
afterAll(() => rmSync(scratch, { recursive: true, force: true }));
beforeAll(async () => {
  const archives = await examples.packAll(join(scratch, 'packed'), 'nori-swim', 'nori-wal', 'nori-sstable');
  for (const name of ['gossip-discovery', 'outbox', 'lookup-file'])
    await examples.install(name, join(scratch, name), archives);
}, 120_000);

const run = (name, ...args) => examples.run(process.execPath, args, { cwd: join(scratch, name) });

/** Resolves when `isReady` accepts the output. The result stops the program, and resolves to its exit code and output. */
async function start(name, args, isReady) {
  const child = spawn(process.execPath, args, { cwd: join(scratch, name) });
  const closed = once(child, 'close');
  let output = '';
  for (const stream of [child.stdout, child.stderr]) stream.on('data', (chunk) => (output += chunk));
  const stop = async (signal) => {
    child.kill(signal);
    return { code: (await closed)[0], output };
  };
  onTestFinished(() => stop('SIGKILL'));
  await until(() => child.exitCode !== null || isReady(output), WAIT);
  expect(child.exitCode, output).toBe(null);
  return stop;
}

test('gossip-discovery: the only seed starts last, leaves and crashes, and is found each time', async () => {
  const ports = await freePorts(6);
  const url = (n) => `http://127.0.0.1:${ports[3 + n]}`;
  const member = (n) => {
    const args = ['discovery.js', `n${n}`, 'api', ports[n], ports[3 + n], `127.0.0.1:${ports[0]}`];
    return start('gossip-discovery', args, (output) => output.includes('listens on'));
  };
  const expectMembers = async (...live) => {
    for (const n of live) {
      await expect
        .poll(async () => (await fetch(`${url(n)}/api`)).json(), { timeout: WAIT.timeoutMs })
        .toEqual(live.map(url).sort());
    }
  };
  await member(2);
  await member(1);
  for (const signal of ['SIGINT', 'SIGKILL', 'SIGTERM']) {
    const stop = await member(0);
    await expectMembers(0, 1, 2);
    expect((await stop(signal)).code).toBe(signal === 'SIGKILL' ? null : 0);
    await expectMembers(1, 2);
  }
}, 180_000);

test('outbox: kills lose no message and repeat at most one each, and the log shrinks', async () => {
  const KILLS = 6;
  const positions = (text, verb) =>
    Array.from(text.matchAll(new RegExp(`${verb} (\\d+)`, 'g')), ([, at]) => Number(at));
  let all = '';
  for (let kill = 0; kill < KILLS; kill++) {
    const stop = await start('outbox', ['demo.js', '1000000'], (output) => positions(output, 'sent').length > 5 * kill);
    all += (await stop('SIGKILL')).output;
  }
  all += await run('outbox', 'demo.js');
  const sent = positions(all, 'sent');
  expect(sent).toEqual(sent.toSorted((a, b) => a - b));
  expect(sent).toEqual(expect.arrayContaining(positions(all, 'added')));
  expect(sent.length - new Set(sent).size).toBeLessThanOrEqual(KILLS);
  expect(readdirSync(join(scratch, 'outbox/data/log')).length).toBeLessThanOrEqual(2);
}, 180_000);

test('lookup-file: a killed build keeps the old table, and the next one cleans up', async () => {
  const dir = join(scratch, 'lookup-file');
  const lookup = (command, argument) => run('lookup-file', 'lookup.js', command, 't.sst', argument);
  expect(await lookup('build', 'countries.tsv')).toBe('4 keys\n');
  // This build waits for input that never comes.
  await examples.run('mkfifo', [join(dir, 'pipe')]);
  const stop = await start('lookup-file', ['lookup.js', 'build', 't.sst', 'pipe'], () =>
    existsSync(join(dir, 't.sst.partial')),
  );
  await stop('SIGKILL');
  expect(await lookup('list', 'S')).toBe('SE Sweden\nSG Singapore\n');
  writeFileSync(join(dir, 'many.tsv'), Array.from({ length: 50_000 }, (_, n) => `${n}\t${n * n}\r\n`).join(''));
  expect(await lookup('build', 'many.tsv')).toBe('50000 keys\n');
  expect([await lookup('get', '12'), await lookup('get', 'SE')]).toEqual(['144\n', 'not found\n']);
  expect(readdirSync(dir).filter((name) => name.startsWith('t.sst'))).toEqual(['t.sst']);
}, 180_000);
