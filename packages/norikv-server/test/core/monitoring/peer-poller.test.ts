import { expect, test } from 'vitest';
import { PeerPoller } from '../../../src/core/monitoring/peer-poller.js';
import { NodeError } from '../../../src/domain/node-error.js';
import type { PeerCalls } from '../../../src/ports/peer-calls.js';

test('asks a peer when it connects, soon after a failure, and otherwise at the interval', async () => {
  let seconds = 0;
  const peers: PeerCalls = {
    reachable: () => (seconds === 70 ? [] : ['n2']),
    call: async () => {
      if (seconds < 4) throw new NodeError('UNAVAILABLE', 'The node is starting');
      return new TextEncoder().encode('{}');
    },
  };
  const received: number[] = [];
  const poller = new PeerPoller({ monotonic: () => seconds * 1000 }, 60_000, (_nodeId, report) => {
    if (report !== undefined) received.push(seconds);
  });
  for (; seconds < 140; seconds += 2) {
    poller.poll(peers);
    await new Promise(setImmediate);
  }
  expect(received).toEqual([4, 64, 72, 132]);
});
