import { expect, test } from 'vitest';
import { Journal, TestNode } from '../helpers/tcp-nodes.js';

test('a peer learns the election timeout before any frame, and counts the bytes of each lane', async () => {
  const seen = new Journal<unknown>();
  const [stating, silent] = [new TestNode('a').transport, new TestNode('b').transport];
  const receiver = (electionTimeoutMs) => ({
    electionTimeoutMs,
    onFrame: (from) => seen.add(`frame of ${from}`),
    onUnreachable: () => {},
    onPeerTimeout: (peer, timeoutMs) => seen.add(`${peer} has ${timeoutMs}`),
  });
  await Promise.all([stating.start(receiver(412.5)), silent.start(receiver(undefined))]);
  const addresses = new Map([stating, silent].map(({ nodeId, address }) => [nodeId, address]));
  for (const transport of [stating, silent]) transport.setPeers(addresses);
  stating.send('b', 'bulk', new Uint8Array(5_000));
  await seen.until(() => seen.items.includes('frame of a') && seen.items.includes('b has undefined'));
  expect(seen.items.slice(0, seen.items.indexOf('frame of a'))).toContain('a has 412.5');
  expect(['control', 'bulk'].map((lane) => silent.receivedBytes('a', lane) > 5_000)).toEqual([false, true]);
});
