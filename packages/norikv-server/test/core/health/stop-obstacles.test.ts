// When a node is safe to stop.
import { create } from '@bufbuild/protobuf';
import { StatusResponseSchema } from 'norikv-protocol';
import { expect, test } from 'vitest';
import { factsIn } from '../../../src/cli/node-facts.js';
import { shardBounds } from '../../../src/domain/cluster/shard-bounds.js';
import { factsOf, obstaclesOf } from './support.js';

const IDS = ['n1', 'n2', 'n3', 'n4', 'n5'];
const GROUPS = [IDS.slice(0, 3), IDS.slice(2)];
const five = (others, groups = GROUPS, more = {}) =>
  factsOf({ ...Object.fromEntries(IDS.map((id) => [id, {}])), ...others }, groups, more);
const safeNodes = (...given) => IDS.filter((id) => obstaclesOf(five(...given), id).length === 0);
const NOT_READY = { ready: false };

test('any node of a healthy cluster is safe to stop, whatever else it reports', () => {
  expect(safeNodes({ n1: { findings: [{ kind: 'backupOverdue' }] } })).toEqual(IDS);
});

test('a missing link between two replicas makes the third one indispensable (rule 35)', () => {
  expect(safeNodes({ n1: { unlinkedMembers: ['n2'] } })).toEqual(['n1', 'n2', 'n4', 'n5']);
});

test('a node that is down or not ready blocks only those that share a group with it (rule 35)', () => {
  expect(safeNodes({ n1: 'dead' })).toEqual(['n1', 'n4', 'n5']);
  expect(safeNodes({ n5: NOT_READY })).toEqual(['n1', 'n2', 'n5']);
});

test('a node without a report does not count, although gossip and a third node reach it (rule 35)', () => {
  expect(safeNodes({ n1: 'alive', n2: { unlinkedMembers: [] }, n3: { unlinkedMembers: [] } })).toEqual([
    'n1',
    'n4',
    'n5',
  ]);
});

test('no third node is safe to stop, even if it shares no group with the two that are down (rule 35)', () => {
  expect(safeNodes({ n1: 'dead', n2: 'dead' })).toEqual([]);
  expect(obstaclesOf(five({ n1: 'dead', n2: NOT_READY }), 'n5')).toEqual([
    expect.stringMatching(/^The meta group would lose its majority/),
    'Node n1 does not respond.',
    'Node n2 is not ready.',
  ]);
});

test('a lagging replica blocks the others of its groups, unless enough of five remain (rule 35)', () => {
  const n2 = { behind: [{ peer: 'n1', bytes: 1 }] };
  expect(safeNodes({ n2 })).toEqual(['n1', 'n4', 'n5']);
  expect(safeNodes({ n2 }, [IDS], { factor: 5 })).toEqual(IDS);
});

test('a leader of 0.8.0 with a lagging replica blocks every node but one that is not ready', () => {
  const status = create(StatusResponseSchema, { nodeId: 'n2', ready: true, problems: [{ code: 'REPLICA_BEHIND' }] });
  const [[, n2]] = factsIn(status);
  expect(safeNodes({ n2 })).toEqual([]);
  expect(safeNodes({ n2, n1: NOT_READY })).toContain('n1');
});

test.each([['dead'], [NOT_READY], [{}]])('the only voter of a group is not safe to stop while it is %j', (n1) => {
  expect(safeNodes({ n1, n2: { votingShards: [] }, n3: { votingShards: [1, 2] } })).not.toContain('n1');
});

test('a learner blocks only the voters of its group (rule 35)', () => {
  expect(safeNodes({ n3: { votingShards: [0, 1] } })).toEqual(['n1', 'n2', 'n3']);
  expect(safeNodes({ n3: { votingShards: [0, 2] } })).toEqual(IDS);
});

test('a silent learner may be a voter already (rule 35)', () => {
  const groups = [{ firstShard: 0, shards: 1, replicas: IDS.slice(0, 4), filling: 'n4' }];
  expect(safeNodes({ n4: 'dead' }, [], { groups })).toEqual(['n4', 'n5']);
});

test('a node is not safe to stop while any worker that shares a group with it is down', () => {
  const groups = [IDS.slice(0, 3), ['n1~1', 'n2~1', 'n3~1']];
  const cluster = (down) => factsOf({ ...Object.fromEntries(groups.flat().map((id) => [id, {}])), ...down }, groups);
  expect(obstaclesOf(cluster({ 'n2~1': 'dead' }), 'n1')).toEqual([
    expect.stringContaining('1 of 2'),
    'Node n2 is not ready.',
  ]);
  expect(obstaclesOf(cluster({ n2: 'dead', 'n2~1': 'dead' }), 'n1')).toEqual([
    expect.stringContaining('2 of 2'),
    'Node n2 does not respond.',
  ]);
  expect(obstaclesOf(cluster({ 'n2~1': 'dead' }), 'n2')).toEqual([]);
});

test('while replicas await their repair, only their own nodes are safe to stop (rule 35)', () => {
  const damaged = { damagedShards: [0, 1] };
  expect(safeNodes({ n2: damaged, n3: damaged })).toEqual(['n2', 'n3', 'n4', 'n5']);
});

test('adjacent groups form one range of shards', () => {
  expect(shardBounds(Uint16Array.of(1, 1, 2, 3, 3, 4), (group) => group !== 3)).toEqual([0, 3, 5, 6]);
});
