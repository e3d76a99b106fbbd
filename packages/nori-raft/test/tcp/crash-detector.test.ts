// The hints of a crash that the TCP transport gives its receiver. Peer b is played by bare sockets.
import { expect, test } from 'vitest';
import { acceptance, BareServer, dialAs, startNodes, TestNode } from '../helpers/tcp-nodes.js';

/** Connects node a with b on the control lane, in both directions. No backoff ends during a test. */
async function connected() {
  const server = await BareServer.listen();
  const retries = { retryDelayMinMs: 600_000, retryDelayMaxMs: 600_000 };
  const a = await new TestNode('a', { ...retries, acceptIncarnation: () => true }).start();
  a.transport.setPeers(new Map([['b', server.address]]));
  const outgoing = await server.connection('control');
  outgoing.socket.write(acceptance('b'));
  const incoming = await dialAs('b', a);
  await server.connection('bulk');
  for (const direction of ['in', 'out'] as const) await a.event('connected', { lane: 'control', direction });
  const reset = async (direction: 'in' | 'out'): Promise<void> => {
    (direction === 'in' ? incoming : outgoing).socket.resetAndDestroy();
    await a.event('disconnected', { lane: 'control', direction });
  };
  return { a, server, reset };
}

test('a peer that has closed its connections and listens no more is suspected', async () => {
  const [a, b] = [new TestNode('a'), new TestNode('b')];
  await startNodes(a, b);
  const from = a.events.items.length;
  await b.transport.close();
  await a.event('disconnected', { lane: 'control', direction: 'in' }, from);
  await a.event('dial-failed', { lane: 'control' }, a.events.items.length);
  expect(a.suspicions.items.at(-1)).toEqual(['b', true]);
});

test.each(['in', 'out'] as const)('the reset of only the %s connection is no hint', async (direction) => {
  const { a, reset } = await connected();
  await reset(direction);
  expect(a.suspicions.items).toEqual([]);
});

test.each([
  ['in', 'out'],
  ['out', 'in'],
] as const)('after resets of %s and %s, a host that accepts clears a peer that does not respond', async (...order) => {
  const { a, reset } = await connected();
  for (const direction of order) await reset(direction);
  await a.suspicions.until(() => a.suspicions.items.length === 2);
  expect(a.suspicions.items).toEqual([
    ['b', true],
    ['b', false],
  ]);
});

test.each([
  ['a proxy closes the new connection', undefined],
  ['another process responds', acceptance('b', { incarnation: 'next start' })],
])('the peer is suspected again if %s', async (_, reply) => {
  const { a, server, reset } = await connected();
  const accepted = server.accepted.items.length;
  await reset('in');
  await reset('out');
  await a.suspicions.until(() => a.suspicions.items.length === 2);
  await server.accepted.until(() => server.accepted.items.length > accepted);
  const { socket } = server.accepted.items.at(-1)!;
  if (reply === undefined) socket.destroy();
  else socket.write(reply);
  await a.suspicions.until(() => a.suspicions.items.length === 3);
  expect(a.suspicions.items[2]).toEqual(['b', true]);
});

test('connections that this node closes are no hint', async () => {
  const { a } = await connected();
  a.transport.setPeers(new Map());
  await a.event('disconnected', { lane: 'control', direction: 'in' });
  expect(a.suspicions.items).toEqual([]);
});
