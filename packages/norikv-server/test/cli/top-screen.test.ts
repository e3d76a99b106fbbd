import { expect, test } from 'vitest';
import { topScreen } from '../../src/cli/top-screen.js';
import { SAMPLE_FIELDS } from '../../src/ports/monitoring.js';

/** @param leaders the position of each group's leader */
const screenOf = (...leaders: number[]): string[] => {
  // Each node runs four replicas as their leader, one of which belongs to the meta group.
  const latest = { ...Object.fromEntries(SAMPLE_FIELDS.map((field) => [field, 0])), leads: 4 };
  const nodes = ['n1', 'n2'].map((nodeId) => ({ nodeId, state: 'alive', report: { ready: true, latest } }));
  const groups = leaders.map((leader) => ({ leader, replicas: [0, 1] }));
  const report = { atMs: 0, nodeId: 'n1', problems: [], nodes, groups };
  return topScreen(report, [], { columns: 200, rows: 20, hasColors: false });
};

test('LEADS counts the groups of the cluster map, not the running replicas', () => {
  const [header, ...rows] = screenOf(...new Array(23).fill(0), 1).slice(2, 5);
  expect(rows.map((row) => Number.parseInt(row.slice(header.indexOf('LEADS')), 10))).toEqual([23, 1]);
});

test.each([
  [[0], 'The Raft group is available.'],
  [[-1], 'The Raft group has no leader.'],
  [[0, 1], 'All Raft groups are available.'],
  [[0, -1], '1 of 2 Raft groups has no leader.'],
  [[0, -1, -1], '2 of 3 Raft groups have no leader.'],
])('the first line describes the leaders %j', (leaders, text) => {
  expect(screenOf(...leaders)[0]).toContain(text);
});
