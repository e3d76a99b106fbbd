// The limits of a cluster's only Raft group, and its deduplication table after a split, on real nodes in virtual time.
import { afterEach, expect, test, vi } from 'vitest';
import { ONLY_GROUP } from '../../src/domain/cluster/split-state.js';
import { CLIENT_RETENTION_MS } from '../../src/domain/dedup/dedup-table.js';
import { INHERITED_TABLE_ID } from '../../src/ports/storage.js';
import { incrementOf, putOf, txnOf } from '../core/txns.js';
import { identityOf } from '../domain/dedup/machines.js';
import { NEW_GROUPS, SplitCluster } from './split-cluster.js';
import { isReady } from './virtual-cluster.js';

const DEFAULT = { hasDefaultGroups: true };

let cluster: SplitCluster;
afterEach(() => {
  cluster.close();
  vi.restoreAllMocks();
});

const storeOf = (id: string) => cluster.nodes[id].parts.opened.store;
const machinesOf = (id: string) => [...storeOf(id).activeGroups()].map((group) => storeOf(id).settledMachine(group));
const raised = (): boolean[] => Object.keys(cluster.nodes).map((id) => machinesOf(id)[0].hasRaisedLimits);

const txn = (parts, identity = undefined, id = 'n1') =>
  cluster.settle(
    cluster.nodes[id].forwarder.txn({
      ...{ txn: txnOf(parts), identity, cancelled: false },
      deadlineMs: cluster.clock.monotonic() + 20_000,
    }),
  );

/** Its result counts as almost half a MiB. */
const count = async (sequence: number, ageMs = 0, id = 'n1'): Promise<bigint> => {
  const parts = { reads: ['large'], writes: [incrementOf(`n ${sequence}`)] };
  return (await txn(parts, identityOf(1, sequence, { ageMs }), id)).writes[0].value;
};

const fill = async (to: number, from = 1): Promise<void> => {
  if (from === 1) await txn({ writes: [putOf('large', 'x'.repeat(60_000))] });
  for (let sequence = from; sequence <= to; sequence++) await count(sequence);
};

const restart = async (id: string, options = {}): Promise<void> => {
  const node = cluster.start(id, { ...options, disk: cluster.nodes[id].kill() });
  await cluster.until(() => isReady(node));
};

test('a default cluster raises its limits when its table is half full, and evicts nothing (rule 9)', async () => {
  cluster = await SplitCluster.start(3, DEFAULT);
  await fill(17);
  await cluster.clock.advanceAsync(2000);
  expect(raised()).toEqual([false, false, false]);
  await fill(40, 18);
  await cluster.settle(storeOf('n2').storage.flush());
  for (const id of ['n2', 'n3']) await restart(id);
  expect(raised()).toEqual([true, true, true]);
  expect(machinesOf('n2')[0].outcomeOf(identityOf(1, 1))).toBeDefined();
});

test('an explicit group gets raised limits too', async () => {
  cluster = await SplitCluster.start(1);
  await fill(20);
  expect(raised()).toEqual([true]);
});

test('the only group has no share of forwarded requests, so none queues', async () => {
  cluster = await SplitCluster.start(3);
  await cluster.put('n1', ['first']);
  await cluster.moveLeader(ONLY_GROUP, 'n1');
  cluster.partition('n2', ['n1', 'n3']);
  const failed = vi.fn();
  const operations = [{ ...putOf('k', ''), value: new Uint8Array(2 ** 20 - 1), ifAbsent: false, tag: 0 }];
  const forward = vi.spyOn(cluster.nodes.n2.parts.cluster.peers, 'forward').mockReturnValue(new Promise(() => {}));
  for (let i = 0; i < 200; i++) {
    const deadlineMs = cluster.clock.monotonic() + 20_000;
    cluster.nodes.n2.forwarder.write({ operations, deadlineMs, sink: { failed }, cancelled: false });
  }
  await cluster.clock.advanceAsync(10);
  expect([forward.mock.calls.length, failed.mock.calls]).toEqual([200, []]);
});

test('the only group lets more reads wait for a quorum than one of many', async () => {
  cluster = await SplitCluster.start(1);
  await cluster.put('n1', ['first']);
  const { log } = cluster.nodes.n1.parts.opened;
  await cluster.settle(Promise.all(Array.from({ length: 66_000 }, () => log.readBarrier(ONLY_GROUP))));
  expect(await cluster.keys('n1')).toEqual(['first']);
});

test('a split keeps all results of a raised table, also for a restarted node and a new one', async () => {
  cluster = await SplitCluster.start(3, DEFAULT);
  await fill(40);
  await cluster.split();
  await restart('n2');
  cluster.start('n4');
  await cluster.until(() => isReady(cluster.nodes.n4) && machinesOf('n4').filter((each) => each?.inherited).length > 1);
  await cluster.clock.advanceAsync(5000);
  await restart('n4');
  for (const id of ['n2', 'n4']) {
    expect(new Set(machinesOf(id).map(({ inherited }) => inherited)).size).toBe(1);
    expect(machinesOf(id)[0].outcomeOf(identityOf(1, 1))).toBeDefined();
    // Only the node's one copy has the values that were read.
    const sizes = [...storeOf(id).storage.appliedStates().values()].map(({ length }) => length);
    expect(sizes.filter((bytes) => bytes > 60_000)).toHaveLength(1);
  }
  for (const sequence of [1, 2, 3, 4, 20, 40, 41]) expect(await count(sequence, 1000, 'n4')).toBe(1n);

  const request = { groups: [], bytesPerSecond: 0, repair: false };
  const check = async (): Promise<string> => {
    const events = [];
    for await (const event of await cluster.nodes.n1.service.check(request, new AbortController().signal)) {
      events.push(event);
    }
    return JSON.stringify(events);
  };
  const events = await cluster.settle(check());
  expect([events.match(/"verdict":"equal","index"/g)?.length, events.includes('diverged')]).toEqual([
    NEW_GROUPS + 1,
    false,
  ]);
});

test('idle groups drop the inherited table after the retention, and the node deletes it', async () => {
  cluster = await SplitCluster.start(1);
  await fill(1);
  await cluster.split();
  await cluster.clock.advanceAsync(CLIENT_RETENTION_MS - 20_000);
  expect(machinesOf('n1').filter(({ inherited }) => inherited)).toHaveLength(NEW_GROUPS);
  await cluster.until(() => machinesOf('n1').every(({ inherited }) => inherited === undefined), 1000);
  await cluster.settle(storeOf('n1').storage.flush());
  expect(storeOf('n1').storage.appliedStates().has(INHERITED_TABLE_ID)).toBe(false);
  await restart('n1');
  await expect(count(1, CLIENT_RETENTION_MS + 20_000)).rejects.toMatchObject({ code: 'OUTCOME_UNKNOWN' });
});
