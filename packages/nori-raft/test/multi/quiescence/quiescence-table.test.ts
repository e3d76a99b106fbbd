// The lease of a quiesced leader, from the rounds that a majority has acknowledged.
import { expect, test } from 'vitest';
import { QuiescenceTable } from '../../../src/multi/quiescence/quiescence-table.js';
import type { HeartbeatNumbers } from '../../../src/multi/wire/frame-format.js';
import type { Outbox } from '../../../src/multi/wire/outbox.js';
import type { FollowerRest } from '../../../src/types.js';

const GROUP = 7;

const NO_LEASE = { leaseExpiresAtMs: 0, pendingLeaseEndMs: 0 };
/** The lease duration, from the start of a round. */
const LEASE_MS = 900;

/**
 * A leader (replica 1) quiesced since round 10, with four followers, some of them learners. `answer` acknowledges a
 * round for one of them.
 */
function quiesced(voters: readonly number[] = [1, 2, 3, 4, 5], pendingLeaseEndMs = 0) {
  const outbox = { addHeartbeat: () => {} } as unknown as Outbox;
  const table = new QuiescenceTable(outbox, 3, 20);
  const slot = table.add(GROUP, 1);
  const followers = [2, 3, 4, 5].map((id) => ({
    id,
    node: `n${id}`,
    recentActive: false,
    wasActive: false,
    votes: voters.includes(id),
  }));
  table.quiesceLeader(slot, 10, { term: 3, commit: 9, transfer: 0 }, followers, {
    leaseExpiresAtMs: 1,
    pendingLeaseEndMs,
  });
  const answer = (from: number, context: number) => {
    const m = {
      isResponse: true,
      isCurrent: false,
      groupId: GROUP,
      from,
      to: 1,
      term: 3,
      commit: 0,
      context,
      transfer: 0,
    };
    expect(table.take(`n${from}`, m, 0, 0, 1000, true, undefined)).toBe(true);
  };
  /** The start time of the round that a majority has acknowledged. */
  const since = () => {
    const expiresAtMs = table.leaseExpiresAtMs(slot);
    return expiresAtMs === 1 ? undefined : expiresAtMs - LEASE_MS;
  };
  return { table, slot, answer, since };
}

test('a round counts from its start, once a majority has acknowledged it or a later one', () => {
  const { table, answer, since } = quiesced();
  table.startRounds(3, 1000, 1000 + LEASE_MS, true);
  table.startRounds(6, 1150, 1150 + LEASE_MS, true);
  answer(2, 12);
  expect(since()).toBeUndefined();
  answer(3, 11);
  expect(since()).toBe(1000);
  answer(4, 12);
  expect(since()).toBe(1150);
});

test('the last round before quiescing counts once a majority has acknowledged it, and no earlier one does', () => {
  const { table, answer, since } = quiesced(undefined, 850 + LEASE_MS);
  table.startRounds(3, 1000, 1000 + LEASE_MS, true);
  answer(2, 10);
  answer(3, 9);
  expect(since()).toBeUndefined();
  answer(3, 10);
  expect(since()).toBe(850);
});

test('acknowledgements of rounds that grant no lease, and of learners, do not count', () => {
  const { table, answer, since } = quiesced([1, 2, 3]);
  table.startRounds(3, 1000, 1000 + LEASE_MS, true);
  answer(2, 10);
  answer(3, 10);
  expect(since()).toBeUndefined();
  answer(4, 11);
  answer(5, 11);
  expect(since()).toBeUndefined();
  answer(3, 11);
  expect(since()).toBe(1000);
});

test('a leader stays quiesced while a majority responds, and is woken otherwise', () => {
  const { table, slot, answer } = quiesced();
  table.startRounds(21, 1000, 1000 + LEASE_MS, true);
  answer(2, 11);
  expect(table.checkQuorum(slot, 21)).toBeUndefined();
  answer(4, 11);
  // At a round, so that it has just sent one when it is asked something.
  expect(table.checkQuorum(slot, 22)).toBe(42);
  expect(table.checkQuorum(slot, 42)).toBeUndefined();
  table.startRounds(42, 1100, 1100 + LEASE_MS, true);
  answer(5, 12);
  expect(table.checkQuorum(slot, 42)).toBeUndefined();
  const { ticks, ticksSinceCheck, rounds, followers } = table.wakeLeader(slot, 20, 43);
  expect({ ticks, ticksSinceCheck, rounds }).toEqual({ ticks: 23, ticksSinceCheck: 21, rounds: 2 });
  expect(idsOf(followers, 'recentActive')).toEqual([5]);
  expect(idsOf(followers, 'wasActive')).toEqual([2, 4]);
});

const idsOf = (followers: readonly FollowerRest[], which: 'recentActive' | 'wasActive') =>
  followers.filter((follower) => follower[which]).map(({ id }) => id);

test('a synchronous transport does not overwrite the heartbeat being sent', () => {
  const told: [string, HeartbeatNumbers][] = [];
  let table: QuiescenceTable;
  // Like the real outbox with a full frame, it sends before it copies the numbers. Sending may deliver a heartbeat.
  const addHeartbeat = (to: string, heartbeat: HeartbeatNumbers) => {
    if (!heartbeat.isResponse) table.take('n9', { ...heard, context: heartbeat.to }, 3, 0, 1000, true, undefined);
    told.push([to, { ...heartbeat }]);
  };
  const heard = {
    isResponse: false,
    isCurrent: false,
    groupId: 8,
    from: 9,
    to: 1,
    term: 5,
    commit: 4,
    context: 0,
    transfer: 0,
  };
  table = new QuiescenceTable({ addHeartbeat } as unknown as Outbox, 3, 20);
  const followers = [2, 3].map((id) => ({ id, node: `n${id}`, recentActive: false, wasActive: false, votes: true }));
  table.quiesceLeader(table.add(GROUP, 1), 10, { term: 3, commit: 9, transfer: 0 }, followers, NO_LEASE);
  table.quiesceFollower(table.add(8, 1), 9, 'n9', { term: 5, commit: 4, transfer: 0 }, 0);
  table.startRounds(3, 1000, 1000 + LEASE_MS, true);
  const beat = {
    isResponse: false,
    isCurrent: false,
    groupId: GROUP,
    from: 1,
    term: 3,
    commit: 9,
    context: 11,
    transfer: 0,
  };
  const answer = { isResponse: true, isCurrent: false, groupId: 8, from: 1, to: 9, term: 5, commit: 0, transfer: 0 };
  expect(told).toEqual([
    ['n9', { ...answer, context: 2 }],
    ['n2', { ...beat, to: 2 }],
    ['n9', { ...answer, context: 3 }],
    ['n3', { ...beat, to: 3 }],
  ]);
});

test("a quiesced heartbeat is current while the lease holds, and updates both sides' staleness", () => {
  const { table, slot, answer } = quiesced();
  const sent: boolean[] = [];
  const outbox = { addHeartbeat: (_to: string, { isCurrent }: HeartbeatNumbers) => sent.push(isCurrent) };
  const other = new QuiescenceTable(outbox as unknown as Outbox, 3, 20);
  const followers = [{ id: 2, node: 'n2', recentActive: true, wasActive: true, votes: true }];
  const leader = other.add(GROUP, 1);
  other.quiesceLeader(leader, 10, { term: 3, commit: 9, transfer: 0 }, followers, {
    leaseExpiresAtMs: 1100,
    pendingLeaseEndMs: 0,
  });
  expect(other.asOfMs(leader)).toBe(-Infinity);
  for (const ms of [1000, 1150]) other.startRounds(3, ms, ms + LEASE_MS, true);
  expect(sent).toEqual([true, false]);
  expect(other.asOfMs(leader)).toBe(1000);
  const follower = table.add(8, 1);
  table.quiesceFollower(follower, 9, 'n9', { term: 5, commit: 4, transfer: 0 }, 0);
  const heard = { isResponse: false, groupId: 8, from: 9, to: 1, term: 5, commit: 4, context: 0, transfer: 0 };
  const take = (isCurrent: boolean, asOfMs: number | undefined) => {
    expect(table.take('n9', { ...heard, isCurrent }, 3, 0, 1000, true, asOfMs)).toBe(true);
    return table.asOfMs(follower);
  };
  expect([take(false, 500), take(true, undefined), take(true, 500), take(true, 400), take(false, 600)]).toEqual([
    -Infinity,
    -Infinity,
    500,
    500,
    500,
  ]);
  answer(2, 10);
  expect(table.asOfMs(slot)).toBe(-Infinity);
});
