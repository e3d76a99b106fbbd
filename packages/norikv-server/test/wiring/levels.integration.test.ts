import { afterEach, beforeAll, describe, expect, onTestFinished, test, vi } from 'vitest';
import { lacking } from '../../../../test/support/prerequisites.js';
import { ClusterDirectory } from '../../src/core/cluster/cluster-directory.js';
import { ABSOLUTE_EXPIRY_LEVEL, BASE_LEVEL, FEATURE_LEVEL } from '../../src/domain/cluster/features.js';
import { META_GROUP } from '../../src/domain/cluster/groups.js';
import { BASE, hasReleased, importReleasedNode } from '../cluster/released-build.js';
import { putOf, transact } from '../core/txns.js';
import { add } from '../domain/users/samples.js';
import { isReady, type StartOptions, VirtualCluster, type VirtualNode } from './virtual-cluster.js';
import { syncedWatcher } from './watcher.js';

const IDS = ['n1', 'n2', 'n3'];
const KEYS = ['a', 'b', 'c'];

let cluster: VirtualCluster;
afterEach(() => cluster.close());

const node = (id: string): VirtualNode => cluster.nodes[id]!;
const stateOf = (id: string) => node(id).parts!.cluster!.meta.state;
const statusOf = (id: string) => node(id).service!.status().featureLevel!;
const startAgain = (id: string, options: StartOptions = {}) => cluster.start(id, { disk: node(id).kill(), ...options });
const restart = async (id: string, options: StartOptions = {}): Promise<void> => {
  startAgain(id, options);
  await cluster.until(() => isReady(node(id)));
  await cluster.clock.advanceAsync(1000);
};
const bootstrap = async (...options: StartOptions[]): Promise<void> => {
  cluster = new VirtualCluster(options.length, 2);
  await cluster.bootstrap(Object.fromEntries(options.map((each, at) => [IDS[at], each])));
};

test('a new cluster has the newest level when its first node serves (rule 30)', async () => {
  cluster = new VirtualCluster(3, 2);
  const nodes = IDS.map((id) => cluster.start(id));
  await cluster.requestInit(nodes);
  await cluster.until(() => nodes.some(({ running }) => running !== undefined), 1);
  expect(nodes.find(({ running }) => running)!.parts!.cluster!.meta.state.level).toBe(FEATURE_LEVEL);
});

test('a put with an absolute expiry is refused until no node holds a lower level (rule 30)', async () => {
  await bootstrap({ config: { holdFeatureLevel: ABSOLUTE_EXPIRY_LEVEL - 1 } });
  const writes = [{ ...putOf('k', 'v'), expiresAtMs: cluster.clock.now() + 3_600_000 }];
  const send = () => cluster.settle(transact(node('n1').service!, { writes }));
  await expect(send()).rejects.toMatchObject({ code: 'UNAVAILABLE', message: expect.stringContaining('level 16') });
  await restart('n1');
  expect(await send()).toMatchObject({ ok: true });
});

test('an initial member that dies before it registers blocks nothing, and is not taken for a restored one (rule 30)', async () => {
  cluster = new VirtualCluster(3, 2);
  await cluster.requestInit(IDS.map((id) => cluster.start(id)));
  await cluster.until(() => node('n3').parts?.cluster !== undefined, 1);
  const disk = node('n3').kill();
  await cluster.until(() => isReady(node('n1')) && isReady(node('n2')));
  await cluster.put('n1', KEYS);
  expect(stateOf('n1').nodes.get('n3')!.incarnation).toBe('');
  expect([stateOf('n1').level, stateOf('n1').awaitsFirstStart('n3')]).toEqual([BASE_LEVEL, false]);
  cluster.start('n3', { disk });
  await cluster.until(() => isReady(node('n3')) && stateOf('n1').level === FEATURE_LEVEL);
  expect(await cluster.keys('n3')).toEqual(KEYS);
});

describe('with a build of a higher level', () => {
  const NEXT = FEATURE_LEVEL + 1;
  const next = { featureLevel: NEXT };
  const held = { ...next, config: { holdFeatureLevel: FEATURE_LEVEL } };

  test('the level rises with the last upgrade, without any request', async () => {
    await bootstrap({}, {}, {});
    for (const id of IDS) {
      expect(statusOf('n1').current).toBe(FEATURE_LEVEL);
      await restart(id, next);
    }
    expect(IDS.map((id) => statusOf(id).current)).toEqual([NEXT, NEXT, NEXT]);
    startAgain('n3');
    await cluster.until(() => node('n3').failure !== undefined);
    expect(node('n3').failure).toMatchObject({ code: 'PROTOCOL_MISMATCH' });
  });

  test('a hold outlasts the death of its member and a new meta leader, until the member starts without it', async () => {
    await bootstrap(held, next, next);
    node('n1').kill();
    await restart('n3', next);
    await cluster.clock.advanceAsync(30_000);
    expect(statusOf('n3')).toMatchObject({ current: FEATURE_LEVEL, heldAt: FEATURE_LEVEL, heldBy: ['n1'] });

    // A node that is cut off does not learn of the release, and must not claim the hold.
    cluster.partition('n3', ['n1', 'n2']);
    await restart('n1', next);
    await cluster.until(() => IDS.every((id) => statusOf(id).heldAt === 0));
    expect([statusOf('n2').current, statusOf('n3').current]).toEqual([NEXT, FEATURE_LEVEL]);
  });

  test('a hold that is not registered yet is not reported', async () => {
    await bootstrap({}, {}, {});
    cluster.partition('n1', ['n2', 'n3']);
    startAgain('n1', held);
    await cluster.until(() => node('n1').parts?.watches !== undefined);
    expect(statusOf('n1')).toMatchObject({ heldAt: 0, configuredHold: FEATURE_LEVEL });
  });

  test('a node that returns or joins with a hold below the level holds that level, and warns', async () => {
    await bootstrap(next, next, next);
    await cluster.until(() => statusOf('n3').current === NEXT);
    await restart('n3', held);
    cluster.start('n4', held);
    await cluster.until(() => isReady(node('n4')) && statusOf('n4').heldBy.length === 2);
    for (const id of ['n3', 'n4']) {
      expect(statusOf(id)).toMatchObject({ current: NEXT, heldAt: NEXT, heldBy: ['n3', 'n4'] });
      expect(node(id).logs).toContainEqual(expect.stringContaining(`has already reached level ${NEXT}`));
    }
  });
});

describe.skipIf(lacking(hasReleased(BASE.commit), 'fetch the full git history (git fetch --unshallow)'))(
  'from the base release',
  () => {
    let released: StartOptions;
    let held: StartOptions;
    const LOW = BASE_LEVEL - 1;
    beforeAll(async () => {
      released = { build: await importReleasedNode() };
      held = { ...released, config: { holdFeatureLevel: LOW } };
    }, 120_000);
    const refusalOf = async (id: string) => {
      await cluster.until(() => node(id).failure !== undefined);
      expect([node(id).failure!.code, node(id).running]).toEqual(['PROTOCOL_MISMATCH', undefined]);
      return node(id).failure!.message;
    };

    test('the first upgraded node leaves the level at the base, and can be rolled back (rule 30)', async () => {
      await bootstrap(released, released, released);
      await cluster.put('n1', KEYS);
      await restart('n3');
      expect(IDS.map((id) => statusOf(id).current)).toEqual([BASE_LEVEL, BASE_LEVEL, BASE_LEVEL]);
      await restart('n3', released);
      expect(await cluster.keys('n3')).toEqual(KEYS);
    });

    test.each([
      ['runs', () => {}],
      ['is down', () => node('n2').kill()],
    ])('beside a held member that %s, a node changes nothing and exits', async (_, change) => {
      await bootstrap(released, held, released);
      await cluster.put('n1', KEYS);
      startAgain('n1');
      change();
      expect(await refusalOf('n1')).toMatch(/^Node n2 has hold-feature-level 14\. .* one at a time, or stop all nodes/);
      await restart('n1', released);
      expect([statusOf('n1').current, await cluster.keys('n1')]).toEqual([LOW, KEYS]);
    });

    test('a cursor of the base release resumes', async () => {
      await bootstrap(released, released, released);
      const { cursor } = (await syncedWatcher(cluster, 'n1', { keys: ['a'] })).batches[0]!;
      await cluster.put('n1', ['a']);
      for (const id of IDS) await restart(id);
      expect((await syncedWatcher(cluster, 'n1', { keys: ['a'], cursor })).changes).toHaveLength(1);
    });

    test('a blank node does not join beside a held member (rule 30)', async () => {
      await bootstrap(released, held, released);
      cluster.start('n4');
      expect(await refusalOf('n4')).toContain('Node n2 has hold-feature-level 14');
      expect([...stateOf('n1').nodes.keys()]).toEqual(IDS);
    });

    test('a member that has released its hold meanwhile is no obstacle (rule 30)', async () => {
      await bootstrap(released, held, released);
      node('n1').kill();
      await restart('n2', released);
      await restart('n1');
      await cluster.clock.advanceAsync(10_000);
      expect([node('n1').failure, statusOf('n1').current]).toEqual([undefined, BASE_LEVEL]);
    });

    test('after a full stop, nothing is written until the level has risen without a lost member (rule 30)', async () => {
      await bootstrap(held, held, held);
      await cluster.put('n1', KEYS);
      await cluster.clock.advanceAsync(5000);
      for (const id of IDS) node(id).kill();
      for (const id of ['n1', 'n2']) startAgain(id);
      await cluster.until(
        () =>
          node('n1').running !== undefined &&
          node('n1').parts!.opened!.log.control(META_GROUP)?.leaderNode !== undefined,
      );
      await cluster.clock.advanceAsync(2000);
      const waiting = transact(node('n1').forwarder!, { writes: [putOf('d', '')] });
      const addUser = node('n1').users!.admin.change({ expectedRevision: 0, changeId: 1, change: add('shop') });
      addUser.catch(() => {});
      await cluster.clock.advanceAsync(4000);
      expect([
        ...['n1', 'n2'].map((id) => node(id).parts!.opened!.store.proposed.writes),
        stateOf('n1').users.revision,
      ]).toEqual([0, 0, 0]);
      expect(node('n1').service!.status().reasons).toEqual([expect.stringContaining('is being upgraded')]);

      await cluster.until(() => isReady(node('n1')));
      const { ok } = await cluster.settle(waiting);
      expect([ok, statusOf('n1').current]).toEqual([true, BASE_LEVEL]);
      // The base release can read everything, whatever it holds.
      await restart('n3', held);
      expect(await cluster.keys('n3')).toEqual([...KEYS, 'd']);
    });

    test('a member that gossip does not show is not passed over while it is connected (rule 30)', async () => {
      await bootstrap(held, held, held);
      startAgain('n1');
      await cluster.until(() => node('n1').parts?.cluster !== undefined, 1);
      const releaseOf = vi.spyOn(ClusterDirectory.prototype, 'releaseOf');
      onTestFinished(() => releaseOf.mockRestore());
      releaseOf.mockImplementation((id) => (id === 'n1' ? 'current' : 'none'));
      await cluster.clock.advanceAsync(20_000);
      expect(IDS.map((id) => stateOf(id).level)).toEqual([LOW, LOW, LOW]);
    });

    test('fenced nodes cannot raise the level, and log the entries that reads wait for (rule 30)', async () => {
      await bootstrap(held, held, held);
      await cluster.put('n1', KEYS);
      for (const id of IDS) await cluster.settle(node(id).backup!.node(id).setFence({ lost: [] }));
      for (const id of IDS) node(id).kill();
      for (const id of IDS) startAgain(id);
      await cluster.until(() => IDS.every((id) => node(id).running !== undefined));
      await cluster.clock.advanceAsync(5000);
      const { store } = IDS.map((id) => node(id).parts!.opened!).find((each) => each.store.leads(2))!;
      const barrier = new Promise((resolve) => store.writes.barrier(2, Number.POSITIVE_INFINITY, resolve));
      expect([await cluster.settle(barrier), stateOf('n1').level]).toEqual([undefined, LOW]);
    });

    test('a lone survivor below the base level starts, and serves stale reads and a recovery (rule 30)', async () => {
      await bootstrap(held, held, held);
      await cluster.put('n1', KEYS);
      await cluster.settle(node('n1').service!.flush());
      for (const id of IDS) node(id).kill();
      startAgain('n1');
      await cluster.until(() => node('n1').running !== undefined);
      expect(await cluster.settle(node('n1').backup!.layout())).toMatchObject({ featureLevel: LOW });
      expect(await cluster.keys('n1', 'stale_ok')).toEqual(KEYS);
    });
  },
);
