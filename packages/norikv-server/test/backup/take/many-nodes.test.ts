// How a backup divides its reads among the nodes, and how fast it reads from each.
import { Rng } from 'nori-testkit';
import { describe, expect, test } from 'vitest';
import { ReplicaChooser } from '../../../src/backup/take/replicas.js';
import { takeBackup } from '../../../src/backup/take/take-backup.js';
import { groupIdAt } from '../../../src/domain/cluster/groups.js';
import { ZonedCluster } from '../../domain/cluster/zoned-cluster.js';
import { ModelNode } from './model-cluster.js';
import { setUp } from './set-up.js';

const RATE = 100_000;

describe('the busiest of six nodes', () => {
  const busiestShare = (layout: readonly (readonly string[])[], sizeOf: (groupIndex: number) => number): number => {
    const sizes = new Map(layout.map((_, at) => [groupIdAt(at), sizeOf(at)]));
    const replicas = layout.flatMap((nodeIds, at) =>
      nodeIds.map((nodeId) => ({
        ...{ nodeId, group: groupIdAt(at), snapshotBytes: sizes.get(groupIdAt(at)) },
        ...{ isVoter: true, appliedIndex: 1, last: { term: 1, index: 1 } },
      })),
    );
    const sum = (groups) => [...groups].reduce((total, group) => total + sizes.get(group), 0);
    const assigned = new ReplicaChooser(replicas, new Map()).assign(sizes.keys());
    return Math.max(...Array.from(assigned.values(), sum)) / sum(sizes.keys());
  };
  const randomLayouts = (rng: Rng) =>
    Array.from({ length: 50 }, () =>
      rng.shuffle(new ZonedCluster([...'abcabc'], 24).layout).map((ids) => rng.shuffle(ids)),
    );

  test('serves a sixth of equal groups', () => {
    const layouts = [new ZonedCluster(new Array(6).fill(''), 24).layout, ...randomLayouts(new Rng(1))];
    expect(new Set(layouts.map((layout) => busiestShare(layout, () => 1000)))).toEqual(new Set([1 / 6]));
  });

  test('serves at most a fifth if three groups are five times as large as the others', () => {
    const shares = randomLayouts(new Rng(2)).map((layout) =>
      busiestShare(layout, (at) => (at % 8 === 7 ? 5000 : 1000)),
    );
    expect(Math.max(...shares)).toBeLessThanOrEqual(1 / 5);
  });
});

const start = async (members: readonly string[], groupCount = 12) => {
  const world = await setUp(groupCount);
  const { cluster, clock } = world;
  cluster.nodes = members.map((id) => new ModelNode(id));
  cluster.placement = Array.from({ length: groupCount }, (_, at) =>
    [0, 1, 2].map((i) => members[(at + i) % members.length]!),
  );
  /** @returns the rate of the whole backup, as a multiple of the limit */
  const take = async (options = {}): Promise<number> => {
    const startMs = clock.monotonic();
    const { backup } = await world.finish(takeBackup({ ...world.options, bytesPerSecond: RATE, ...options }));
    await world.expectWhole(backup.id);
    return Math.round((1000 * groupCount * cluster.snapshotBytes) / (clock.monotonic() - startMs) / RATE);
  };
  return { ...world, take };
};

const nodes = (count: number): string[] => Array.from({ length: count }, (_, at) => `n${at + 1}`);

describe('the rate limit', () => {
  test('is a total unless it is per node', async () => {
    expect(await (await start(nodes(6))).take()).toBe(1);
    expect(await (await start(nodes(6))).take({ isLimitPerNode: true })).toBe(6);
  });

  test('of a node covers all its workers', async () => {
    const { take, cluster } = await start(['n1', 'n2', 'n3', 'n1~1', 'n2~1', 'n3~1']);
    expect(await take({ isLimitPerNode: true })).toBe(3);
    expect(cluster.nodes.map((node) => node.snapshotBytesRead)).not.toContain(0);
  });

  test('of a node covers the reads that it relays', async () => {
    const { take, cluster } = await start(nodes(6));
    cluster.entryOf = (nodeId) => (nodeId <= 'n3' ? 'n1' : 'n4');
    expect(await take({ isLimitPerNode: true })).toBe(2);
  });
});

test('reads twelve of 24 nodes at a time, which bounds the memory', async () => {
  const { take } = await start(nodes(24), 24);
  expect(await take({ isLimitPerNode: true, bytesPerSecond: RATE / 4 })).toBe(12 / 4);
});

test('turns to other replicas when a node responds to probes, but completes no read', async () => {
  const { take, cluster, clock } = await start(nodes(6));
  cluster.nodes[1]!.hangsIn = 'readSnapshot';
  await take({ isLimitPerNode: true });
  expect(clock.monotonic()).toBeLessThan(130_000);
});
