import { expect, test } from 'vitest';
import { lacking } from '../../../../test/support/prerequisites.js';
import type { TcpTransportOptions } from '../../src/tcp-transport.js';
import { hasOpenssl, makeCertificates } from '../helpers/certificates.js';
import { Journal, TestNode } from '../helpers/tcp-nodes.js';

/** A node that responds to each frame of the kind 1 with `size` bytes of the kind 2. */
async function start(nodeId: string, frameRevision?: number, options: Partial<TcpTransportOptions> = {}) {
  const node = new TestNode(nodeId, options);
  const seen = new Journal<string>();
  await node.transport.start({
    frameRevision,
    onPeerRevision: (peer, revision) => seen.add(`${peer} has revision ${revision}`),
    onFrame: (from, lane, [kind, size], isResponse) => {
      if (kind === 1) node.transport.send(from, lane, new Uint8Array(size).fill(2), true);
      seen.add(kind === 1 ? 'request' : `response on the connection of ${isResponse ? nodeId : from}`);
    },
    onUnreachable: () => {},
  });
  return Object.assign(node, { seen, sees: (text: string) => seen.find((item) => item.startsWith(text)) });
}

async function connect(a: TestNode, b: TestNode): Promise<void> {
  a.transport.setPeers(new Map([['b', b.address]]));
  b.transport.setPeers(new Map([['a', a.address]]));
  await Promise.all([a.connectedTo('b'), a.connectedFrom('b'), b.connectedTo('a'), b.connectedFrom('a')]);
}

test.each([
  ["returns on its request's connection", 1, 64, 'a'],
  ['takes the other connection if it is large', 1, 65, 'b'],
  ['takes the other connection to a node that states no revision', undefined, 64, 'b'],
])('a response %s', async (_, revision, size, dialler) => {
  const [a, b] = await Promise.all([start('a', revision), start('b', 1)]);
  await connect(a, b);
  a.transport.send('b', 'control', Uint8Array.of(1, size));
  expect(await a.sees('response')).toBe(`response on the connection of ${dialler}`);
  expect(b.seen.items).toContain(`a has revision ${revision ?? 0}`);
});

test.skipIf(lacking(hasOpenssl(), 'install openssl'))(
  "a response returns on its request's TLS connection",
  async () => {
    const certificates = makeCertificates(['a', 'b']);
    const [a, b] = await Promise.all([start('a', 1, { tls: certificates.a }), start('b', 1, { tls: certificates.b })]);
    await connect(a, b);
    a.transport.send('b', 'control', Uint8Array.of(1, 10));
    expect(await a.sees('response')).toBe('response on the connection of a');
  },
);

test("a peer's revision is forgotten when its connection ends", async () => {
  const [a, b] = await Promise.all([start('a', 1), start('b', 7)]);
  await connect(a, b);
  await b.transport.close();
  await a.event('disconnected', { direction: 'out', lane: 'control' });
  expect(a.seen.items).toEqual(['b has revision 7', 'b has revision undefined']);
});

test('a response from another log than that of the incoming connection is dropped (rule 31)', async () => {
  const [a, b, other] = await Promise.all([
    start('a', 1, { acceptIncarnation: () => true }),
    start('b', 1),
    start('b', 1, { incarnation: 'an empty log', acceptsUnknownPeers: true }),
  ]);
  a.transport.setPeers(new Map([['b', other.address]]));
  b.transport.setPeers(new Map([['a', a.address]]));
  await Promise.all([a.connectedTo('b'), a.connectedFrom('b')]);
  a.transport.send('b', 'control', Uint8Array.of(1, 1));
  await other.sees('request');
  await other.transport.close();
  await a.event('disconnected', { direction: 'out', lane: 'control' });
  expect(a.seen.items.filter((item) => item.startsWith('response'))).toEqual([]);
});
