// Split flushes and compactions of L0 in pieces, on in-memory databases.
import { MemoryFileSystem } from 'nori-io/memory';
import { RecordingMeter } from 'nori-observe';
import { Rng, seedFromEnv } from 'nori-testkit';
import { expect, test } from 'vitest';
import { inlineExecutor, Lsm, type LsmOptions, type TaskExecutor, WriteBatch } from '../../src/index.js';
import { hex, listCursor, Model, utf8, withSeed } from '../support.js';

const KIB = 1024;
/** Flushes have about 16 tables, and a compaction takes up to 256 KiB from L0. */
const SMALL = { dir: '/db', wal: false, memtableBytes: 64 * KIB, tableBytes: 16 * KIB, blockBytes: KIB };

const turn = (): Promise<void> => new Promise((resolve) => setImmediate(resolve));
const key = (i: number): Uint8Array => utf8(String(i).padStart(8, '0'));

/** Opens a database and records the input size of each merge. */
const open = async (fs: MemoryFileSystem, options: Partial<LsmOptions> = {}) => {
  const inline = inlineExecutor(fs);
  const merges: number[] = [];
  const executor: TaskExecutor = {
    ...inline,
    run: async (task) => {
      const result = await inline.run(task);
      if (task.kind === 'compact') merges.push(result.bytesRead);
      return result;
    },
  };
  return { db: await Lsm.open({ ...SMALL, fs, executor, ...options }), merges };
};

const load = async (db: Lsm, count: number, next: (i: number) => number): Promise<void> => {
  const batch = new WriteBatch();
  const value = new Uint8Array(500);
  for (let i = 0; i < count; i++) {
    while (db.stalled) await db.whenWritable();
    batch.clear();
    db.apply(batch.put(key(next(i)), value));
    if (i % 20 === 0) await turn();
  }
};

test('a split flush counts as one run, also after reopening', async () => {
  const fs = new MemoryFileSystem();
  const rng = new Rng(1);
  const meter = new RecordingMeter();
  const { db } = await open(fs, { meter });
  for (let flush = 0; flush < 4; flush++) {
    await load(db, 90, () => rng.int(1e6));
    await db.flush();
  }
  const { l0Runs, levels, compactions } = db.stats();
  expect({ l0Runs, compactions }).toEqual({ l0Runs: 4, compactions: 0 });
  expect(meter.value('lsm_l0_runs')).toBe(4);
  expect(levels[0]!.tables).toBeGreaterThan(24);
  await db.close();
  const { db: reopened } = await open(fs);
  expect(reopened.stats()).toMatchObject({ l0Runs, levels });
  await reopened.close();
});

test('a split flush and its marks are atomic across a crash at any file operation', async () => {
  const fs = new MemoryFileSystem();
  const rng = new Rng(3);
  let rounds = 0;
  const { db } = await open(fs, { collectMarks: () => [[0, Uint8Array.of(rounds)]] });
  const crashes: MemoryFileSystem[] = [];
  for (rounds = 1; rounds <= 2; rounds++) {
    await load(db, 40, (i) => 2 * i + rounds);
    if (rounds === 2) fs.onOperation = () => void crashes.push(fs.crash(rng));
    await db.flush();
  }
  fs.onOperation = undefined;
  crashes.push(fs.crash(rng));
  expect(db.stats().levels[0]!.tables).toBeGreaterThan(3);
  await db.close();
  const outcomes = new Set<string>();
  for (const crashed of crashes) {
    const { db: recovered } = await open(crashed);
    outcomes.add(`mark ${recovered.durableMarks().get(0)}: ${listCursor(recovered.cursor()).length} keys`);
    await recovered.close();
  }
  expect(outcomes).toEqual(new Set(['mark 1: 40 keys', 'mark 2: 80 keys']));
});

test('the flushes of a sequential load are not split', async () => {
  const { db, merges } = await open(new MemoryFileSystem());
  await load(db, 2000, (i) => i);
  await db.flush();
  const { levels, flushes } = db.stats();
  expect(levels.reduce((sum, { tables }) => sum + tables, 0)).toBe(flushes);
  expect(merges).toEqual([]);
  await db.close();
});

test('no compaction of a random load reads more than a few memtables, despite small flushes', async () => {
  const rng = new Rng(2);
  const { db, merges } = await open(new MemoryFileSystem());
  for (let round = 0; round < 3; round++) {
    await load(db, 2000, () => rng.int(1e6));
    await db.flush();
    // One small table that spans all partitions.
    await load(db, 2, (i) => i * 1e6);
    await db.flush();
  }
  // All of L0 and the base level would be 16 memtables and more.
  expect(Math.max(...merges)).toBeLessThan(8 * SMALL.memtableBytes);
  expect(db.stats().writeAmplification).toBeLessThan(6);
  await db.close();
});

test('reads match a model while the key distribution shifts', { timeout: 60_000 }, async () => {
  const seed = seedFromEnv();
  await withSeed(seed, async () => {
    const rng = new Rng(seed);
    const fs = new MemoryFileSystem();
    const options = {
      memtableBytes: 16 * KIB,
      tableBytes: 2 * KIB,
      l0Trigger: rng.range(2, 8),
      levelRatio: rng.range(2, 10),
    };
    let { db } = await open(fs, options);
    const model = new Model();
    for (let round = 0; round < 30 * Number(process.env.NORI_ROUNDS ?? 1); round++) {
      const width = rng.pick([100, 600, 2000, 2000]);
      const from = rng.int(2001 - width);
      const snapshot = db.snapshot();
      const before = model.list(0);
      for (let left = rng.pick([3, 60, 250]); left > 0; left--) {
        const written = key(from + rng.int(width));
        if (rng.chance(0.15)) {
          model.delete(written);
          await db.delete(written);
        } else {
          const value = rng.bytes(rng.range(100, 300));
          model.put(written, value);
          await db.put(written, value);
        }
        if (left % 25 === 0) await turn();
      }
      if (rng.chance(0.2)) {
        await db.deleteRange({ gte: key(from), lt: key(from + 80) });
        for (let i = 0; i < 80; i++) model.delete(key(from + i));
      }
      expect(listCursor(db.cursor({ snapshot }))).toEqual(before);
      snapshot.close();
      if (rng.chance(0.4)) await db.flush();
      if (rng.chance(0.04)) await db.compact();
      if (rng.chance(0.1)) {
        await db.flush();
        await db.close();
        ({ db } = await open(fs, options));
      }
      const probes = Array.from({ length: 100 }, () => key(rng.int(2000)));
      const found = probes.map((probe) => db.getSync(probe)).map((value) => value && hex(value));
      expect(found).toEqual(probes.map((probe) => model.get(probe, 0)));
      expect(db.stats().backgroundError).toBeUndefined();
    }
    expect(listCursor(db.cursor())).toEqual(model.list(0));
    expect((await db.verify()).problems).toEqual([]);
    await db.close();
  });
});
