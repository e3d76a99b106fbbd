// The table of leaders, calls to them, and the event of a change. failover-gaps tests it on whole clusters.
import { VirtualClock } from 'nori-testkit';
import { expect, test } from 'vitest';
import { LeaderLocator, LeaderReplaced } from '../../../src/core/leaders/leader-locator.js';
import { asGroupId, META_GROUP } from '../../../src/domain/cluster/groups.js';
import { NodeError } from '../../../src/domain/node-error.js';
import { decodeLogEnds, encodeLogEnds } from '../../../src/domain/peer-calls/cut-step.js';
import { PEER_METHOD, type PeerCalls } from '../../../src/ports/peer-calls.js';
import type { KnownLeader } from '../../../src/ports/replicated-log.js';

const GROUP = asGroupId(1);
const OTHER = asGroupId(2);
const never = (): Promise<never> => new Promise(() => {});
const notLeader = (id?: string, term?: number): NodeError =>
  new NodeError('NOT_LEADER', 'Another node leads.', {
    leader: id ? { id, address: '', ...(term && { term }) } : undefined,
  });

/** The locator of n1, in a cluster of five. */
const setUp = (members = ['n2', 'n3', 'n4']) => {
  const clock = new VirtualClock();
  const world = {
    local: undefined as KnownLeader | undefined,
    expected: undefined as string | undefined,
    /** What a search finds. */
    actual: undefined as KnownLeader | undefined,
    reachable: ['n2', 'n3', 'n4', 'n5'],
    sent: [] as string[],
  };
  const calls: PeerCalls = {
    reachable: () => world.reachable,
    call: async (nodeId, method, body) => {
      const isAnnouncement = method === PEER_METHOD.announceLeader;
      world.sent.push(isAnnouncement ? `announce ${nodeId} ${decodeLogEnds(body)[0]!.term}` : `search ${nodeId}`);
      const { actual } = world;
      return encodeLogEnds(actual?.nodeId === nodeId ? [{ group: GROUP, term: actual.term, index: 9 }] : []);
    },
  };
  const log = { leaderOf: () => world.local, notLeader: () => notLeader(world.expected), awaitLeader: () => undefined };
  const leaders = new LeaderLocator({
    nodeId: 'n1',
    clock,
    log: () => log,
    calls: () => calls,
    membersOf: () => members,
  });
  const elect = (local: KnownLeader | undefined): void => {
    world.local = local;
    leaders.replicaChanged(GROUP);
  };
  /** When and how the promise has settled. */
  const track = (promise: Promise<unknown>) => {
    const end: { atMs?: number; error?: unknown } = {};
    promise.then(
      () => Object.assign(end, { atMs: clock.monotonic() }),
      (error: unknown) => Object.assign(end, { atMs: clock.monotonic(), error }),
    );
    return end;
  };
  return { clock, world, leaders, elect, track };
};

test('the highest term wins, and a report without one only fills a gap', () => {
  const { leaders, elect } = setUp();
  const leader = () => leaders.leaderOf(GROUP)?.nodeId;
  leaders.noteLed('n2', [GROUP]);
  leaders.noteLed('n3', [GROUP]);
  expect(leader()).toBe('n2');
  leaders.note(GROUP, 'n3', 5);
  leaders.note(GROUP, 'n2', 4);
  elect({ nodeId: 'n2', term: 4 });
  expect(leader()).toBe('n3');
  elect({ nodeId: 'n4', term: 6 });
  leaders.noteLed('n4', []);
  expect(leader()).toBe('n4');
  elect(undefined);
  leaders.note(GROUP, 'n3', 5);
  expect(leader()).toBeUndefined();
});

test('without a known leader, it picks the expected one, or else the reachable replicas in turn', () => {
  const { leaders, world } = setUp();
  world.expected = 'n3';
  expect(leaders.targetOf(GROUP)).toBe('n3');
  world.reachable = ['n2', 'n4', 'n5'];
  expect([1, 2, 3].map(() => leaders.targetOf(GROUP))).toEqual(['n2', 'n4', 'n2']);
  const withReplica = setUp(['n1', 'n2', 'n3']).leaders;
  expect([withReplica.targetOf(GROUP), withReplica.targetOf(META_GROUP)]).toEqual(['n1', 'n3']);
});

test('follows two redirects, and remembers who has served the call', async () => {
  const { leaders } = setUp();
  const asked: string[] = [];
  const call = (redirects: Record<string, string>) =>
    leaders.call(GROUP, async (nodeId) => {
      asked.push(nodeId);
      if (redirects[nodeId] !== undefined) throw notLeader(redirects[nodeId]);
    });
  await call({ n2: 'n3', n3: 'n4' });
  await call({});
  expect(asked.splice(0)).toEqual(['n2', 'n3', 'n4', 'n4']);
  await expect(call({ n4: 'n3', n3: 'n4' })).rejects.toMatchObject({ code: 'NOT_LEADER' });
  expect([asked, leaders.leaderOf(GROUP)]).toEqual([['n4', 'n3', 'n4'], undefined]);
});

test('a call to the silent target of a transfer that has failed is abandoned, but not a slow one to the leader', async () => {
  const { leaders, clock, elect, track } = setUp(['n1', 'n2', 'n3']);
  elect({ nodeId: 'n2', term: 1 });
  await clock.advanceAsync(0);
  const redirected = track(leaders.call(GROUP, (id) => (id === 'n2' ? Promise.reject(notLeader('n3')) : never())));
  const slow = track(leaders.call(GROUP, never));
  const toFollower = track(leaders.unlessReplaced(GROUP, 'n3', never()));
  await clock.advanceAsync(10_000);
  expect([redirected, slow, toFollower]).toEqual([{ atMs: 2_000, error: expect.any(LeaderReplaced) }, {}, {}]);
});

test('a change abandons the calls to other members, and wakes the paused callers of that group', async () => {
  const { leaders, clock, elect, track } = setUp(['n1', 'n2', 'n3']);
  elect({ nodeId: 'n2', term: 1 });
  await clock.advanceAsync(0);
  const frozen = track(leaders.call(GROUP, never));
  const toSuccessor = track(leaders.unlessReplaced(GROUP, 'n3', never()));
  const paused = track(leaders.awaitChange([OTHER, GROUP], leaders.revision, 5_000));
  const unrelated = track(leaders.awaitChange(OTHER, leaders.revision, 5_000));
  await clock.advanceAsync(300);
  elect(undefined);
  await clock.advanceAsync(700);
  elect({ nodeId: 'n3', term: 2 });
  await clock.advanceAsync(9_000);
  expect(frozen).toEqual({ atMs: 1_000, error: expect.any(LeaderReplaced) });
  expect(frozen.error).toMatchObject({ code: 'UNAVAILABLE', isLost: true });
  expect([toSuccessor, paused, unrelated]).toEqual([{}, { atMs: 1_000 }, { atMs: 5_000 }]);
});

test('a leader that has handed over may still respond to a recent call', async () => {
  const { leaders, clock, elect, track } = setUp(['n1', 'n2', 'n3']);
  elect({ nodeId: 'n2', term: 1 });
  const prompt = track(leaders.call(GROUP, () => new Promise<void>((respond) => clock.setTimer(10, respond))));
  const silent = track(leaders.call(GROUP, never));
  elect({ nodeId: 'n3', term: 2 });
  await clock.advanceAsync(100);
  expect([prompt, silent.atMs]).toEqual([{ atMs: 10 }, 50]);
});

test('an abandoned call follows no late redirect', async () => {
  const { leaders, clock, elect, track } = setUp(['n1', 'n2', 'n3']);
  elect({ nodeId: 'n2', term: 1 });
  const asked: string[] = [];
  const call = track(
    leaders.call(GROUP, (nodeId) => {
      asked.push(nodeId);
      return new Promise((_, refuse) => clock.setTimer(500, () => refuse(notLeader('n3'))));
    }),
  );
  elect({ nodeId: 'n3', term: 2 });
  await clock.advanceAsync(2_000);
  expect([asked, call.error]).toEqual([['n2'], expect.any(LeaderReplaced)]);
});

test('a change during an attempt ends the pause after it, but a repeated hint does not', async () => {
  const { leaders, clock, track } = setUp();
  const attempt = async (): Promise<void> => {
    const { revision } = leaders;
    const refuse = (nodeId: string) =>
      Promise.reject(nodeId === 'n4' ? new NodeError('UNAVAILABLE', '') : notLeader('n4', 3));
    await leaders.call(GROUP, refuse).catch(() => {});
    await clock.advanceAsync(0);
    const pause = track(leaders.awaitChange(GROUP, revision, 50));
    await clock.advanceAsync(100);
    pauses.push(pause.atMs! % 100);
  };
  const pauses: number[] = [];
  await attempt();
  await attempt();
  expect(pauses).toEqual([0, 50]);
});

test('a new leader tells the members without a replica', async () => {
  const { clock, world, elect } = setUp(['n1', 'n2', 'n3']);
  elect({ nodeId: 'n2', term: 1 });
  await clock.advanceAsync(1_000);
  elect({ nodeId: 'n1', term: 2 });
  await clock.advanceAsync(1_000);
  expect(world.sent).toEqual(['announce n4 2', 'announce n5 2']);
});

test('without a replica or an announcement, it searches while a call is slow, and only then', async () => {
  const { leaders, clock, world, track } = setUp();
  leaders.note(GROUP, 'n2', 1);
  await leaders.call(GROUP, async () => {});
  await clock.advanceAsync(1_000);
  expect(world.sent).toEqual([]);
  const calls = Array.from({ length: 50 }, () => track(leaders.call(GROUP, never)));
  await clock.advanceAsync(950);
  world.actual = { nodeId: 'n4', term: 2 };
  await clock.advanceAsync(5_000);
  expect(calls.map(({ atMs }) => atMs)).toEqual(calls.map(() => 2_000));
  expect([leaders.leaderOf(GROUP)?.nodeId, world.sent.length]).toEqual(['n4', 30]);
});
