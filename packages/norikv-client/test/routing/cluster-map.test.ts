// Merging of views and hints, which arrive in any order from nodes that lag by different amounts.
import { create } from '@bufbuild/protobuf';
import fc from 'fast-check';
import { ClusterViewSchema, KEY_HASH_NAME, NodeState, PROTOCOL_REVISION } from 'norikv-protocol';
import { describe, expect, test } from 'vitest';
import { ClusterMap } from '../../src/routing/cluster-map.js';

const ADDRESSES = ['a:1', 'b:1', 'c:1'];

interface ViewInit {
  readonly epoch?: number;
  /** For each shard: the leader's 1-based position (0 if unknown) and its term. */
  readonly leaders: readonly (readonly [position: number, term: number])[];
  /** The 1-based positions of dead nodes. */
  readonly dead?: readonly number[];
  readonly replicas?: readonly (readonly number[])[];
  readonly addresses?: readonly string[];
}

const view = ({ epoch = 1, leaders, dead = [], replicas = [], addresses = ADDRESSES }: ViewInit) =>
  create(ClusterViewSchema, {
    clusterId: new Uint8Array(16),
    epoch: BigInt(epoch),
    shardCount: leaders.length,
    replicationFactor: 3,
    keyHash: KEY_HASH_NAME,
    protocolRevision: PROTOCOL_REVISION,
    nodes: addresses.map((_, i) => ({
      nodeId: `n${i}`,
      state: dead.includes(i + 1) ? NodeState.DEAD : NodeState.ALIVE,
    })),
    stores: addresses.map((address, i) => ({ nodeId: `n${i}`, store: 0, address })),
    shardLeaders: leaders.map(([position]) => position),
    shardTerms: leaders.map(([, term]) => BigInt(term)),
    shardReplicaCounts: replicas.map((positions) => positions.length),
    shardReplicas: replicas.flat(),
  });

const mapOf = (...views: readonly ViewInit[]): ClusterMap => {
  const map = new ClusterMap(undefined);
  for (const each of views) map.adopt(view(each), 'a:1');
  return map;
};

test('each shard is routed as if it were the only one', async () => {
  const shard = fc.record({
    leader: fc.tuple(fc.constantFrom(0, 1, 2), fc.constantFrom(0, 1)),
    replicas: fc.constantFrom([1, 2, 3], [2, 3, 1], [1, 2]),
  });
  const views = fc.array(fc.record({ shards: fc.tuple(shard, shard, shard, shard), dead: fc.subarray([1, 2]) }), {
    minLength: 1,
    maxLength: 3,
  });
  const property = fc.property(views, (given) => {
    const mapOfShards = (...picked: number[]) =>
      mapOf(
        ...given.map(({ shards, dead }) => ({
          leaders: picked.map((at) => shards[at]!.leader),
          replicas: picked.map((at) => shards[at]!.replicas),
          dead,
        })),
      );
    const order = [0, 1, 1, 1, 2, 3];
    const together = mapOfShards(...order);
    for (const [at, picked] of order.entries()) {
      const alone = mapOfShards(picked);
      expect([together.leaderOf(at), together.replicasOf(at)]).toEqual([alone.leaderOf(0), alone.replicasOf(0)]);
    }
  });
  await fc.assert(property, { seed: 1, numRuns: 500 });
});

describe('among views of one epoch', () => {
  test('the higher term wins for each shard, in either order', () => {
    const first: ViewInit = {
      leaders: [
        [1, 5],
        [2, 3],
      ],
    };
    const second: ViewInit = {
      leaders: [
        [2, 4],
        [3, 4],
      ],
    };
    for (const map of [mapOf(first, second), mapOf(second, first)]) {
      expect([0, 1].map((shard) => map.leaderOf(shard))).toEqual(['a:1', 'c:1']);
      expect(map.view!.shardLeaders).toEqual([0, 2]);
    }
  });

  test('an elected leader replaces a preferred leader, but not the reverse', () => {
    expect(mapOf({ leaders: [[2, 5]] }, { leaders: [[1, 0]] }).leaderOf(0)).toBe('b:1');
    expect(mapOf({ leaders: [[1, 0]] }, { leaders: [[2, 5]] }).leaderOf(0)).toBe('b:1');
    expect(mapOf({ leaders: [[1, 0]] }, { leaders: [[2, 0]] }).leaderOf(0)).toBe('b:1');
  });

  test('a dead leader is replaced by the preferred leader, and returns only in a later term', () => {
    const map = mapOf({ leaders: [[1, 5]] }, { leaders: [[2, 0]], dead: [1] });
    expect(map.leaderOf(0)).toBe('b:1');
    map.adopt(view({ leaders: [[1, 5]] }), 'a:1');
    expect(map.leaderOf(0)).toBe('b:1');
    map.adopt(view({ leaders: [[1, 6]] }), 'a:1');
    expect(map.leaderOf(0)).toBe('a:1');
  });

  test('the preferred leader of a node partitioned from most replicas is ignored', () => {
    const replicas = [[1, 2, 3]];
    const all: ViewInit = { leaders: [[1, 2]], replicas };
    const others: ViewInit = { leaders: [[3, 3]], replicas, dead: [1] };
    const alone: ViewInit = { leaders: [[1, 0]], replicas, dead: [2, 3] };
    expect(mapOf(all, others, alone).leaderOf(0)).toBe('c:1');
    expect(mapOf(all, alone, others).leaderOf(0)).toBe('c:1');
    // The same holds before any leader has been elected.
    expect(mapOf({ leaders: [[2, 0]], replicas }, alone).leaderOf(0)).toBe('b:1');
    // It is used if nothing else is known.
    expect(mapOf(alone).leaderOf(0)).toBe('a:1');
  });

  test('routing reverts to a leader reported dead when the reporting node has no quorum', () => {
    const replicas = [[1, 2, 3]];
    const map = mapOf({ leaders: [[1, 2]], replicas }, { leaders: [[2, 3]], replicas, dead: [1] });
    // The node loses contact with the first of its two peers.
    map.adopt(view({ leaders: [[1, 0]], replicas, dead: [2] }), 'a:1');
    expect(map.leaderOf(0)).toBe('a:1');
    map.revertSuccessor(0, 'c:1');
    expect(map.leaderOf(0)).toBe('a:1');
    map.revertSuccessor(0, 'a:1');
    expect(map.leaderOf(0)).toBe('b:1');
    map.adopt(view({ leaders: [[1, 0]], replicas, dead: [2, 3] }), 'a:1');
    expect(map.leaderOf(0)).toBe('b:1');
    map.revertSuccessor(0, 'b:1');
    expect(map.leaderOf(0)).toBe('b:1');
  });

  test('listeners are notified of changes, not of repeated views', () => {
    const map = mapOf({ leaders: [[1, 5]] });
    let changes = 0;
    map.onChange(() => changes++);
    expect(map.adopt(view({ leaders: [[1, 5]] }), 'a:1')).toBe(false);
    expect(changes).toBe(0);
    expect(map.adopt(view({ leaders: [[3, 6]] }), 'a:1')).toBe(true);
    expect(changes).toBe(1);
  });
});

test('a newer epoch replaces the nodes and keeps known leaders that remain members', () => {
  const map = mapOf({
    leaders: [
      [1, 5],
      [2, 5],
    ],
  });
  map.adopt(
    view({
      epoch: 2,
      addresses: ['a:1', 'x:1', 'c:1'],
      leaders: [
        [3, 0],
        [3, 0],
      ],
    }),
    'a:1',
  );
  expect([0, 1].map((shard) => map.leaderOf(shard))).toEqual(['a:1', 'c:1']);
  map.adopt(
    view({
      epoch: 1,
      leaders: [
        [2, 4],
        [2, 5],
      ],
    }),
    'b:1',
  );
  expect(map.epoch).toBe(2);
  expect(map.has('x:1')).toBe(true);
  expect([0, 1].map((shard) => map.leaderOf(shard))).toEqual(['a:1', 'c:1']);
});

test('a live replica is used when no leader is known', () => {
  const map = mapOf({
    leaders: [
      [0, 0],
      [0, 0],
    ],
    replicas: [
      [1, 2],
      [3, 2],
    ],
    dead: [1],
  });
  expect([0, 1].map((shard) => map.leaderOf(shard))).toEqual(['b:1', 'c:1']);
});

test('a hint applies unless a later leader is known and did not send it', () => {
  const map = mapOf({ leaders: [[1, 5]] });
  map.hint(0, 'c:1', 'b:1', 4);
  expect(map.leaderOf(0)).toBe('a:1');
  map.hint(0, 'c:1', 'b:1', 6);
  expect(map.leaderOf(0)).toBe('b:1');
  map.adopt(view({ leaders: [[1, 5]] }), 'a:1');
  expect(map.leaderOf(0)).toBe('b:1');
  map.hint(0, 'b:1', 'c:1', 0);
  expect(map.leaderOf(0)).toBe('c:1');
});

test('the leader of the highest term wins in any order of views and hints', async () => {
  const report = fc.record({ term: fc.integer({ min: 1, max: 9 }), isHint: fc.boolean() });
  await fc.assert(
    fc.property(fc.array(report, { minLength: 1, maxLength: 12 }), (all) => {
      // Each term has one leader, and no hint comes from a leader.
      const leaderIn = (term: number) => term % 3;
      const map = mapOf({ leaders: [[0, 0]] });
      for (const { term, isHint } of all) {
        if (isHint) map.hint(0, 'd:1', ADDRESSES[leaderIn(term)]!, term);
        else map.adopt(view({ leaders: [[leaderIn(term) + 1, term]] }), 'a:1');
      }
      const last = Math.max(...all.map(({ term }) => term));
      expect(map.leaderOf(0)).toBe(ADDRESSES[leaderIn(last)]);
    }),
  );
});
