import { systemClock } from 'nori-io';
import { MemoryFileSystem } from 'nori-io/memory';
import { inlineExecutor, Lsm } from 'nori-lsm';
import { noopMeter } from 'nori-observe';
import { expect, onTestFinished, test, vi } from 'vitest';
import { LsmStorage } from '../../../src/adapters/storage/lsm-storage.js';
import { asGroupId } from '../../../src/domain/cluster/groups.js';

test.each([
  { pageCacheBytes: 1e6, blockCacheBytes: 0 },
  { pageCacheBytes: 0, blockCacheBytes: 1e6 },
])('with %o, tables exceed the cache above 1 MB, until they have shrunk well below it', async (sizes) => {
  const fs = new MemoryFileSystem();
  let skippedMs = 0;
  const clock = { ...systemClock, monotonic: () => systemClock.monotonic() + skippedMs };
  const environment = { fs, clock, meter: noopMeter, executor: inlineExecutor(fs) };
  const opening = vi.spyOn(Lsm, 'open');
  const storage = await LsmStorage.open(
    { ...environment, ...sizes, dir: '/tables', snapshotsDir: '/snapshots', memtableBytes: 4 << 20 },
    {
      groupTimeMs: () => 0,
      durableGroupTimesMs: () => new Float64Array(0),
      collectAppliedStates: () => [],
      onDurable: () => {},
    },
  );
  onTestFinished(() => storage.close());
  const lsm: Lsm = await opening.mock.results[0]!.value;
  opening.mockRestore();
  const answers: boolean[] = [];
  for (const bytes of [0.9e6, 1.1e6, 0.9e6, 0.7e6, 0.9e6]) {
    storage.stagePut(asGroupId(1), Uint8Array.of(1), new Uint8Array(bytes), 1, answers.length + 1, 0);
    storage.commit();
    await storage.flush();
    await lsm.compact();
    skippedMs += 1000;
    answers.push(storage.exceedsCache);
    expect(storage.exceedsMemory).toBe(storage.exceedsCache);
  }
  expect(answers).toEqual([false, true, true, false, false]);
});
