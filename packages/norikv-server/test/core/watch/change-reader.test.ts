import { VirtualClock } from 'nori-testkit';
import { expect, test } from 'vitest';
import { ChangeReader } from '../../../src/core/watch/change-reader.js';
import { NO_RANGES } from '../../../src/domain/watch/key-ranges.js';
import { testRefusals } from '../../adapters/support/admission.js';

test("a node's poll that has fallen behind does not wait for the log reads of single watches", async () => {
  const clock = new VirtualClock();
  const end = { term: 1, index: 9 };
  const history = {
    applied: () => end,
    listen() {},
    areExpiriesLate: () => false,
    read: (_group, { index }) => (index === 1 ? new Promise(() => {}) : [{ ...end, changes: [], bytes: 0 }]),
  };
  const store = { reads: { isFresh: () => true }, refusals: testRefusals(clock), timelines: { timeAt: () => ({}) } };
  const reader = new ChangeReader({ history, store, clock });
  const read = (index, waitMs) =>
    reader.read({
      caller: 'n2',
      waitMs,
      bytesMax: 1024,
      ranges: NO_RANGES,
      groups: [{ group: 1, after: { term: 1, index } }],
    });
  for (let i = 0; i < 16; i++) read(1, 0).catch(() => {});
  await clock.advanceAsync(1);
  const polled = read(2, 500).catch((error) => error);
  await clock.advanceAsync(2000);
  expect(await polled).toMatchObject([{ status: 'ok', position: end }]);
});

test('a poll that reads the log slower than that grows still catches up', async () => {
  const clock = new VirtualClock();
  const entryAt = (index) => ({ term: 1, index, changes: [], bytes: 0 });
  let applied = 10;
  let listener: { onEntry(group: number, entry: object): void } | undefined;
  const history = {
    applied: () => ({ term: 1, index: applied }),
    listen: (_group, next) => (listener = next),
    areExpiriesLate: () => false,
    read: (_group, { index }) => new Promise((resolve) => clock.setTimer(3000, () => resolve([entryAt(index + 1)]))),
  };
  const store = { reads: { isFresh: () => true }, refusals: testRefusals(clock) };
  const reader = new ChangeReader({ history, store, clock });
  let after = { term: 1, index: 8 };
  for (let polls = 0; polls < 4; polls++) {
    const groups = [{ group: 1, after }];
    const polled = reader.read({ caller: 'n2', waitMs: 1, bytesMax: 1024, ranges: NO_RANGES, groups });
    for (let second = 0; second < 3; second++) {
      listener?.onEntry(1, entryAt(++applied));
      reader.sweep(clock.monotonic());
      await clock.advanceAsync(1000);
    }
    [{ position: after }] = await polled;
  }
  expect(applied - after.index).toBeLessThanOrEqual(2);
});
