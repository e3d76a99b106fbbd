// Compressed tables in the hands of a release: after a rollback, in a Raft snapshot, and in a backup.
import { execFile } from 'node:child_process';
import { readdir } from 'node:fs/promises';
import { join } from 'node:path';
import { promisify } from 'node:util';
import { expect, onTestFinished } from 'vitest';
import { buildReleased, connectReleased, type Release } from './released-build.js';
import { NO_BALLAST, ServerCluster } from './server-cluster.js';
import { testWith, untilReady } from './upgrade-under-load.js';

const KEYS = Array.from({ length: 1000 }, (_, i) => `order/${i}`);
const GROUPS = 3;
const SAVED = 'norikv_lsm_compression_saved_bytes';
const POLL = { timeout: 60_000 };

const orderOf = (key: string): string => JSON.stringify({ key, items: new Array(40).fill({ sku: key, quantity: 1 }) });
const DATA_BYTES = KEYS.reduce((sum, key) => sum + orderOf(key).length, 0);

const handOver = async (one: ServerCluster, binary: string, level: number): Promise<void> => {
  const released = async (...args: string[]) =>
    (await promisify(execFile)(process.execPath, [binary, ...args], { maxBuffer: 1 << 26 })).stdout;
  one.env = { NORIKV_HOLD_FEATURE_LEVEL: String(level) };
  await one.upgrade(1);
  const db = await one.client({ timeoutMs: 60_000 });
  await Promise.all(KEYS.map((key) => db.put(key, orderOf(key))));
  // A stop flushes.
  await one.upgrade(1);
  expect(await one.metric(1, SAVED)).toBeGreaterThan(DATA_BYTES / 2);

  if (/^ +backup /m.test(await released('--help'))) {
    const backups = join(one.dir, 'backups');
    await released('backup', backups, '--endpoints', one.rpc(1));
    await released('verify', backups);
    await released('restore', backups, '--data-dir', join(one.dir, 'restored'), '--replication-groups', '2');
    expect((await released('export', '--from', backups)).trim().split('\n')).toHaveLength(KEYS.length);
  }

  // New nodes of the release get Raft snapshots. Their tables are compressed, which releases up to 0.4.0 never do.
  for (const number of [2, 3]) await one.startNode(number, { binary });
  for (const number of [2, 3]) {
    const dir = join(one.dir, `n${number}/store-0/tables`);
    const tables = async () => (await readdir(dir).catch(() => [])).filter((name) => name.endsWith('.sst')).length;
    await expect.poll(tables, POLL).toBeGreaterThanOrEqual(GROUPS);
    await untilReady(one, number);
  }
  await one.upgrade(2);
  expect(await one.metric(2, SAVED)).toBeGreaterThan(0);
  await untilReady(one, 2);

  await one.rollBack(1);
  await untilReady(one, 1);
  await one.rollBack(2);
  await untilReady(one, 2);
  const client = await connectReleased(binary, [one.rpc(1)]);
  const entries = await client.getMany(KEYS).finally(() => client.close());
  expect(entries.map((entry) => Buffer.from(entry?.value ?? []).toString())).toEqual(KEYS.map(orderOf));
};

/** Declares the test of one release. */
export const testCompression = ({ commit, level }: Release): void =>
  testWith(commit)(`${commit} reads compressed tables, snapshots and backups`, { timeout: 180_000 }, async () => {
    const binary = await buildReleased(commit);
    const one = await ServerCluster.start({
      nodes: 1,
      binary,
      args: NO_BALLAST,
      env: { NORIKV_REPLICATION_GROUPS: String(GROUPS) },
    });
    onTestFinished(() => one.close());
    await Promise.race([handOver(one, binary, level), one.broken]);
  });
