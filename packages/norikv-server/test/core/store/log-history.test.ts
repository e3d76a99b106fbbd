// The store keeps flushed entries readable for `historyBytes`.
import { MemoryFileSystem } from 'nori-io/memory';
import { afterEach, expect, test } from 'vitest';
import { type Fixture, get, HeldClock, openFixture, put } from '../fixture.js';

let fixture: Fixture;
afterEach(() => fixture.store.close({ flush: false }));

/** Lets the log compact itself. */
const idle = async (clock: HeldClock): Promise<void> => {
  for (let i = 0; i < 30; i++) {
    await clock.advanceAsync(100);
    await new Promise((resolve) => setImmediate(resolve));
  }
};

test.each([
  { historyBytes: 1024 * 1024, expected: 20 },
  { historyBytes: 0, expected: undefined },
])('after a flush and a restart, historyBytes $historyBytes leaves $expected entries', async (each) => {
  const clock = new HeldClock();
  const options = { fs: new MemoryFileSystem(), clock, historyBytes: each.historyBytes };
  fixture = await openFixture(options);
  const first = await put(fixture.node, 'key', '0');
  for (let i = 1; i < 20; i++) await put(fixture.node, 'key', `${i}`);
  const group = [...fixture.store.activeGroups()][0]!;
  const count = async () => (await fixture.history.read(group, first.index, first.index + 19, 2 ** 20))?.length;
  await fixture.store.storage.flush();
  await idle(clock);
  expect([await count(), fixture.log.stats().neededBytes]).toEqual([each.expected, 0]);
  await fixture.store.close({ flush: true });
  fixture = await openFixture(options);
  expect(fixture.report.entriesReplayed).toBe(0);
  // Only the new leader's first entry is not flushed.
  expect(fixture.log.stats().neededBytes).toBeLessThan(500);
  await idle(clock);
  expect([await count(), (await get(fixture.node, 'key', 'linearizable'))?.value]).toEqual([each.expected, '19']);
});
