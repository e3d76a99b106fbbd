// An empty node takes the ID of a lost or removed member (docs/rules.md, 4).
import type { MemoryFileSystem } from 'nori-io/memory';
import { afterEach, describe, expect, test } from 'vitest';
import { ABSENCE_MIN_MS } from '../../src/core/cluster/replacement-gate.js';
import { type GroupId, META_GROUP } from '../../src/domain/cluster/groups.js';
import type { MetaState } from '../../src/domain/cluster/meta-state.js';
import { isReady, type StartOptions, VirtualCluster, type VirtualNode } from './virtual-cluster.js';

const OPTIONS = { timeout: 120_000 };
/** Fewer than there are groups, so that some groups are never started. */
const KEYS = ['a', 'b', 'c'];
const GROUPS = 5;

let cluster: VirtualCluster;
afterEach(() => cluster.close());

const bootstrap = async (size = 3, options: Record<string, StartOptions> = {}): Promise<void> => {
  cluster = new VirtualCluster(size, GROUPS, { leaderPlacement: 'spread', compression: 'none' });
  await cluster.bootstrap(options);
  await cluster.put('n1', KEYS);
};

const node = (id: string): VirtualNode => cluster.nodes[id]!;
const stateOf = (id: string): MetaState => node(id).parts!.cluster!.meta.state;
const controlOf = (id: string, group: GroupId) => node(id).parts?.opened?.log.control(group);
const numberOf = (id: string): number | undefined => stateOf('n1').nodes.get(id)?.number;
const isBlank = async (disk: MemoryFileSystem): Promise<boolean> =>
  (await disk.readdir('/data')).every((name) => name === 'LOCK');
const hasLogged = (id: string, line: RegExp): boolean => node(id).logs.some((each) => line.test(each));

/** Starts a node with an empty disk in place of the current one. Returns the previous disk. */
const wipe = (id: string, options?: StartOptions): MemoryFileSystem => {
  const disk = node(id).kill();
  cluster.start(id, options);
  return disk;
};

/** Checks that a ready node votes in all its groups, with replicas that no earlier member had. */
const expectToVoteAsNewReplica = (id: string): void => {
  const state = stateOf(id);
  for (const group of state.groupIds()) {
    const { replicas, initialReplicas } = state.descriptorOf(group)!;
    const own = replicas.find(({ nodeId }) => nodeId === id)?.replicaId;
    if (own === undefined) continue;
    expect(initialReplicas).not.toContain(own);
    expect(controlOf(id, group)!.config.voters.toSorted()).toEqual(replicas.map((each) => each.replicaId).sort());
  }
};

describe('an empty node with the ID of a lost one', OPTIONS, () => {
  test.each(['n3', 'elsewhere'])('replaces it at the host %s, and the old directory is then refused', async (host) => {
    await bootstrap();
    const oldDisk = wipe('n3', { host });
    await cluster.clock.advanceAsync(ABSENCE_MIN_MS - 1_000);
    expect(numberOf('n3')).toBe(3);
    expect(await isBlank(node('n3').disk)).toBe(true);
    expect(node('n1').service!.cluster().nodes.at(-1)).toMatchObject({ nodeId: 'n3', state: 'dead' });
    expect(node('n1').service!.status().problems).toContainEqual(expect.objectContaining({ code: 'FEW_COPIES' }));

    await cluster.until(() => isReady(node('n3')), 5);
    expectToVoteAsNewReplica('n3');
    expect(controlOf('n3', META_GROUP)!.config).toMatchObject({ voters: [1, 2, 4], learners: [] });
    expect(await cluster.keys('n3', 'stale_ok')).toEqual(KEYS);

    const newDisk = node('n3').kill();
    const old = cluster.start('n3', { disk: oldDisk });
    await cluster.until(() => old.failure !== undefined);
    expect(old.failure).toMatchObject({ code: 'DATA_OUTDATED', message: expect.stringMatching(/has replaced n3/) });

    cluster.start('n3', { disk: newDisk, host });
    await cluster.until(() => isReady(node('n3')));
    node('n1').kill();
    await cluster.put('n2', ['d']);
    expect(await cluster.keys('n3')).toEqual([...KEYS, 'd']);
  });

  test('is not ready, and its groups count as under-replicated, while it copies the data', async () => {
    await bootstrap();
    await cluster.put(
      'n1',
      Array.from({ length: 100 }, (_, i) => String(i).padEnd(1_000)),
    );
    for (const from of ['n1', 'n2']) cluster.wires.limit(from, 'n3', 4_000);
    wipe('n3');
    const problems = () => ['n1', 'n2'].flatMap((id) => node(id).service!.status().problems);
    await cluster.until(() => problems().some(({ message }) => /n3 is catching up/.test(message)));
    expect(problems().map(({ code }) => code)).toContain('FEW_COPIES');
    await cluster.until(() => /does not vote yet/.test(node('n3').service!.status().reasons.join()));
    expect(await cluster.keys('n1')).toHaveLength(103);
    cluster.wires.release();
    await cluster.until(() => isReady(node('n3')));
    expect(await cluster.keys('n3', 'stale_ok')).toHaveLength(103);
  });

  test('redirects requests for a group that has not added its replica yet', async () => {
    await bootstrap();
    wipe('n3');
    // Without control over their data groups, the leaders keep sending to the lost replicas.
    for (const { log } of [node('n1').parts!.opened!, node('n2').parts!.opened!]) {
      const meta = log.control(META_GROUP);
      log.control = (group) => (group === META_GROUP ? meta : undefined);
    }
    await cluster.until(() => node('n3').parts?.router !== undefined);
    await cluster.clock.advanceAsync(1_000);
    for (const consistency of ['stale_ok', 'lease'] as const) {
      const refusal = new Promise((resolve) => {
        const sink = { value: resolve, absent: resolve, written: resolve, failed: (_: number, e: Error) => resolve(e) };
        node('n3').service!.get(new TextEncoder().encode('a'), consistency, Number.POSITIVE_INFINITY, sink, 0);
      });
      expect(await cluster.settle(refusal)).toMatchObject({ code: 'NOT_LEADER', leader: { id: expect.any(String) } });
    }
  });

  test('is replaced in turn if it crashes or loses its disk at any step of joining', async () => {
    await bootstrap();
    const steps: (() => boolean)[] = [
      () => stateOf('n1').nodes.get('n3')!.incarnation.startsWith('blank') && numberOf('n3') === expected,
      () => node('n3').parts?.cluster !== undefined,
      () => numberOf('n3') === expected && !stateOf('n1').nodes.get('n3')!.incarnation.startsWith('blank'),
      () => controlOf('n3', META_GROUP) !== undefined,
      () => controlOf('n3', META_GROUP)?.config.voters.includes(expected) === true,
    ];
    let expected = 0;
    for (const hasReached of steps) {
      for (const keepsDisk of [false, true]) {
        expected = numberOf('n3')! + 1;
        wipe('n3');
        await cluster.until(() => numberOf('n3') === expected, 2);
        await cluster.until(hasReached, 1);
        if (!keepsDisk) continue;
        cluster.start('n3', { disk: node('n3').kill() });
        await cluster.until(() => isReady(node('n3')));
        expectToVoteAsNewReplica('n3');
      }
    }
    node('n2').kill();
    expect(await cluster.keys('n3')).toEqual(KEYS);
  });

  test('replaces an initial member that never registered', async () => {
    cluster = new VirtualCluster(3, GROUPS);
    await cluster.requestInit(['n1', 'n2', 'n3'].map((id) => cluster.start(id)));
    await cluster.until(() => node('n3').parts?.cluster !== undefined, 1);
    node('n3').kill();
    await cluster.until(() => isReady(node('n1')) && isReady(node('n2')));
    expect(stateOf('n1').nodes.get('n3')!.incarnation).toBe('');
    cluster.start('n3');
    await cluster.until(() => isReady(node('n3')));
    expectToVoteAsNewReplica('n3');
  });

  test('is admitted once if two processes race', async () => {
    await bootstrap();
    node('n3').kill();
    const racers = [cluster.start('n3'), cluster.start('n3', { host: 'elsewhere' })];
    await cluster.until(() => racers.some(isReady));
    await cluster.clock.advanceAsync(ABSENCE_MIN_MS / 2);
    const losers = racers.filter(({ parts }) => parts?.cluster === undefined);
    expect(losers).toHaveLength(1);
    losers[0]!.kill();
    await cluster.until(() => racers.some(isReady));
    expect(numberOf('n3')).toBe(4);
  });
});

describe('an empty node waits', OPTIONS, () => {
  test('while one member is connected to the holder of its ID', async () => {
    await bootstrap();
    const leader = controlOf('n1', META_GROUP)!.leaderNode!;
    const holder = node('n3');
    cluster.partition('n3', [leader]);
    const second = cluster.start('n3', { host: 'elsewhere' });
    await cluster.clock.advanceAsync(3 * ABSENCE_MIN_MS);
    expect([numberOf('n3'), holder.failure]).toEqual([3, undefined]);
    expect(second.parts?.cluster).toBeUndefined();
  });

  test('while the meta group has no quorum, and the original directory can still return', async () => {
    await bootstrap();
    node('n2').kill();
    const disk = wipe('n3');
    await cluster.clock.advanceAsync(2 * ABSENCE_MIN_MS);
    expect(hasLogged('n3', /waits to replace n3: the meta group .* norikv recover/)).toBe(true);
    expect(await isBlank(node('n3').disk)).toBe(true);
    wipe('n3', { disk });
    await cluster.until(() => isReady(node('n3')));
    expect(await cluster.keys('n3')).toEqual(KEYS);
    expect(numberOf('n3')).toBe(3);
  });

  test('while a data group has no quorum, and is admitted when it has one (rule 4)', async () => {
    await bootstrap(5);
    const [, first, second] = stateOf('n1').groups[0]!.replicas.map(({ nodeId }) => nodeId) as [string, string, string];
    wipe(first);
    const disk = wipe(second);
    await cluster.until(() => [first, second].every((id) => hasLogged(id, /no quorum in Raft .* norikv recover/)));
    expect(Math.max(numberOf(first), numberOf(second))).toBeLessThanOrEqual(5);
    wipe(second, { disk });
    await cluster.until(() => isReady(node(first)) && isReady(node(second)));
    wipe(second);
    await cluster.until(() => isReady(node(second)));
    for (const id of [first, second]) expectToVoteAsNewReplica(id);
    expect(await cluster.keys(first)).toEqual(KEYS);
  });
});

describe('after a replacement', OPTIONS, () => {
  test('a member that was down accepts the successor, also as the meta leader', async () => {
    await bootstrap(7);
    const sharesGroup = (a: string, b: string): boolean =>
      stateOf('n1').groups.some(({ replicas }) => [a, b].every((id) => replicas.some(({ nodeId }) => nodeId === id)));
    const ids = ['n2', 'n3', 'n4', 'n5', 'n6', 'n7'];
    const [lost, absent] = ids.flatMap((a) => ids.map((b) => [a, b] as const)).find(([a, b]) => !sharesGroup(a, b))!;
    const disk = node(absent).kill();
    wipe(lost);
    await cluster.until(() => isReady(node(lost)));
    const meta = () => controlOf(controlOf('n1', META_GROUP)!.leaderNode ?? 'n1', META_GROUP)!;
    if (!meta().config.voters.includes(8)) await cluster.settle(meta().add([8], 'voter'));
    for (const id of Object.keys(cluster.nodes)) controlOf(id, META_GROUP)!.prefer(8);
    await cluster.until(() => controlOf(lost, META_GROUP)!.leads);
    cluster.start(absent, { disk });
    await cluster.until(() => isReady(node(absent)) && stateOf(absent).nodes.get(lost)!.number === 8);
    expect(controlOf(absent, META_GROUP)!.leaderNode).toBe(lost);
    expect(Object.values(cluster.nodes).every(isReady)).toBe(true);
  });

  test('a holder that was only cut off exits, and the successor stays', async () => {
    await bootstrap();
    const holder = node('n3');
    cluster.partition('n3', ['n1', 'n2', 'elsewhere']);
    const successor = cluster.start('n3', { host: 'elsewhere' });
    await cluster.until(() => isReady(successor));
    cluster.wires.release();
    await cluster.until(() => holder.failure !== undefined);
    expect(holder.failure!.message).toMatch(/has replaced n3/);
    await cluster.until(() => isReady(successor));
    expect(await cluster.keys('n3')).toEqual(KEYS);
  });
});

test('a removed node is told to empty its directory, and then joins without waiting', OPTIONS, async () => {
  await bootstrap();
  cluster.start('n4');
  await cluster.until(() => isReady(node('n4')));
  for (const number of [5, 6]) {
    await cluster.settle(node('n1').service!.decommission('n4', true));
    await cluster.until(() => node('n4').failure !== undefined);
    cluster.start('n4', { disk: node('n4').kill() });
    await cluster.until(() => node('n4').failure !== undefined);
    expect(node('n4').failure).toMatchObject({ code: 'NODE_REMOVED', message: expect.stringMatching(/empty its/) });
    const startedMs = cluster.clock.monotonic();
    cluster.start('n4');
    await cluster.until(() => isReady(node('n4')) && numberOf('n4') === number);
    expect(cluster.clock.monotonic() - startedMs).toBeLessThan(ABSENCE_MIN_MS);
  }
  expect(await cluster.keys('n4')).toEqual(KEYS);
});

test('the events say that a node was decommissioned and removed', OPTIONS, async () => {
  await bootstrap();
  cluster.start('n4');
  await cluster.until(() => isReady(node('n4')));
  await cluster.clock.advanceAsync(10_000);
  await cluster.settle(node('n1').service!.decommission('n4', true));
  await cluster.until(() => node('n4').failure !== undefined);
  await cluster.clock.advanceAsync(5_000);
  const { incidents } = node('n1').watch!.since(0).report.nodes[0]!.report!;
  expect(incidents.filter(({ code }) => code === 'cluster.changed').map(({ message }) => message)).toEqual([
    'Node n4 is being decommissioned.',
    'Node n4 was removed.',
  ]);
});
