// Group time while the node's clock is behind it.

import { RecordingMeter } from 'nori-observe';
import { VirtualClock } from 'nori-testkit';
import { afterEach, expect, test } from 'vitest';
import { GroupClocks } from '../../../src/core/state-machine/group-clocks.js';
import { asGroupId } from '../../../src/domain/cluster/groups.js';
import { type Fixture, get, HeldClock, openFixture, put, scanAll } from '../fixture.js';
import { localTime } from '../local-time.js';

const HOUR_MS = 3_600_000;

let fixture: Fixture | undefined;
afterEach(async () => {
  await fixture?.store.close({ flush: false });
  fixture = undefined;
});

test('a key with a TTL of 2 s expires within 4 s after the clock was an hour ahead', async () => {
  const clock = new HeldClock();
  const meter = new RecordingMeter();
  fixture = await openFixture({ clock, meter });
  const { node } = fixture;
  await put(node, 'lock', 'a');
  clock.jumpWallTime(-HOUR_MS);
  await put(node, 'lock', 'b', { ttlMs: 2000 });
  clock.advance(1900);
  expect((await get(node, 'lock'))?.value).toBe('b');
  clock.advance(2100);
  expect(await get(node, 'lock')).toBeUndefined();
  expect(await get(node, 'lock', 'stale_ok')).toBeUndefined();
  expect(await scanAll(node)).toEqual([]);
  await put(node, 'lock', 'c', { ifAbsent: true });
  expect(meter.value('kv_shard_time_ahead_seconds')).toBeGreaterThan(3590);
});

test('a group far ahead of the clock advances at almost normal speed, however often its time is read', () => {
  const clock = new VirtualClock();
  const times = new GroupClocks(clock, localTime(clock));
  const entry = () => times.nextEntryTimeMs(asGroupId(1), clock.now(), clock.monotonic());
  const aheadMs = entry();
  clock.jumpWallTime(-HOUR_MS);
  for (let i = 0; i < 1000; i++) {
    clock.advance(1);
    entry();
  }
  expect(Math.abs(entry() - (aheadMs + 990))).toBeLessThanOrEqual(1);
  expect([times.hasReached(asGroupId(1), aheadMs + 1000), times.hasReached(asGroupId(2), aheadMs)]).toEqual([
    false,
    false,
  ]);
});

test('a group slightly ahead advances at half speed until the clock has caught up', () => {
  const clock = new VirtualClock();
  const times = new GroupClocks(clock, localTime(clock));
  const entry = () => times.nextEntryTimeMs(asGroupId(1), clock.now(), clock.monotonic());
  const aheadMs = entry();
  clock.jumpWallTime(-4000);
  clock.advance(2000);
  expect(entry()).toBe(aheadMs + 1000);
  clock.advance(6000);
  expect([entry(), times.aheadMs()]).toEqual([clock.now(), 0]);
});

test('a reached time stays reached after advancing to an earlier one', () => {
  const clock = new VirtualClock();
  const times = new GroupClocks(clock, localTime(clock));
  const startMs = times.nextEntryTimeMs(asGroupId(1), clock.now(), clock.monotonic());
  clock.jumpWallTime(-HOUR_MS);
  clock.advance(20_000);
  expect(times.hasReached(asGroupId(1), startMs + 9000)).toBe(true);
  // As a read does when it finds a value that expired earlier.
  times.advanceTo(asGroupId(1), startMs + 2000);
  expect(times.hasReached(asGroupId(1), startMs + 9000)).toBe(true);
  clock.advance(2000);
  expect(times.nextEntryTimeMs(asGroupId(1), clock.now(), clock.monotonic())).toBe(startMs + 21_780);
});

test('a key read as expired does not reappear when another key is read as expired', async () => {
  const clock = new HeldClock();
  fixture = await openFixture({ clock });
  const { node } = fixture;
  await put(node, '{pair}first', 'a', { ttlMs: 2000 });
  await put(node, '{pair}second', 'b', { ttlMs: 9000 });
  clock.jumpWallTime(-HOUR_MS);
  clock.advance(20_000);
  expect(await get(node, '{pair}second', 'stale_ok')).toBeUndefined();
  expect(await get(node, '{pair}first')).toBeUndefined();
  expect(await get(node, '{pair}second', 'stale_ok')).toBeUndefined();
});

test('writes wait for the time to be confirmed; when that is overdue only those with a TTL are refused', async () => {
  const clock = new HeldClock();
  let isConfirmed = false;
  let endWait!: () => void;
  let waiting: Promise<void> | undefined = new Promise((resolve) => {
    endWait = resolve;
  });
  const time = {
    now: () => (isConfirmed ? clock.now() : 0),
    isConfirmed: () => isConfirmed,
    confirming: () => waiting,
  };
  fixture = await openFixture({ clock, time });
  const { node } = fixture;
  const writes = Promise.allSettled([put(node, '{a}ttl', 'x', { ttlMs: 5000 }), put(node, '{a}plain', 'y')]);
  expect(await get(node, '{a}plain')).toBeUndefined();
  waiting = undefined;
  endWait();
  expect(await writes).toMatchObject([{ reason: { code: 'UNAVAILABLE' } }, { status: 'fulfilled' }]);
  expect(await get(node, '{a}ttl')).toBeUndefined();
  isConfirmed = true;
  await put(node, '{a}ttl', 'x', { ttlMs: 5000 });
  clock.advance(4999);
  expect((await get(node, '{a}ttl'))?.value).toBe('x');
});

test('a retry is applied to a new group while the time is unknown', async () => {
  const time = { now: () => 0, isConfirmed: () => false, confirming: () => undefined };
  fixture = await openFixture({ clock: new HeldClock(), time });
  const identity = { clientId: '01'.repeat(16), sequence: 1, floor: 1, ageMs: 200 };
  const first = await put(fixture.node, 'key', 'x', { identity });
  expect(await put(fixture.node, 'key', 'x', { identity })).toEqual(first);
});

test('a key of an idle group expires on time after the clock was set back, and stays expired', async () => {
  const clock = new HeldClock();
  fixture = await openFixture({ clock });
  const { node } = fixture;
  const idle = async (seconds: number): Promise<void> => {
    for (let i = 0; i < seconds; i++) await clock.advanceAsync(1000);
  };
  await put(node, '{a}seen', 'x', { ttlMs: 40_000 });
  await put(node, '{b}unseen', 'x', { ttlMs: 40_000 });
  clock.jumpWallTime(-60_000);
  await idle(42);
  expect(await get(node, '{a}seen', 'stale_ok')).toBeUndefined();
  await idle(20);
  expect([await get(node, '{a}seen'), await get(node, '{b}unseen')]).toEqual([undefined, undefined]);
});

test('a reached time stays reached when an idle group slows down', () => {
  const clock = new VirtualClock();
  const times = new GroupClocks(clock, localTime(clock));
  const startMs = times.nextEntryTimeMs(asGroupId(1), clock.now(), clock.monotonic());
  clock.jumpWallTime(-10_500);
  clock.advance(400);
  expect(times.hasReached(asGroupId(1), startMs + 390)).toBe(true);
  clock.advance(200);
  expect(times.hasReached(asGroupId(1), startMs + 390)).toBe(true);
});
