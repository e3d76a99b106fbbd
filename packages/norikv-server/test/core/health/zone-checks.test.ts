import { expect, test } from 'vitest';
import { problemsOf } from '../../../src/core/health/reports/problem-lists.js';
import { factsOf, stateAfter } from './support.js';

/**
 * The zones at risk among the nodes n0, n1, …, as message and advice.
 * @param zones one letter for each node; `-` for no zone, upper case for a node that is dead
 * @param groups the nodes of each data group, as digits. A fourth is a learner
 */
const problems = (zones: string, groups: readonly string[], metaVoters = ''): string[] => {
  const member = (letter, at) =>
    letter !== letter.toLowerCase() ? 'dead' : groups[0][3] === `${at}` ? { votingShards: [] } : {};
  const members = Object.fromEntries([...zones].map((letter, at) => [`n${at}`, member(letter, at)]));
  const facts = factsOf(
    members,
    groups.map((ids) => [...ids].map((id) => `n${id}`)),
  );
  const nodes = facts.nodes.map((node, at) => ({
    ...node,
    zone: zones[at].toLowerCase().replace('-', ''),
    metaVoter: metaVoters.includes(`${at}`),
  }));
  const all = problemsOf(stateAfter(5, () => ({ ...facts, nodes })));
  return all.flatMap(({ code, message, advice, cause }) =>
    code === 'ZONE_AT_RISK' ? `${message} ${cause ?? advice}` : [],
  );
};

test('a cluster without zones, or spread over three, has no problem', () => {
  expect(problems('---', ['012'], '012')).toEqual([]);
  expect(problems('abcabc', ['012', '345'], '01234')).toEqual([]);
});

test('two zones need a third', () => {
  expect(problems('aab', ['012', '210'], '012')).toEqual([
    'Losing zone a would leave 2 Raft groups and the meta group without a quorum. ' +
      'Add nodes in other zones. Surviving the loss of one takes three.',
  ]);
});

test('the meta group is reported on its own', () => {
  expect(problems('aabc', ['023'], '012')).toEqual([
    expect.stringMatching(/^Losing zone a would leave the meta group without a quorum. Replicas are moving/),
  ]);
});

test('only live voters count', () => {
  expect(problems('abCc', ['012', '013'])).toEqual(
    ['a', 'b'].map((zone) => `Losing zone ${zone} would leave 1 Raft group without a quorum. NODE_AWAY/nodeAway/n2`),
  );
  expect(problems('aabc', ['0123'])).toEqual([expect.stringContaining('zone a')]);
});

test('a group that has no quorum is left to NO_LEADER', () => {
  expect(problems('aBC', ['012'], '012')).toEqual([]);
});

test('nodes without a zone count as one zone, and are named', () => {
  expect(problems('a--', ['012'])).toEqual([
    expect.stringMatching(/^Losing the nodes without a zone would leave 1 Raft group .* Restart n1, n2 with --zone\./),
  ]);
});
