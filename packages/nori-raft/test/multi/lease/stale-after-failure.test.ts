// The staleness of a failed replica while other groups are created and removed on its node.
import { expect, test } from 'vitest';
import { bytes, MultiCluster } from '../cluster.js';

test('a failed replica does not report the staleness of a later group', async () => {
  const c = await MultiCluster.start({ groups: 1 });
  await c.run(500);
  const node = c.node(2);
  node.machine(0).apply = () => {
    throw new Error('cannot apply');
  };
  await c.settled(c.node(1).group(0).propose(bytes('a')));
  await c.until(() => node.events.some(({ type }) => type === 'raft.group_failed'));
  expect(node.group(0).stalenessMs).toBe(Number.POSITIVE_INFINITY);
  for (const { number } of c.nodes) await c.settled(c.node(number).create(1, { preferredLeader: 1 }));
  await c.run(5000);
  expect(node.machine(0).list).toEqual([]);
  // The replica lacks a write that was acknowledged five seconds ago.
  expect(node.group(0).stalenessMs).toBeGreaterThan(5000);
  await c.close();
});

test('a replica that has never heard from a leader has no bound on its staleness', async () => {
  const c = await MultiCluster.start({ groups: 1 });
  for (const other of ['n1', 'n2']) c.network.disconnect('n3', other);
  for (const { number } of c.nodes) await c.settled(c.node(number).create(1, { preferredLeader: 1 }));
  await c.run(500);
  expect(c.node(3).group(1).stalenessMs).toBe(Number.POSITIVE_INFINITY);
  await c.close();
});
