import { expect, test } from 'vitest';
import { summarize } from '../../../src/core/health/reports/cluster-summary.js';

const READY = { ready: true, replication: { pendingGroups: [] } };
const textOf = (reports, more = {}) => {
  const nodes = reports.map((report, at) => ({ nodeId: `n${at + 1}`, state: 'alive', report }));
  const cluster = { nodeId: 'n1', nodes, groups: [{ leader: 0 }], problems: [], failureTolerance: 1, ...more };
  const { headline, service } = summarize(cluster);
  return `${headline}: ${service}`;
};

test('a cluster is healthy only if every node reports that it is ready, and every group has a leader', () => {
  const all = [READY, READY, READY];
  expect(textOf(all)).toBe('Healthy: The Raft group is available. The cluster survives 1 node failure.');
  expect(textOf([READY, undefined, undefined])).toMatch(/^Waiting for reports/);
  expect(textOf([READY, READY, { ...READY, ready: false }])).toMatch(/^Not all nodes are ready/);
  expect(textOf(all, { groups: [{ leader: -1 }] })).toMatch(/^Electing a leader: .* no leader\. Its keys cannot/);
});

test('a starting node says nothing about the others, unless it has a critical problem', () => {
  const starting = [{ ready: false, uptimeMs: 2000 }, undefined, undefined];
  const groups = [{ leader: -1 }];
  expect(textOf(starting, { groups, isStarting: true })).toMatch(/^Work in progress: Node n1 is starting/);
  expect(textOf(starting, { groups, isStarting: true, problems: [{ code: 'NO_LEADER', isCritical: true }] })).toMatch(
    /^Critical/,
  );
});

test('the restart of a split is progress', () => {
  const restarting = { ...READY, ready: false, split: { phase: 'restarting' } };
  expect(textOf([READY, restarting, undefined])).toMatch(/^Work in progress: .* split, so requests have to wait\.$/);
  expect(textOf([READY, { ...READY, isSealed: true }, READY])).toMatch(/^Work in progress: .* have to wait\.$/);
});

test('a change of the replicas is progress', () => {
  const changing = { ...READY, replication: { failureTolerance: 1, pendingGroups: [1] } };
  expect(textOf([READY, changing, READY])).toMatch(/^Work in progress/);
});

test('advice to split is no fault, and a split is progress from its start', () => {
  expect(textOf([READY, READY, READY], { problems: [{ severity: 'notice' }] })).toMatch(/^Healthy/);
  expect(textOf([READY, READY, { ...READY, split: { phase: 'copying' } }])).toMatch(/^Work in progress/);
});

test('the severity of the problems decides the headline, beside what the cluster survives', () => {
  const textWith = (...severities) =>
    textOf([READY], { problems: severities.map((severity) => ({ severity })), failureTolerance: 0 });
  expect(textWith('planned')).toBe(
    'Work in progress: The Raft group is available. The cluster survives no further node failure.',
  );
  expect(textWith('warning', 'planned')).toMatch(/^Degraded/);
});
