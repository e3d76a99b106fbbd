import { IoError } from 'nori-io';
import { MemoryFileSystem } from 'nori-io/memory';
import { RecordingMeter } from 'nori-observe';
import { expect, onTestFinished, test } from 'vitest';
import { withOpening } from '../../src/fs/with-opening.js';
import { Lsm, type LsmOptions } from '../../src/index.js';
import { TestClock } from '../support.js';
import { HeldReads, idle, keyAt, SLOW_OPTIONS } from './held-reads.js';

const MIB = 1024 * 1024;
const PAGE_BYTES = 4096;
const REGION_BYTES = 256 * 1024;
const REGIONS = 24;
const KEYS_PER_REGION = 16;
const KEYS = REGIONS * KEYS_PER_REGION;
const VALUE = new Uint8Array(REGION_BYTES / KEYS_PER_REGION - 100);

/** One table behind a model of a cold page cache. Only blocking reads that miss it advance the clock. */
const open = async (options: Partial<LsmOptions> = {}) => {
  const memory = new MemoryFileSystem();
  const pages = new Set<number>();
  const disk = { nowMs: 0, deviceMs: 0.1, misses: 0, regions: 0, closes: 0, failsRegions: false };
  const isMiss = (position: number, length: number): boolean => {
    const before = pages.size;
    for (let page = Math.floor(position / PAGE_BYTES); page * PAGE_BYTES < position + length; page++) pages.add(page);
    return pages.size > before;
  };
  const fs = withOpening(memory, {
    openSync: (path, mode) => memory.openSync(path, mode),
    open: async (path, mode) => {
      const file = await memory.open(path, mode);
      if (mode !== 'read' || !path.endsWith('.sst')) return file;
      const [readSync, close] = [file.readSync.bind(file), file.close.bind(file)];
      file.readSync = (buffer, position) => {
        if (isMiss(position, buffer.length)) {
          disk.misses++;
          disk.nowMs += disk.deviceMs;
        }
        return readSync(buffer, position);
      };
      file.read = async (buffer, position) => {
        if (buffer.length === REGION_BYTES) {
          disk.regions++;
          await memory.onRead?.(path);
          if (disk.failsRegions) throw new IoError('IO_FAILED', 'EIO', { path, cause: { code: 'EIO' } });
        }
        isMiss(position, buffer.length);
        return readSync(buffer, position);
      };
      file.close = () => {
        disk.closes++;
        return close();
      };
      return file;
    },
  });
  const clock = new TestClock();
  clock.monotonic = () => disk.nowMs;
  const meter = new RecordingMeter();
  const sizes = { memtableBytes: 16 * MIB, tableBytes: 64 * MIB, pageCacheBytes: 7 * MIB };
  const db = await Lsm.open({ ...SLOW_OPTIONS, ...sizes, diskReads: 'auto', fs, clock, meter, ...options });
  onTestFinished(() => db.close());
  const write = async (from: number, length: number): Promise<void> => {
    await db.batch(Array.from({ length }, (_, i) => ({ type: 'put', key: keyAt(from + i), value: VALUE })));
    await db.flush();
    pages.clear();
  };
  await write(0, KEYS);
  /** Gets the middle key of each region, then the next of each, and so on. */
  const get = async (count: number, pauseMs = 10): Promise<void> => {
    for (let i = 0; i < count; i++) {
      const within = (KEYS_PER_REGION / 2 + Math.floor(i / REGIONS)) % KEYS_PER_REGION;
      expect((await db.get(keyAt((i % REGIONS) * KEYS_PER_REGION + within)))?.length).toBe(VALUE.length);
      await idle();
      disk.nowMs += pauseMs;
    }
  };
  return { db, disk, pages, memory, meter, get, write };
};

test('one miss per region makes a table resident, and does not count as a block read', async () => {
  const { db, disk, meter, get } = await open();
  await get(KEYS);
  expect(disk).toMatchObject({ misses: REGIONS, regions: REGIONS });
  expect(meter.value('lsm_page_cache_warmed_bytes_total')).toBe(db.stats().tableBytes);
  expect(meter.value('nori_sstable_reads_total')).toBe(KEYS);
  disk.nowMs += 60_000;
  await get(REGIONS);
  expect(disk.regions).toBe(REGIONS);
});

test('a region that was resident is read again only after two slow reads in a row', async () => {
  const { disk, pages, get } = await open();
  await get(2 * REGIONS);
  disk.nowMs += 60_000;
  for (const regions of [REGIONS, 2 * REGIONS]) {
    pages.clear();
    await get(REGIONS);
    expect(disk.regions).toBe(regions);
  }
});

test.each([{ pageCacheBytes: 0 }, { diskReads: 'sync' }, { diskReads: 'async' }] as const)(
  'nothing is warmed with %o',
  async (options) => {
    const { disk, get } = await open(options);
    await get(REGIONS);
    expect(disk.regions).toBe(0);
  },
);

test('warming stops when the tables outgrow the page cache', async () => {
  const { disk, get, write } = await open();
  await get(2);
  await write(KEYS, KEYS / 4);
  await get(REGIONS);
  expect(disk).toMatchObject({ misses: 2 + REGIONS, regions: 2 });
});

test('an evicted region is warmed again, but not at once', async () => {
  const { disk, pages, get } = await open();
  const counts: number[] = [];
  for (const pauseMs of [1000, 30_000, 0]) {
    await get(1, pauseMs);
    pages.clear();
    counts.push(disk.regions);
  }
  expect(counts).toEqual([1, 1, 2]);
});

test('a fast device gets a burst of 16 regions, and then one per millisecond', async () => {
  const { disk, get } = await open();
  await get(REGIONS, 0);
  expect(disk.regions).toBe(16 + Math.floor(disk.nowMs));
});

test('a slow device gets a burst and then one region per 8 ms, also after asynchronous reads', async () => {
  const { db, disk, get } = await open();
  disk.deviceMs = 1;
  await get(REGIONS, 2);
  expect(db.readsAreAsync).toBe(true);
  expect([disk.nowMs, disk.regions]).toEqual([63, 23]);
});

test.each([
  [100, 16],
  [3, 2],
])('of %i read slots, stalled warming takes %i, and delays only the closing of the file', async (slots, taken) => {
  const { db, disk, memory, get } = await open({ concurrentReadsMax: slots });
  const held = new HeldReads(memory);
  await get(REGIONS);
  expect([held.count, db.readsAreAsync]).toEqual([taken, false]);
  const closing = db.close();
  for (let turn = 0; turn < 20; turn++) await idle();
  expect(disk.closes).toBe(0);
  await held.run(closing);
  expect(disk.closes).toBe(1);
});

test('reads that overlap leave warming a share of the slots, at the higher rate', async () => {
  const { db, disk, pages, get } = await open({ concurrentReadsMax: 6 });
  for (; !db.readsAreAsync; pages.clear()) await get(REGIONS);
  disk.nowMs += 60_000;
  disk.regions = 0;
  // The first get is a probe, and the others take every slot.
  await Promise.all(
    Array.from({ length: 4 * REGIONS }, (_, i) => db.get(keyAt((i * KEYS_PER_REGION + (i >> 2)) % KEYS))),
  );
  await idle();
  expect([db.diskIsSlow, disk.regions > 1]).toEqual([false, true]);
});

test.each([
  ['gets keep blocking', false],
  ['scans begin to overlap', true],
])('while warming is about to end the misses of a fast device, %s', async (_, isScan) => {
  const { db, disk, pages, memory } = await open({ concurrentReadsMax: 3 });
  // Warming stalls after two regions.
  const held = new HeldReads(memory);
  disk.deviceMs = 0.2;
  for (let i = 0; i < 100 && !db.readsAreAsync; i++, pages.clear()) {
    await (isScan ? db.scan({ gte: keyAt(3 * i), limit: 1 }).next() : db.get(keyAt(3 * i)));
  }
  expect(db.readsAreAsync).toBe(isScan);
  // A warming that makes no progress is no reason to wait.
  disk.nowMs += 100;
  for (let i = 0; i < 100; i++, pages.clear()) db.getSync(keyAt(3 * i));
  expect(db.readsAreAsync).toBe(true);
  await held.run(db.close());
});

test('a region that cannot be read fails no get, and is neither damage nor retried', async () => {
  let changes = 0;
  const { disk, get } = await open({ tolerateDamage: true, onDamageChange: () => changes++ });
  disk.failsRegions = true;
  await get(2 * REGIONS);
  expect([disk.regions, changes]).toEqual([REGIONS, 0]);
});
