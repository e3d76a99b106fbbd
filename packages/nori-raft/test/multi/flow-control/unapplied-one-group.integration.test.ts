// A follower whose state machine is stalled, with the default limits.
import { expect, test } from 'vitest';
import { MultiCluster, outcomeOf } from '../cluster.js';

const MIB = 1024 * 1024;

test('a follower that cannot apply stops accepting entries at 64 MiB, even from a single group', async () => {
  const c = await MultiCluster.start();
  await c.run(500);
  const held = c.node(3);
  let release!: () => void;
  held.machine(0).gate = new Promise<void>((resolve) => (release = resolve));
  const first = held.group(0).appliedIndex;
  const data = new Uint8Array(MIB).fill(97);
  for (let i = 0; i < 80; i++) {
    const outcome = outcomeOf(c.node(1).group(0).propose(data));
    await c.until(() => outcome.settled);
    expect(outcome.code).toBeUndefined();
  }
  await c.run(500);
  expect(held.group(0).appliedIndex).toBe(first);
  expect(held.group(0).status().lastIndex - first).toBeLessThan(70);
  held.machine(0).gate = undefined;
  release();
  await c.run(2000);
  expect(held.group(0).appliedIndex).toBe(c.node(1).group(0).appliedIndex);
  await c.close();
});
