// Readiness and health problems under network and disk faults, on real nodes in virtual time.
import { afterEach, describe, expect, test } from 'vitest';
import { PEER_METHOD } from '../../src/ports/peer-calls.js';
import { obstaclesAmong } from '../core/health/support.js';
import { keepLeading } from '../simulation/features/watch/broken-link.js';
import { isReady, VirtualCluster } from './virtual-cluster.js';
import { put, write } from './watcher.js';

const KEYS = Array.from({ length: 24 }, (_, i) => `key${i}`);
const GROUPS = 5;

let cluster: VirtualCluster;
let config = {};

afterEach(() => cluster.close());

const ids = () => Object.keys(cluster.nodes);
const ready = () => ids().filter((id) => isReady(cluster.nodes[id]));
const status = (id) => cluster.nodes[id].service.status();
const problem = (id, code) => status(id).problems.find((each) => each.code === code);
const gauge = (id, name) => cluster.nodes[id].registry.read(name).series[0].value;
const logOf = (id) => cluster.nodes[id].parts.opened.log;
const ledBy = (id) => [1, 2, 3, 4, 5].filter((group) => logOf(id).mayLead(group));
const pass = (ms) => cluster.clock.advanceAsync(ms);
const between = (one, other) => (from, to) => [from, to].every((id) => id === one || id === other);

/** A firewall silently drops the connections that these hosts open. Gossip still passes. */
const drop = (matches) => {
  for (const from of ids()) for (const to of ids()) if (matches(from, to)) cluster.net.block(from, to, 'dropped');
};

const start = async (size, leaderPlacement) => {
  cluster = new VirtualCluster(size, GROUPS);
  config = { leaderPlacement };
  await cluster.bootstrap(Object.fromEntries([1, 2, 3, 4, 5].map((i) => [`n${i}`, { config }])));
  await serve('n1');
  if (size === 3 && leaderPlacement === 'gather')
    await cluster.until(() => ids().some((id) => ledBy(id).length === GROUPS));
  await pass(3_000);
  return ids().toSorted((a, b) => ledBy(b).length - ledBy(a).length);
};

/** Puts, a scan and a transaction over all groups, none of which may wait for a timeout. */
const serve = async (id) => {
  const startedMs = cluster.clock.monotonic();
  await cluster.put(id, KEYS);
  expect(await cluster.keys(id)).toHaveLength(KEYS.length);
  expect(
    await write(
      cluster,
      id,
      KEYS.map((key) => put(key)),
    ),
  ).toMatchObject([{ ok: true }]);
  expect(cluster.clock.monotonic() - startedMs).toBeLessThan(4_000);
};

const throughout = async (ms, check) => {
  for (let leftMs = ms; leftMs > 0; leftMs -= 100) {
    await pass(100);
    check();
  }
};

const restart = (id, options = { config }) => cluster.start(id, { ...options, disk: cluster.nodes[id].kill() });

const keepAllLeading = () => {
  for (const id of ids()) keepLeading(cluster.nodes[id].parts);
};

/** Passes the contact calls of a node through `onCall`. */
const tapCalls = (id, onCall) => {
  const { calls } = cluster.nodes[id].parts.cluster;
  const call = calls.call.bind(calls);
  calls.call = (to, method, ...rest) => (method === PEER_METHOD.contact && onCall()) || call(to, method, ...rest);
};

const WORKER = {
  host: 'n1~1',
  config: { join: ['n1:7946'], expect: 1, peerAddr: { host: 'n1_1', port: 7454 } },
};
const startWorker = (disk = undefined) =>
  cluster.start('n1~1', { ...WORKER, disk, config: { ...config, ...WORKER.config } });

const startWithWorker = async (placement) => {
  await start(3, placement);
  const worker = startWorker();
  await cluster.until(() => isReady(worker) && status('n1~1').activeGroups === 2 && status('n1').activeGroups === 3);
  await pass(5_000);
};

describe.each(['spread', 'gather'])('with leader-placement %s', (placement) => {
  test.each([
    [3, 'both ways', between],
    [3, 'from the leader', (leader, other) => (from, to) => from === leader && to === other],
    [5, 'to the leader', (leader, other) => (from, to) => from === other && to === leader],
    [5, 'from all nodes to one', (leader) => (_from, to) => to === leader],
  ])('the ready nodes of %i serve all requests 5 s after a link breaks %s', async (size, _, rule) => {
    const [leader, other, ...rest] = await start(size, placement);
    drop(rule(leader, other));
    await pass(5_000);
    expect(ready()).toEqual(expect.arrayContaining(rest));
    for (const id of ready()) await serve(id);
    await pass(8_000);
    for (const id of ready()) await serve(id);
    expect(ready().filter((id) => problem(id, 'NO_LEADER'))).toEqual([]);
  });

  test('a node is not ready from 5 s after it loses the link to a leader, until the link returns', async () => {
    const [leader, other, third] = await start(3, placement);
    keepAllLeading();
    drop(between(leader, other));
    await pass(5_000);
    await throughout(15_000, () => {
      expect(status(other).reasons).toEqual([expect.stringContaining(`no working peer link with node ${leader}`)]);
      expect(ready()).toContain(third);
    });
    expect(problem(other, 'LEADER_UNREACHABLE').advice).toContain('firewall');
    expect(gauge(other, 'norikv_leaders_unreachable')).toBe(1);
    const { cause } = problem(third, 'FEW_COPIES');
    expect(status(third).problems.find(({ id }) => id === cause).advice).toContain('firewall');
    expect(gauge(third, 'cluster_groups_under_replicated')).toBe(GROUPS);
    expect(ids().map((id) => gauge(id, 'cluster_groups_unavailable'))).toEqual([0, 0, 0]);
    cluster.net.unblock();
    await cluster.until(() => ready().length === 3 && gauge(third, 'cluster_groups_under_replicated') === 0);
  });

  test('the third node is at no moment safe to stop after a node restarts without a link to the second', async () => {
    const [third, other, restarted] = await start(3, placement);
    const isSafe = () =>
      obstaclesAmong(
        ready().map((id) => cluster.nodes[id].service),
        third,
      ).length === 0;
    expect(isSafe()).toBe(true);
    drop((from, to) => from === other && to === restarted);
    restart(restarted);
    await throughout(20_000, () => expect(isSafe()).toBe(false));
    expect(ready()).toHaveLength(3);
    cluster.net.unblock();
    await cluster.until(isSafe);
  });

  test('a worker that restarts behind closed ports is never ready, and the next stop is an outage', async () => {
    await startWithWorker(placement);
    drop((from, to) => to === 'n1~1' && from !== 'n1');
    startWorker(cluster.nodes['n1~1'].kill());
    await throughout(20_000, () => expect(ready()).not.toContain('n1~1'));
    expect(ready()).toEqual(['n1', 'n2', 'n3']);
    expect(problem('n1~1', 'LEADER_UNREACHABLE').advice).toContain('worker-ports');
    for (const id of ready()) await serve(id);

    cluster.nodes.n2.kill();
    await throughout(15_000, () => expect(ready()).not.toContain('n1~1'));
    // For a minute, the worker counts as starting.
    await cluster.clock.advanceAsync(60_000);
    for (const id of ['n1', 'n3']) {
      expect(ready()).toContain(id);
      expect(problem(id, 'NO_LEADER').advice).toContain('firewall');
      expect(gauge(id, 'cluster_groups_unavailable')).toBe(2);
    }
  });

  test('a worker whose ports close later stops being ready, and the other members serve', async () => {
    await startWithWorker(placement);
    drop((from, to) => to === 'n1~1' && from !== 'n1');
    await pass(10_000);
    expect(ready()).toEqual(['n1', 'n2', 'n3']);
    for (const id of ready()) await serve(id);
  });

  test('a stalled disk is named, and two of them are an outage', async () => {
    const [first, second, third] = await start(3, placement);
    const waiting = [];
    const stall = (id) => {
      cluster.nodes[id].disk.onOperation = ({ kind }) =>
        kind === 'datasync' ? new Promise((resume) => waiting.push(resume)) : undefined;
    };
    stall(first);
    await cluster.put(third, KEYS);
    await pass(8_000);
    expect(status(first).reasons).toEqual([expect.stringContaining('disk is stalled')]);
    expect(problem(first, 'DISK_STALLED').isCritical).toBe(true);
    expect(gauge(first, 'norikv_disk_stalled_seconds')).toBeGreaterThan(7);
    expect(cluster.nodes[first].logs.filter((line) => line.includes('is stalled'))).toHaveLength(1);
    expect(gauge(third, 'cluster_groups_under_replicated')).toBe(GROUPS);

    stall(second);
    await expect(cluster.put(third, KEYS)).rejects.toThrow();
    await cluster.until(() => problem(third, 'NO_LEADER') !== undefined);
    for (const id of [first, second]) cluster.nodes[id].disk.onOperation = undefined;
    for (const resume of waiting) resume();
    await cluster.until(() => ready().length === 3 && gauge(first, 'norikv_disk_stalled_seconds') === 0);
  });

  test('crashes, an ordered restart and a cold start of a bare majority cut no node off', async () => {
    await start(5, placement);
    const expectContact = (running) => {
      for (const id of running) expect(cluster.nodes[id].parts?.cluster?.contact?.cutOffFrom ?? []).toEqual([]);
      return running.every((id) => isReady(cluster.nodes[id]));
    };
    for (const [at, id] of ids().entries()) {
      // Every other host loses power, so that its connections stay open.
      if (at % 2 === 0) drop((from, to) => from === id || to === id);
      cluster.nodes[id].kill();
      await throughout(at === 0 ? 12_000 : 2_000, () => expectContact(ids().filter((each) => each !== id)));
      cluster.net.unblock();
      restart(id);
      await cluster.until(() => expectContact(ids()));
    }
    cluster.close();
    const majority = ['n1', 'n2', 'n3'];
    for (const id of majority) restart(id);
    await cluster.until(() => expectContact(majority));
    expect(gauge('n1', 'cluster_groups_unavailable')).toBeGreaterThan(0);
  });
});

test('a node without replicas is not ready while it cannot forward to a leader', async () => {
  await start(5, 'spread');
  const membersOf = (group) => cluster.nodes.n1.parts.cluster.peers.membersOf(group);
  const leader = ids().find((id) => !logOf(id).mayLead(0) && ledBy(id).length === 1);
  const other = ids().find((id) => !membersOf(ledBy(leader)[0]).includes(id));
  keepAllLeading();
  drop(between(leader, other));
  await pass(13_000);
  expect(status(other).reasons).toEqual([expect.stringContaining(`link with node ${leader}`)]);
  restart(other);
  await throughout(12_000, () => expect(ready()).not.toContain(other));
});

test('the other nodes stay ready while the meta group replaces a crashed leader', async () => {
  await start(3, 'spread');
  const others = ids().filter((id) => !logOf(id).mayLead(0));
  cluster.nodes[ids().find((id) => !others.includes(id))].kill();
  for (let step = 0; step < 3_000; step++) {
    await pass(1);
    expect(ready()).toEqual(expect.arrayContaining(others));
  }
  expect(others.some((id) => logOf(id).mayLead(0))).toBe(true);
});

test('all nodes report the outage when only gossip works', async () => {
  await start(3, 'spread');
  drop(() => true);
  await pass(10_000);
  expect(ready()).toEqual([]);
  expect(ids().map((id) => gauge(id, 'cluster_groups_unavailable'))).toEqual([GROUPS, GROUPS, GROUPS]);
});

test('a healthy cluster exchanges no reports, and delays or short stalls of a link keep it ready', async () => {
  await start(3, 'spread');
  let calls = 0;
  for (const id of ids()) tapCalls(id, () => void calls++);
  await serve('n2');
  await pass(10_000);
  expect(calls).toBe(0);
  const [one, other] = ids().filter((id) => !logOf(id).mayLead(0));
  cluster.wires.quality = { delayMaxMs: 250 };
  for (let round = 0; round < 4; round++) {
    cluster.wires.stall(one, other, 1_500);
    await throughout(4_000, () => expect(ready()).toHaveLength(3));
  }
  expect(calls).toBeGreaterThan(0);
});

test('a node that cannot join names its ports, until it has joined', async () => {
  await start(3, 'spread');
  const node = cluster.start('n4');
  drop((_from, to) => to === 'n4');
  await pass(25_000);
  expect(status('n4').problems).toEqual([]);
  await pass(6_000);
  expect(problem('n4', 'JOIN_STUCK').advice).toMatch(/firewall .* peer port 7448 .* gossip port 7946/);
  expect(node.logs).toContainEqual(expect.stringContaining('firewall'));
  expect(gauge('n4', 'norikv_join_stuck')).toBe(1);
  cluster.net.unblock();
  await cluster.until(() => isReady(node));
  expect([problem('n4', 'JOIN_STUCK'), gauge('n4', 'norikv_join_stuck')]).toEqual([undefined, 0]);
});
