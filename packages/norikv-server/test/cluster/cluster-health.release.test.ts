// Health problems, metrics and `norikv status` of real nodes, with a wrong clock and with nodes down.
import { statfsSync } from 'node:fs';
import { afterAll, beforeAll, expect, test } from 'vitest';
import { norikv } from '../cli/norikv.js';
import { MANY_GROUPS, NO_BALLAST, ServerCluster, SPREAD } from '../cluster/server-cluster.js';

const DAY_MS = 86_400_000;
const EVENTUALLY = { timeout: 90_000, interval: 250 };
const KEYS = Array.from({ length: 200 }, (_, i) => `key-${i}`);

let cluster: ServerCluster;
beforeAll(async () => {
  cluster = await ServerCluster.start({ nodes: 3, args: [...NO_BALLAST, ...MANY_GROUPS, ...SPREAD] });
});
afterAll(() => cluster?.close());

const problemsAt = async (number: number): Promise<string[]> => {
  const health = (await (await fetch(`${cluster.http(number)}/health`)).json()) as { problems: { code: string }[] };
  return health.problems.map(({ code }) => code);
};
const status = (numbers: readonly number[], ...args: string[]) =>
  norikv(['status', '--endpoints', numbers.map((number) => cluster.rpc(number)).join(','), ...args]);

test('a node whose clock jumps a year ahead expires nothing, stops leading and is the one reported', async () => {
  const client = await cluster.client({ timeoutMs: 60_000 });
  await Promise.all(KEYS.map((key) => client.put(key, 'x', { ttlMs: 30 * DAY_MS })));
  await cluster.inject(1, { clock: { jumpMs: 365 * DAY_MS } });
  await Promise.all(KEYS.map((key) => client.put(`other-${key}`, 'x')));
  expect((await client.getMany(KEYS)).filter((found) => found === undefined)).toEqual([]);
  await expect.poll(() => cluster.metric(1, 'norikv_raft_groups{role="leader"}'), EVENTUALLY).toBe(0);
  await expect.poll(() => problemsAt(1), EVENTUALLY).toContain('CLOCKS_APART');
  expect([...(await problemsAt(2)), ...(await problemsAt(3))]).not.toContain('CLOCKS_APART');
  expect((await status([1, 2, 3])).text).toContain("The clock of node n1 is 365 days ahead of the majority's");

  await cluster.inject(1, { clock: { jumpMs: -365 * DAY_MS } });
  await expect.poll(() => cluster.metric(1, 'norikv_raft_groups{role="leader"}'), EVENTUALLY).toBeGreaterThan(0);
  expect((await client.getMany(KEYS)).filter((found) => found === undefined)).toEqual([]);
  expect(await cluster.metric(1, 'norikv_shard_time_ahead_seconds')).toBeLessThan(2);
});

test('used and free disk space are those of df', async () => {
  const { blocks, bfree, bavail } = statfsSync(cluster.dir);
  const used = await cluster.metric(1, 'norikv_disk_used_bytes');
  const free = await cluster.metric(1, 'norikv_disk_free_bytes');
  expect(used / (used + free)).toBeCloseTo((blocks - bfree) / (blocks - bfree + bavail), 1);
});

test('status reports whether a node is safe to stop, and --fail-on-critical fails on a critical problem', async () => {
  await expect.poll(async () => (await status([1], '--safe-to-stop', 'n3')).code, EVENTUALLY).toBe(0);
  const typo = await status([1], '--safe-to-stop', 'm3');
  expect([typo.code, typo.stderr]).toEqual([2, expect.stringContaining('Nodes: n1, n2, n3')]);
  const twice = await status([1], '--safe-to-stop', 'n2', '--safe-to-stop', 'n3');
  expect([twice.code, twice.stderr]).toEqual([2, expect.stringContaining('give it once')]);

  const stopped = cluster.expectExit(3)!;
  stopped.signal('SIGTERM');
  await stopped.exited;
  const unsafe = await status([1], '--safe-to-stop', 'n2', '-o', 'json');
  expect([unsafe.code, JSON.parse(unsafe.text)]).toMatchObject([1, { nodeId: 'n2', safe: false }]);
  expect(unsafe.stderr).toContain('Node n3 does not respond');
  await expect.poll(() => problemsAt(1), EVENTUALLY).toEqual(expect.arrayContaining(['NODE_AWAY', 'FEW_COPIES']));
  expect(await cluster.metric(1, 'norikv_cluster_groups_under_replicated')).toBe(24);

  await cluster.kill(2);
  await expect.poll(() => problemsAt(1), EVENTUALLY).toContain('NO_LEADER');
  expect(await cluster.metric(1, 'norikv_cluster_groups_unavailable')).toBe(24);
  await cluster.startNode(3);
  await expect.poll(async () => (await status([1])).code, EVENTUALLY).toBe(0);
  expect((await status([1], '--fail-on-critical')).code).toBe(1);
});
