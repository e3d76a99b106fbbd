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

const start = async (nodeId, port, options = {}) => {
  const common = { bind: { host: '127.0.0.1', port }, descriptor: new Uint8Array(0), meter: noopMeter };
  const membership = await SwimMembership.start({ nodeId, ...common, ...options });
  closing.push(membership);
  return membership;
};

test('workers reach each other although nothing forwards their advertised ports', async () => {
  const stopped = await Promise.all(['a', 'b', 'c', 'd'].map((id) => start(id, 0)));
  await Promise.all(stopped.map((each) => each.close()));
  const [in0, in1, out0, out1] = stopped.map(({ address }) => Number(address.split(':')[1]));
  const localPorts = new Map().set(out0, in0).set(out1, in1);
  const main = await start('n1', in0, { advertise: `127.0.0.1:${out0}`, localPorts });
  const addresses = { bind: `127.0.0.1:${in1}`, advertise: `127.0.0.1:${out1}`, localPorts };
  const [probers, protocol] = [[], { probeIntervalMs: 100, probeTimeoutMs: 50 }];
  const onProbe = (from) => probers.push(from);
  const worker = await Swim.start({ id: 'n1~1', cluster: 'norikv', protocol, onProbe, ...addresses });
  closing.push(worker);
  await worker.join([main.address]);
  await until(() => probers.length > 1);
  expect(probers[0]).toBe('n1');
  expect(await main.resolve([`127.0.0.1:${in0}`])).toEqual(new Set([`127.0.0.1:${out0}`]));
  expect(main.isReached).toBe(false);

  const other = await Swim.start({ id: 'n2', cluster: 'norikv', bind: '127.0.0.1:0', protocol, localPorts });
  closing.push(other);
  await other.join([main.address]);
  await until(() => main.isReached);
});

test('refuses a wildcard as gossip-advertise', async () => {
  await expect(start('n1', 0, { advertise: '0.0.0.0:7449' })).rejects.toThrow(/--gossip-advertise .* is a wildcard/);
});
