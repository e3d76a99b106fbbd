// A scan page that any node can serve does not wait for an unreachable or busy node.
import { expect, test } from 'vitest';
import type { FakeNode } from '../support/fake-node.js';
import { connect, startNode, until } from '../support/harness.js';

test('pages requested without a connection go to the first node that reconnects', async () => {
  const [node, silent] = [await startNode(), await startNode({ silent: true })];
  const stores = [node, silent].map(({ address }, i) => ({ nodeId: `n${i + 1}`, store: 0, address }));
  // Half of the shards are led by a node that accepts connections but never responds.
  node.view = { ...node.view, stores, shardLeaders: Array.from({ length: 16 }, (_, i) => 1 + (i % 2)) };
  node.preset('k', 'v');
  const client = await connect([node, silent], { connectTimeoutMs: 20_000 });
  await node.stop();
  await until(() => client.stats().channels.every(({ state }) => state !== 'ready'));
  const pages = Array.from({ length: 20 }, async () => (await client.scan({ timeoutMs: 5_000 }).next()).value);
  await until(() => client.stats().pending === 20);
  await node.listen();
  for (const entry of await Promise.all(pages)) expect(entry).toMatchObject({ key: new Uint8Array([107]) });
});

test('pages go to the node with fewer pending operations', async () => {
  const nodes = [await startNode(), await startNode()];
  const stores = nodes.map(({ address }, i) => ({ nodeId: `n${i + 1}`, store: 0, address }));
  for (const node of nodes) {
    node.view = { ...node.view, stores, shardLeaders: Array.from({ length: 16 }, (_, i) => 1 + (i % 2)) };
    node.preset('k', 'v');
  }
  const client = await connect(nodes);
  await until(() => client.stats().channels.every(({ state }) => state === 'ready'));
  const [busy, other] = nodes as [FakeNode, FakeNode];
  busy.onScan = () => 'silence';
  const unanswered: Promise<unknown>[] = [];
  while (busy.scans === 0) {
    const page = client.scan({ timeoutMs: 500 }).next();
    unanswered.push(page.catch(() => undefined));
    await Promise.race([page, until(() => busy.scans > 0)]);
  }
  const before = other.scans;
  for (let i = 0; i < 30; i++) await client.scan({ timeoutMs: 500 }).next();
  expect([busy.scans, other.scans - before]).toEqual([1, 30]);
  await Promise.all(unanswered);
});
