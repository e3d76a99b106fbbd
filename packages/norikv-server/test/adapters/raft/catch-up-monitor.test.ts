import type { RaftStatus, Role } from 'nori-raft';
import { expect, test } from 'vitest';
import { CatchUpMonitor } from '../../../src/adapters/raft/catch-up-monitor.js';
import { votersOnly } from '../../../src/domain/cluster/group-config.js';

/** A node with one follower, sampled twice a second. */
const follower = (voters = [1, 2, 3], isEmptied?: () => boolean) => {
  const monitor = new CatchUpMonitor(0, isEmptied);
  const status = () => ({ config: votersOnly(voters) }) as RaftStatus;
  const replica = { groupId: 1, replicaId: 1, role: 'follower' as Role, leader: 2, stalenessMs: 0, status };
  let nowMs = 0;
  /** @returns the distinct results during that time, in order */
  const run = (ms: number, stalenessAt: (elapsedMs: number) => number): string[] => {
    const results: string[] = [];
    for (let elapsedMs = 500; elapsedMs <= ms; elapsedMs += 500) {
      nowMs += 500;
      replica.stalenessMs = stalenessAt(elapsedMs);
      const result = monitor.sample([replica], nowMs) === 0 ? 'ready' : 'behind';
      if (results.at(-1) !== result) results.push(result);
    }
    return results;
  };
  return { replica, run };
};

const readyFollower = (voters?: number[]) => {
  const node = follower(voters);
  expect(node.run(20_000, () => 300)).toEqual(['ready']);
  return node;
};

test('a started node is ready only below 2 s of staleness', () => {
  const { run } = follower();
  expect(run(20_000, () => Number.POSITIVE_INFINITY)).toEqual(['behind']);
  expect(run(20_000, () => 2_500)).toEqual(['behind']);
  expect(run(500, () => 1_900)).toEqual(['ready']);
});

test('a node that falls more than 5 s behind is unready until it is below 2 s again', () => {
  const { run } = readyFollower();
  expect(run(5_000, (ms) => ms)).toEqual(['ready']);
  expect(run(500, () => 5_500)).toEqual(['behind']);
  expect(run(20_000, () => 3_000)).toEqual(['behind']);
  expect(run(500, () => 1_000)).toEqual(['ready']);
});

test('an emptied node is not ready before it has applied the entries after its snapshot (rule 25)', () => {
  let isEmptied = true;
  const { replica, run } = follower(undefined, () => isEmptied);
  Object.assign(replica, { applyState: 'halted' });
  run(20_000, () => Number.POSITIVE_INFINITY);
  isEmptied = false;
  Object.assign(replica, { applyState: 'running' });
  expect(run(5_000, () => 20_000)).toEqual(['behind']);
  expect(run(500, () => 300)).toEqual(['ready']);
});

test('staleness that swings under load does not change readiness', () => {
  expect(readyFollower().run(60_000, (ms) => 500 + (ms % 4_500))).toEqual(['ready']);
});

test('a group that loses its quorum and later regains it does not change readiness', () => {
  const { replica, run } = readyFollower();
  expect(run(4_000, (ms) => ms)).toEqual(['ready']);
  replica.leader = 0;
  expect(run(60_000, (ms) => 4_000 + ms)).toEqual(['ready']);
  replica.leader = 3;
  expect(run(5_000, (ms) => (ms <= 2_000 ? 64_000 + ms : 300))).toEqual(['ready']);
});

test('a node that is behind does not become ready during an election', () => {
  const { replica, run } = readyFollower();
  expect(run(20_000, (ms) => ms)).toEqual(['ready', 'behind']);
  replica.leader = 0;
  expect(run(4_000, () => 20_000)).toEqual(['behind']);
  replica.leader = 3;
  expect(run(4_000, () => 20_000)).toEqual(['behind']);
});

test('a replica that is moving to the node does not make it unready', () => {
  expect(readyFollower([2, 3, 4]).run(60_000, () => Number.POSITIVE_INFINITY)).toEqual(['ready']);
});
