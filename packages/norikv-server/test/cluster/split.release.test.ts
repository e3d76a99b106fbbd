import { randomBytes } from 'node:crypto';
import { nodeFileSystem } from 'nori-io';
import { sleep } from 'nori-testkit';
import { expect, test } from 'vitest';
import { directoryWith } from '../adapters/support/certs-dir.js';
import { norikv } from '../cli/norikv.js';
import { filesBelow, filesWith, KEY_A } from '../encryption-keys.js';
import { withRetries } from './requests.js';
import { NO_BALLAST, ServerCluster } from './server-cluster.js';
import { splitUnderLoad } from './split-load.js';

const MARKER = 'a-marker-in-the-data';
const KEYS = Array.from({ length: 500 }, (_, at) => `${at} ${MARKER}`);
const WAIT = { timeout: 120_000, interval: 500 };

test('nodes with workers, TLS and encryption split under load, and write no plaintext', {
  timeout: 400_000,
}, async () => {
  const key = `${directoryWith({ key: KEY_A })}/key`;
  const args = [...NO_BALLAST, '--replication-groups', '1', '--log-segment-mb', '4', '--encryption-key-file', key];
  const cluster = await ServerCluster.start({ nodes: 3, workers: 2, tls: true, args });
  const db = await cluster.client({ timeoutMs: 60_000 });
  await Promise.all(KEYS.map((each) => withRetries(() => db.put(each, MARKER + randomBytes(500).toString('hex')))));
  await expect.poll(async () => (await cluster.view(1)).stores.length, WAIT).toBe(6);

  const copies = cluster.numbers.flatMap((number) =>
    ['', '/worker-1'].map((worker) => `${cluster.dir}/n${number}${worker}/store-0/split`),
  );
  const [seen, leaked] = [new Set(), new Set()];
  let isDone = false;
  const watchCopies = async () => {
    for (; !isDone; await sleep(100)) {
      for (const files of await Promise.all(copies.map((dir) => filesBelow(nodeFileSystem, dir)))) {
        for (const [path, bytes] of files) (bytes.includes(MARKER) ? leaked : seen).add(path);
      }
    }
  };
  const splitting = splitUnderLoad(cluster, ['--force', '--groups', '4']);
  await Promise.all([watchCopies(), splitting.finally(() => (isDone = true))]);
  expect([...seen]).toContainEqual(expect.stringContaining('/split/'));
  expect([...leaked, ...(await filesWith(nodeFileSystem, cluster.dir, MARKER))]).toEqual([]);

  // A worker that had no replica gets one.
  await expect.poll(async () => new Set((await cluster.view(1)).replicas).size, WAIT).toBeGreaterThan(3);
  await Promise.all(cluster.numbers.map((number) => cluster.kill(number)));
  await cluster.heal();
  expect((await withRetries(() => db.getMany(KEYS))).filter(Boolean)).toHaveLength(KEYS.length);
  await expect.poll(async () => (await norikv(['check'], { env: cluster.commandEnv })).text, WAIT).toMatch(/^EQUAL 5 /);
});
