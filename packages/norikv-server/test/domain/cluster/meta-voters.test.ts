import { Rng, seedFromEnv } from 'nori-testkit';
import { expect, test } from 'vitest';
import { metaVoters, nextVoterChange, type VoterFacts } from '../../../src/domain/cluster/meta-voters.js';

/** The voters before and after each change. A node's ID is its zone and a number; `-` stands for no zone. */
const changes = (staying: readonly string[], voters: readonly string[], facts: Partial<VoterFacts> = {}) => {
  const history = [voters];
  while (history.length < 20) {
    const now = history.at(-1)!;
    const change = nextVoterChange({
      ...{ leader: now[0]!, voters: now, staying, zoneOf: (id) => id[0]!.replace('-', '') },
      ...{ isAlive: () => true, isLost: () => false, isCaughtUp: () => true, ...facts },
    });
    if (change === undefined) return history;
    history.push(change.to === 'voter' ? [...now, change.nodeId] : now.filter((id) => id !== change.nodeId));
  }
  throw new Error(`The changes do not end: ${history.join(' > ')}`);
};

const survivesAnyZone = (voters: readonly string[]): boolean =>
  voters.every((lost) => 2 * voters.filter((id) => id[0] !== lost[0]).length > voters.length);

test('only main workers vote, and further workers do not raise the number of voters', () => {
  const members = ['-1', '-1~1', '-1~2', '-2', '-2~1', '-3'];
  expect(changes(members, ['-1']).at(-1)).toEqual(['-1', '-2', '-3']);
  expect(changes(members.slice(0, 5), ['-1'])).toEqual([['-1']]);
});

test('the voters survive the loss of any zone whenever there are three zones', () => {
  const seed = seedFromEnv();
  const rng = new Rng(seed);
  for (let round = 0; round < 500; round++) {
    const nodes = Array.from({ length: rng.range(3, 10) }, (_, at) => `${rng.pick([...'aaabbcd'])}${at}`);
    const voters = changes(nodes, nodes.slice(0, metaVoters(nodes.length))).at(-1)!;
    const context = `NORI_SEED=${seed} ${nodes}: ${voters}`;
    expect([3, 5], context).toContain(voters.length);
    expect(survivesAnyZone(voters), context).toBe(new Set(nodes.map((id) => id[0])).size >= 3);
  }
});

test('a swap promotes before it demotes, and keeps the leader', () => {
  expect(changes(['a1', 'a2', 'b1', 'c1'], ['a1', 'a2', 'b1']).map(String)).toEqual([
    'a1,a2,b1',
    'a1,a2,b1,c1',
    'a1,b1,c1',
  ]);
});

test('a swap waits while a voter is down, the learner lags, or a node has no zone', () => {
  const [nodes, voters] = [
    ['a1', 'a2', 'b1', 'c1'],
    ['a1', 'a2', 'b1'],
  ];
  expect(changes(nodes, voters, { isAlive: (id) => id !== 'b1' })).toEqual([voters]);
  expect(changes(nodes, voters, { isCaughtUp: () => false })).toEqual([voters]);
  expect(changes([...voters, '-1'], voters)).toEqual([voters]);
});

test('a lost zone keeps no more voters than are needed to make five', () => {
  const isLost = (id: string) => id.startsWith('c');
  const facts = { isLost, isAlive: (id: string) => !isLost(id) };
  const history = changes(['a1', 'a2', 'b1', 'b2', 'c1', 'c2'], ['a1', 'a2', 'b1', 'c1', 'c2'], facts);
  expect(history.at(-1)).toEqual(['a1', 'a2', 'b1', 'c2', 'b2']);
});

test.each([
  ['that makes the count even', ['-1', '-2', '-4', '-5'], ['-1', '-2', '-5']],
  ['if two of five are', ['-1', '-2', '-3', '-4', '-5'], ['-1', '-2', '-5']],
])('a lost voter is demoted %s', (_, voters, left) => {
  const isLost = (id: string) => id === '-3' || id === '-4';
  const facts = { isLost, isAlive: (id: string) => !isLost(id) };
  expect(changes(['-1', '-2', '-3', '-4', '-5'], voters, facts).at(-1)).toEqual(left);
});
