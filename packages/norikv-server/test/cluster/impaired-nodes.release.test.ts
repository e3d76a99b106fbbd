import { expect, onTestFinished, test } from 'vitest';
import { hostOf } from '../../src/domain/cluster/hosts.js';
import { NO_BALLAST, ServerCluster } from './server-cluster.js';

/** The last release without probes. */
const KEYS = Array.from({ length: 24 }, (_, i) => `key${i}`);
const OPTIONS = { timeout: 300_000 };
const POLL = { timeout: 90_000, interval: 200 };
const LONG_TIMEOUT = { timeoutMs: 60_000 };

const start = async (placement, options) => {
  const args = [...NO_BALLAST, '--replication-groups', '6', '--leader-placement', placement];
  const cluster = await ServerCluster.start({ nodes: 3, args, ...options });
  onTestFinished(() => cluster.close());
  const db = await cluster.client();
  /** Writes to all groups, and returns the hosts that lead one, as node 3 sees them. */
  const leaders = async () => {
    await Promise.all(KEYS.map((key) => db.put(key, '0', LONG_TIMEOUT)));
    const { shardLeaders, stores } = await cluster.view(3);
    return [...new Set(shardLeaders.map((at) => hostOf(stores[at - 1]?.nodeId ?? 'none')))].sort();
  };
  const health = async (number) => (await cluster.fetch(number, '/health')).text();
  return { cluster, db, leaders, health };
};

test.each(['spread', 'auto'])('leaders leave a slow disk, with leader-placement %s', OPTIONS, async (placement) => {
  const { cluster, leaders, health } = await start(placement);
  await expect.poll(leaders, POLL).toHaveLength(placement === 'spread' ? 3 : 1);
  const slow = Number((await leaders())[0].slice(1));
  await cluster.inject(slow, { disk: 'slow', slowMs: 500 });
  await expect.poll(() => leaders().then(() => health(slow)), POLL).toMatch(/NOT_LEADING.*ms per sync/s);
  await expect.poll(leaders, POLL).not.toContain(`n${slow}`);
  expect(await cluster.metric(slow, 'norikv_cluster_leader_impairments_total{reason="disk"}')).toBeGreaterThan(0);
});

test.each([
  ['spread', 2],
  ['auto', 1],
])('all nodes serve without one link, with %s and %i workers', OPTIONS, async (placement, workers) => {
  const { cluster, db, leaders, health } = await start(placement, { workers });
  await leaders();
  cluster.link(1, 2).mode = 'cut';
  for (const end of [1, 2]) await expect.poll(() => health(end), POLL).toMatch(/NOT_LEADING.*no link to/s);
  const writes = KEYS.map((key) => ({ type: 'increment', key, by: 1 }));
  expect(await db.txn({ writes }, LONG_TIMEOUT)).toMatchObject({ ok: true });
  for (const number of cluster.numbers) {
    for (const key of KEYS) expect(await (await cluster.fetch(number, `/kv/${key}`)).text()).toBe('1');
    expect((await cluster.fetch(number, '/kv/?prefix=key')).status).toBe(200);
  }
  expect(await health(2)).toContain('PEER_UNREACHABLE');
});
