import { expect, test } from 'vitest';
import { bytes, MultiCluster } from '../cluster.js';

test('a follower starts its log write before it applies the entries that the same append commits', async () => {
  const c = await MultiCluster.start({ groups: 1 });
  await c.run(500);
  const leader = c.leader(0);
  const follower = c.nodes.find((node) => node !== leader);
  const { list } = follower.machine(0);
  const appliedByLastIndex = new Map();
  follower.fs.onOperation = ({ kind }) => {
    const { lastIndex } = follower.group(0).status();
    if (kind === 'write' && !appliedByLastIndex.has(lastIndex)) appliedByLastIndex.set(lastIndex, list.length);
  };
  const proposals = async () => {
    for (const text of ['a', 'b', 'c']) await leader.group(0).propose(bytes(text));
  };
  void proposals();
  await c.run(1000);
  follower.fs.onOperation = undefined;
  expect(list).toEqual(['a', 'b', 'c']);
  expect([...appliedByLastIndex.values()]).toEqual([0, 0, 1]);
  await c.close();
});
