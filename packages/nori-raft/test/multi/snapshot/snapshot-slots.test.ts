import { VirtualClock } from 'nori-testkit';
import { expect, test } from 'vitest';
import { type SlotWaiter, type SnapshotSlot, SnapshotSlots } from '../../../src/multi/snapshot/snapshot-slots.js';

const MIB = 1024 * 1024;
const nobody: SlotWaiter = { retrySnapshots: () => {} };

/** Takes all slots available for a receiver. */
const fill = (room: SnapshotSlots, node: string): SnapshotSlot[] => {
  const places: SnapshotSlot[] = [];
  for (let place = room.take(node, nobody); place !== undefined; place = room.take(node, nobody)) places.push(place);
  return places;
};

test('snapshots in flight are limited per node, and waiters are notified in order', () => {
  const clock = new VirtualClock();
  const room = new SnapshotSlots({ clock, snapshotsMax: 2 });
  const first = room.take('n2', nobody)!;
  const second = room.take('n3', nobody)!;
  const called: string[] = [];
  const places: (SnapshotSlot | undefined)[] = [];
  for (const name of ['a', 'b', 'c']) {
    const group = {
      retrySnapshots: () => {
        called.push(name);
        places.push(room.take('n2', group));
      },
    };
    expect(room.take('n2', group)).toBeUndefined();
  }
  second.release('arrived');
  clock.advance(1);
  expect(called).toEqual(['a']);
  first.release('given-up');
  places[0]!.release('arrived');
  clock.advance(1);
  expect(called).toEqual(['a', 'b', 'c']);
  expect(places.every((place) => place !== undefined)).toBe(true);
});

test('a receiver that refuses is retried with one snapshot, and each success allows one more', () => {
  const clock = new VirtualClock();
  const room = new SnapshotSlots({ clock, snapshotsMax: 8 });
  const first = fill(room, 'n4');
  expect(first).toHaveLength(8);
  for (const place of first) place.release('refused');
  expect(fill(room, 'n4')).toEqual([]);
  room.take('n5', nobody)!.release('arrived');
  clock.advance(50);
  let places = fill(room, 'n4');
  expect(places).toHaveLength(1);
  for (const wanted of [2, 3, 4]) {
    for (const place of places) place.release(place === places[0] ? 'arrived' : 'given-up');
    places = fill(room, 'n4');
    expect(places).toHaveLength(wanted);
  }
});

test('a waiter is notified even if the backoff timer fires early', () => {
  const clock = new VirtualClock();
  // Node's timers can fire early like this, because they count whole milliseconds.
  const early = {
    now: () => clock.now(),
    monotonic: () => clock.monotonic(),
    setTimer: (delayMs: number, fn: () => void) => clock.setTimer(delayMs - 0.5, fn),
    nextTurn: (fn: () => void) => clock.nextTurn(fn),
  };
  const room = new SnapshotSlots({ clock: early, snapshotsMax: 8 });
  let calls = 0;
  const group = { retrySnapshots: () => void calls++ };
  room.take('n4', group)!.release('refused');
  expect([room.take('n4', group), calls]).toEqual([undefined, 0]);
  clock.advance(50);
  expect(calls).toBe(1);
  expect(room.take('n4', group)).toBeDefined();
});

test("after a refusal, a receiver's limit is the number it has in flight", () => {
  const clock = new VirtualClock();
  const room = new SnapshotSlots({ clock, snapshotsMax: 8 });
  let calls = 0;
  const group = { retrySnapshots: () => void calls++ };
  const places = fill(room, 'n4');
  for (const place of places.slice(0, 5)) place.release('refused');
  expect(room.take('n4', group)).toBeUndefined();
  clock.advance(50);
  // Three are in flight, which is the limit.
  expect([room.take('n4', group), calls]).toEqual([undefined, 0]);
  places[7]!.release('arrived');
  clock.advance(1);
  expect(calls).toBe(1);
});

test('a failing receiver is retried with exponential backoff until a snapshot arrives', () => {
  const clock = new VirtualClock();
  const room = new SnapshotSlots({ clock, snapshotsMax: 8 });
  /** The backoff after a failure. */
  const pauseMs = (): number => {
    room.take('n4', nobody)!.release('failed');
    let ms = 0;
    for (;;) {
      const place = room.take('n4', nobody);
      place?.release('given-up');
      if (place !== undefined) return ms;
      clock.advance(500);
      ms += 500;
    }
  };
  expect([pauseMs(), pauseMs(), pauseMs()]).toEqual([500, 1000, 2000]);
  for (let i = 0; i < 5; i++) pauseMs();
  expect(pauseMs()).toBe(10_000);
  expect(room.take('n5', nobody)).toBeDefined();
  room.take('n4', nobody)!.release('arrived');
  expect(pauseMs()).toBe(500);
});

test('large snapshots are sent one at a time, alongside small ones', () => {
  const clock = new VirtualClock();
  const room = new SnapshotSlots({ clock, snapshotsMax: 8 });
  const places: (SnapshotSlot | undefined)[] = [];
  const large = { retrySnapshots: () => void places.push(room.take('n3', large, 500 * MIB)) };
  const first = room.take('n2', large, 500 * MIB)!;
  expect(room.take('n3', large, 500 * MIB)).toBeUndefined();
  room.take('n3', nobody, MIB)!.release('arrived');
  clock.advance(1);
  expect(places).toEqual([undefined]);
  first.release('arrived');
  clock.advance(1);
  expect(places[1]).toBeDefined();
});
