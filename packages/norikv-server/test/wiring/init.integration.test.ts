// Empty nodes create a cluster only during a request of `norikv init` (rule 6).
import { afterEach, beforeEach, expect, test } from 'vitest';
import { isReady, VirtualCluster, type VirtualNode } from './virtual-cluster.js';

const IDS = ['n1', 'n2', 'n3'];
let cluster: VirtualCluster;
beforeEach(() => {
  cluster = new VirtualCluster(IDS.length, 1);
});
afterEach(() => cluster.close());

const pass = async (ms: number): Promise<void> => {
  for (let passedMs = 0; passedMs < ms; passedMs += 100) await cluster.clock.advanceAsync(100);
};
const start = async (ids: readonly string[], options = {}): Promise<VirtualNode[]> => {
  const nodes = ids.map((id) => cluster.start(id, options));
  await pass(300);
  return nodes;
};
const init = (id: string, waitMs = 10_000, signal = new AbortController().signal): Promise<string> =>
  cluster.nodes[id]!.service.init(waitMs, signal);
const clusterIds = (nodes: readonly VirtualNode[]): string[] =>
  nodes.map(({ service }) => Buffer.from(service.status().clusterId).toString('hex'));

const expectWaiting = async (nodes: readonly VirtualNode[]): Promise<void> => {
  await pass(20_000);
  expect(clusterIds(nodes)).toEqual(nodes.map(() => ''));
  expect(nodes.map(({ failure }) => failure)).toEqual(nodes.map(() => undefined));
};

test('nodes that restart on empty volumes wait, and name the command and the volumes', async () => {
  await cluster.bootstrap();
  for (const id of IDS) cluster.nodes[id]!.kill();
  const nodes = await start(IDS);
  // A node that joins a running cluster looks for it for a moment too.
  expect(nodes.flatMap(({ service }) => service.status().problems)).toEqual([]);
  await expectWaiting(nodes);
  const advice = expect.stringMatching(/`norikv init`.*unmounted/);
  for (const { service, logs } of nodes) {
    expect(service.status()).toMatchObject({ reasons: [advice], problems: [{ code: 'NO_CLUSTER', advice }] });
    expect(logs).toContainEqual(advice);
    await expect(service.flush()).rejects.toMatchObject({ code: 'UNAVAILABLE', message: advice });
  }
});

test('so do two such nodes that the third cannot admit', async () => {
  await cluster.bootstrap();
  for (const id of ['n1', 'n2']) cluster.nodes[id]!.kill();
  const nodes = await start(['n1', 'n2']);
  await pass(35_000);
  const advice = expect.stringContaining('mount its data volume');
  for (const { service } of nodes)
    expect(service.status()).toMatchObject({ reasons: [advice], problems: [{ code: 'JOIN_STUCK', advice }] });
});

test.each([[['n1']], [['n3']], [['n2', 'n2', 'n3']]])('requests to %j create one cluster, once', async (asked) => {
  const nodes = await start(IDS);
  const created = await cluster.settle(Promise.all(asked.map((id) => init(id))));
  await cluster.until(() => nodes.every(isReady));
  expect(new Set([...created, ...clusterIds(nodes)]).size).toBe(1);
  await expect(init('n2')).rejects.toMatchObject({ code: 'ALREADY_EXISTS' });
});

test('a node that is no initial member passes the request on, and joins', async () => {
  const nodes = [...(await start(IDS)), ...(await start(['n4'], { config: { expect: 1 } }))];
  const clusterId = await cluster.settle(init('n4'));
  await cluster.until(() => nodes.every(isReady));
  expect(clusterIds(nodes)).toEqual(nodes.map(() => clusterId));
});

test('a request waits for a member that is down, and is refused if that one has data', async () => {
  await cluster.bootstrap();
  const [, , disk] = IDS.map((id) => cluster.nodes[id]!.kill());
  await start(['n1', 'n2']);
  await expect(cluster.settle(init('n1'))).rejects.toMatchObject({
    code: 'DEADLINE_EXCEEDED',
    message: expect.stringContaining('2 of 3 nodes are up'),
  });
  const refused = expect(init('n1')).rejects.toMatchObject({ code: 'ALREADY_EXISTS' });
  await start(['n3'], { disk });
  await cluster.settle(refused);
});

test('the first node of a grown cluster refuses a request on an empty volume', async () => {
  const options = { config: { join: ['n1:7946'], expect: 1 } };
  const nodes = await start(IDS, options);
  await cluster.settle(init('n1'));
  await cluster.until(() => nodes.every(isReady));
  cluster.nodes.n1!.kill();
  await expectWaiting(await start(['n1'], options));
  await expect(cluster.settle(init('n1'))).rejects.toMatchObject({ code: 'ALREADY_EXISTS' });
});

test.each(['expires', 'is cancelled'])('a request that %s creates nothing later', async (way) => {
  const early = await start(['n1', 'n2']);
  const call = new AbortController();
  const failed = expect(init('n1', way === 'expires' ? 1000 : 600_000, call.signal)).rejects.toThrow();
  await pass(2000);
  call.abort();
  await failed;
  await expectWaiting([...early, ...(await start(['n3']))]);
});

test('stored proposals create nothing after a restart, until another request completes them', async () => {
  const nodes = await start(IDS);
  nodes[2]!.syncMs = 5000;
  init('n1').catch(() => {});
  await pass(1000);
  const disks = nodes.map((node) => node.kill());
  expect(await Promise.all(disks.map(async (disk) => (await disk.stat('/data/NORIKV')) !== undefined))).toEqual([
    true,
    true,
    false,
  ]);
  const restarted = IDS.map((id, at) => cluster.start(id, { disk: disks[at] }));
  await expectWaiting(restarted);
  await cluster.settle(init('n3'));
  await cluster.until(() => restarted.every(isReady));
});
