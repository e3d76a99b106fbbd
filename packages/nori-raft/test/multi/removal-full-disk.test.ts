// Recreating a group while its removal waits for disk space.
import { expect, test } from 'vitest';
import { bytes, MultiCluster, outcomeOf } from './cluster.js';

test('a group cannot be recreated while its removal waits for space', async () => {
  const c = await MultiCluster.start({ groups: 2 });
  await c.run(500);
  const node = c.node(3);
  const free = node.fillDisk();
  const removing = outcomeOf(node.multi.removeGroup(0));
  await c.run(100);
  const creating = outcomeOf(node.create(0));
  await c.run(100);
  free();
  await c.run(2000);
  outcomeOf(c.leader(0)!.group(0).propose(bytes('a')));
  await c.run(1000);
  expect([removing.settled, removing.code]).toEqual([true, undefined]);
  // The other group of the node must not suffer.
  expect(node.events.filter(({ type }) => type === 'raft.storage_failed')).toEqual([]);
  expect(node.multi.group(1)).toBeDefined();
  expect(creating.code).toBe('RAFT_GROUP_EXISTS');
  expect(node.multi.group(0)).toBeUndefined();
  await c.close();
});
