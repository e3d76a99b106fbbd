import { create } from '@bufbuild/protobuf';
import { ClusterViewSchema, ProblemSchema } from 'norikv-protocol';
import { expect, test } from 'vitest';
import { obstaclesToStop } from '../../src/cli/safe-to-stop.js';
import { shardBounds } from '../../src/core/monitoring/stop-safety.js';

const IDS = ['n1', 'n2', 'n3', 'n4', 'n5'];
/** One shard on n1, n2 and n3, and one on n3, n4 and n5. */
const VIEW = create(ClusterViewSchema, {
  shardCount: 2,
  nodes: IDS.map((nodeId) => ({ nodeId, metaVoter: true })),
  stores: IDS.map((nodeId) => ({ nodeId })),
  shardReplicaCounts: [3, 3],
  shardReplicas: [1, 2, 3, 3, 4, 5],
});
const READY = { ready: true, problems: [] };
const safeNodes = (others: object): string[] => {
  const statuses = new Map(Object.entries({ ...Object.fromEntries(IDS.map((id) => [id, READY])), ...others }));
  return IDS.filter((id) => obstaclesToStop(VIEW, statuses, id).length === 0);
};

test('any node of a healthy cluster is safe to stop', () => {
  expect(safeNodes({})).toEqual(IDS);
});

test('a missing link between two ready nodes leaves only those two safe to stop', () => {
  const n1 = { ...READY, unlinkedMembers: ['n2'] };
  expect(safeNodes({ n1 })).toEqual(['n1', 'n2']);
  expect(safeNodes({ n1, n2: undefined })).toEqual(['n2', 'n4', 'n5']);
});

test('an overdue backup blocks no node', () => {
  expect(safeNodes({ n1: { ready: true, problems: [{ code: 'BACKUP_OVERDUE', message: 'Old.' }] } })).toEqual(IDS);
});

test('a node that is down or not ready blocks only those that share a group with it', () => {
  expect(safeNodes({ n1: undefined })).toEqual(['n1', 'n4', 'n5']);
  expect(safeNodes({ n5: { ready: false, problems: [] } })).toEqual(['n1', 'n2', 'n5']);
});

test('no third node is safe to stop, even if it shares no group with the two that are down', () => {
  expect(safeNodes({ n1: undefined, n2: undefined })).toEqual([]);
});

test('a lagging replica blocks every node but the one that is not ready', () => {
  const leader = { ready: true, problems: [create(ProblemSchema, { code: 'REPLICA_BEHIND', message: 'Behind.' })] };
  expect(safeNodes({ n2: leader })).toEqual([]);
  expect(safeNodes({ n2: leader, n1: { ready: false, problems: [] } })).toEqual(['n1']);
});

test('only the first reports of lagging replicas are quoted', () => {
  const problems = [...'ABCDE'].map((name) => ({ code: 'REPLICA_BEHIND', message: `${name} is behind.` }));
  const statuses = new Map(IDS.map((id) => [id, { ready: true, problems }]));
  expect(obstaclesToStop(VIEW, statuses, 'n1')).toEqual([
    'A is behind.',
    'B is behind.',
    'norikv status lists 3 more.',
  ]);
});

test('no node is safe to stop while two ready nodes cannot reach each other', () => {
  const problems = [create(ProblemSchema, { code: 'PEER_UNREACHABLE', message: 'No connection.' })];
  expect(safeNodes({ n2: { ready: true, problems } })).toEqual([]);
});

test('a view that names the meta voters blocks exactly those whose stop would cost their majority', () => {
  const nodes = IDS.map((nodeId) => ({ nodeId, metaVoter: ['n1', 'n3', 'n4'].includes(nodeId) }));
  const view = { ...VIEW, nodes: create(ClusterViewSchema, { nodes }).nodes };
  const statuses = new Map(IDS.map((id) => [id, id === 'n1' ? undefined : READY]));
  expect(obstaclesToStop(view, statuses, 'n4')).toEqual(['The meta group could lose its majority: n1 is not ready.']);
  expect(obstaclesToStop(view, statuses, 'n5')).toEqual([]);
  expect(obstaclesToStop(view, statuses, 'n1')).toEqual([]);
  statuses.set('n4', { ready: false, problems: [] });
  expect(obstaclesToStop(view, statuses, 'n4')).toEqual(['The meta group could lose its majority: n1 is not ready.']);
});

test.each([
  ['does not respond', undefined],
  ['is not ready', { ready: false, problems: [{ code: 'REPLICA_BEHIND', message: 'Behind.' }] }],
  ['has not reported its learners yet', READY],
])('the only voter of a group is not safe to stop while it %s', (_, n1) => {
  const learners = { n2: { ...READY, votingShards: [] }, n3: { ...READY, votingShards: [1, 2] } };
  expect(safeNodes({ n1, ...learners })).not.toContain('n1');
});

test('a learner blocks only the voters of its group', () => {
  expect(safeNodes({ n3: { ...READY, votingShards: [0, 1] } })).toEqual(['n1', 'n2', 'n3']);
  expect(safeNodes({ n3: { ...READY, votingShards: [0, 2] } })).toEqual(IDS);
});

test('adjacent groups form one range of shards', () => {
  expect(shardBounds(Uint16Array.of(1, 1, 2, 3, 3, 4), (group) => group !== 3)).toEqual([0, 3, 5, 6]);
});
