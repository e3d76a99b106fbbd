// Isolated, frozen and foreign nodes. Unless a test says otherwise, the client is configured with one of three nodes.
import { describe, expect, onTestFinished, test, vi } from 'vitest';
import { errorDetail, type FakeNode } from '../support/fake-node.js';
import { clock, connect, failure, sleep, startNode, until } from '../support/harness.js';

const SHARDS = 16;
const ledBy = (node: number, term: bigint) => ({
  shardLeaders: new Array(SHARDS).fill(node),
  shardTerms: new Array(SHARDS).fill(term),
});

/** The first node leads, and the others only forward. On each node, the value of `k` is that node's number. */
const cluster = async () => {
  const nodes = await Promise.all([1, 2, 3].map((number) => startNode({ nodeId: `n${number}` })));
  const leaderAddress = nodes[0]!.address;
  for (const [at, node] of nodes.entries()) {
    node.view = {
      ...node.view,
      ...ledBy(1, 2n),
      nodes: nodes.map(({ nodeId }) => ({ nodeId, state: 1 })),
      stores: nodes.map(({ nodeId, address }) => ({ nodeId, store: 0, address })),
      shardReplicaCounts: new Array(SHARDS).fill(3),
      shardReplicas: new Array(SHARDS).fill([1, 2, 3]).flat(),
    };
    node.preset('k', String(at + 1));
    node.onRow = ({ isProxy, consistency }) =>
      at === 0 || isProxy || consistency > 0 ? undefined : errorDetail('NOT_LEADER', { leaderAddress, leaderTerm: 2n });
  }
  return nodes as [FakeNode, FakeNode, FakeNode];
};

const elect = (leader: FakeNode, ...followers: FakeNode[]): void => {
  for (const node of [leader, ...followers]) node.publish(ledBy(Number(leader.nodeId.slice(1)), 3n));
  leader.onRow = undefined;
  const hint = errorDetail('NOT_LEADER', { leaderAddress: leader.address, leaderTerm: 3n });
  for (const node of followers) node.onRow = ({ isProxy }) => (isProxy ? undefined : hint);
};

const loseQuorum = (node: FakeNode): void => {
  node.isReady = false;
  node.onRow = () => errorDetail('QUORUM_UNAVAILABLE');
  node.onScan = () => 'QUORUM_UNAVAILABLE';
};

describe('QUORUM_UNAVAILABLE', () => {
  test('from an isolated node is retried on the others, and the node is avoided until it is ready', async () => {
    const [isolated, leader, follower] = await cluster();
    // It reports the others as dead.
    isolated.publish({ nodes: isolated.view.nodes.map((node, at) => ({ ...node, state: at === 0 ? 1 : 3 })) });
    loseQuorum(isolated);
    elect(leader, follower);
    const client = await connect(isolated);
    await client.put('a', '1');
    expect(leader.keys).toContain('a');
    for (let page = 0; page < 20; page++) await client.scan({ consistency: 'stale_ok' }).next();
    expect(isolated.scans).toBe(0);

    Object.assign(isolated, { isReady: true, onRow: undefined, onScan: undefined });
    while (isolated.scans === 0) await client.scan({ consistency: 'stale_ok' }).next();
    expect(isolated.healthChecks).toBeGreaterThan(0);
  });

  test('is reported after one attempt if the other replicas are down or not ready', async () => {
    const nodes = await cluster();
    for (const node of nodes) loseQuorum(node);
    await nodes[2].stop();
    const client = await connect(nodes[0]);
    const { code, details } = await failure(client.put('a', '1'));
    expect([code, details.attempts.length, nodes[1].rows]).toEqual(['QUORUM_UNAVAILABLE', 1, []]);
    expect((await failure(client.scan().next())).code).toBe(code);
  });

  test('is reported once all replicas that seem ready have returned it', async () => {
    const nodes = await cluster();
    for (const node of nodes) node.onRow = () => errorDetail('QUORUM_UNAVAILABLE');
    const { code, details } = await failure((await connect(nodes[0])).put('a', '1'));
    expect([code, ...details.attempts.map(({ node }) => node).sort()]).toEqual([
      'QUORUM_UNAVAILABLE',
      'n1',
      'n2',
      'n3',
    ]);
  });

  test('is retried on a newly elected leader that is not ready', async () => {
    const [isolated, leader, follower] = await cluster();
    loseQuorum(isolated);
    elect(leader, follower);
    leader.isReady = follower.isReady = false;
    await (await connect(isolated)).put('a', '1');
    expect(leader.keys).toContain('a');
  });

  test('from a forwarding node is retried through another', async () => {
    const [leader, ...others] = await cluster();
    await leader.stop();
    const client = await connect(others);
    await client.put('a', '1');
    const [used, spare] = others[0].keys.includes('a') ? others : [others[1], others[0]];
    loseQuorum(used);
    await client.put('b', '2');
    expect(spare.keys).toContain('b');
  });
});

describe('a frozen node', () => {
  test('is bypassed without an election, by writes with their sequence, reads and scans', async () => {
    const [leader, ...others] = await cluster();
    const client = await connect(leader, { pingIntervalMs: 60_000 });
    await client.get('k');
    leader.freeze();
    const [, value, page] = await Promise.all([client.put('a', '1'), client.getString('k'), client.scan().next()]);
    expect(['2', '3']).toContain(value);
    expect(page.done).toBe(false);
    const [, first] = leader.rows;
    const retried = others.flatMap(({ rows }) => rows).find(({ sequence }) => sequence > 0);
    expect(retried).toMatchObject({ client: first!.client, sequence: first!.sequence, isProxy: true });
    expect(retried!.ageMs).toBeGreaterThan(0);
    await client.put('b', '2');
    expect(leader.rows).toHaveLength(4);
  });

  test('does not hold up stale reads', async () => {
    const [leader] = await cluster();
    const client = await connect(leader);
    leader.onRows = () => {};
    expect(['2', '3']).toContain(await client.getString('k', { consistency: 'stale' }));
  });

  test('is replaced as the forwarding node', async () => {
    const [leader, ...others] = await cluster();
    await leader.stop();
    const client = await connect(others, { pingIntervalMs: 60_000 });
    await client.put('a', '1');
    const [used, spare] = others[0].keys.includes('a') ? others : [others[1], others[0]];
    used.freeze();
    await client.put('b', '2');
    expect(spare.keys).toContain('b');
  });

  test('keeps its operations if there is no other node', async () => {
    const node = await startNode();
    const client = await connect(node);
    await client.get('a');
    node.silent = true;
    node.onRows = (rows, call) => void clock.setTimer(900, () => call.respond(rows));
    await client.put('a', '1');
    // The second connection has not taken over, because the node has not responded there either.
    expect([node.rows.length, node.connections]).toEqual([2, 2]);
  });
});

test('operations that a responsive node holds are forwarded by another, within the retry budget', async () => {
  const [leader, ...others] = await cluster();
  const client = await connect(leader, { retryBudget: 1 });
  const held: (() => void)[] = [];
  leader.onRows = (rows, call) => void held.push(() => call.respond(rows));
  const puts = [client.put('a', '1'), client.put('b', '2')];
  await puts[0];
  for (const respond of held) respond();
  await puts[1];
  expect(others.flatMap(({ rows }) => rows)).toMatchObject([{ sequence: 1, isProxy: true }]);
});

test('a transaction that may be queued behind conflicting ones stays on its node for half of its timeout', async () => {
  const [leader, ...others] = await cluster();
  const client = await connect([leader, ...others]);
  leader.onRows = () => {};
  for (const node of others) node.onRow = () => errorDetail('PERMISSION_DENIED');
  const failed = failure(client.transact((tx) => tx.get('k'), { timeoutMs: 10_000 }));
  await sleep(4_500);
  expect(others.flatMap(({ rows }) => rows)).toEqual([]);
  expect((await failed).code).toBe('PERMISSION_DENIED');
});

test('an operation stays on a node that is still receiving it', async () => {
  const [leader, ...others] = await cluster();
  const client = await connect([leader, ...others]);
  leader.onRows = async (rows, call) => {
    for (let reports = 0; reports < 26; reports++) {
      await sleep(100);
      call.send(new Uint8Array(0));
    }
    call.respond(rows);
  };
  await client.put('a', '1');
  expect(others.flatMap(({ rows }) => rows)).toEqual([]);
});

test('a connected leader keeps its operations when an isolated node reports it as dead', async () => {
  const [leader, isolated] = await cluster();
  const client = await connect([leader, isolated]);
  await until(() => client.stats().channels.every(({ state }) => state === 'ready'));
  const views = client.watchCluster();
  await views.next();
  const nodes = isolated.view.nodes.map((node, at) => ({ ...node, state: at === 0 ? 3 : 1 }));
  isolated.publish({ nodes, ...ledBy(2, 0n) });
  loseQuorum(isolated);
  await views.next();
  await client.put('a', '1');
  expect([leader.keys, isolated.rows]).toEqual([['a', 'k'], []]);
});

test('when the only endpoint goes down, the client finds the new leader among the other nodes', async () => {
  const [former, leader, follower] = await cluster();
  const client = await connect(former);
  await former.stop();
  elect(leader, follower);
  await client.put('a', '1');
  await Promise.all([leader.stop(), follower.stop()]);
  await until(() => client.stats().channels.every(({ state }) => state !== 'ready'));
  const { code, message } = await failure(client.put('a', '2', { timeoutMs: 50 }));
  expect(code).toBe('DEADLINE_EXCEEDED');
  for (const { address } of [former, leader, follower]) expect(message).toContain(address);
});

describe('a node of another cluster', () => {
  test('is skipped with one warning', async () => {
    const warning = vi.spyOn(process, 'emitWarning').mockImplementation(() => {});
    onTestFinished(() => warning.mockRestore());
    const [replaced, leader, follower] = await cluster();
    const client = await connect(replaced, { clusterId: ` ${'09'.repeat(16)}\n` });
    elect(leader, follower);
    replaced.view = { ...replaced.view, clusterId: new Uint8Array(16).fill(1) };
    replaced.dropConnections();
    await client.put('a', '1');
    await until(() => replaced.connections > 4);
    expect(replaced.rows).toEqual([]);
    expect(warning.mock.calls).toEqual([[expect.stringContaining(`${replaced.address} belongs to`), 'NoriWarning']]);
  });

  test('behind a load balancer refuses the stream, and the client connects again', async () => {
    const node = await startNode();
    node.pipelineClusterId = 'ab'.repeat(16);
    const client = await connect(node);
    const put = client.put('a', '1');
    await until(() => node.connections > 2);
    expect(node.rows).toEqual([]);
    node.pipelineClusterId = undefined;
    await put;
  });
});

test('no call sends anything if its signal is already aborted', async () => {
  const node = await startNode();
  const client = await connect(node);
  const options = { signal: AbortSignal.abort() };
  const operations = [{ type: 'put', key: 'a', value: '1' }] as const;
  const calls = [
    client.put('a', '1', options),
    client.delete('a', options),
    client.getMany(['a'], options),
    client.batch(operations, options),
    client.batch(operations, { ...options, atomic: false }),
    client.scan(options).next(),
  ];
  for (const { code } of await Promise.all(calls.map(failure))) expect(code).toBe('CANCELLED');
  await client.get('a');
  expect(node.rows).toHaveLength(1);
});

test('getMany sends nothing if it exceeds the queue', async () => {
  const node = await startNode();
  const client = await connect(node, { pendingOperationsMax: 2 });
  const { code, message } = await failure(client.getMany(['a', 'b', 'c']));
  expect([code, message]).toEqual(['RESOURCE_EXHAUSTED', expect.stringMatching(/^3 keys/)]);
  await client.getMany(['a', 'b']);
  expect(node.rows).toHaveLength(1);
});
