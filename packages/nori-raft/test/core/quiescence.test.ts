// A resumed replica is as if it had exchanged its heartbeats itself. Ticks are 100 ms.
import { expect, test } from 'vitest';
import { blankMessage } from '../../src/core/message.js';
import { bytes, Cluster } from '../helpers/cluster.js';

const lease = { electionTimeoutMinMs: 900, electionTimeoutMaxMs: 2000, maxClockDrift: 0.1, nowMs: 0 };

/** An idle leader and followers that have its whole log. */
function quiesced(): Cluster {
  const c = new Cluster({ core: { lease } });
  c.elect(1);
  c.core(1).propose(bytes('a'));
  c.settle();
  c.tick(2, [1]);
  expect([1, 2, 3].map((id) => c.core(id).mayRest)).toEqual(['leader', 'follower', 'follower']);
  return c;
}

/** Simulates `rounds` rounds that `answering` acknowledge, then resumes the cores with the last 4 start times. */
function rest(c: Cluster, rounds: number, answering: readonly number[]): void {
  const { core } = c.node(1);
  const untilCheck = core.ticksUntilQuorumCheck;
  const ticksSinceCheck = rounds < untilCheck ? undefined : rounds - untilCheck;
  const startsMs = Array.from({ length: rounds }, (_, i) => c.nowMs + 100 * (i + 1)).slice(-4);
  c.nowMs += 100 * rounds;
  const followers = [2, 3].map((id) => {
    const { recentActive, wasActive } = core.activityOf(id)!;
    const hasAnswered = answering.includes(id);
    const answered = hasAnswered ? core.heartbeatRound + rounds : 0;
    const wasHeard = recentActive || hasAnswered;
    return ticksSinceCheck === undefined
      ? { id, answered, recentActive: wasHeard, wasActive }
      : { id, answered, recentActive: hasAnswered, wasActive: wasHeard };
  });
  core.resumeLeader({ ticks: rounds, ticksSinceCheck, ticksSinceRound: 0, rounds, startsMs, followers });
  for (const id of answering) c.core(id).resumeFollower(c.nowMs);
}

test('a resumed leader and followers are as if they had exchanged the heartbeats', () => {
  // The leader checks its quorum every 10 ticks.
  for (const { away, rounds } of [
    { away: [], rounds: 5 },
    { away: [3], rounds: 5 },
    { away: [], rounds: 13 },
    { away: [3], rounds: 13 },
  ]) {
    const [told, awake] = [quiesced(), quiesced()];
    rest(
      told,
      rounds,
      [2, 3].filter((id) => !away.includes(id)),
    );
    awake.passes = ({ from, to }) => !away.includes(from) && !away.includes(to);
    awake.tick(rounds, [1]);
    for (const id of [1, 2, 3]) {
      expect(told.core(id).status()).toEqual(awake.core(id).status());
      expect(told.core(1).activityOf(id)?.wasActive).toBe(awake.core(1).activityOf(id)?.wasActive);
      expect(told.core(id).ticksUntilDue).toBe(awake.core(id).ticksUntilDue);
      expect(told.core(id).leaseExpiresAtMs).toBe(awake.core(id).leaseExpiresAtMs);
      expect(told.core(id).hasReady()).toBe(false);
    }
    expect(told.core(1).leaseExpiresAtMs).toBe(told.nowMs + 810);
  }
});

test('rounds acknowledged by a minority while quiesced extend no lease, and the leader steps down in time', () => {
  const c = quiesced();
  const before = c.core(1).leaseExpiresAtMs;
  rest(c, 5, []);
  expect(c.core(1).leaseExpiresAtMs).toBe(before);
  c.passes = () => false;
  c.tick(10 + 5, [1]);
  expect(c.core(1).role).toBe('follower');
});

test('a follower keeps the lease promises made for it while it was quiesced', () => {
  const c = quiesced();
  rest(c, 5, [2, 3]);
  const heardMs = c.nowMs;
  const ask = (nowMs: number) => {
    const m = blankMessage('vote', 3, 2, c.core(1).term + 1);
    m.index = c.core(3).lastIndex;
    m.logTerm = c.core(3).term;
    return c.core(2).step(m, nowMs);
  };
  // Forget the leader, so that the tick-based check does not apply.
  c.core(2).forgetLeader();
  expect(ask(heardMs + 899)).toBe('leader-alive');
  expect(ask(heardMs + 900)).toBeUndefined();
});

test('a replica with pending work does not quiesce', () => {
  const busy: readonly ((c: Cluster) => void)[] = [
    (c) => c.core(1).propose(bytes('b')),
    (c) => c.core(1).readIndex(),
    (c) => c.core(1).transferLeader(2),
    (c) => c.core(1).reportUnreachable(2),
    (c) => {
      c.isolate(3);
      c.core(1).propose(bytes('b'));
      c.settle();
    },
    (c) => {
      c.node(1).slowApply = true;
      c.core(1).propose(bytes('b'));
      c.settle();
    },
    (c) => {
      c.core(1).readIndex();
      c.work();
    },
  ];
  for (const work of busy) {
    const c = quiesced();
    work(c);
    expect(c.core(1).mayRest).toBe(false);
  }
  const c = quiesced();
  c.core(2).readIndex();
  expect(c.core(2).mayRest).toBe(false);
  c.core(3).forgetLeader();
  expect(c.core(3).mayRest).toBe(false);
});
