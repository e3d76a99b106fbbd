import { expect, test } from 'vitest';
import { summarize } from '../../../src/core/monitoring/cluster-summary.js';

const READY = { ready: true, uptimeMs: 60_000, replication: { failureTolerance: 1, pendingGroups: [] } };
const problem = (code, advice = 'Act.') => ({ code, advice, isCritical: false });
const textOf = (reports, more = {}) => {
  const nodes = reports.map((report, at) => ({ nodeId: `n${at + 1}`, state: 'alive', report }));
  const cluster = { nodeId: 'n1', nodes, groups: [{ leader: 0 }], problems: [], replicationFactor: 3, ...more };
  const { headline, service } = summarize(cluster);
  return `${headline}: ${service}`;
};

test('a cluster is healthy only if every node reports that it is ready, and every group has a leader', () => {
  const all = [READY, READY, READY];
  expect(textOf(all)).toBe('Healthy: The Raft group is available. The cluster survives 1 node failure.');
  expect(textOf([READY, undefined, undefined])).toBe('Waiting for reports: The Raft group is available.');
  expect(textOf([READY, READY, { ...READY, ready: false }])).toBe(
    'Not all nodes are ready: The Raft group is available.',
  );
  expect(textOf(all, { groups: [{ leader: -1 }] })).toMatch(/^Electing a leader: .* no leader\. Its keys cannot/);
});

test('a starting node says nothing about the others, unless it has a critical problem', () => {
  const starting = [{ ready: false, uptimeMs: 2000 }, undefined, undefined];
  const groups = [{ leader: -1 }];
  expect(textOf([], { groups: [] })).toMatch(/^Work in progress: Node n1 is starting/);
  expect(textOf(starting, { groups })).toMatch(/^Work in progress: Node n1 is starting/);
  expect(textOf(starting, { groups, problems: [{ code: 'NO_LEADER', isCritical: true }] })).toMatch(/^Critical/);
});

test('the restart of a split is progress', () => {
  const restarting = { ...READY, ready: false, split: { phase: 'restarting' } };
  expect(textOf([READY, restarting, undefined])).toMatch(/^Work in progress: .* split, so requests have to wait\.$/);
  expect(textOf([READY, { ...READY, isSealed: true }, READY])).toMatch(/^Work in progress: .* have to wait\.$/);
});

test.each([
  [1, ['A replica is moving.']],
  [0, []],
])('a tolerance of %i is omitted beside the stop obstacles %j', (failureTolerance, stopObstacles) => {
  const report = { ...READY, replication: { failureTolerance, pendingGroups: [] } };
  const nodes = ['n1', 'n2', 'n3'].map((nodeId) => ({ nodeId, state: 'alive', report, stopObstacles }));
  expect(textOf([], { nodes })).toBe('Healthy: The Raft group is available.');
});

test('full redundancy is not promised beside a problem that denies it', () => {
  for (const code of ['FEW_COPIES', 'REPLICA_BEHIND']) {
    const problems = [problem(code)];
    expect(textOf([READY, READY, READY], { problems })).toBe('Degraded: The Raft group is available.');
    expect(textOf([READY, READY, READY], { problems, replicationFactor: 5 })).toContain('survives 1 node failure');
  }
});

test('a change of the replicas is progress', () => {
  const changing = { ...READY, replication: { failureTolerance: 1, pendingGroups: [1] } };
  expect(textOf([READY, changing, READY])).toMatch(/^Work in progress/);
});

test('a low tolerance is stated only if something explains it', () => {
  expect(textOf(new Array(5).fill(READY), { replicationFactor: 5 })).toBe('Healthy: The Raft group is available.');
  expect(textOf(new Array(4).fill(READY), { replicationFactor: 5 })).toContain('survives 1 node failure');
});

test('advice to split is no fault, and a split is progress from its start', () => {
  expect(textOf([READY, READY, READY], { problems: [problem('SPLIT_ADVISED')] })).toMatch(/^Healthy/);
  expect(textOf([READY, READY, { ...READY, split: { phase: 'copying' } }])).toMatch(/^Work in progress/);
});
