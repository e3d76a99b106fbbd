import { Socket } from 'node:dgram';
import { noopMeter } from 'nori-observe';
import { expect, onTestFinished, test, vi } from 'vitest';
import { SwimMembership } from '../../../src/adapters/membership/swim-membership.js';

const EVENTUALLY = { timeout: 25_000 };

test('a peer that responds only over TCP is marked, until its datagrams arrive again', async () => {
  const start = async (nodeId) => {
    const bind = { host: '127.0.0.1', port: 0 };
    const membership = await SwimMembership.start({ nodeId, bind, descriptor: new Uint8Array(0), meter: noopMeter });
    onTestFinished(() => membership.close());
    return membership;
  };
  const [one, other] = [await start('n1'), await start('n2')];
  await one.join([other.address]);
  const isBlocked = () => one.peers()[0].isUdpBlocked;
  expect(isBlocked()).toBe(false);

  const firewall = vi.spyOn(Socket.prototype, 'send').mockImplementation((_packet, _port, _host, sent) => sent?.(null));
  onTestFinished(() => firewall.mockRestore());
  await expect.poll(isBlocked, EVENTUALLY).toBe(true);
  firewall.mockRestore();
  await expect.poll(isBlocked, EVENTUALLY).toBe(false);
}, 60_000);
