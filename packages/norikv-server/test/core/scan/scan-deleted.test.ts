// Scans over many tombstones in one shard, as a queue workload leaves them.
import { systemClock } from 'nori-io';
import { afterAll, beforeAll, expect, onTestFinished, test } from 'vitest';
import { type Fixture, openFixture, put, remove, scanAll, utf8 } from '../fixture.js';

const KEYS = 8000;

let fixture: Fixture;
let turns = 0;
/** Each clock reading advances the time, however fast the machine is. */
let looks = 0;
/** Real time does not count during a scan, because a busy machine can pause it. */
let frozenMs: number | undefined;

beforeAll(async () => {
  const nextTurn: typeof systemClock.nextTurn = (callback) => {
    turns++;
    return systemClock.nextTurn(callback);
  };
  const monotonic = (): number => (frozenMs ?? systemClock.monotonic()) + ++looks / 10;
  // Keep everything in the memtable: compaction would remove the tombstones.
  fixture = await openFixture({ clock: { ...systemClock, nextTurn, monotonic }, memtableBytes: 64 * 1024 * 1024 });
});
afterAll(() => fixture.store.close({ flush: false }));

const CASES = [false, true].flatMap((reverse) => [1, 10].map((limit) => ({ reverse, limit })));

test.each(CASES)('only the first scan over deleted keys yields to the event loop: %o', async (options) => {
  const { node } = fixture;
  const prefix = `{queue}${options.reverse}${options.limit}:`;
  const keys = Array.from({ length: KEYS }, (_, i) => prefix + String(i).padStart(6, '0'));
  await Promise.all(keys.map((key) => put(node, key, 'x')));
  await Promise.all(keys.slice(1, -1).map((key) => remove(node, key)));
  const ends = [keys[0], keys.at(-1)].map((key) => [key, 'x']);
  if (options.reverse) ends.reverse();
  frozenMs = systemClock.monotonic();
  onTestFinished(() => (frozenMs = undefined));
  for (const isFirst of [true, false]) {
    turns = 0;
    expect(await scanAll(node, { ...options, prefix: utf8(prefix) })).toEqual(ends);
    expect(turns > 0).toBe(isFirst);
  }
});
