// A group is not judged by another that has, or had, its ID.
import { expect, test } from 'vitest';
import { GuardedCluster } from './guarded-cluster.js';

test('a group that was removed everywhere can be created again', async () => {
  const c = await GuardedCluster.formed();
  for (const n of c.up) await c.settled(c.hosts[n].raft!.removeGroup(1));
  await c.run(50);
  await c.create(c.up, 1, { 2: 1, 3: 2, 4: 3 });
  await c.write('b');
  expect([await c.read(1), c.complaints]).toEqual(['b', []]);
});

test('each node can have a group of its own under one ID', async () => {
  const c = await GuardedCluster.formed();
  for (const n of c.up) {
    await c.create([n], 2, { 1: n });
    await c.write('b', [n]);
  }
  expect(c.complaints).toEqual([]);
});

test("a node that takes another node's replica ID is refused", async () => {
  const c = await GuardedCluster.formed();
  c.kill(1, 2);
  await c.start([4], { replicaId: 2 });
  expect(await c.commits('x')).toBe(false);
  expect(await c.read(4)).toMatch(/another log/);
});
