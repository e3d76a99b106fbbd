import { systemClock } from 'nori-io';
import type { Lane } from 'nori-raft';
import { type PeerEvent, TcpTransport } from 'nori-raft/tcp-transport';
import { eventually } from 'nori-testkit';
import { afterEach, expect, test } from 'vitest';
import { NodeTransport } from '../../../src/adapters/peer/peer-transport.js';
import { applicantIncarnation } from '../../../src/domain/cluster/incarnation.js';
import { NodeError } from '../../../src/domain/node-error.js';
import { encodeForwarded } from '../../../src/domain/peer-calls/forwarded-operation.js';
import { PEER_METHOD, type PeerHandler } from '../../../src/ports/peer-calls.js';

const MIB = 1024 * 1024;
const TIMEOUT_MS = 60_000;
const NOTHING = new Uint8Array(0);
const GET = encodeForwarded({
  timeoutMs: 0,
  operation: { kind: 'get', key: Uint8Array.of(1), consistency: 'lease', maxStalenessMs: 0 },
});
const WRITE = encodeForwarded({ timeoutMs: 0, operation: { kind: 'write', operations: [], identity: undefined } });

/** A node, or a bare TCP transport that plays a peer frame by frame. */
interface Endpoint {
  readonly transport: NodeTransport | TcpTransport;
  readonly tcp: TcpTransport;
  /** Frames that are not consumed as calls. */
  readonly frames: Uint8Array[];
  readonly connections: Set<string>;
}

const started: Endpoint[] = [];
/** The peers whose Raft frames every node drops. */
const excluded = new Set<string>();
afterEach(() => excluded.clear());
afterEach(() => Promise.all(started.splice(0).map(({ transport }) => transport.close())));

const optionsOf = (nodeId: string, incarnation: string, connections: Set<string>) => ({
  nodeId,
  clusterId: 'c',
  incarnation,
  listen: '127.0.0.1:0',
  clock: systemClock,
  random: Math.random,
  onEvent: (event: PeerEvent): void => {
    if (event.type === 'connected') connections.add(`${event.direction} ${event.lane}`);
    if (event.type === 'disconnected') connections.delete(`${event.direction} ${event.lane}`);
  },
});

const start = async <T extends Endpoint>(endpoint: T): Promise<T> => {
  started.push(endpoint);
  const onFrame = (_from: string, _lane: string, frame: Uint8Array) => endpoint.frames.push(frame);
  await endpoint.transport.start({ onFrame, onUnreachable() {}, frameRevision: 1 });
  return endpoint;
};

const startNode = (nodeId: string, handler: PeerHandler = async () => NOTHING, listen = '127.0.0.1:0') => {
  const connections = new Set<string>();
  let tcp!: TcpTransport;
  const transport = new NodeTransport({
    ...optionsOf(nodeId, 'start 1', connections),
    listen,
    connect: (options) => {
      tcp = new TcpTransport(options);
      return tcp;
    },
    accepts: () => true,
    excludes: (peer) => excluded.has(peer),
    handler,
  });
  return start({ transport, tcp, frames: [] as Uint8Array[], connections });
};

const startBare = (nodeId: string, incarnation = 'start 1') => {
  const connections = new Set<string>();
  const tcp = new TcpTransport(optionsOf(nodeId, incarnation, connections));
  return start({ transport: tcp, tcp, frames: [] as Uint8Array[], connections });
};

const WAIT = { timeoutMs: 20_000, intervalMs: 2 };

const link = async (...both: readonly Endpoint[]): Promise<void> => {
  const addresses = new Map(both.map(({ tcp }) => [tcp.nodeId, tcp.address]));
  for (const { tcp } of both) tcp.setPeers(addresses);
  await eventually(() => expect(both.map(({ connections }) => connections.size)).toEqual([4, 4]), WAIT);
};

/** A handler that responds when the test says so. */
const manual = () => {
  const respond: ((body: Uint8Array) => void)[] = [];
  const handler: PeerHandler = () => new Promise((resolve) => respond.push(resolve));
  return { respond, handler };
};

/** The response to a request frame that has an empty body. */
const responseTo = (request: Uint8Array, body: number, method = request.at(-1)!): Uint8Array =>
  Uint8Array.of(0x80, 2, ...request.subarray(2, -1), method, body);

test('reports a peer port that is in use, and names its flag', async () => {
  const { address } = (await startNode('n1')).transport;
  await expect(startNode('n1', undefined, address)).rejects.toMatchObject({
    code: 'ADDRESS_IN_USE',
    message: `${address} is in use. Choose another --peer-addr.`,
  });
});

test("a response on a node's own connection is no sign that the peer's connection works", async () => {
  const [leader, follower] = await Promise.all([startNode('n1'), startNode('n2')]);
  await link(leader, follower);
  leader.transport.send('n2', 'control', Uint8Array.of(1));
  await eventually(() => expect(follower.frames).toHaveLength(1), WAIT);
  follower.transport.send('n1', 'control', Uint8Array.of(2), true);
  await eventually(() => expect(leader.frames).toHaveLength(1), WAIT);
  expect(leader.transport.linkTo('n2')).toMatchObject({ isAwaited: true, framesReceived: 0 });
  expect(follower.transport.linkTo('n1')).toMatchObject({ isAwaited: false });
});

test('a refusal of any call keeps its retry delay, or its lack of one', async () => {
  const delaysMs = [undefined, 0, 250, 0.5];
  const leader = { id: 'n3', address: 'n3:7447' };
  const refuse: PeerHandler = (_from, _method, [at]) =>
    Promise.reject(new NodeError('RESOURCE_EXHAUSTED', 'Busy.', { leader, retryAfterMs: delaysMs[at] }));
  const [caller, callee] = await Promise.all([startNode('n1'), startNode('n2', refuse)]);
  await link(caller, callee);
  for (const method of Object.values(PEER_METHOD)) {
    const calls = delaysMs.map((_, at) => caller.transport.call('n2', method, Uint8Array.of(at), TIMEOUT_MS));
    const errors = await Promise.all(calls.map((call) => call.catch((error) => error)));
    expect(errors).toMatchObject([undefined, 0, 250, 1].map((retryAfterMs) => ({ leader, retryAfterMs })));
  }
});

test("ignores an older peer's response to the previous process, and a response with another method", async () => {
  const [callee, before] = await Promise.all([startBare('n2'), startNode('n1')]);
  await link(callee, before);
  const lost = before.transport.call('n2', PEER_METHOD.forward, NOTHING, TIMEOUT_MS).catch((error: unknown) => error);
  await eventually(() => expect(callee.frames).toHaveLength(1), WAIT);
  await before.transport.close();
  expect(await lost).toMatchObject({ code: 'UNAVAILABLE', isLost: true });

  const after = await startNode('n1');
  await link(callee, after);
  const call = after.transport.call('n2', PEER_METHOD.forward, NOTHING, TIMEOUT_MS);
  await eventually(() => expect(callee.frames).toHaveLength(2), WAIT);
  callee.tcp.send('n1', 'control', responseTo(callee.frames[0]!, 1));
  callee.tcp.send('n1', 'control', responseTo(callee.frames[1]!, 2, PEER_METHOD.scanPart));
  callee.tcp.send('n1', 'control', responseTo(callee.frames[1]!, 3));
  expect([...(await call)]).toEqual([3]);
});

test.each(['start 1', 'start 2'])('does not respond to the next process of an older caller (%s)', async (next) => {
  const { respond, handler } = manual();
  const [callee, before] = await Promise.all([startNode('n2', handler), startBare('n1')]);
  const request = Uint8Array.of(0x80, 1, 1, PEER_METHOD.forward);
  await link(callee, before);
  before.tcp.send('n2', 'control', request);
  await eventually(() => expect(respond).toHaveLength(1), WAIT);
  await before.tcp.close();

  const after = await startBare('n1', next);
  await link(callee, after);
  after.tcp.send('n2', 'control', request);
  await eventually(() => expect(respond).toHaveLength(2), WAIT);
  respond[0]!(Uint8Array.of(1));
  respond[1]!(Uint8Array.of(2));
  await eventually(() => expect(after.frames).not.toEqual([]), WAIT);
  expect([...after.frames[0]!]).toEqual([...responseTo(request, 2)]);
});

test('fails a call when the connection for its response ends', async () => {
  const { respond, handler } = manual();
  const [caller, callee, other] = await Promise.all([startNode('n1'), startNode('n2', handler), startBare('n3')]);
  await link(caller, callee);
  const call = caller.transport.call('n2', PEER_METHOD.forward, WRITE, TIMEOUT_MS);
  await eventually(() => expect(respond).toHaveLength(1), WAIT);
  callee.tcp.setPeers(new Map([['n1', other.tcp.address]]));
  await expect(call).rejects.toMatchObject({ message: 'The connection to node n2 ended.', isLost: true });
  expect(caller.transport.reachable()).toEqual(['n2']);
});

test.each([
  ['get', PEER_METHOD.forward, GET],
  ['scan part', PEER_METHOD.scanPart, NOTHING],
] as const)('under congestion refuses a %s, responds to a write and leaves room for Raft', async (_, method, body) => {
  const { respond, handler } = manual();
  const [caller, callee] = await Promise.all([startNode('n1'), startNode('n2', handler)]);
  await link(caller, callee);
  const reads = Promise.allSettled(
    Array.from({ length: 80 }, () => caller.transport.call('n2', method, body, TIMEOUT_MS)),
  );
  const write = caller.transport.call('n2', PEER_METHOD.forward, WRITE, TIMEOUT_MS);
  await eventually(() => expect(respond).toHaveLength(81), WAIT);
  const large = new Uint8Array(MIB);
  for (const each of respond) each(large);
  await Promise.resolve();
  expect(callee.transport.queuedBytes('n1', 'bulk')).toBeLessThan(6 * MIB);
  expect(callee.transport.send('n1', 'bulk', new Uint8Array(8 * MIB))).toBe(true);

  expect((await write).length).toBe(MIB);
  const outcomes = (await reads).map((read) =>
    read.status === 'fulfilled' ? read.value.length : `${read.reason.code}, lost: ${read.reason.isLost}`,
  );
  expect(new Set(outcomes)).toEqual(new Set([MIB, 'UNAVAILABLE, lost: false']));
});

test.each<[Lane, number]>([
  ['control', 60_000],
  ['bulk', MIB],
])('holds a response while Raft fills the %s queue', async (lane, bytes) => {
  const { respond, handler } = manual();
  const [caller, callee] = await Promise.all([startNode('n1'), startNode('n2', handler)]);
  await link(caller, callee);
  const call = caller.transport.call('n2', PEER_METHOD.forward, GET, TIMEOUT_MS);
  await eventually(() => expect(respond).toHaveLength(1), WAIT);
  const append = new Uint8Array(MIB);
  while (callee.transport.send('n1', lane, append));
  respond[0]!(new Uint8Array(bytes));
  expect((await call).length).toBe(bytes);
});

test('reports a request as lost only if the connection had accepted it', async () => {
  const [caller, callee] = await Promise.all([startNode('n1'), startBare('n2')]);
  await link(caller, callee);
  const large = new Uint8Array(MIB);
  const calls = Array.from({ length: 8 }, () =>
    caller.transport.call('n2', PEER_METHOD.forward, large, TIMEOUT_MS).catch(({ isLost }) => isLost),
  );
  await caller.transport.close();
  expect(await Promise.all(calls)).toEqual([true, true, true, true, false, false, false, false]);
});

test('exchanges calls but no Raft frames with a peer while it is excluded', async () => {
  const [fenced, lost] = [await startNode('fenced'), await startNode('lost')];
  await link(fenced, lost);
  excluded.add('lost');
  expect(fenced.transport.send('lost', 'control', Uint8Array.of(1))).toBe(false);
  expect(lost.transport.send('fenced', 'control', Uint8Array.of(2))).toBe(true);
  // The call follows the frame on the same connection.
  await lost.transport.call('fenced', PEER_METHOD.readClock, NOTHING, TIMEOUT_MS);
  excluded.clear();
  fenced.transport.send('lost', 'control', Uint8Array.of(3));
  lost.transport.send('fenced', 'control', Uint8Array.of(4));
  await eventually(
    () => expect([lost, fenced].map(({ frames }) => frames.map(([first]) => first))).toEqual([[3], [4]]),
    WAIT,
  );
});

test('an applicant does not count as the member with its id, and gets no Raft frames or calls', async () => {
  const [node, applicant] = [await startNode('n1'), await startBare('n2', 'blank-7f')];
  await link(node, applicant);
  expect(node.transport.reachable()).toEqual([]);
  expect(node.transport.absentMs('n2')).toBeGreaterThan(0);
  expect(node.transport.send('n2', 'control', Uint8Array.of(1))).toBe(false);
  await expect(node.transport.call('n2', PEER_METHOD.report, NOTHING, TIMEOUT_MS)).rejects.toThrow(/cannot be reached/);
  for (const method of [PEER_METHOD.fetchMeta, PEER_METHOD.forward]) {
    applicant.transport.send('n1', 'control', Uint8Array.of(0x80, 1, method, method));
  }
  const kindsByCall = () => Object.fromEntries(applicant.frames.map(([, kind, id]) => [id, kind]));
  await eventually(() => expect(kindsByCall()).toEqual({ [PEER_METHOD.fetchMeta]: 2, [PEER_METHOD.forward]: 3 }), WAIT);
});

test('disconnects a member when it is replaced, but not its successor', async () => {
  const [node, peer] = [await startNode('n1'), await startBare('n2', 'log.1.a..5')];
  await link(node, peer);
  node.transport.setPeers(new Map([['n2', peer.tcp.address]]));
  node.transport.setSuccessor('n2', 5);
  expect(node.transport.absentMs('n2')).toBe(0);
  node.transport.setSuccessor('n2', 6);
  expect(node.transport.absentMs('n2')).toBeGreaterThan(0);
  expect(node.transport.reachable()).toEqual([]);
});

test('a connection keeps the incarnation of its own handshake when another handshake overlaps it', async () => {
  const connections = new Set<string>();
  const transport = new NodeTransport({
    ...optionsOf('a', 'start 1', connections),
    connect: (options) =>
      new TcpTransport({
        ...options,
        // A late handshake of the peer's former process is accepted too, but never completes.
        acceptIncarnation: (peer, shown, known) =>
          [shown, applicantIncarnation('late')].every((each) => options.acceptIncarnation(peer, each, known)),
      }),
    accepts: () => true,
    handler: async () => NOTHING,
  });
  const [, b] = await Promise.all([start({ transport, frames: [] }), startBare('b')]);
  transport.setPeers(new Map([['b', b.tcp.address]]));
  b.tcp.setPeers(new Map([['a', transport.address]]));
  await eventually(() => expect(connections.size).toBe(4));
  expect([transport.isApplicant('b'), transport.reachable()]).toEqual([false, ['b']]);
});
