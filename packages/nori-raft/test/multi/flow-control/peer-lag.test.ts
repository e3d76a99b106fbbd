// MultiRaft.peerLag: what followers lack and what they have acknowledged.
import { afterEach, expect, test } from 'vitest';
import { bytes, MultiCluster } from '../cluster.js';

let c: MultiCluster;

afterEach(() => c.close());

const lagOf = (node: string) => c.node(1).multi.peerLag().get(node)!;

const write = async (groupId: number, count: number): Promise<void> => {
  const group = c.node(1).group(groupId);
  for (let i = 0; i < count; i++) await c.settled(group.propose(bytes('x'.repeat(1000))));
};

test('reports the debt and the acknowledged bytes of each peer over the groups led here', async () => {
  c = await MultiCluster.start({ groups: 6 });
  await c.run(500);
  c.network.disconnect('n1', 'n3');
  await write(0, 40);
  await write(3, 10);
  expect(new Map(c.node(1).multi.peerLag())).toEqual(
    new Map([
      ['n2', { debtBytes: 0, acknowledgedBytes: 50_000, groups: [0, 3] }],
      ['n3', { debtBytes: 50_000, acknowledgedBytes: 0, groups: [0, 3] }],
    ]),
  );
  c.network.reconnect('n1', 'n3');
  await c.run(500);
  expect(lagOf('n3')).toEqual({ debtBytes: 0, acknowledgedBytes: 50_000, groups: [0, 3] });
});

test('counts the remaining bytes of a snapshot and the log behind it', async () => {
  c = await MultiCluster.start({ snapshotBytesPerSecond: 20_000 });
  await c.run(500);
  const machine = c.node(1).machine(0);
  Object.assign(machine, { snapshotBytes: () => 100_000 });
  c.network.disconnect('n1', 'n3');
  await write(0, 100);
  machine.flush();
  await c.run(4000);
  expect(lagOf('n3').debtBytes).toBe(100_000);
  c.network.reconnect('n1', 'n3');
  await c.until(() => lagOf('n3').acknowledgedBytes >= 30_000);
  await write(0, 5);
  const { debtBytes, acknowledgedBytes } = lagOf('n3');
  expect(debtBytes).toBe(105_000 - acknowledgedBytes);
  await c.until(() => lagOf('n3').debtBytes === 0);
  expect(lagOf('n3').acknowledgedBytes).toBeGreaterThanOrEqual(105_000);
});

test('leaves out learners', async () => {
  c = await MultiCluster.start();
  await c.run(500);
  const group = c.node(1).group(0);
  await c.settled(group.changeConfig({ transition: 'auto', steps: [{ type: 'add-learner', id: 3 }] }));
  expect([...c.node(1).multi.peerLag().keys()]).toEqual(['n2']);
});
