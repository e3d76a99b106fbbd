import { VirtualClock } from 'nori-testkit';
import { expect, test } from 'vitest';
import { StartQuarantine } from '../../../src/adapters/peer/start-quarantine.js';
import { noPeers } from '../../../src/adapters/raft/no-peers.js';

const start = () => {
  const clock = new VirtualClock();
  const quarantine = new StartQuarantine({ clock, expected: () => ['n2', 'n3'], onEnd: () => {} });
  const transport = quarantine.wrap({ ...noPeers('n1'), send: () => true, reachable: () => [] });
  const connect = (peer: string): void =>
    quarantine.onPeerEvent({ type: 'connected', peer, lane: 'control', direction: 'in' });
  const sendsAfter = async (ms: number, isResponse = false): Promise<boolean> => {
    await clock.advanceAsync(ms);
    return transport.send('n2', 'control', Uint8Array.of(1), isResponse);
  };
  return { connect, sendsAfter };
};

test('a restarted node sends nothing until it has listened to every live peer for two heartbeats (rule 4)', async () => {
  const { connect, sendsAfter } = start();
  expect(await sendsAfter(60_000)).toBe(false);
  connect('n2');
  expect(await sendsAfter(900)).toBe(false);
  connect('n3');
  expect(await sendsAfter(500)).toBe(false);
  expect(await sendsAfter(100)).toBe(true);
});

test('a restarted node confirms no read during its quarantine (rule 31)', async () => {
  const { connect, sendsAfter } = start();
  connect('n2');
  expect([await sendsAfter(0, true), await sendsAfter(2_000, true)]).toEqual([false, true]);
});

test('a peer that does not connect delays it by two seconds at most', async () => {
  const { connect, sendsAfter } = start();
  connect('n2');
  expect(await sendsAfter(2_000)).toBe(true);
});
