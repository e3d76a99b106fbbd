import { expect, onTestFinished, test, vi } from 'vitest';
import { bytes, MultiCluster } from './cluster.js';

test.each([1, 3])(
  'a leader of %i replicas replicates and reads during holds, and commits after the last',
  async (size) => {
    const c = await MultiCluster.start({ size, groups: 1 });
    onTestFinished(() => c.close());
    await c.run(3000);
    const group = c.leader(0).group(0);
    const { commitIndex } = group;
    const [onFirstDelay, onSecondDelay] = [vi.fn(), vi.fn()];
    const [first, second] = [group.holdCommits(onFirstDelay), group.holdCommits(onSecondDelay)];
    await c.run(500);
    expect(onSecondDelay).not.toHaveBeenCalled();
    const proposal = group.propose(bytes('a'));
    first();
    first();
    await c.run(500);
    expect(await c.settled(group.read())).toBe(commitIndex);
    for (const node of c.nodes) {
      expect([node.group(0).history.last.index, node.group(0).commitIndex]).toEqual([commitIndex + 1, commitIndex]);
    }
    expect([onFirstDelay.mock.calls.length, onSecondDelay.mock.calls.length]).toEqual([0, 1]);
    second();
    await c.settled(proposal);
    await c.run(500);
    for (const node of c.nodes) expect(node.machine(0).list).toEqual(['a']);
  },
);
