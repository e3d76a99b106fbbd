import { Rng } from 'nori-testkit';
import { expect, test } from 'vitest';
import { replaceFile } from '../../../src/adapters/storage/atomic-file.js';
import { GroupTimelines } from '../../../src/core/changes/group-timelines.js';
import { decodeAnchors, encodeAnchors } from '../../../src/core/changes/time-anchors.js';
import { areDisjoint, exactly } from '../../../src/domain/kv/timed-position.js';
import { batchOf, GROUP, putOf, RecordedGroup } from './recorded-group.js';

test.each([
  ['is exact while the log has the entry', 2 ** 20, false],
  ['is never excluded after truncation', 0, false],
  ['is never excluded after the anchors were damaged', 2 ** 20, true],
])(
  "a position's time %s, despite restarts, repairs and leaders with slow clocks",
  async (_, historyBytes, isDamaged) => {
    const rng = new Rng(1);
    let group = await RecordedGroup.open({ historyBytes });
    const times = new Map<number, number>();
    const note = (): void => void times.set(group.applied.index, group.fixture.store.groupTimeMs(GROUP));
    for (let term = 0; term < 12; term++) {
      note();
      let timeMs = 1e6 + 100 * term - rng.pick([0, 0, 150, 500]);
      for (let writes = rng.pick([0, 1, 4]); writes > 0; writes--) {
        timeMs += rng.pick([0, 1, 60]);
        await group.append([batchOf(putOf('k', 'v'))], 3, timeMs);
        note();
        if (rng.next() < 0.15) await group.repair(group.snapshot());
      }
      if (rng.next() < 0.5) await group.complete(group.fixture.store.storage.flush());
      await group.pass(15_000);
      for (const [index, expected] of times) {
        const range = await group.complete(group.fixture.store.timelines.timeAt(GROUP, index));
        expect(areDisjoint(range, exactly(expected))).toBe(false);
        if (historyBytes > 0 && !isDamaged) expect(range).toEqual(exactly(expected));
      }
      if (isDamaged && term % 4 === 3) await replaceFile(group.fixture.fs, '/data/time-anchors', [rng.bytes(20)]);
      group = await group.reopen();
    }
    await group.close();
  },
);

test('reads and writes format 1 of the anchors', () => {
  const golden = Buffer.from('01070102ac02e807', 'hex');
  const anchors = new Map([[GROUP, [{ term: 2, index: 300, timeMs: 1000 }]]]);
  expect([Buffer.from(encodeAnchors(anchors)), decodeAnchors(golden)]).toEqual([golden, anchors]);
});

test('a restored group that has only held elections keeps the time that it started with', async () => {
  const timelines = new GroupTimelines({
    groups: { settledMachine: () => ({ term: 9, index: 3, timeMs: 5000 }) },
    logHistory: () => ({ read: async (_, index) => [{ term: 6 + index, index, data: new Uint8Array(0) }] }),
  });
  expect(await timelines.timeAt(GROUP, 2)).toEqual(exactly(5000));
});
