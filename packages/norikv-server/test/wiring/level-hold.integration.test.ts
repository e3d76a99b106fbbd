// The setting hold-feature-level, on real nodes in virtual time.
import { afterEach, expect, test } from 'vitest';
import { FEATURE_LEVEL, MARKED_IDS_LEVEL, TIMED_CURSORS_LEVEL } from '../../src/domain/cluster/features.js';
import { META_GROUP, SHARD_COUNT } from '../../src/domain/cluster/groups.js';
import { requestOf, transact, txnOf } from '../core/txns.js';
import { add } from '../domain/users/samples.js';
import { isReady, VirtualCluster, type VirtualNode } from './virtual-cluster.js';
import { put, Watcher, write } from './watcher.js';

const IDS = ['n1', 'n2', 'n3'];

let cluster: VirtualCluster;
afterEach(() => cluster.close());

const node = (id: string): VirtualNode => cluster.nodes[id]!;
const statusOf = (id: string) => node(id).service!.status().featureLevel!;
const heldAt = (level: number, holders = 'n1') =>
  new RegExp(`feature level is held at ${level} .* restart ${holders} without the setting hold-feature-level`);

const addUser = (id = 'n1') =>
  cluster.settle(node(id).users!.admin.change({ expectedRevision: 0, changeId: 1, change: add('shop') }));
const readOnly = (id = 'n1') => cluster.settle(transact(node(id).forwarder!, { reads: ['a'] }));

const restart = async (id: string, holdFeatureLevel: number, zone = '', workers = 1): Promise<void> => {
  cluster.start(id, { disk: node(id).kill(), config: { holdFeatureLevel, zone, workers } });
  await cluster.until(() => isReady(node(id)));
  await cluster.clock.advanceAsync(1000);
};

const bootstrap = async (...holds: number[]): Promise<void> => {
  cluster = new VirtualCluster(holds.length, 2);
  await cluster.bootstrap(Object.fromEntries(holds.map((hold, i) => [IDS[i], { config: { holdFeatureLevel: hold } }])));
};

/** What takes a node with this hold to each level. A new level needs a row. */
const RAISES: Record<number, (hold: number) => Promise<unknown>> = {
  2: (hold) => restart('n1', hold),
  3: (hold) => restart('n1', hold),
  4: () => addUser(),
  5: (hold) => restart('n1', hold, 'east'),
  6: () => write(cluster, 'n1', put('a')),
  7: async (hold) => {
    const watcher = new Watcher(cluster, 'n1', { keys: ['a'] });
    await cluster.until(() => watcher.error !== undefined || watcher.batches.length > 0);
    if (watcher.error !== undefined) throw watcher.error;
    expect(Buffer.from(watcher.batches[0].cursor, 'base64url').includes('norikv-cursor-v2')).toBe(hold >= 7);
  },
  8: () => write(cluster, 'n1', { ...put('a'), keepTtl: true }),
  9: (hold) => restart('n1', hold, '', 2).then(() => cluster.clock.advanceAsync(3000)),
  10: () => write(cluster, 'n1', [put('a'), put('b')]),
  11: () => cluster.settle(node('n1').forwarder.txn(requestOf({}, { txn: { ...txnOf({}), openView: 'transaction' } }))),
  12: () => cluster.settle(node('n1').parts.cluster.metaClient.propose({ type: 'raise-level', level: 12 }, 5000)),
  13: () => cluster.settle(node('n1').parts.cluster.metaClient.propose({ type: 'raise-level', level: 13 }, 5000)),
  14: async (hold) => expect((await node('n1').backup.layout()).marksAssignedIds ?? false).toBe(hold >= 14),
};

test('a hold at each level allows that level, and refuses every higher one', async () => {
  cluster = new VirtualCluster(1, SHARD_COUNT);
  await cluster.bootstrap({ n1: { featureLevel: 1 } });
  for (let hold = 1; hold <= FEATURE_LEVEL; hold++) {
    await restart('n1', hold);
    if (hold > 1) await RAISES[hold]!(hold);
    for (let level = hold + 1; level <= FEATURE_LEVEL; level++) {
      await RAISES[level]!(hold).catch((error) =>
        expect(error).toMatchObject({ code: 'UNIMPLEMENTED', message: expect.stringMatching(heldAt(hold)) }),
      );
    }
    await cluster.put('n1', [`at ${hold}`]);
    const current = hold === TIMED_CURSORS_LEVEL || hold === MARKED_IDS_LEVEL ? hold - 1 : hold;
    expect(statusOf('n1')).toMatchObject({ current, heldAt: hold, supported: FEATURE_LEVEL });
  }
});

test('a read-only transaction does not raise the level, on whichever node it arrives', async () => {
  await bootstrap(0, 0, 0);
  for (const id of IDS) expect(await readOnly(id)).toMatchObject({ ok: true });
  expect(statusOf('n1')).toMatchObject({ current: 3, heldAt: 0, heldBy: [] });
});

test('the hold of one member outlasts its death and a new meta leader, until it starts without it', async () => {
  await bootstrap(3, 0, 0);
  const metaLeader = () => node('n2').parts!.opened!.log.control(META_GROUP)!.leaderNode;
  expect(metaLeader()).toBe('n1');
  node('n1').kill();
  await restart('n3', 0);
  await cluster.until(() => statusOf('n3').heldAt === 3);
  for (const id of ['n2', 'n3']) {
    await expect(write(cluster, id, put('a'))).rejects.toThrow(heldAt(3));
    await expect(readOnly(id)).rejects.toThrow(heldAt(3));
    await expect(addUser(id)).rejects.toThrow(heldAt(3));
    const watcher = new Watcher(cluster, id, { keys: ['a'] });
    await cluster.until(() => watcher.error !== undefined);
    expect(watcher.error!.message).toMatch(heldAt(3));
    expect(statusOf(id)).toMatchObject({ current: 3, heldAt: 3, heldBy: ['n1'] });
  }

  // A node that is cut off does not learn of the release, and must not claim the hold.
  cluster.partition('n3', ['n1', 'n2']);
  await restart('n1', 0);
  await cluster.until(() => IDS.every((id) => statusOf(id).heldAt === 0));
  await write(cluster, 'n2', put('a'));
  expect([statusOf('n2').current, statusOf('n3').current]).toEqual([6, 3]);
});

test('a hold that is not registered yet refuses requests on its node, but is not reported', async () => {
  await bootstrap(0, 0, 0);
  cluster.partition('n1', ['n2', 'n3']);
  cluster.start('n1', { disk: node('n1').kill(), config: { holdFeatureLevel: 3 } });
  await cluster.until(() => node('n1').parts?.watches !== undefined);
  await expect(write(cluster, 'n1', put('a'))).rejects.toThrow(heldAt(3));
  expect(statusOf('n1')).toMatchObject({ heldAt: 0, configuredHold: 3 });
});

test.each([readOnly, () => write(cluster, 'n1', put('a'))])(
  'the first request after a release works (%#)',
  async (call) => {
    await bootstrap(3);
    cluster.start('n1', { disk: node('n1').kill() });
    await cluster.until(() => isReady(node('n1')), 1);
    expect([await call()].flat()).toMatchObject([{ ok: true }]);
  },
);

test('a node that returns or joins with a hold below the level holds that level, and warns', async () => {
  await bootstrap(0, 0, 0);
  node('n3').kill();
  await addUser();
  await restart('n3', 3);
  cluster.start('n4', { config: { holdFeatureLevel: 1 } });
  await cluster.until(() => isReady(node('n4')) && statusOf('n4').heldBy.length === 2);
  for (const id of ['n3', 'n4']) {
    expect(statusOf(id)).toMatchObject({ current: 4, heldAt: 4, heldBy: ['n3', 'n4'] });
    expect(node(id).logs).toContainEqual(expect.stringContaining('has already reached level 4'));
  }
});

test('a node without gossip also holds the level that it has already reached', async () => {
  cluster = new VirtualCluster(1, 2);
  await cluster.bootstrap({ n1: { config: { join: [] } } });
  await addUser();
  cluster.start('n1', { disk: node('n1').kill(), config: { join: [], holdFeatureLevel: 3 } });
  await cluster.until(() => isReady(node('n1')) && statusOf('n1').heldAt > 0);
  expect(statusOf('n1')).toMatchObject({ current: 4, heldAt: 4, configuredHold: 3 });
});

test('a new cluster with zones records them only after the release', async () => {
  cluster = new VirtualCluster(1, 2);
  await cluster.bootstrap({ n1: { config: { holdFeatureLevel: 1, zone: 'east' } } });
  // Its groups have several shards, which is a format of level 3.
  expect(statusOf('n1')).toMatchObject({ current: 3, heldAt: 3 });
  expect(node('n1').logs).toContainEqual(expect.stringMatching(heldAt(3)));
  await restart('n1', 0, 'east');
  expect(statusOf('n1')).toMatchObject({ current: 5, heldAt: 0 });
});

test('an empty node takes over an ID only if neither it nor another member holds the level', async () => {
  await bootstrap(4, 0, 0);
  const expectRefused = async (id: string, holdFeatureLevel: number) => {
    const disk = node(id).kill();
    cluster.start(id, { config: { holdFeatureLevel } });
    await cluster.until(() => node(id).failure !== undefined);
    expect(node(id).failure).toMatchObject({ code: 'NODE_ID_KNOWN', message: expect.stringMatching(heldAt(4)) });
    return disk;
  };
  cluster.start('n3', { disk: await expectRefused('n3', 0) });
  await cluster.until(() => isReady(node('n3')));
  await expectRefused('n1', 4);
  expect(statusOf('n2').current).toBe(3);
  cluster.start('n1');
  await cluster.until(() => isReady(node('n1')));
  expect(statusOf('n2')).toMatchObject({ current: 5, heldAt: 0 });
});
