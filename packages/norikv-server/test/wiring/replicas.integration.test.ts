// Changes of the replication factor, on real nodes in virtual time.
import { describe, expect, test } from 'vitest';
import { META_GROUP } from '../../src/domain/cluster/groups.js';
import { obstaclesAmong } from '../core/health/support.js';
import { KEYS, TopologyCluster } from './topology-cluster.js';
import { isReady } from './virtual-cluster.js';
import { put, write } from './watcher.js';

const SLOW_COPY = { snapshotBytesPerSecond: 16 * 1024, replaceAfterMs: 600_000 };

const expectService = async (cluster) => {
  await cluster.put(cluster.running[0], KEYS);
  expect(await cluster.keys(cluster.running.at(-1))).toEqual(expect.arrayContaining(KEYS));
};

/** Three nodes with data that takes a while to copy, and two new nodes that have just been given replicas. */
const raisingSlowly = async () => {
  const cluster = await TopologyCluster.open('-----', 1, { size: 3, hasDefaultGroups: true, ...SLOW_COPY });
  const noise = (i) =>
    Array.from({ length: 1000 }, (_, j) =>
      Math.sin(1000 * i + j)
        .toString(36)
        .slice(3, 11),
    ).join('');
  for (let i = 0; i < 60; i++) await write(cluster, 'n1', [put(`large${i}`, noise(i))]);
  await cluster.run(2000);
  await Promise.all([cluster.launch('n4'), cluster.launch('n5')].map((start) => cluster.settle(start)));
  await cluster.change({ replicationFactor: 5 });
  await cluster.run(5000);
  return cluster;
};

describe('five replicas', () => {
  test('serve every key with two nodes down, and health says what is left', async () => {
    const cluster = await TopologyCluster.open('aabbc', 6);
    expect(await cluster.setReplicas(5)).toMatchObject({ failureTolerance: 2, silentNodes: [] });
    cluster.kill('n1');
    await cluster.run(10_000);
    expect(cluster.metric('cluster_failure_tolerance')).toEqual([1, 1, 1, 1]);
    expect(cluster.problems).toMatch(/NODE_AWAY .* --safe-to-stop/);
    const obstaclesToStopN3 = () =>
      obstaclesAmong(
        cluster.running.map((id) => cluster.nodes[id].service),
        'n3',
      );
    expect(obstaclesToStopN3()).toEqual([]);
    cluster.kill('n2');
    await cluster.run(10_000);
    await expectService(cluster);
    expect(await cluster.topology()).toMatchObject({ failureTolerance: 0, silentNodes: ['n1', 'n2'] });
    expect(obstaclesToStopN3()).not.toEqual([]);
    cluster.kill('n3');
    await cluster.run(10_000);
    expect(cluster.metric('cluster_failure_tolerance')).toEqual([-1, -1]);
  });

  test('are reported only once they vote, and no split is planned for their nodes', async () => {
    const cluster = await raisingSlowly();
    expect(cluster.problems).toMatch(/REPLICA_BEHIND Node n4 is receiving .* not yet a voter.* MiB left/);
    expect(await cluster.topology()).toMatchObject({ replicationFactor: 5, settledGroups: 0, failureTolerance: 1 });
    expect(await cluster.untilSettled()).toMatchObject({ failureTolerance: 2 });
    await cluster.run(3000);
    expect(cluster.problems).not.toMatch(/SPLIT|REPLICA_BEHIND/);
    await cluster.setReplicas(3);
    await cluster.run(5000);
    expect(cluster.problems).toMatch(/SPLIT_PLANNED .* norikv replicas 5/);
  });

  test.each([
    ['two of seven', '-------', [], 5],
    ['two of five, by one new node', '-----', ['n6'], 4],
  ])('replace lost nodes: %s (rule 11)', async (_, zones, added, live) => {
    const cluster = await TopologyCluster.open(`${zones}-`, 4, { size: zones.length, replaceAfterMs: 5000 });
    // With seven nodes, the last is only a learner of the meta group.
    await cluster.change({ replicationFactor: 5 }, cluster.running.at(-1));
    await cluster.untilSettled();
    cluster.kill('n2', 'n3');
    for (const id of added) await cluster.launch(id);
    const hasHealed = (ids) => ids.length === 5 && ids.filter((id) => cluster.running.includes(id)).length === live;
    await cluster.until(() => cluster.layout.every(hasHealed));
    await cluster.run(5000);
    cluster.kill('n4');
    await expectService(cluster);
  });

  test('survive a split, during which the factor cannot change', async () => {
    const cluster = await TopologyCluster.open('aabbc', 1);
    await cluster.setReplicas(5);
    await cluster.settle(cluster.nodes.n1.service.split({ groups: 3, force: true, cancel: false }));
    await expect(cluster.change({ replicationFactor: 3 })).rejects.toThrow('A split is in progress');
    await cluster.until(() => cluster.running.every((id) => cluster.nodes[id].service.status().groupCount === 3));
    expect(cluster.layout.map(({ length }) => length)).toEqual([5, 5, 5]);
  });
});

test('no write waits for an election while 24 groups change, of which each leader fills two at a time', async () => {
  const cluster = await TopologyCluster.open('-----', 24);
  await cluster.run(3000);
  let fillsMax = 0;
  cluster.clock.setTimer(0, function count() {
    for (const { parts } of Object.values(cluster.nodes)) {
      const controls = [...cluster.state.groupIds()].map((group) => parts.opened.log.control(group));
      fillsMax = Math.max(fillsMax, controls.filter((each) => each?.leads && each.config.learners.length > 0).length);
    }
    cluster.clock.setTimer(10, count);
  });
  for (const replicationFactor of [5, 3]) {
    await cluster.change({ replicationFactor });
    const isChanging = () => cluster.layout.some(({ length }) => length !== replicationFactor);
    for (let round = 0; round < 15 || isChanging(); round++) {
      const startMs = cluster.clock.monotonic();
      await cluster.put(cluster.running[round % 5], KEYS);
      expect(cluster.clock.monotonic() - startMs).toBeLessThan(200);
      await cluster.run(50);
    }
    await cluster.untilSettled();
    if (replicationFactor === 5) expect(fillsMax).toBe(2);
  }
});

describe('a lowering', () => {
  test('keeps the zones and even counts, copies nothing, and moves each leader once at most', async () => {
    const cluster = await TopologyCluster.open('aabbc', 12);
    await cluster.setReplicas(5);
    await cluster.run(10_000);
    const [terms, ids] = [cluster.terms, cluster.state.groups.map(({ nextReplicaId }) => nextReplicaId)];
    expect(await cluster.setReplicas(3)).toMatchObject({ failureTolerance: 1 });
    expect(Math.max(...cluster.terms.map((term, at) => term - terms[at]))).toBeLessThanOrEqual(1);
    await cluster.run(5000);
    expect(cluster.state.groups.map(({ nextReplicaId }) => nextReplicaId)).toEqual(ids);
    expect(new Set(cluster.layout.map((ids) => ids.map((id) => cluster.state.zoneOf(id)).join('')))).toEqual(
      new Set(['abc']),
    );
    await expectService(cluster);
  });

  // Such a node still responds to calls.
  const stallDisks = (cluster, ids) => {
    for (const id of ids) cluster.nodes[id].disk.onOperation = () => new Promise(() => {});
  };

  test.each([
    ['that are known to be down', (cluster, ids) => cluster.run(8000, cluster.kill(...ids))],
    ['that nobody has noticed to be frozen', (cluster, ids) => cluster.freeze(...ids)],
    ['whose disks have just stalled', stallDisks],
  ])('drops the two replicas %s (rule 27)', async (_, fail) => {
    const cluster = await TopologyCluster.open('-----', 1);
    const [first] = cluster.layout;
    await cluster.setReplicas(5);
    await cluster.run(5000);
    // The plan would drop the two youngest.
    const metaLeader = cluster.nodes.n1.parts.opened.log.control(META_GROUP).leaderNode;
    const failed = first.filter((id) => id !== cluster.leaders[0]);
    const kept = cluster.running.filter((id) => !failed.includes(id));
    if (failed.includes(metaLeader)) {
      cluster.nodes[metaLeader].parts.opened.log.control(META_GROUP).prefer(0);
      await cluster.moveLeader(META_GROUP, kept[0]);
    }
    await fail(cluster, failed);
    await cluster.setReplicas(3);
    expect(cluster.layout).toEqual([kept]);
    await expectService(cluster);
  });

  const withDamage = async () => {
    const cluster = await TopologyCluster.open('-----', 1);
    const [first] = cluster.layout;
    await cluster.setReplicas(5);
    await cluster.run(5000);
    const damaged = first.filter((id) => id !== cluster.leaders[0]);
    const mark = (isDamaged) => {
      for (const id of damaged) cluster.nodes[id].parts.opened.log.rebuild.setDamaged(1, isDamaged);
    };
    mark(true);
    return { cluster, damaged, mark, youngest: cluster.running.filter((id) => !first.includes(id)) };
  };

  test('drops damaged replicas, although the plan keeps them (rule 27)', async () => {
    const { cluster, damaged } = await withDamage();
    expect(await cluster.topology()).toMatchObject({ failureTolerance: 0 });
    await cluster.setReplicas(3);
    expect(cluster.layout).toEqual([cluster.running.filter((id) => !damaged.includes(id))]);
  });

  test('waits for a repair before it drops intact replicas that are down (rule 27)', async () => {
    const { cluster, youngest, mark } = await withDamage();
    cluster.kill(...youngest);
    await cluster.run(8000);
    await cluster.change({ replicationFactor: 3 });
    await cluster.run(10_000);
    expect(cluster.layout[0]).toHaveLength(5);
    mark(false);
    await cluster.untilSettled();
    expect(cluster.layout).toEqual([cluster.running]);
  });

  test('drops the learners of an unfinished raise without waiting for their copies (rule 27)', async () => {
    const cluster = await raisingSlowly();
    cluster.kill('n5');
    const startMs = cluster.clock.monotonic();
    await cluster.setReplicas(3);
    expect(cluster.clock.monotonic() - startMs).toBeLessThan(5000);
    expect(cluster.layout).toEqual([['n1', 'n2', 'n3']]);
  });

  test('waits until a learner takes the place of a dead voter (rule 27)', async () => {
    const cluster = await raisingSlowly();
    const dead = ['n2', 'n3'].find((id) => id !== cluster.leaders[0]);
    cluster.kill(dead);
    await cluster.run(1000);
    await cluster.setReplicas(3);
    expect(cluster.layout[0]).not.toContain(dead);
  });
});

describe('a request', () => {
  test('is refused with its reason, and then changes nothing', async () => {
    const cluster = await TopologyCluster.open('aabcab', 1, { size: 4 });
    const { level } = cluster.state;
    const refused = (replicationFactor) => expect(cluster.change({ replicationFactor })).rejects;
    await refused(4).toThrow('must be 3 or 5');
    await refused(5).toThrow('the cluster has 4: n1, n2, n3, n4');
    await cluster.launch('n5');
    await refused(5).toThrow('One zone would hold three of five replicas');
    await cluster.launch('n6');
    await cluster.run(1000);
    cluster.nodes.n6.registry.gauge('disk_used_bytes').set(2 ** 30);
    await refused(5).toThrow(/replicas of node n6 need about 1 MiB, but its disk has 0 MiB free/);
    cluster.kill('n6');
    await cluster.run(5000);
    await refused(5).toThrow('One zone would hold three');
    expect(await cluster.change({ replicationFactor: 3 })).toBe(0);
    expect([cluster.state.level, cluster.layout[0].length]).toEqual([level, 3]);
  });

  test('is not answered from the outdated state of a partitioned node', async () => {
    const cluster = await TopologyCluster.open('-----', 1);
    await cluster.setReplicas(5);
    cluster.partition('n5', ['n1', 'n2', 'n3', 'n4']);
    await cluster.change({ replicationFactor: 3 });
    await expect(cluster.change({ replicationFactor: 5 }, 'n5')).rejects.toMatchObject({ code: 'UNAVAILABLE' });
  });
});

test('a dead node does not remain a meta voter once others have replaced it', async () => {
  const cluster = await TopologyCluster.open('-----', 1, { size: 3, replaceAfterMs: 3000 });
  for (const [lost, next] of [
    ['n3', 'n4'],
    ['n4', 'n5'],
  ]) {
    cluster.kill(lost);
    await cluster.launch(next);
    await cluster.until(() => cluster.layout[0].join() === `n1,n2,${next}`);
  }
  await cluster.run(5000);
  cluster.kill('n2');
  await cluster.run(15_000);
  expect(cluster.running.map((id) => isReady(cluster.nodes[id]))).toEqual([true, true]);
});
