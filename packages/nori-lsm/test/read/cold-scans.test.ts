// Scans whose values are not in the page cache, on a fast device.
import { MemoryFileSystem } from 'nori-io/memory';
import { expect, onTestFinished, test } from 'vitest';
import { withOpening } from '../../src/fs/with-opening.js';
import { Lsm, type LsmOptions } from '../../src/index.js';
import { TestClock } from '../support.js';
import { DIR, HeldReads, idle } from './held-reads.js';
import { drain, expectedRows, joined } from './merged-support.js';

const PREFIXES = Array.from({ length: 24 }, (_, group) => Uint8Array.of(group + 1));
const REGION_BYTES = 256 * 1024;
const [HIT, FAST, SLOW] = [0, 0.07, 1];

/** Each prefix has `keys` values, each in its own block. The blocking reads take `disk.durationsMs` in turn. */
const open = async (keys: number, valueBytes = 4096, options: Partial<LsmOptions> = {}) => {
  const memory = new MemoryFileSystem();
  const disk = { nowMs: 0, durationsMs: [HIT], blocking: 0, overlapped: 0, regions: { sst: 0, keys: 0 } };
  const fs = withOpening(memory, {
    openSync: (path, mode) => memory.openSync(path, mode),
    open: async (path, mode) => {
      const file = await memory.open(path, mode);
      const kind = path.split('.').at(-1);
      if (mode !== 'read' || (kind !== 'sst' && kind !== 'keys')) return file;
      const readSync = file.readSync.bind(file);
      file.readSync = (buffer, position) => {
        disk.nowMs += disk.durationsMs[(kind === 'sst' ? disk.blocking++ : 0) % disk.durationsMs.length];
        return readSync(buffer, position);
      };
      file.read = async (buffer, position) => {
        if (buffer.length === REGION_BYTES) disk.regions[kind]++;
        else if (kind === 'sst') {
          disk.overlapped++;
          await memory.onRead?.(path);
        }
        return readSync(buffer, position);
      };
      return file;
    },
  });
  const clock = new TestClock();
  clock.monotonic = () => disk.nowMs;
  const sizes = { memtableBytes: 2 ** 26, tableBytes: 2 ** 26, pageCacheBytes: 2 ** 30, concurrentReadsMax: 1000 };
  const db = await Lsm.open({
    dir: DIR,
    fs,
    clock,
    wal: false,
    diskReads: 'auto',
    keyFiles: 'always',
    ...sizes,
    ...options,
  });
  onTestFinished(() => db.close());
  for (const prefix of PREFIXES) {
    const value = new Uint8Array(valueBytes).fill(prefix[0]);
    await db.batch(Array.from({ length: keys }, (_, i) => ({ type: 'put', key: joined(prefix, [i]), value })));
  }
  await db.flush();
  await db.buildKeyFiles();
  /** Reads key `i` of each prefix. */
  const scan = (i: number, prefixes = PREFIXES, asyncReads = true) =>
    drain(db.mergedCursor(prefixes, { gte: Uint8Array.of(i), lte: Uint8Array.of(i), asyncReads, fillCache: false }));
  const reset = (durationsMs: number[]) => Object.assign(disk, { durationsMs, blocking: 0, overlapped: 0 });
  /** Leaves the overlapped reads of one scan in flight, until the returned function or the end of the test. */
  const startScan = async () => {
    await scan(0);
    const held = new HeldReads(memory);
    reset([FAST]);
    const started = scan(0);
    await idle();
    held.stopHolding();
    const finish = async () => void (await held.run(started));
    onTestFinished(finish);
    return finish;
  };
  return { db, disk, scan, reset, startScan };
};

test.each([
  ['all miss', [FAST], 3],
  ['three of four miss', [HIT, FAST, FAST, FAST], 4],
  ['some misses wait for a core', [SLOW, SLOW, FAST], 3],
  ['every other one misses', [HIT, FAST], 24],
  ['all hit', [HIT], 24],
])('a scan overlaps its reads only once most have missed: %s', async (_, durationsMs, blocking) => {
  const { db, disk, scan, reset } = await open(2);
  await scan(0);
  reset(durationsMs);
  const rows = await scan(0);
  expect([disk.blocking, disk.overlapped]).toEqual([blocking, 24 - blocking]);
  expect(rows).toEqual(expectedRows(db, PREFIXES, { lte: Uint8Array.of(0) }));
});

test('the time to decrypt a cached block is not taken for a miss', async () => {
  const { disk, scan, reset } = await open(2, 4096, { encryptionKeys: [Buffer.alloc(32).toString('base64')] });
  await scan(0);
  const overlapped = async (durationMs: number) => {
    reset([durationMs]);
    await scan(0);
    return disk.overlapped;
  };
  expect([await overlapped(0.045), await overlapped(FAST + 0.02)]).toEqual([0, 21]);
});

test('a few values, and a cursor that cannot wait, are read one by one', async () => {
  const { disk, scan, reset } = await open(2);
  reset([FAST]);
  await scan(0, PREFIXES.slice(0, 10));
  await scan(0, PREFIXES, false);
  expect([disk.blocking, disk.overlapped]).toEqual([34, 0]);
});

test('reads that queue behind overlapped ones do not make the disk slow, but a slow device does', async () => {
  const { db, disk, scan, reset, startScan } = await open(2);
  const finish = await startScan();
  reset([SLOW]);
  for (let i = 0; i < 5; i++) await scan(1);
  expect([disk.blocking, db.readsAreAsync]).toEqual([120, false]);
  await finish();
  await scan(1);
  expect(db.readsAreAsync).toBe(true);
});

test('overlapped reads warm tables at the higher rate', async () => {
  const { disk, scan, reset } = await open(80, 16_000);
  await scan(0);
  reset([FAST]);
  // Each scan misses 12 further regions. After its burst of 16, the lower rate would allow only two for each scan.
  for (const i of [20, 40, 60]) {
    await scan(i, PREFIXES.slice(0, 12)).then(idle);
    disk.nowMs += 16;
  }
  expect([disk.overlapped, disk.regions.sst]).toEqual([27, 36]);
});
