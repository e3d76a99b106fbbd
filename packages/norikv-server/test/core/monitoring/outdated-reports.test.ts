import { expect, test } from 'vitest';
import { withoutOutdated } from '../../../src/core/monitoring/outdated-reports.js';

const AWAY = { code: 'NODE_AWAY', awayNodes: ['n2'] };
const BLAMES_NODES = { code: 'FEW_COPIES', awayNodes: ['n2', 'n3'] };
const WHILE_ALL_RUN = { code: 'FEW_COPIES', advice: 'Check the firewall.' };
const nodeOf = (nodeId, state, problems = []) => ({ nodeId, state, report: { reasons: ['Why'], problems } });

test('a node is blamed for being down until it is alive and reports', () => {
  const problems = [AWAY, BLAMES_NODES, WHILE_ALL_RUN];
  const beside = (other) => withoutOutdated([nodeOf('n1', 'alive', problems), other])[0].report.problems;
  expect(beside(nodeOf('n2', 'suspect'))).toEqual(problems);
  expect(beside({ nodeId: 'n2', state: 'alive' })).toEqual(problems);
  expect(beside(nodeOf('n2', 'alive'))).toEqual([WHILE_ALL_RUN]);
});

test.each(['left', 'dead'])('the last report of a node whose state is %s says nothing about the present', (state) => {
  expect(withoutOutdated([nodeOf('n1', state, [WHILE_ALL_RUN])])[0].report).toEqual({ reasons: [], problems: [] });
});

test('no node is copying for a split that another has completed', () => {
  const copying = nodeOf('n1', 'alive', [{ code: 'SPLIT_RUNNING' }]);
  const beside = (phase) => withoutOutdated([copying, { state: 'alive', report: { problems: [], split: { phase } } }]);
  expect(['copying', 'restarting'].map((phase) => beside(phase)[0].report.problems.length)).toEqual([1, 0]);
});
