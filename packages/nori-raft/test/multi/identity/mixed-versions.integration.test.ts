// Replicas that get their first entries from a leader without a guard.
import { expect, test } from 'vitest';
import { GuardedCluster, UNGUARDED } from './guarded-cluster.js';

test.each([3, 1])('a late initial member and an upgraded one work together (%i starts late)', async (late) => {
  const options = { 1: UNGUARDED, 3: {} };
  const early = 4 - late;
  const c = new GuardedCluster();
  await c.start([2], UNGUARDED);
  await c.start([early], { ...options[early], preferredLeader: early });
  await c.write('a');
  c.kill(early);
  await c.start([late], options[late]);
  await c.write('b');
  c.kill(late);
  await c.start([1]);
  await c.run(2000);
  c.kill(2);
  await c.start([3]);
  await c.write('c');
  expect([await c.read(1), c.complaints]).toEqual(['abc', []]);
});

test('a member that was added with an updated list works with one that knows the first', async () => {
  const c = await GuardedCluster.formed([1, 2, 3], UNGUARDED);
  c.kill(3);
  await c.start([3]);
  await c.write('b');
  await c.change('add-voter', 4);
  await c.run(500);
  c.kill(3);
  await c.start([4], { voters: [1, 2, 3, 4] });
  await c.write('c');
  await c.start([3]);
  await c.run(3000);
  expect([await c.read(3), await c.read(4), c.complaints]).toEqual(['abc', 'abc', []]);
});
