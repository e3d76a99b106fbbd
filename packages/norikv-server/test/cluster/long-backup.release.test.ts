// The log of a node with two workers outgrows its limit three times during a full backup.
import { randomBytes } from 'node:crypto';
import { join } from 'node:path';
import { freePorts } from 'nori-testkit';
import { NoriClient } from 'norikv-client';
import { expect, onTestFinished, test } from 'vitest';
import { launch, newDestination, norikv } from '../cli/norikv.js';
import { NodeProcess } from '../node-process.js';
import { temporaryDir } from './launch.js';

const WAIT = { timeout: 120_000, interval: 100 };
/** Sets the limit of each worker's log to 2 MiB. */
const env = { NODE_OPTIONS: `--import ${new URL('./child/small-log.mjs', import.meta.url)}` };
const VALUE_BYTES = 64 * 1024;
/** 8 MiB for each worker. */
const KEYS = 256;

test.each([
  ['the next command', []],
  ['--follow', ['--follow', '--interval-s', '1']],
])('the backup of %s is incremental', { timeout: 300_000 }, async (_, flags) => {
  const dir = await temporaryDir();
  onTestFinished(() => dir.remove());
  const [port] = await freePorts(8, { consecutive: true });
  const settings = [
    ...['--workers', '2', '--peer-addr', `127.0.0.1:${port}`, '--gossip-addr', `127.0.0.1:${port! + 1}`],
    ...['--ballast-mb', '0', '--log-segment-mb', '4', '--history-mb', '0', '--memtable-mb', '4'],
  ];
  const node = await NodeProcess.start(join(dir.path, 'n1'), [...settings, '--replication-groups', '2'], { env });
  onTestFinished(async () => void (await node.kill()));
  await using db = await NoriClient.connect({ endpoints: [node.rpc], timeoutMs: 60_000 });
  const write = async (count: number): Promise<void> => {
    for (let i = 0; i < count; i++) await db.put(`k${i}`, randomBytes(VALUE_BYTES));
  };
  const metric = async (pattern: RegExp): Promise<number[]> => {
    const text = await (await fetch(`${node.http}/metrics`)).text();
    return Array.from(text.matchAll(pattern), ([, value]) => Number(value));
  };
  const snapshotBytes = () => metric(/^norikv_backup_served_bytes_total\{.*of="snapshot".*\} (\d+)$/gm);
  const placement = async () => {
    const { replicas } = await (await fetch(`${node.http}/meta/cluster`)).json();
    return { replicas: replicas.length, workers: new Set(replicas).size };
  };
  await expect.poll(placement, WAIT).toEqual({ replicas: 1024, workers: 2 });
  await write(KEYS / 2);

  const backup = ['backup', newDestination(join(dir.path, 'backups')), '--endpoints', node.rpc, '-o', 'json'];
  const command = launch([...backup, '--max-mb-per-s', '2', ...flags]);
  onTestFinished(() => void command.kill('SIGKILL'));
  const exited = new Promise((resolve) => command.once('close', resolve));
  let output = '';
  command.stdout.on('data', (chunk) => (output += chunk));
  await expect.poll(async () => (await snapshotBytes()).some((bytes) => bytes > 0), WAIT).toBe(true);
  command.kill('SIGSTOP');
  await write(KEYS);
  command.kill('SIGCONT');

  const printed = () =>
    output
      .split('\n')
      .slice(0, -1)
      .map((line) => JSON.parse(line));
  if (flags.length === 0) {
    expect(await exited).toBe(0);
    output += (await norikv(backup)).text;
  }
  await expect.poll(() => printed().length, WAIT).toBeGreaterThan(1);
  expect(
    printed()
      .slice(0, 2)
      .map(({ kind, snapshots }) => [kind, snapshots]),
  ).toEqual([
    ['full', { first: 2 }],
    ['incremental', {}],
  ]);
  command.kill();
  await exited;
  expect(await norikv(['verify', join(dir.path, 'backups')])).toMatchObject({ code: 0 });
});
