// `norikv backup` against three node processes. The tests build on each other, and share one repository.
import { type ChildProcess, execFileSync, spawnSync } from 'node:child_process';
import { once } from 'node:events';
import { existsSync } from 'node:fs';
import { mkdir, mkdtemp, readdir, rm } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { Rng } from 'nori-testkit';
import type { NoriClient } from 'norikv-client';
import { afterAll, beforeAll, expect, test } from 'vitest';
import { skipping } from '../../../../test/support/prerequisites.js';
import { buildProgram } from '../../src/cli/program.js';
import { NO_BALLAST, ServerCluster } from '../cluster/server-cluster.js';
import { NodeProcess } from '../node-process.js';
import { launch, newDestination, norikv } from './norikv.js';

const KEYS = 600;
const VALUE_BYTES = 2000;
const PATIENT = { timeout: 60_000, interval: 50 };

interface Printed {
  readonly id: string;
  readonly time: string;
  readonly kind: string;
  readonly addedBytes: number;
}

const dir = await mkdtemp(join(tmpdir(), 'norikv-backup-'));
const dest = join(dir, 'backups');
const small = join(dir, 'small');
await mkdir(small);
const isMounted = spawnSync('mount', ['-t', 'tmpfs', '-o', 'size=2m', 'tmpfs', small]).status === 0;
const rng = new Rng(1);
const written = new Map<string, string>();
const children: ChildProcess[] = [];
let cluster: ServerCluster;
let client: NoriClient;
let endpoints: string[];

const put = async (key: string): Promise<void> => {
  const value = Buffer.from(rng.bytes(VALUE_BYTES * 0.75)).toString('base64');
  await client.put(key, value);
  written.set(key, value);
};

const backUp = (to: string, ...flags: string[]) => norikv(['backup', to, ...flags, ...endpoints, '-o', 'json']);

const startBackup = (...flags: string[]) => {
  const child = launch(['backup', dest, ...flags, ...endpoints, '-o', 'json']);
  children.push(child);
  let [stdout, stderr] = ['', ''];
  child.stdout.on('data', (chunk) => (stdout += chunk));
  child.stderr.on('data', (chunk) => (stderr += chunk));
  return {
    child,
    exit: once(child, 'close').then(([code]) => code as number | null),
    stderr: () => stderr,
    printed: () => (stdout.match(/.*\n/g) ?? []).map((line) => JSON.parse(line) as Printed),
  };
};

/** Starts a full backup, and resolves when it reads snapshots from n2. The data is a little over 1 MiB. */
const startSlowBackup = async (mbPerS: string) => {
  const served = () => cluster.metric(2, 'norikv_backup_served_bytes_total{of="snapshot"}');
  const before = await served();
  const backup = startBackup('--full', '--max-mb-per-s', mbPerS);
  await expect.poll(served, PATIENT).toBeGreaterThan(before);
  return backup;
};

const listed = async (from = dest): Promise<string[]> => {
  const { text } = await norikv(['backup', 'list', from, '-o', 'json']);
  return (JSON.parse(text) as { backups: Printed[] }).backups.map(({ id }) => id);
};

const valuesOf = (jsonLines: string): Map<string, string> => {
  const rows = jsonLines.match(/.*\n/g)!.map((line) => JSON.parse(line) as { key: string; value: string });
  return new Map(rows.map(({ key, value }) => [key, value]));
};

beforeAll(async () => {
  cluster = await ServerCluster.start({ nodes: 3, args: [...NO_BALLAST, '--replication-groups', '6'] });
  client = await cluster.client({ timeoutMs: 60_000 });
  endpoints = ['--endpoints', cluster.numbers.map((number) => cluster.rpc(number)).join(',')];
  await Promise.all(Array.from({ length: KEYS }, (_, at) => put(`key ${at}`)));
});

afterAll(async () => {
  for (const child of children) child.kill('SIGKILL');
  await cluster?.close();
  if (isMounted) execFileSync('umount', ['-l', small]);
  await rm(dir, { recursive: true, force: true });
});

test.each([
  [['lsit', dest], 'did you mean `norikv backup list`?'],
  [['Prun'], 'write ./prun); did you mean `norikv backup prune`?'],
  [['verify', dest], 'did you mean `norikv verify`?'],
  [['ls'], 'its commands are init, list and prune'],
  [[dest, 'copy'], 'takes one destination, but got 2 arguments'],
  [[dest, '--folow'], 'Did you mean --follow?'],
  [[dest, '--interval-s', '5'], '--interval-s needs --follow'],
  [[dest, '--follow', '--interval-s', '0'], 'allowed: a whole number from 1'],
  [[dest, '--keep-days', '7d'], '--keep-days: "7d" is not allowed'],
  [[dest, '--max-mb-per-s', '-1'], '--max-mb-per-s: "-1" is not allowed'],
  [['list', dest, '--keep-days', '1'], '--keep-days is not an option of `norikv backup list`'],
  [['prune', dest, '--keep-days', 'x'], '--keep-days: "x" is not allowed'],
])('usage error %# creates nothing', async (args, message) => {
  const words = ['backup', ...args, ...(['list', 'prune'].includes(args[0]!) ? [] : endpoints)];
  await expect(buildProgram().parseAsync(words, { from: 'user' })).rejects.toThrow(message);
  expect(existsSync(dest)).toBe(false);
});

test('the first backup is full, and the second adds only what has changed', async () => {
  const first = await backUp(newDestination(dest));
  expect(first.stderr).toContain('Took snapshots of all Raft groups');
  const full = JSON.parse(first.text) as Printed;
  expect(full).toMatchObject({ id: 'b1', kind: 'full', snapshots: { first: 6 } });
  expect(full.addedBytes).toBeLessThan(1.2 * KEYS * VALUE_BYTES);

  for (let at = 0; at < KEYS / 100; at++) await put(`key ${at}`);
  const second = await norikv(['backup', dest, '--endpoints', cluster.rpc(3)]);
  expect(second.text).toMatch(/^OK b2 \S+Z incremental, 1\d\.\d KiB added\n$/);
  expect(second.stderr).not.toContain('snapshots');
  await expect.poll(() => cluster.metric(1, 'norikv_last_backup_timestamp_seconds'), PATIENT).toBeGreaterThan(0);
});

test('a killed or interrupted command adds no backup, and does not block the next', async () => {
  for (const [signal, code] of [
    ['SIGINT', 1],
    ['SIGKILL', null],
  ] as const) {
    const { child, exit, stderr } = await startSlowBackup('0.01');
    child.kill(signal);
    expect(await exit).toBe(code);
    if (code !== null) expect(stderr()).toContain('norikv: CANCELLED: Stopped by SIGINT.');
  }
  expect(await listed()).toEqual(['b1', 'b2']);
});

test.skipIf(skipping(!isMounted, 'run as root on Linux, to mount a tmpfs'))(
  'a full destination fails the backup, and keeps the earlier one usable',
  async () => {
    expect((await backUp(newDestination(small))).code).toBe(0);
    const objects = await readdir(join(small, 'objects'));
    const failed = await backUp(small, '--full');
    expect([failed.code, failed.stderr]).toEqual([1, expect.stringContaining('norikv: DESTINATION_FULL: ')]);
    expect(await readdir(join(small, 'objects'))).toEqual(objects);
    expect(JSON.parse((await backUp(small)).text)).toMatchObject({ id: 'b2', kind: 'incremental' });
  },
);

test('a node that dies in the middle is replaced by other replicas, and the cut moves on', async () => {
  const backup = await startSlowBackup('0.2');
  backup.child.kill('SIGSTOP');
  await cluster.kill(2);
  await put('after the first cut');
  backup.child.kill('SIGCONT');
  expect(await backup.exit, backup.stderr()).toBe(0);
  expect(backup.stderr()).toMatch(/^Retrying: .*n2/m);
  expect(backup.printed()).toMatchObject([{ id: 'b3', kind: 'full' }]);
  expect(valuesOf((await norikv(['export', '--from', dest, '--temp-dir', dir])).text)).toEqual(written);
});

test('an unreachable cluster creates nothing', async () => {
  const { code, stderr } = await norikv(['backup', join(dir, 'never'), '--endpoints', cluster.rpc(2)]);
  expect([code, stderr]).toEqual([1, expect.stringMatching(/^norikv: UNAVAILABLE: No response from /)]);
  expect(existsSync(join(dir, 'never'))).toBe(false);
});

test('--follow takes backups until SIGTERM, and --at restores the state before a mistake', async () => {
  await put('before the mistake');
  const follower = startBackup('--follow', '--interval-s', '1', '--keep-days', '1');
  await expect.poll(() => follower.printed().length, PATIENT).toBeGreaterThan(0);
  const before = follower.printed()[0]!;
  await client.delete('before the mistake');
  await expect.poll(() => follower.printed().length, PATIENT).toBeGreaterThan(1);
  follower.child.kill('SIGTERM');
  expect(await follower.exit, follower.stderr()).toBe(0);
  expect(follower.printed().map(({ kind }) => kind)).not.toContain('full');
  expect(await readdir(join(dest, 'locks'))).toEqual([]);

  const verified = await norikv(['verify', dest]);
  expect(verified.code, verified.text).toBe(0);
  const dataDir = join(dir, 'restored');
  const at = before.time.replace('T', ' ').replace('Z', ' UTC');
  expect((await norikv(['restore', dest, '--copy', '--data-dir', dataDir, '--at', at])).stderr).toContain(
    `Using backup ${before.id}`,
  );
  const node = await NodeProcess.start(dataDir, NO_BALLAST);
  try {
    expect(valuesOf((await norikv(['export', '--endpoints', node.rpc])).text)).toEqual(written);
    const refused = await norikv(['backup', dest, '--endpoints', node.rpc]);
    expect(refused.stderr).toContain('norikv: REPOSITORY_FOREIGN: ');
  } finally {
    await node.kill();
  }
});
