// Nodes that advertise addresses which the client cannot reach, as containers behind published ports do.
import { createServer, type Server, type Socket } from 'node:net';
import { expect, test } from 'vitest';
import { errorDetail, type FakeNode, type ViewInit } from '../support/fake-node.js';
import { afterwards, clock, connect, failure, startNode, text, until } from '../support/harness.js';

/** An address that refuses connections until `open` is called, and then proxies them to `target`. */
const forwarding = async (target: FakeNode) => {
  const sockets = new Set<Socket>();
  const server: Server = createServer((socket) => {
    const [host, port] = target.address.split(':');
    const onward = new (socket.constructor as typeof Socket)().connect(Number(port), host!);
    for (const each of [socket, onward]) {
      sockets.add(each);
      each.setNoDelay(true).on('error', () => {});
    }
    socket.pipe(onward).pipe(socket);
  });
  const listen = (port: number) => new Promise<void>((resolve) => server.listen(port, '127.0.0.1', resolve));
  const close = () =>
    new Promise<void>((resolve) => {
      server.close(() => resolve());
      for (const socket of sockets) socket.destroy();
    });
  await listen(0);
  const { port } = server.address() as { port: number };
  await close();
  afterwards(close);
  return { address: `127.0.0.1:${port}`, open: () => listen(port) };
};

/** Two nodes. The second is the leader, and its advertised address is unreachable. */
const cluster = async () => {
  const follower = await startNode();
  const leader = await startNode({ nodeId: 'n2' });
  const advertised = await forwarding(leader);
  const view: ViewInit = {
    ...follower.view,
    nodes: ['n1', 'n2'].map((nodeId) => ({ nodeId, state: 1 })),
    stores: [
      { nodeId: 'n1', store: 0, address: follower.address },
      { nodeId: 'n2', store: 0, address: advertised.address },
    ],
    shardLeaders: new Array(follower.view.shardCount).fill(2),
    shardTerms: new Array(follower.view.shardCount).fill(3n),
  };
  follower.view = leader.view = view;
  follower.onRow = () =>
    errorDetail('NOT_LEADER', { message: 'n2 leads', leaderAddress: advertised.address, leaderTerm: 3n });
  return { follower, leader, advertised };
};

test('the leader is reached through its endpoint, then at its advertised address once that works', async () => {
  const { follower, leader, advertised } = await cluster();
  const client = await connect([follower, leader]);
  await client.put('a', '1');
  await client.batch([{ type: 'put', key: 'b', value: '2' }]);
  expect(text((await client.getMany(['a']))[0]?.value)).toBe('1');
  expect(leader.keys).toEqual(['a', 'b']);

  await advertised.open();
  await until(() =>
    client.stats().channels.some(({ address, state }) => address === advertised.address && state === 'ready'),
  );
  await until(() => !client.stats().channels.some(({ address }) => address === leader.address));
  await client.put('c', '3');
  expect(leader.keys).toEqual(['a', 'b', 'c']);
});

/** Makes a node serve proxy connections and return `NOT_LEADER` on direct ones. */
const acceptForwarded = (node: FakeNode, leaderAddress: string): void => {
  node.onRow = ({ isProxy }) =>
    isProxy ? undefined : errorDetail('NOT_LEADER', { message: 'n2 leads', leaderAddress, leaderTerm: 3n });
};

test('without such an endpoint, a reachable node forwards operations until the leader is reachable', async () => {
  const { follower, leader, advertised } = await cluster();
  acceptForwarded(follower, advertised.address);
  const client = await connect(follower);
  await client.put('a', '1');
  await client.batch([{ type: 'put', key: 'b', value: '2' }]);
  expect(text((await client.get('a'))?.value)).toBe('1');
  expect(follower.keys).toEqual(['a', 'b']);

  await advertised.open();
  await until(() => client.stats().channels.every(({ state, passesOn }) => state === 'ready' && !passesOn));
  await client.put('c', '3');
  expect(leader.keys).toEqual(['c']);
});

test('operations do not wait for an address that never responds', async () => {
  const { follower, leader } = await cluster();
  const mute = await startNode({ silent: true });
  follower.view = {
    ...follower.view,
    stores: [follower, mute].map(({ address }, i) => ({ nodeId: `n${i + 1}`, store: 0, address })),
  };
  acceptForwarded(follower, mute.address);
  const client = await connect(follower, { connectTimeoutMs: 60_000, timeoutMs: 20_000 });
  await Promise.all([client.put('a', '1'), client.getMany(['a', 'b'])]);
  expect([follower.keys, leader.keys]).toEqual([['a'], []]);
});

test('an address that reaches the wrong node is not retried repeatedly', async () => {
  const node = await startNode();
  const { address } = node;
  // Published ports on one host: each node advertises its address inside its container.
  const stores = ['n1', 'n2'].map((nodeId) => ({ nodeId, store: 0, address }));
  node.view = { ...node.view, stores, shardLeaders: new Array(node.view.shardCount).fill(2) };
  acceptForwarded(node, address);
  const client = await connect(node);
  for (let i = 0; i < 50; i++) await client.put('a', String(i));
  expect(node.rows.filter(({ isProxy }) => isProxy)).toHaveLength(50);
  // Each new connection may reach another node: one direct connection and one proxy connection.
  expect(node.rows.length).toBeLessThanOrEqual(52);
});

test('a slow forwarded operation is not resent', async () => {
  const node = await startNode();
  const { address } = node;
  const stores = ['n1', 'n2'].map((nodeId) => ({ nodeId, store: 0, address }));
  node.view = { ...node.view, stores, shardLeaders: new Array(node.view.shardCount).fill(2) };
  acceptForwarded(node, address);
  const client = await connect(node);
  node.onRows = (rows, call) => {
    if (rows[0]!.isProxy) clock.setTimer(500, () => call.respond(rows));
    else call.respond(rows);
  };
  await client.put('a', '1');
  expect(node.rows.map(({ isProxy }) => isProxy)).toEqual([false, true]);
});

test('a forwarded write whose response is lost is retried with the same idempotency key', async () => {
  const { follower, advertised } = await cluster();
  acceptForwarded(follower, advertised.address);
  const client = await connect(follower);
  follower.onRows = (rows, call) => {
    if (!rows[0]!.isProxy) return call.respond(rows);
    follower.onRows = undefined;
    call.apply(rows);
    follower.dropConnections();
  };
  await client.put('a', '1', { ifAbsent: true });
  const sent = follower.rows.filter(({ isProxy }) => isProxy);
  expect(sent.length).toBeGreaterThan(1);
  expect(new Set(sent.map(({ client: id, sequence }) => `${id}:${sequence}`)).size).toBe(1);
});

/** Returns the error of an operation that timed out between attempts rather than during one. */
const failureBetween = async (operation: () => Promise<unknown>) => {
  for (;;) {
    const error = await failure(operation());
    if (!/no response/.test(error.message)) return error;
  }
};

test('if no node forwards, the error names the unreachable address and the cause', async () => {
  const { follower, advertised } = await cluster();
  const client = await connect(follower);
  const what = new RegExp(
    `^Leader n2 is unreachable at its advertised address ${advertised.address} ` +
      '\\(.*ECONNREFUSED.*\\); check rpc-advertise',
  );
  for (const operation of [
    () => client.put('a', '1', { timeoutMs: 400 }),
    () => client.get('a', { timeoutMs: 400 }),
    () => client.getMany(['a', 'b'], { timeoutMs: 400 }),
    () => client.delete('a', { timeoutMs: 400 }),
    () => client.batch([{ type: 'put', key: 'a', value: '1' }], { timeoutMs: 400 }),
  ]) {
    const error = await failureBetween(operation);
    expect([error.code, error.message]).toEqual(['UNAVAILABLE', expect.stringMatching(what)]);
    expect(error.details.attempts).toContainEqual(
      expect.objectContaining({ node: 'n2', address: advertised.address, code: 'UNAVAILABLE' }),
    );
  }

  await advertised.open();
  await client.put('a', '1');
  expect(follower.keys).toEqual([]);
});
