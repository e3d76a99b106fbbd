// Which replicas count as near, for given times of their health checks.
import { expect, test } from 'vitest';
import { nearReplica } from '../../src/routing/near-replicas.js';
import { Distance } from '../../src/transport/distance.js';

/** A channel whose checks take the times that `measure` is given, one per second. */
const replica = () => {
  const state = { nowMs: 0, seconds: 0, checks: 0, timesMs: [] as number[] };
  const checkHealth = async () => {
    state.checks++;
    const timeMs = state.timesMs.shift();
    state.nowMs += timeMs ?? 0;
    return timeMs !== undefined;
  };
  const distance = new Distance({ monotonic: () => state.nowMs }, { checkHealth });
  const refresh = async (seconds, meanwhile = () => {}) => {
    distance.refresh(1000 * (state.seconds += seconds));
    meanwhile();
    await new Promise(setImmediate);
  };
  const measure = async (timesMs, meanwhile?) => {
    for (const timeMs of timesMs) {
      state.timesMs.push(timeMs);
      await refresh(1, meanwhile);
    }
  };
  return { distance, pending: 0, state, refresh, measure };
};

const steady = (ms) => new Array(7).fill(ms);

/** How many of 128 pending reads each replica gets. */
const shares = (leader, follower) => {
  for (let i = 0; i < 128; i++) nearReplica(leader, [follower], true).pending++;
  const result = [leader.pending, follower.pending];
  leader.pending = follower.pending = 0;
  return result;
};

test.each([
  ['in one place', steady(1), steady(6), [64, 64]],
  ['in one place, with noise', [40, 9, 30, 25, 12, 60, 20], [1, 15, 2, 18, 30, 8, 22], [64, 64]],
  ['in one place, under load', steady(40), steady(80), [64, 64]],
  ['beside the leader', steady(1), steady(8), [128, 0]],
  ['beside the leader, with a pause', [1, 1, 1, 1, 300, 300, 1], steady(30), [128, 0]],
  ['beside the follower', steady(80), steady(2), [0, 128]],
  ['beside the follower, before the leader is measured', [80, 80], steady(2), [64, 64]],
  ['after the follower has become far', steady(30), [...steady(2), ...steady(80)], [128, 0]],
  ['after the follower has become near', steady(30), [...steady(80), 2, 2, 2, 2], [0, 128]],
])('the shares of a heavy load %s', async (_name, ofLeader, ofFollower, expected) => {
  const [leader, follower] = [replica(), replica()];
  await leader.measure(ofLeader);
  await follower.measure(ofFollower);
  expect(shares(leader, follower)).toEqual(expected);
});

test("checks that wait behind the client's own load make a replica far only gradually", async () => {
  const [leader, follower] = [replica(), replica()];
  await leader.measure(steady(2));
  await follower.measure(steady(30));
  await leader.measure(steady(80), () => shares(leader, follower));
  expect(shares(leader, follower)).toEqual([128, 0]);
  await leader.measure(new Array(40).fill(80), () => shares(leader, follower));
  expect(shares(leader, follower)).toEqual([0, 128]);
});

test('a connection gets one check for each second, and at most seven in a row', async () => {
  const { state, refresh } = replica();
  state.timesMs = new Array(100).fill(1);
  const checks = [];
  for (const seconds of [0, 0.5, 0.5, 3, 3600]) {
    state.checks = 0;
    await refresh(seconds);
    checks.push(state.checks);
  }
  expect(checks).toEqual([7, 0, 1, 3, 7]);
});
