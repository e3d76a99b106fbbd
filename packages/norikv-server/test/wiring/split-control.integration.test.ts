// The default number of Raft groups, `norikv split` and the automatic split, on real nodes in virtual time.
import { afterEach, describe, expect, test } from 'vitest';
import { SplitCluster } from './split-cluster.js';
import { isReady } from './virtual-cluster.js';
import { put, write } from './watcher.js';

/** As `loadConfig` resolves the setting for a small cluster. */
const DEFAULT = { hasDefaultGroups: true };
const KEYS = Array.from({ length: 200 }, (_, at) => `key ${String(at).padStart(3, '0')}`);

let cluster: SplitCluster;
afterEach(() => cluster.close());

const stateOf = (id = 'n1') => cluster.nodes[id].parts.cluster.meta.state;
const statusOf = (id = 'n1') => cluster.nodes[id].service.status();
const codesOf = (id = 'n1') => statusOf(id).problems.map(({ code }) => code);
const request = (fields = {}, id = 'n1') =>
  cluster.settle(cluster.nodes[id].service.split({ groups: 0, force: false, cancel: false, ...fields }));
const progress = (id = 'n1') => cluster.settle(cluster.nodes[id].service.splitProgress());

describe('a bootstrap', () => {
  const bootstrap = (options) => {
    cluster = new SplitCluster(3, 1, DEFAULT);
    return cluster.bootstrap(options);
  };

  test('takes one group, and tells a node that joins later', async () => {
    await bootstrap({});
    cluster.start('n4');
    await cluster.until(() => isReady(cluster.nodes.n4) && stateOf('n4').hasDefaultGroup);
    cluster.start('n2', { disk: cluster.nodes.n2.kill() });
    await cluster.until(() => cluster.running.every(isReady));
    for (const id of ['n1', 'n2', 'n3', 'n4']) {
      expect([statusOf(id).groupCount, stateOf(id).hasDefaultGroup]).toEqual([1, true]);
    }
  });

  test.each([
    ['n2', 'names 24 groups', { config: { replicationGroups: 24, hasDefaultGroups: false } }, 24],
    ['n3', 'has more workers', { config: { replicationGroups: 36 } }, 36],
  ])('takes many groups if %s %s', async (id, _, options, groups) => {
    await bootstrap({ [id]: options });
    for (const each of ['n1', 'n2', 'n3']) {
      expect([statusOf(each).groupCount, stateOf(each).hasDefaultGroup]).toEqual([groups, false]);
      expect(statusOf(each).split).toBeUndefined();
    }
    await expect(request()).rejects.toThrow(`The cluster has ${groups} Raft groups, and only a single`);
  });

  test('keeps the default if its proposer restarts after the proposal', async () => {
    cluster = new SplitCluster(3, 1, DEFAULT);
    const [first, ...others] = ['n1', 'n2', 'n3'].map((id) => cluster.start(id));
    for (const node of others) node.syncMs = 500;
    await cluster.requestInit([first, ...others]);
    while ((await first.disk.stat('/data/NORIKV').catch(() => undefined)) === undefined) {
      await cluster.clock.advanceAsync(5);
    }
    await cluster.clock.advanceAsync(50);
    const restarted = cluster.start('n1', { disk: first.kill() });
    for (const node of others) node.syncMs = 2;
    await cluster.requestInit([restarted, ...others]);
    await cluster.until(() => cluster.running.every(isReady));
    expect(['n1', 'n2', 'n3'].map((id) => stateOf(id).hasDefaultGroup)).toEqual([true, true, true]);
  });
});

describe('norikv split', () => {
  test('works through a member without a replica, names one that is down, and can be repeated', async () => {
    cluster = await SplitCluster.start(5, DEFAULT);
    await cluster.put('n1', KEYS);
    const holders = stateOf().groups[0].replicas.map(({ nodeId }) => nodeId);
    const [through, down] = Object.keys(cluster.nodes).filter((id) => !holders.includes(id));
    cluster.nodes[down].kill();
    const begun = await request({ groups: 2 }, through);
    expect(begun).toMatchObject({ phase: 'copying', groups: 2 });
    expect(await request({}, through)).toMatchObject({ revision: begun.revision });
    await cluster.untilSplit(2);
    await cluster.clock.advanceAsync(15_000);
    expect(await progress(through)).toMatchObject({ split: { phase: 'done', groups: 2 }, downMembers: [down] });
    const [{ report }] = cluster.nodes[through].watch.since(0).report.nodes.filter(({ nodeId }) => nodeId === through);
    expect(report.incidents.map(({ message }) => message)).toContainEqual(expect.stringContaining('split into 2'));
    expect(await request({}, through)).toMatchObject({ phase: 'done' });
    for (const other of [{ groups: 30 }, { cancel: true }]) {
      await expect(request(other, through)).rejects.toThrow('has been split into 2 Raft groups');
    }
    cluster.nodes[holders[0]].freeze();
    expect((await progress(through)).split).toMatchObject({ phase: 'restarting' });
  });

  test('needs --force for a chosen group', async () => {
    cluster = await SplitCluster.start(1);
    await expect(request()).rejects.toThrow('add --force');
    await request({ force: true, groups: 2 });
    await cluster.untilSplit(2);
  });

  test('refuses with the remedy, and changes nothing', async () => {
    cluster = await SplitCluster.start(3, DEFAULT);
    await cluster.put('n1', KEYS);
    const restart = async (options) => {
      cluster.start('n3', { disk: cluster.nodes.n3.kill(), ...options });
      await cluster.until(() => cluster.running.every(isReady));
      await cluster.clock.advanceAsync(2000);
    };
    await cluster.clock.advanceAsync(1000);
    const { freeBytes } = cluster.nodes.n2.disk;
    cluster.nodes.n2.disk.freeBytes = async () => 100;
    await expect(request()).rejects.toThrow(/Node n2: The copy of its data needs .* enlarge the disk/);
    cluster.nodes.n2.disk.freeBytes = freeBytes;
    cluster.nodes.n3.kill();
    await expect(request()).rejects.toThrow('Node n3 does not respond. Start it, or replace it.');
    await restart({});
    cluster.start('n4');
    await cluster.until(() => isReady(cluster.nodes.n4));
    cluster.nodes.n4.syncMs = 2000;
    await cluster.settle(cluster.nodes.n1.service.decommission('n2', true));
    await expect(request()).rejects.toThrow(/decommission is in progress on n2|n4/);
    expect(cluster.splitOf().attempt).toBe(0);
  });

  test('says what it waits for and why it gave up, until it is cancelled', async () => {
    cluster = await SplitCluster.start(3, DEFAULT);
    await cluster.put('n1', KEYS);
    cluster.nodes.n3.kill();
    await cluster.begin();
    await cluster.until(() => codesOf().includes('SPLIT_RUNNING') && statusOf().split.reason !== '');
    expect((await progress()).split.reason).toContain('Node n3 does not respond');
    expect(cluster.nodes.n1.registry.read('norikv_split_running').series[0].value).toBe(1);
    await expect(request({ groups: 8 })).rejects.toThrow('A split into 4 Raft groups is in progress');

    cluster.nodes.n2.disk.freeBytes = async () => 100;
    await cluster.until(() => codesOf().includes('SPLIT_FAILED'));
    expect(codesOf()).not.toContain('SPLIT_RUNNING');
    expect(statusOf().split).toMatchObject({ phase: 'failed', reason: expect.stringContaining('enlarge the disk') });
    expect(await request({ cancel: true })).toMatchObject({ phase: 'cancelled', automatic: false });
    await cluster.clock.advanceAsync(2000);
    expect(codesOf().filter((code) => code.startsWith('SPLIT'))).toEqual([]);
    expect(cluster.nodes.n1.registry.read('norikv_split_running').series[0].value).toBe(0);
  });
});

test('transactions over several shards defer the automatic split under any leader, but not a manual one', async () => {
  const options = { automaticSplitMs: 6000 };
  cluster = await SplitCluster.start(3, DEFAULT, options);
  const transfer = (tag) => [put(`${tag}a`), put(`${tag}b`)];
  await write(cluster, 'n1', transfer(''), transfer('{t}'), put('c'), put('d'));
  await cluster.clock.advanceAsync(1000);
  await cluster.moveLeader(
    1,
    ['n1', 'n2'].find((id) => !cluster.nodes[id].parts.opened.store.leads(1)),
  );
  for (const id of ['n4', 'n5']) cluster.start(id, options);
  await cluster.until(() => cluster.running.every(isReady) && codesOf('n5').includes('SPLIT_DEFERRED'));
  await cluster.clock.advanceAsync(12_000);
  expect(statusOf('n5').problems).toMatchObject([
    { code: 'SPLIT_DEFERRED', advice: expect.stringMatching(/^25 % .* hash tag, or add nodes/) },
  ]);
  expect(await cluster.settle(cluster.nodes.n5.service.split({ groups: 2 }))).toMatchObject({ phase: 'copying' });
});

test('a cluster that grows is advised, then announces its split, and then splits by itself', async () => {
  const options = { automaticSplitMs: 20_000 };
  cluster = await SplitCluster.start(3, DEFAULT, options);
  await cluster.put('n1', ['key']);
  cluster.start('n4', options);
  await cluster.until(() => codesOf().includes('SPLIT_ADVISED'));
  expect(statusOf().split).toMatchObject({ phase: 'none', automatic: true });

  cluster.start('n5', options);
  await cluster.until(() => cluster.running.every(isReady) && codesOf('n5').includes('SPLIT_PLANNED'));
  await cluster.clock.advanceAsync(8000);
  cluster.start('n1', { ...options, disk: cluster.nodes.n1.kill() });
  const restartedMs = cluster.clock.monotonic();
  await cluster.until(() => cluster.splitOf('n2').phase === 'copying');
  expect(cluster.clock.monotonic() - restartedMs).toBeGreaterThan(20_000);
  await cluster.until(() => cluster.running.some(({ parts }) => parts.cluster?.meta.state.groups.length === 24), 5);
});
