// Watches while the link between two nodes is down, on real nodes in virtual time. The leaders stay at the ends
// of the link.
import { afterEach, expect, test, vi } from 'vitest';
import { META_GROUP } from '../../src/domain/cluster/groups.js';
import { NodeError } from '../../src/domain/node-error.js';
import { PEER_METHOD } from '../../src/ports/peer-calls.js';
import { add } from '../domain/users/samples.js';
import { keepLeading } from '../simulation/features/watch/broken-link.js';
import { VirtualCluster } from './virtual-cluster.js';
import { keyLedBy, put, syncedWatcher, type Watcher, write } from './watcher.js';

let cluster: VirtualCluster;

afterEach(() => cluster.close());

/** Returns the nodes, with the meta group's leader first, and an existing key that each of them leads. */
const start = async (size = 3): Promise<{ ids: string[]; keys: string[] }> => {
  cluster = new VirtualCluster(size, size, { leaderPlacement: 'spread' });
  await cluster.bootstrap();
  for (const { parts } of Object.values(cluster.nodes)) keepLeading(parts!);
  const leadsMeta = (id: string): number => Number(cluster.nodes[id]!.parts!.opened!.log.control(META_GROUP)?.leads);
  const ids = Object.keys(cluster.nodes).toSorted((a, b) => leadsMeta(b) - leadsMeta(a));
  const keys = ids.map((id) => keyLedBy(cluster, id));
  await cluster.put('n1', keys);
  return { ids, keys };
};

const expectDelivery = async (watchers: Watcher[], through: string, keys: string[], value: string): Promise<void> => {
  await write(cluster, through, ...keys.map((key) => put(key, value)));
  await cluster.clock.advanceAsync(1_000);
  const expected = Object.fromEntries(keys.map((key) => [key, value]));
  for (const { error, isSynced, state } of watchers)
    expect([error, isSynced, state]).toEqual([undefined, true, expected]);
};

const LINKS = [
  ['between two followers of the meta group', 1, 2, true],
  ['from one follower of the meta group to the other', 1, 2, false],
  ["between the meta group's leader and a follower", 0, 1, true],
  ["from the meta group's leader", 0, 1, false],
  ["to the meta group's leader", 1, 0, false],
];

test.each(LINKS)(
  'watches continue, load and enable expiries without the link %s',
  async (_link, from, to, isBothWays) => {
    const { ids, keys } = await start();
    const [ends, third] = [[ids[from]!, ids[to]!] as const, ids[3 - from - to]!];
    const watchers: Watcher[] = [];
    for (const id of ends) watchers.push(await syncedWatcher(cluster, id, { keys }));
    cluster.wires.hold(...ends, 3_600_000);
    if (isBothWays) cluster.partition(ends[0], [ends[1]]);
    await cluster.clock.advanceAsync(1_000);
    await expectDelivery(watchers, third, keys, 'cut');
    await cluster.clock.advanceAsync(10_000);
    for (const id of ends) {
      for (const ranges of [{ keys }, { prefixes: keys }, { prefixes: [''] }]) {
        watchers.push(await syncedWatcher(cluster, id, { ...ranges, initial: true, expiries: true }));
        expect(watchers.at(-1)!.state).toEqual(watchers[0]!.state);
      }
    }
    await expectDelivery(watchers, third, keys, 'loaded');
    cluster.wires.release();
    await cluster.clock.advanceAsync(15_000);
    const calls = vi.spyOn(cluster.nodes[ends[0]]!.parts!.cluster!.calls!, 'call');
    await expectDelivery(watchers, third, keys, 'healed');
    expect(calls.mock.calls.map(([, method]) => method)).not.toContain(PEER_METHOD.relay);
  },
);

test('a watch skips a relay that refuses, and replaces one that dies', async () => {
  const { ids, keys } = await start(5);
  const [metaLeader, serving, target, starting, dying] = ids as [string, string, string, string, string];
  const calls = cluster.nodes[serving]!.parts!.cluster!.calls!;
  const call = calls.call.bind(calls);
  const refusing = new Set([starting, metaLeader]);
  calls.call = (nodeId, method, ...rest) =>
    method === PEER_METHOD.relay && refusing.has(nodeId)
      ? Promise.reject(new NodeError('UNAVAILABLE', 'The node is starting.'))
      : call(nodeId, method, ...rest);
  cluster.partition(serving, [target]);
  const watcher = await syncedWatcher(cluster, serving, { keys, initial: true });
  await expectDelivery([watcher], metaLeader, keys, 'cut');
  refusing.delete(metaLeader);
  refusing.add(dying);
  cluster.start(dying, { disk: cluster.nodes[dying]!.kill() });
  await cluster.clock.advanceAsync(15_000);
  await expectDelivery([watcher], metaLeader, keys, 'replaced');
});

test("a node without a link to the meta group's leader ends and refuses watches when the users change", async () => {
  const { ids, keys } = await start();
  cluster.partition(ids[0]!, [ids[1]!]);
  const watcher = await syncedWatcher(cluster, ids[1]!, { keys });
  await cluster.clock.advanceAsync(10_000);
  expect(watcher.error).toBeUndefined();
  await cluster.settle(
    cluster.nodes[ids[0]!]!.users!.admin.change({ expectedRevision: 0, changeId: 1, change: add('shop') }),
  );
  await cluster.clock.advanceAsync(5_000);
  expect(watcher.error?.code).toBe('UNAVAILABLE');
  await expect(syncedWatcher(cluster, ids[1]!, { keys, initial: true })).rejects.toMatchObject({ code: 'UNAVAILABLE' });
  cluster.wires.release();
  await cluster.clock.advanceAsync(15_000);
  await expectDelivery([await syncedWatcher(cluster, ids[1]!, { keys })], ids[0]!, keys, 'healed');
});
