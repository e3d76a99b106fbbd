// Leader placement: preferred replicas, rate-limited transfers, and staggered elections.
import { expect, test } from 'vitest';
import { MultiCluster, type TestNode } from '../cluster.js';

const GROUPS = 60;
const ids = Array.from({ length: GROUPS }, (_, g) => g);

async function restart(c: MultiCluster, node: TestNode): Promise<void> {
  await c.settled(node.open());
  for (const g of ids) await c.settled(node.create(g, { preferredLeader: (g % 3) + 1 }));
}

const leading = (c: MultiCluster): number[] => c.nodes.map(({ multi }) => multi.stats().leading);

test('leaderships return to a restarted node at a limited rate', async () => {
  const c = await MultiCluster.start({ groups: GROUPS, transfersPerSecond: 4 });
  await c.run(500);
  expect(leading(c)).toEqual([20, 20, 20]);
  await c.node(1).kill();
  await c.until(() => ids.every((g) => [c.node(2), c.node(3)].some((n) => n.multi.group(g)?.role === 'leader')), 6000);
  await restart(c, c.node(1));
  const startMs = c.clock.monotonic();
  const seen: number[] = [];
  while (c.node(1).multi.stats().leading < 20) {
    await c.run(50);
    const back = c.node(1).multi.stats().leading;
    const seconds = (c.clock.monotonic() - startMs) / 1000;
    // Two nodes transfer leaderships back, each with one second of saved-up rate limit.
    expect(back).toBeLessThanOrEqual(2 * 4 * (seconds + 1));
    seen.push(back);
    expect(seconds).toBeLessThan(10);
  }
  expect(seen.length).toBeGreaterThan(20);
  await c.run(500);
  expect(leading(c)).toEqual([20, 20, 20]);
  // The placement is stable: no leadership moves back and forth.
  const terms = ids.map((g) => c.node(1).multi.group(g)!.term);
  await c.run(5000);
  expect(ids.map((g) => c.node(1).multi.group(g)!.term)).toEqual(terms);
  await c.close();
});

test('transfersPerSecond may be below 1', async () => {
  const c = await MultiCluster.start({ groups: 3, transfersPerSecond: 0.5 });
  await c.run(500);
  c.node(1).group(0).transferLeader(2);
  await c.until(() => c.node(2).group(0).role === 'leader');
  await c.until(() => c.node(1).group(0).role === 'leader', 8000);
  await c.close();
});

test('leadership does not return to a node that lags or is silent', async () => {
  const c = await MultiCluster.start({ groups: 3 });
  await c.run(500);
  for (const peer of ['n2', 'n3']) c.network.disconnect('n1', peer);
  await c.until(() => [c.node(2), c.node(3)].some((n) => n.group(0).role === 'leader'), 6000);
  const leader = [c.node(2), c.node(3)].find((n) => n.group(0).role === 'leader')!;
  await c.run(5000);
  expect(leader.group(0).role).toBe('leader');
  expect(leader.group(0).status().transferee).toBe(0);
  await c.close();
});

test('when a node dies, its groups elect at the same time, and spread over the other nodes', async () => {
  const c = await MultiCluster.start({ groups: GROUPS, preferred: true, electionTimeoutMs: 1000 });
  await c.run(1000);
  await c.node(1).kill();
  const killedMs = c.clock.monotonic();
  const ledAtMs: number[] = [];
  const orphans = new Set(ids.filter((g) => g % 3 === 0));
  while (orphans.size > 0) {
    await c.run(5);
    for (const g of [...orphans]) {
      if (![c.node(2), c.node(3)].some((n) => n.multi.group(g)?.role === 'leader')) continue;
      orphans.delete(g);
      ledAtMs.push(c.clock.monotonic() - killedMs);
    }
    expect(c.clock.monotonic() - killedMs).toBeLessThan(4000);
  }
  expect(Math.max(...ledAtMs) - Math.min(...ledAtMs)).toBeLessThan(50);
  // Both remaining nodes won some groups.
  expect(Math.min(c.node(2).multi.stats().leading, c.node(3).multi.stats().leading)).toBeGreaterThan(20);
  await c.close();
});

test('the preferred replica of a new group leads it at once, without waiting for an election timeout', async () => {
  const c = await MultiCluster.start({ groups: 0 });
  for (const node of c.nodes) await c.settled(node.create(0, { preferredLeader: 2 }));
  await c.run(100);
  expect(c.node(2).group(0).role).toBe('leader');
  await c.close();
});

test('handOver distributes leaderships evenly, including those of quiesced groups', async () => {
  const c = await MultiCluster.start({ groups: GROUPS, electionTimeoutMs: 1000 });
  // They are quiesced.
  await c.run(3000);
  expect(leading(c)).toEqual([20, 20, 20]);
  const startMs = c.clock.monotonic();
  expect(await c.settled(c.node(1).multi.handOver())).toBe(0);
  expect(c.clock.monotonic() - startMs).toBeLessThan(500);
  expect(leading(c)).toEqual([0, 30, 30]);
  await c.node(1).kill();
  for (const g of ids) {
    const leader = [c.node(2), c.node(3)].find((n) => n.multi.group(g)?.role === 'leader')!;
    await c.settled(leader.group(g).propose(new Uint8Array([1])));
  }
  expect(c.clock.monotonic() - startMs).toBeLessThan(1000);
  await c.close();
});

test('handOver skips a node that has just restarted', async () => {
  const c = await MultiCluster.start({ groups: 12, preferred: false });
  await c.run(4000);
  expect(await c.settled(c.node(2).multi.handOver())).toBe(0);
  await c.node(2).kill();
  const opening = c.node(2).open();
  await c.run(10);
  await opening;
  for (let g = 0; g < 12; g++) void c.node(2).create(g);
  await c.run(500);
  expect(c.node(1).multi.stats().leading).toBeGreaterThan(0);
  const startMs = c.clock.monotonic();
  expect(await c.settled(c.node(1).multi.handOver())).toBe(0);
  expect(c.clock.monotonic() - startMs).toBeLessThan(400);
  await c.close();
});

test('a node in handOver declines leaderships, and does not wait for nodes that are down', async () => {
  const c = await MultiCluster.start({ groups: 3, electionTimeoutMs: 1000 });
  await c.run(500);
  // All at once, as in a cluster shutdown: every node declines transfers.
  const handingOver = Promise.all(c.nodes.map(({ multi }) => multi.handOver(300)));
  expect(await c.settled(handingOver)).toEqual([1, 1, 1]);
  await c.node(2).kill();
  await c.node(3).kill();
  await c.run(2500);
  const startMs = c.clock.monotonic();
  expect(await c.settled(c.node(1).multi.handOver(5000))).toBe(0);
  expect(c.clock.monotonic() - startMs).toBeLessThan(100);
  await c.close();
});

test('handOver keeps the groups in which the node is the sole voter', async () => {
  const c = await MultiCluster.start({ size: 1, groups: 2 });
  await c.run(500);
  expect(await c.settled(c.node(1).multi.handOver())).toBe(0);
  expect(leading(c)).toEqual([2]);
  await c.close();
});
