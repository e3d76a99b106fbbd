// Scans over many tombstones in one shard, as a queue workload leaves them.
import { systemClock } from 'nori-io';
import { afterAll, beforeAll, expect, test } from 'vitest';
import { type Fixture, openFixture, put, remove, scanAll } from '../fixture.js';

const KEYS = 30_000;
const keyOf = (i: number): string => `{queue}${String(i).padStart(6, '0')}`;
const [first, last] = [keyOf(0), keyOf(KEYS - 1)];

let fixture: Fixture;
let turns = 0;
/** Each clock reading advances the time, however fast the machine is. */
let looks = 0;

beforeAll(async () => {
  const nextTurn: typeof systemClock.nextTurn = (callback) => {
    turns++;
    return systemClock.nextTurn(callback);
  };
  const monotonic = (): number => systemClock.monotonic() + ++looks / 10;
  // Keep everything in the memtable: compaction would remove the tombstones.
  fixture = await openFixture({ clock: { ...systemClock, nextTurn, monotonic }, memtableBytes: 64 * 1024 * 1024 });
  const { node } = fixture;
  const all = Array.from({ length: KEYS }, (_, i) => i);
  await Promise.all(all.map((i) => put(node, keyOf(i), 'x')));
  await Promise.all(all.slice(1, -1).map((i) => remove(node, keyOf(i))));
});
afterAll(() => fixture.store.close({ flush: false }));

test.each([false, true])('a scan over deleted keys yields to the event loop; reverse: %s', async (reverse) => {
  const ends = [
    [first, 'x'],
    [last, 'x'],
  ];
  for (const limit of [1, 10]) {
    turns = 0;
    expect(await scanAll(fixture.node, { reverse, limit })).toEqual(reverse ? [...ends].reverse() : ends);
    expect(turns).toBeGreaterThan(0);
  }
});
