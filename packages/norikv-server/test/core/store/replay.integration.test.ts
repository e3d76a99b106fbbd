// How much a store leaves to replay, and a replay that takes long.
import { noopMeter } from 'nori-observe';
import { afterEach, expect, test, vi } from 'vitest';
import { LsmStorage } from '../../../src/adapters/storage/lsm-storage.js';
import { ReplayMonitor } from '../../../src/core/monitoring/replay-monitor.js';
import { Applier } from '../../../src/core/store/applier.js';
import { UNFLUSHED_AGE_MS_MAX, UNFLUSHED_ENTRIES_MAX } from '../../../src/core/store/flush-trigger.js';
import { silentLogger } from '../../../src/ports/logger.js';
import { ageLog } from '../../aged-log.js';
import { type FixtureOptions, get, HeldClock, openFixture, put } from '../fixture.js';

const SIZES = { groupCount: 1, memtableBytes: 2 ** 25, logSegmentBytes: 2 ** 27 };

afterEach(() => void vi.restoreAllMocks());

/** A crashed store, whose last entry is repeated. With `ifAbsent`, that entry writes nothing. */
const crashedAfter = async (entries: number, ifAbsent = false) => {
  const { node, store, fs } = await openFixture(SIZES);
  await put(node, 'key', 'value');
  await put(node, 'key', 'value', { ifAbsent }).catch(() => {});
  await store.close({ flush: false });
  await ageLog({ fs, dir: '/data/raft', nodeId: 'n1' }, entries);
  return fs;
};

const entriesToReplay = async (fs: FixtureOptions['fs']): Promise<number> => {
  const { store, report } = await openFixture({ ...SIZES, fs });
  await store.close({ flush: false });
  return report.entriesReplayed;
};

/** Holds applying back once `entries` are applied. */
const holdAfter = (entries: number) => {
  let release!: () => void;
  let onHeld!: () => void;
  let gate: Promise<void> | undefined = new Promise<void>((resolve) => {
    release = resolve;
  }).then(() => {
    gate = undefined;
  });
  const held = new Promise<void>((resolve) => {
    onHeld = resolve;
  });
  let applied = 0;
  const { applyAll } = Applier.prototype;
  vi.spyOn(Applier.prototype, 'applyAll').mockImplementation(function (this: Applier, group, batch) {
    applied += batch.length;
    return applyAll.call(this, group, batch);
  });
  vi.spyOn(Applier.prototype, 'writable').mockImplementation(() => {
    if (applied < entries) return undefined;
    onHeld();
    return gate;
  });
  return { held, release };
};

test.each([
  ['overwrite one key', false],
  ['write nothing', true],
])('many entries that %s are flushed', async (_, ifAbsent) => {
  const [fs, clock] = [await crashedAfter(UNFLUSHED_ENTRIES_MAX, ifAbsent), new HeldClock()];
  const { store } = await openFixture({ ...SIZES, fs, clock });
  const flush = vi.spyOn(store.storage, 'flush');
  await clock.advanceAsync(1_000);
  await flush.mock.results[0]!.value;
  await clock.advanceAsync(5_000);
  expect(flush).toHaveBeenCalledTimes(1);
  await store.close({ flush: false });
  expect(await entriesToReplay(fs)).toBe(0);
});

test('fewer entries are flushed only if the last flush is not recent', async () => {
  const [fs, clock] = [await crashedAfter(UNFLUSHED_ENTRIES_MAX / 2), new HeldClock()];
  const { store } = await openFixture({ ...SIZES, fs, clock });
  const flush = vi.spyOn(store.storage, 'flush');
  await clock.advanceAsync(15_000);
  expect(flush).not.toHaveBeenCalled();
  await clock.advanceAsync(6_000);
  expect(flush).toHaveBeenCalledTimes(1);
  await store.close({ flush: false });
});

test('a quiet store flushes after an hour, and an idle one does not flush again (rule 13)', async () => {
  const clock = new HeldClock();
  const { node, store, fs } = await openFixture({ ...SIZES, clock });
  const flush = vi.spyOn(store.storage, 'flush');
  await clock.advanceAsync(UNFLUSHED_AGE_MS_MAX / 2);
  await put(node, 'key', 'value');
  await clock.advanceAsync(UNFLUSHED_AGE_MS_MAX - 10_000);
  expect(flush).not.toHaveBeenCalled();
  await clock.advanceAsync(20_000);
  await flush.mock.results[0]!.value;
  await clock.advanceAsync(UNFLUSHED_AGE_MS_MAX + 10_000);
  expect(flush).toHaveBeenCalledTimes(1);
  await store.close({ flush: false });
  expect(await entriesToReplay(fs)).toBe(0);
});

test('a replay has no deadline, and reports its progress (rule 13)', async () => {
  const [fs, clock] = [await crashedAfter(10_000), new HeldClock()];
  const replayMonitor = new ReplayMonitor({ clock, meter: noopMeter, logger: silentLogger });
  const reports: string[] = [];
  replayMonitor.start((message) => reports.push(message));
  const { held, release } = holdAfter(5_000);
  const opening = openFixture({ ...SIZES, fs, clock, replayMonitor });
  await held;
  for (let second = 0; second < 60; second++) {
    await clock.advanceAsync(1_000);
    await new Promise(setImmediate);
  }
  expect(reports).toHaveLength(12);
  expect(reports.at(-1)).toMatch(/^The node is replaying its Raft log: 50\d\d of 1000\d entries \(50%\)$/);
  release();
  const { node, store } = await opening;
  expect([replayMonitor.progress, (await get(node, 'key'))?.value]).toEqual([undefined, 'value']);
  await clock.advanceAsync(20_000);
  expect(reports.slice(12)).toEqual(['The node has replayed its Raft log']);
  await store.close({ flush: false });
});

test('an aborted replay keeps its progress', async () => {
  const fs = await crashedAfter(10_000);
  const abort = new AbortController();
  void holdAfter(6_000).held.then(() => abort.abort(new Error('Stop.')));
  await expect(openFixture({ ...SIZES, fs, signal: abort.signal })).rejects.toThrow('Stop.');
  vi.restoreAllMocks();
  expect(await entriesToReplay(fs)).toBeLessThan(4_100);
});

test('a replay that a crash interrupts keeps its progress (rule 13)', async () => {
  const [fs, clock] = [await crashedAfter(UNFLUSHED_ENTRIES_MAX + 5_000), new HeldClock()];
  const abort = new AbortController();
  const { held } = holdAfter(UNFLUSHED_ENTRIES_MAX);
  const opening = openFixture({ ...SIZES, fs, clock, signal: abort.signal }).catch(() => {});
  await held;
  const flush = vi.spyOn(LsmStorage.prototype, 'flush');
  await clock.advanceAsync(1_000);
  await flush.mock.results[0]!.value;
  const crashed = fs.kill();
  abort.abort();
  await opening;
  vi.restoreAllMocks();
  expect(await entriesToReplay(crashed)).toBeLessThan(5_100);
});
