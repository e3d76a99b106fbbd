import { noopMeter } from 'nori-observe';
import { Swim } from 'nori-swim';
import { until } from 'nori-testkit';
import { afterEach, expect, test } from 'vitest';
import { SwimMembership } from '../../../src/adapters/membership/swim-membership.js';

const closing: { close(): Promise<void> }[] = [];
afterEach(async () => {
  await Promise.all(closing.splice(0).map((each) => each.close()));
});

test('coalesces the members of one exchange into few notifications', async () => {
  const bind = '127.0.0.1:0';
  const others = await Promise.all(
    Array.from({ length: 20 }, (_, i) => Swim.start({ id: `m${i}`, bind, cluster: 'norikv' })),
  );
  closing.push(...others);
  const [first] = others;
  for (const other of others) if (other !== first) await other.join([first!.address]);
  const membership = await SwimMembership.start({
    nodeId: 'n1',
    bind: { host: '127.0.0.1', port: 0 },
    descriptor: new Uint8Array(0),
    meter: noopMeter,
  });
  closing.push(membership);
  const seen: number[] = [];
  membership.onChange(() => seen.push(membership.peers().length));
  await membership.join([first!.address]);
  await until(() => seen.includes(20));
  await new Promise((resolve) => setImmediate(resolve));
  expect(seen.length).toBeLessThan(10);
});
