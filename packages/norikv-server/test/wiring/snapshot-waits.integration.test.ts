// For how long snapshots wait and make others wait, in virtual time. docs/operations/network.md has these counts.

import { afterEach, expect, test, vi } from 'vitest';
import { CommitFreezes } from '../../src/core/snapshots/commit-freezes.js';
import { utf8 } from '../core/fixture.js';
import { putOf } from '../core/txns.js';
import { GROUPS, SnapshotCluster } from './snapshot-cluster.js';

const ROUND_TRIP_MS = 60;
const ABORT = { positions: [], committed: [], handles: [] };

let c: SnapshotCluster;
const launch = async () => {
  c = await SnapshotCluster.launch('spread');
  // The first cut has waited for new leaders, so the second has a round for such waits.
  await c.settle(c.openAndClose());
  c.setRoundTrip(ROUND_TRIP_MS);
  await c.pass(1000);
};
const roundTripsOf = async (call) => Math.round((await c.time(call)) / ROUND_TRIP_MS);
const delaysMs = () => c.running.map((id) => 1000 * c.gauge(id, 'snapshot_hold_seconds_total'));
const keepWriting = (via, pauseMs = 0) =>
  GROUPS.map((group) => c.repeat(() => c.writing([putOf(c.keyIn(group), 'x')], via ?? c.leaderOf(group)), pauseMs));

/** Some commit is due in each group at nearly any moment. */
const saturate = async () => {
  for (let i = 0; i < 4; i++) {
    keepWriting(undefined, 3 * i);
    await c.pass(ROUND_TRIP_MS / 4);
  }
};

afterEach(() => {
  c.close();
  vi.restoreAllMocks();
});

test.each([
  [undefined, 1],
  ['lease', 0],
])(
  'an idle cluster opens a snapshot in two round trips, and one of a hash tag in none, beside a barrier (%s)',
  async (consistency, barrier) => {
    await launch();
    c.consistency = consistency;
    const [coordinator, leader] = [c.leaderOf(1), c.leaderOf(2)];
    const before = delaysMs();
    for (let i = 0; i < 3; i++) expect(await roundTripsOf(() => c.openAndClose(coordinator))).toBe(2 + barrier);
    expect(await roundTripsOf(() => c.openAndClose(leader))).toBe(3 + barrier);
    await c.pass(5000);
    expect(await roundTripsOf(() => c.openAndClose(coordinator))).toBe(2 + barrier);
    expect(await roundTripsOf(() => c.openingOf(c.tagIn(2), leader))).toBe(barrier);
    expect(await roundTripsOf(() => c.openingOf(c.tagIn(2), coordinator))).toBe(1 + barrier);
    const page = { prefix: utf8(c.tagIn(2)), openSnapshot: true, ...(consistency && { consistency }) };
    expect(await roundTripsOf(() => c.page(page, leader))).toBe(barrier);
    expect(delaysMs()).toEqual(before);
  },
);

test('keys that expire add up to two round trips', async () => {
  await launch();
  const keys = GROUPS.flatMap((group) => Array.from({ length: 20 }, (_, i) => c.keyIn(group, `k${i}.`)));
  await c.write(keys.map((key, at) => putOf(key, 'x', 300 + 100 * (at % 20))));
  const counts = [];
  for (let i = 0; i < 2; i++) counts.push(await c.pass(700).then(() => roundTripsOf(() => c.opening(c.leaderOf(1)))));
  expect(Math.max(...counts)).toBeLessThanOrEqual(5);
});

test('under puts, snapshots follow each other within 11 round trips, and delay commits for a tenth of the time', async () => {
  await launch();
  await saturate();
  const snapshots = c.repeat(() => c.openAndClose(c.leaderOf(2)));
  await c.until(() => snapshots.endsMs.length === 1, 10);
  const before = delaysMs();
  await c.until(() => snapshots.endsMs.length === 6, 10);
  const shares = delaysMs().map((ms, at) => (ms - before[at]) / (snapshots.endsMs[5] - snapshots.endsMs[0]));
  expect(snapshots.longestGapMs() / ROUND_TRIP_MS).toBeLessThan(11);
  expect(Math.max(...shares)).toBeLessThanOrEqual(0.1);
  expect(Math.max(...shares)).toBeGreaterThan(0.08);
});

test('a cooldown is proportional to the wait of a commit or a range validation, and not to the freeze', async () => {
  c = await SnapshotCluster.launch('spread');
  const id = c.leaderOf(2);
  const restAfter = async (cut, wait) => {
    const { positions } = await c.settle(c.memberOf(id).freeze({ cut }));
    await c.pass(150);
    wait();
    await c.pass(30);
    const { restMs } = await c.settle(c.memberOf(id).release({ ...ABORT, cut, positions }));
    await c.pass(500);
    return restMs;
  };
  const proportional = expect.toSatisfy((ms) => ms > 9 * 20 && ms < 10 * 30);
  expect(await restAfter('idle', () => {})).toBe(0);
  expect(await restAfter('put', () => c.writing([putOf(c.keyIn(2), 'x')], id))).toEqual(proportional);
  const validate = async () => (await c.storeOf(id).validations.enter())();
  expect(await restAfter('validation', validate)).toEqual(proportional);
});

test('one expired freeze is free, but a leader refuses a coordinator that ignores its cooldowns', async () => {
  c = await SnapshotCluster.launch('spread');
  const member = c.memberOf(c.leaderOf(2));
  const expire = async (cut) => {
    await c.settle(member.freeze({ cut }));
    await c.set([c.keyIn(2)], 'x');
    return (await c.settle(member.release({ ...ABORT, cut }))).restMs;
  };
  expect(await expire('first')).toBe(0);
  const restMs = await expire('second');
  await expect(expire('early')).rejects.toThrow('has just frozen');
  await c.pass(restMs);
  await expire('rested');
});

test('the coordinator waits for a leader that has refused to freeze, instead of freezing the others again', async () => {
  c = await SnapshotCluster.launch('spread');
  const member = c.memberOf(c.leaderOf(2));
  for (const cut of ['first', 'second']) {
    await c.settle(member.freeze({ cut }));
    await c.set([c.keyIn(2)], 'x');
  }
  const { mock } = vi.spyOn(CommitFreezes.prototype, 'freeze');
  await c.open(c.leaderOf(1));
  expect(mock.calls).toHaveLength(2 * GROUPS.length);
});

test.each([
  [3, 2, 'falls silent'],
  [3, 2, 'is killed'],
  [3, 1, 'is cut off'],
  [5, 3, 'is cut off'],
])(
  'on %i nodes, after the leader of group %i %s, snapshots resume within 300 ms of puts',
  async (size, group, fault) => {
    c = await SnapshotCluster.launch('spread', size);
    const victim = c.leaderOf(group);
    const via = c.othersOf(victim).at(-1);
    const puts = keepWriting(via, 40);
    const snapshots = c.repeat(() => c.openAndClose(via), 40);
    await c.pass(300);
    const before = delaysMs();
    if (fault === 'is killed') c.nodes[victim].kill();
    else c.partition(victim, c.othersOf(victim));
    await c.pass(20);
    const [putsBefore, snapshotsBefore] = [puts[group - 1].endsMs.length, snapshots.endsMs.length];
    await c.until(() => puts[group - 1].endsMs.length > putsBefore + 12);
    const resumedMs = puts[group - 1].endsMs[putsBefore];
    expect(snapshots.endsMs[snapshotsBefore]).toBeLessThan(resumedMs + 300);
    expect(snapshots.longestGapMs()).toBeLessThan(puts[group - 1].longestGapMs() + 300);
    // The others have frozen in vain at most once.
    expect(Math.max(...delaysMs().map((ms, at) => (c.running[at] === victim ? 0 : ms - before[at])))).toBeLessThan(350);
  },
);

test('on an idle cluster, an attempt ends when its silent leader is replaced', async () => {
  c = await SnapshotCluster.launch('spread');
  const [coordinator, victim] = [c.leaderOf(1), c.leaderOf(2)];
  c.partition(victim, c.othersOf(victim));
  c.running = c.othersOf(victim);
  const opened = vi.fn();
  void c.opening(coordinator).then(opened);
  await c.until(() => c.leaderOf(2) !== undefined, 10);
  await c.pass(100);
  expect(opened).toHaveBeenCalled();
});

test('an attempt ends when a freeze expires under writes, and the gate opens', async () => {
  c = await SnapshotCluster.launch('spread');
  const [coordinator, silent, other] = GROUPS.map(c.leaderOf);
  await c.settle(c.openAndClose());
  const released = vi.spyOn(c.memberOf(coordinator), 'release');
  c.partition(silent, c.othersOf(silent));
  const opening = c.opening(coordinator);
  await c.pass(20);
  void c.writing([putOf(c.keyIn(1), 'x')], coordinator);
  await c.pass(260);
  expect(released).toHaveBeenCalledWith(expect.objectContaining(ABORT));
  // The next attempt delays nothing before all leaders have responded.
  await c.pass(100);
  const entered = vi.fn((leave) => leave());
  void c.storeOf(other).validations.enter().then(entered);
  await c.pass(1);
  expect(entered).toHaveBeenCalled();
  await c.settle(opening);

  await c.settle(c.memberOf(other).freeze({ cut: 'abandoned' }));
  expect(await c.time(() => c.storeOf(other).validations.enter())).toBeLessThanOrEqual(250);
});

test('snapshots keep opening while leaderships move', async () => {
  c = await SnapshotCluster.launch('spread');
  keepWriting('n1', 15);
  const snapshots = c.repeat(() => c.openAndClose('n1'), 15);
  await c.pass(100);
  for (let i = 0; i < 6; i++) {
    const group = GROUPS[i % GROUPS.length];
    await c.until(() => c.leaderOf(group) !== undefined, 5);
    await c.moveLeader(group, c.othersOf(c.leaderOf(group))[i % 2]);
    await c.pass(40);
  }
  expect(snapshots.longestGapMs()).toBeLessThan(200);
});
