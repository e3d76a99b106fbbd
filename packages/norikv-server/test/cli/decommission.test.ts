import { create } from '@bufbuild/protobuf';
import { type ClusterView, ClusterViewSchema, NodeState } from 'norikv-protocol';
import { describe, expect, it } from 'vitest';
import { describeReplicas, obstacleOf } from '../../src/cli/decommission.js';

const { ALIVE, SUSPECT, DEAD, LEFT } = NodeState;

/**
 * @param leaving the nodes being decommissioned; 1 is n1
 * @param shards the nodes of each shard's replicas
 */
const viewOf = (states: readonly NodeState[], leaving: readonly number[], shards: readonly number[][]): ClusterView =>
  create(ClusterViewSchema, {
    nodes: states.map((state, at) => ({ nodeId: `n${at + 1}`, state, leaving: leaving.includes(at + 1) })),
    shardCount: shards.length,
    stores: states.map((_, at) => ({ nodeId: `n${at + 1}`, store: 0 })),
    shardReplicaCounts: shards.map((replicas) => replicas.length),
    shardReplicas: shards.flat(),
  });

const SHARDS = [
  [1, 2, 3],
  [2, 3, 4],
  [3, 4, 5],
  [2, 4, 1],
];

describe('the obstacle to a decommission', () => {
  it('is empty while the replicas can move, whether the node is up or down', () => {
    expect(obstacleOf(viewOf([ALIVE, ALIVE, ALIVE, ALIVE, SUSPECT], [2], SHARDS), 'n2', 2)).toBe('');
    expect(obstacleOf(viewOf([ALIVE, DEAD, ALIVE, ALIVE, ALIVE], [2], SHARDS), 'n2', 2)).toBe('');
  });

  it('is another node that is down and may return', () => {
    const view = viewOf([ALIVE, DEAD, LEFT, ALIVE, ALIVE], [2], SHARDS);
    expect(obstacleOf(view, 'n2', 2)).toContain('restart or decommission n3');
  });

  it('is not a node that is down and has no replicas', () => {
    const view = viewOf([ALIVE, ALIVE, ALIVE, ALIVE, ALIVE, DEAD], [2], SHARDS);
    expect(obstacleOf(view, 'n2', 2)).toBe('');
  });

  it('is not a node that is down among more than ten', () => {
    const withNodes = (count: number) => viewOf([ALIVE, ALIVE, DEAD, ...new Array(count - 3).fill(ALIVE)], [2], SHARDS);
    expect(obstacleOf(withNodes(10), 'n2', 2)).toContain('restart or decommission n3');
    expect(obstacleOf(withNodes(11), 'n2', 2)).toBe('');
  });

  it('is a lost quorum', () => {
    const view = viewOf([ALIVE, DEAD, DEAD, ALIVE, ALIVE], [2, 3], SHARDS);
    expect(obstacleOf(view, 'n2', 2)).toMatch(/^; 1 Raft group cannot move without a quorum.*: n2, n3$/);
  });
});

it('counts replicas in Raft groups, or in shards if the group count is unknown', () => {
  const view = viewOf([ALIVE, ALIVE], [1], [[1], [1], [2], [2], [1], [1]]);
  expect(describeReplicas(view, 'n1', 3)).toBe('replicas of 2 Raft groups');
  expect(describeReplicas(view, 'n1', 0)).toBe('replicas of 4 shards');
});
