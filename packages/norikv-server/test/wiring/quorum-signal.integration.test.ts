// When a node says that it cannot reach a quorum, on real nodes in virtual time.
import { IS_LONG } from 'nori-testkit';
import { afterEach, expect, test } from 'vitest';
import { META_GROUP } from '../../src/domain/cluster/groups.js';
import { isReady, VirtualCluster } from './virtual-cluster.js';
import { syncedWatcher } from './watcher.js';

const HOUR_MS = 3_600_000;

let cluster: VirtualCluster;
/** By node: how often it has lost the quorum. */
let losses: Record<string, number>;

afterEach(() => cluster.close());

const run = (ms) => cluster.clock.advanceAsync(ms);
const ids = () => Object.keys(cluster.nodes);
const lost = () => ids().filter((id) => cluster.nodes[id].quorum.isLost);
const metaLeader = () => ids().find((id) => cluster.nodes[id].parts.opened.log.mayLead(META_GROUP));
const except = (...some) => ids().filter((id) => !some.includes(id));

const record = () => {
  const own = {};
  losses = own;
  for (const id of ids()) {
    cluster.nodes[id].quorum.watch((isLost) => isLost && (own[id] = (own[id] ?? 0) + 1));
  }
};

const start = async (size = 3) => {
  cluster = new VirtualCluster(size, 2, { leaderPlacement: 'gather' });
  await cluster.bootstrap();
  await cluster.put('n1', ['a', 'b', 'c']);
  await run(3_000);
  record();
};

const expectOnly = async (nodes, withinMs) => {
  await run(withinMs);
  expect(lost()).toEqual(nodes.toSorted());
  await run(4_000);
  expect(losses).toEqual(Object.fromEntries(nodes.map((id) => [id, 1])));
  expect(lost()).toEqual(nodes.toSorted());
};

const FAULTS = {
  'is cut off': (id) => cluster.partition(id, except(id)),
  'cannot receive': (id) => except(id).map((other) => cluster.wires.hold(other, id, HOUR_MS)),
  'cannot send': (id) => except(id).map((other) => cluster.wires.hold(id, other, HOUR_MS)),
};

const CASES = Object.keys(FAULTS).flatMap((fault) => ['leader', 'follower'].map((role) => [role, fault]));

test.each(CASES.filter((_, i) => IS_LONG || i % 3 !== 1))('a %s that %s says so within 1.1 s', async (role, fault) => {
  await start();
  const id = role === 'leader' ? metaLeader() : except(metaLeader())[0];
  FAULTS[fault](id);
  await expectOnly([id], 1_100);
  cluster.wires.release();
  for (const other of except(id)) cluster.net.reset(id, other);
  await run(3_000);
  expect(lost()).toEqual([]);
});

test('both nodes of a minority say so', async () => {
  await start(5);
  const minority = [metaLeader(), except(metaLeader())[0]];
  for (const id of minority) cluster.partition(id, except(...minority));
  await expectOnly(minority, 1_500);
});

test('the workers of a host that is cut off are no majority', async () => {
  await start();
  const workers = ['n1~1', 'n1~2'];
  for (const [i, id] of workers.entries()) {
    const peerAddr = { host: id.replace('~', '_'), port: 7454 + i };
    const worker = cluster.start(id, { config: { join: ['n1:7946'], expect: 1, peerAddr } });
    await cluster.until(() => isReady(worker));
  }
  await run(3_000);
  record();
  for (const id of ['n1', ...workers]) cluster.partition(id, ['n2', 'n3']);
  await expectOnly(['n1', ...workers], 1_500);
});

test.each(['kill', 'freeze'])('nobody says so after a %s of the leader', async (fault) => {
  await start();
  cluster.nodes[metaLeader()][fault]();
  await expectOnly([], 0);
});

test('long links cause no lasting alarm', async () => {
  await start();
  cluster.wires.quality = { delayMaxMs: 200 };
  await run(10_000);
  // The delays are random, so a single probe may be late.
  let before = [];
  for (let step = 0; step < 28; step++) {
    await run(500);
    expect(lost().filter((id) => before.includes(id))).toEqual([]);
    before = lost();
  }
});

test('an outage of all links is reported until it ends, and again as quickly', async () => {
  await start();
  for (let outages = 0; outages < 2; outages++) {
    for (const from of ids()) for (const to of except(from)) cluster.wires.hold(from, to, 3_000);
    const put = cluster.nodes.n1.forwarder.txn({
      txn: {
        checks: [],
        reads: [],
        writes: [{ kind: 'put', key: Buffer.from('a'), value: Buffer.from(''), ttlMs: 0 }],
      },
      deadlineMs: cluster.clock.monotonic() + 10_000,
    });
    await run(1_100);
    expect(lost()).toEqual(ids());
    await run(1_950);
    expect(lost()).toEqual([]);
    expect((await cluster.settle(put)).ok).toBe(true);
    await run(5_000);
  }
});

test('a watch gets a response with its cursor at each change', async () => {
  await start();
  const watcher = await syncedWatcher(cluster, 'n1', { keys: ['a'] });
  const { cursor } = watcher.last;
  for (const isLost of [true, false]) {
    cluster.nodes.n1.quorum.set(isLost);
    await run(1);
    expect([watcher.last.noQuorum, watcher.last.cursor]).toEqual([isLost || undefined, cursor]);
  }
});
