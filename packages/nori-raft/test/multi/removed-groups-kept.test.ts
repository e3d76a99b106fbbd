// Removed groups must not stay in memory.
import { setFlagsFromString } from 'node:v8';
import { runInNewContext } from 'node:vm';
import { expect, test } from 'vitest';
import { bytes, MultiCluster, outcomeOf } from './cluster.js';

/** Collects all garbage. */
function collectGarbage(): void {
  setFlagsFromString('--expose-gc');
  (runInNewContext('gc') as () => void)();
}

test('a removed group is garbage-collected, even an idle single-replica one', async () => {
  const c = await MultiCluster.start({ size: 1, groups: 0 });
  const node = c.node(1);
  const machines: WeakRef<object>[] = [];
  for (let g = 0; g < 5; g++) {
    await c.settled(node.create(g));
    await c.until(() => node.group(g).role === 'leader');
    // A request is always pending at each tick.
    for (let i = 0; i < 40; i++) {
      const release = node.stallDisk();
      outcomeOf(node.group(g).propose(bytes('a')));
      await c.run(60);
      release();
    }
    await c.run(1);
    machines.push(new WeakRef(node.machine(g)));
    await c.settled(node.multi.removeGroup(g));
    node.machines.delete(g);
    node.forget(g);
  }
  // The tick wheel completes several revolutions.
  await c.run(20_000);
  collectGarbage();
  expect(machines.filter((machine) => machine.deref() !== undefined).length).toBeLessThan(2);
  await c.close();
});
