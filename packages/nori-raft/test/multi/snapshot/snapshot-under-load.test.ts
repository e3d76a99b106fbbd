// A follower that needs a snapshot while the group keeps writing and compacting.
import { expect, test } from 'vitest';
import { bytes, MultiCluster, outcomeOf } from '../cluster.js';

test('a follower catches up although the log is compacted while its snapshot is in flight', async () => {
  const c = await MultiCluster.start({ groups: 1, snapshotChunkBytes: 1000, snapshotBytesPerSecond: 100_000 });
  await c.run(500);
  const [leader, away] = [c.node(1), c.node(3)];
  for (const peer of ['n1', 'n2']) c.network.disconnect('n3', peer);
  for (let i = 0; i < 300; i++) await c.settled(leader.group(0).propose(bytes(`${i} ${'x'.repeat(990)}`)));
  await c.run(2500);
  for (const number of [1, 2]) c.node(number).machine(0).flush();
  await c.run(1000);
  expect(leader.group(0).status().firstIndex).toBeGreaterThan(300);

  for (const peer of ['n1', 'n2']) c.network.reconnect('n3', peer);
  // About three seconds for a snapshot; 20 small entries a second, and a state machine that is durable every second.
  for (let i = 0; i < 600; i++) {
    outcomeOf(leader.group(0).propose(bytes('y')));
    if (i % 20 === 0) for (const number of [1, 2]) c.node(number).machine(0).flush();
    await c.run(50);
  }
  expect(away.machine(0).installs).toBe(1);
  expect(
    leader
      .group(0)
      .status()
      .progress.find(({ id }) => id === 3)?.state,
  ).toBe('replicate');
  await c.run(500);
  expect(away.machine(0).list).toEqual(leader.machine(0).list);
  await c.close();
});
