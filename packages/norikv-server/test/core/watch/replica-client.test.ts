import { expect, test } from 'vitest';
import { ReplicaClient } from '../../../src/core/watch/replica-client.js';

test("a user's read does not wait behind all reads of another user", async () => {
  const client = new ReplicaClient({ peers: { nodeId: 'n1' } });
  const order = [];
  const all = Array.from({ length: 2001 }, (_, i) => {
    const holder = i < 2000 ? 'leaky' : 'shop';
    return new Promise((done) => client.enqueue('n2', { holder, readFrom: async () => done(order.push(holder)) }));
  });
  await Promise.all(all);
  expect(order.indexOf('shop')).toBeLessThan(20);
});
