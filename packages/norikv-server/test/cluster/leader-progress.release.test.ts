// Leaders without progress give way, and leaders that are only slow do not. Real processes.
import { IS_SOAK, roundsFromEnv, sleep } from 'nori-testkit';
import { expect, test } from 'vitest';
import { norikv } from '../cli/norikv.js';
import { expectMajorityCommits } from './nemesis.js';
import { NO_BALLAST, ServerCluster } from './server-cluster.js';

const SATURATION_S = roundsFromEnv(10, 600, 'NORI_SATURATION_S');
const POLL = { timeout: 60_000, interval: 200 };
const KEYS = Array.from({ length: 32 }, (_, i) => `key${i}`);
const ARGS = [...NO_BALLAST, '--replication-groups', '6', '--leader-placement', 'gather'];

const sumOf = async (cluster, series) =>
  (await Promise.all(cluster.numbers.map((number) => cluster.metric(number, series)))).reduce((a, b) => a + b);

/** The elections so far, and the times that a node became impaired by a lack of progress. */
const upheavals = async (cluster) => ({
  elections: await sumOf(cluster, 'norikv_raft_elections_total{result="won"}'),
  replication: await sumOf(cluster, 'norikv_cluster_leader_impairments_total{reason="replication"}'),
  quorum: await sumOf(cluster, 'norikv_cluster_leader_impairments_total{reason="quorum"}'),
});

/** Resolves with the number of the node that leads all groups. */
const gathered = async (cluster) => {
  await Promise.all(KEYS.map((key) => cluster.fetch(1, `/kv/${key}`, { method: 'PUT', body: '' })));
  const led = () =>
    Promise.all(cluster.numbers.map((number) => cluster.metric(number, 'norikv_raft_groups{role="leader"}')));
  await expect.poll(async () => Math.max(...(await led())), POLL).toBe(7);
  return (await led()).indexOf(7) + 1;
};

test.each([
  ['large packets', true],
  ['the bulk lane', false],
])('a majority commits soon after the leader loses %s, with tls %s', { timeout: 180_000 }, async (loss, tls) => {
  const cluster = await ServerCluster.start({ nodes: 3, tls, args: ARGS });
  const leader = await gathered(cluster);
  const health = async () => (await cluster.fetch(leader, '/health')).text();
  const heal = await expectMajorityCommits(cluster, leader, loss, 10_000);
  await expect.poll(health, POLL).toMatch(/NOT_LEADING.*MTU/s);
  heal();
  await expect.poll(health, POLL).not.toContain('NOT_LEADING');
});

test('values of 1 MiB over a slow link cause no election', { timeout: 600_000 }, async () => {
  const cluster = await ServerCluster.start({ nodes: 3, args: ARGS });
  const leader = await gathered(cluster);
  const db = await cluster.client({ timeoutMs: 60_000 });
  for (const link of cluster.linksOf(leader)) link.bytesPerSecond = 256 * 1024;
  const before = await upheavals(cluster);
  const startMs = performance.now();
  for (let round = 0; round < (IS_SOAK ? 15 : 1); round++) {
    await Promise.all(KEYS.slice(0, 2).map((key) => db.put(key, new Uint8Array(1024 * 1024))));
  }
  expect(performance.now() - startMs).toBeGreaterThan(6_000);
  expect(await upheavals(cluster)).toEqual(before);
});

test('saturation causes no election, and few connections', { timeout: (SATURATION_S + 180) * 1000 }, async () => {
  const cluster = await ServerCluster.start({ nodes: 3, plain: true, args: ARGS });
  await gathered(cluster);
  const before = await upheavals(cluster);
  const load = ['--mix', 'put=80,get=20', '--keys', '20000', '--callers', '4096', '--warmup-s', '0', '--no-preload'];
  let isOver = false;
  const bench = norikv(['bench', ...load, '--duration-s', String(SATURATION_S), '--quiet'], {
    env: cluster.commandEnv,
  }).finally(() => (isOver = true));
  let connectionsMax = 0;
  while (!isOver) {
    connectionsMax = Math.max(connectionsMax, await sumOf(cluster, 'norikv_rpc_connections'));
    await sleep(1_000);
  }
  const { code, text, stderr } = await bench;
  if (process.env.NORI_VERBOSE) console.log(text, { connectionsMax });
  expect(code, stderr).toBe(0);
  expect(await upheavals(cluster)).toEqual(before);
  expect(connectionsMax).toBeLessThanOrEqual(4 * cluster.numbers.length);
});
