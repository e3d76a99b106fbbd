// Replicas that start from a prepared state in a later term, as those of a split group do.
import { expect, onTestFinished, test } from 'vitest';
import { ListMachine, MultiCluster, type TestNode } from '../cluster.js';

test('replicas of a prepared state vote at once, but not after a restart (rule 23)', async () => {
  const c = await MultiCluster.start({ groups: 0 });
  onTestFinished(() => c.close());
  const create = (node: TestNode) => {
    const stateMachine = new ListMachine({ list: [], mark: { term: 50, index: 20, config: c.config } });
    return node.create(0, { stateMachine });
  };
  const winsAtOnce = async (): Promise<boolean> => {
    const [group] = await c.settled(Promise.all(c.nodes.map(create)));
    await c.run(100);
    group.campaign();
    await c.run(200);
    return group.role === 'leader';
  };
  expect(await winsAtOnce()).toBe(true);
  for (const node of c.nodes) await node.kill({ power: true });
  await c.settled(Promise.all(c.nodes.map((node) => node.open())));
  expect(await winsAtOnce()).toBe(false);
});
