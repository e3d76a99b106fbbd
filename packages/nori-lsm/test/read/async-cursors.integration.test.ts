// Cursors whose moves wait for the disk.
import { MemoryFileSystem } from 'nori-io/memory';
import { Rng, seedFromEnv } from 'nori-testkit';
import { expect, test } from 'vitest';
import { type Cursor, Lsm } from '../../src/index.js';
import { hardKeys, hex, text, withSeed } from '../support.js';
import { finish, HeldReads, KEYS, keyAt, openFilled, SLOW_OPTIONS, valueAt } from './held-reads.js';

const ASYNC = { asyncReads: true, unpositioned: true } as const;

const entryOf = (cursor: Cursor): unknown => cursor.valid && [hex(cursor.key), hex(cursor.value), cursor.version];

test('random moves end where those of a blocking cursor end, and never block', async () => {
  const first = seedFromEnv();
  for (let seed = first; seed < first + 12; seed++) await withSeed(seed, () => compareMoves(new Rng(seed)));
});

const compareMoves = async (rng: Rng): Promise<void> => {
  const fs = new MemoryFileSystem();
  const db = await Lsm.open({
    ...SLOW_OPTIONS,
    fs,
    blockCacheBytes: rng.pick([0, 0, 4096]),
    blockBytes: rng.pick([64, 256]),
    tableBytes: 1024,
    concurrentReadsMax: rng.pick([1, 8]),
  });
  const keys = hardKeys(rng, 150).sort(Buffer.compare);
  for (let run = 0; run < 5; run++) {
    for (let i = 0; i < 120; i++) {
      void (rng.chance(0.8) ? db.put(rng.pick(keys), rng.bytes(rng.int(40))) : db.delete(rng.pick(keys)));
    }
    const from = rng.int(100);
    if (rng.chance(0.4)) void db.deleteRange({ gte: keys[from]!, lt: keys[from + rng.range(1, 49)]! });
    await db.put(rng.pick(keys), 'last');
    // A snapshot keeps older versions in the tables.
    if (rng.chance(0.5)) db.snapshot();
    if (run < 4) await (run === 1 ? db.compact() : db.flush());
  }
  let asyncReads = 0;
  fs.onRead = () => void asyncReads++;
  const blockingReads = (): number => fs.stats().operations.read - asyncReads;
  for (let round = 0; round < 4; round++) {
    const bounds = rng.pick([{}, { gte: keys[rng.int(50)], lt: keys[100 + rng.int(50)] }]);
    const options = { ...bounds, reverse: rng.chance(0.5) };
    const blocking = db.cursor({ ...options, unpositioned: true });
    const cursor = db.cursor({ ...options, ...ASYNC, stepsMax: rng.pick([undefined, 2]) });
    for (let step = 0; step < 100; step++) {
      const [key, end] = [rng.pick(keys), rng.pick([undefined, rng.pick(keys)])];
      const seek = (each: Cursor): void => {
        const reused = key.slice();
        each.seek(reused, end);
        reused.fill(7);
      };
      const steps = [(each: Cursor) => each.next(), (each: Cursor) => each.next(), (each: Cursor) => each.previous()];
      const jumps = [seek, seek, (each: Cursor) => each.first(), (each: Cursor) => each.last()];
      const isJump = !blocking.valid || rng.chance(0.15);
      const move = rng.pick(isJump ? jumps : steps);
      move(blocking);
      // An abandoned move, whose reads complete unobserved.
      if (isJump && rng.chance(0.3)) cursor.seek(rng.pick(keys));
      await cursor.pendingRead;
      const before = blockingReads();
      move(cursor);
      await finish(cursor);
      expect(blockingReads()).toBe(before);
      expect(entryOf(cursor)).toEqual(entryOf(blocking));
    }
  }
  expect(asyncReads).toBeGreaterThan(20);
  await db.close();
};

test('a seek reads one block of every sorted run at once, and resume waits for them', async () => {
  const { db, fs } = await openFilled({}, 4);
  const disk = new HeldReads(fs);
  const cursor = db.cursor(ASYNC);
  cursor.seek(keyAt(0));
  cursor.resume();
  expect([cursor.valid, cursor.isUnderWay, cursor.passedKey]).toEqual([false, true, undefined]);
  expect(await disk.rounds(finish(cursor))).toEqual([4]);
  expect(text(cursor.key)).toBe(keyAt(0));
  expect(cursor.pendingRead).toBeUndefined();
  await db.close();
});

test('a seek does not read tables that start at or after its end', async () => {
  const { db, fs } = await openFilled();
  const { read } = fs.stats().operations;
  const cursor = db.cursor({ unpositioned: true });
  cursor.seek('a', keyAt(0));
  expect([cursor.valid, fs.stats().operations.read]).toEqual([false, read]);
  await db.close();
});

test('a scan reads ahead only after it has moved, and by growing amounts', async () => {
  const { db, fs } = await openFilled();
  const disk = new HeldReads(fs);
  const valuesOf = async (limit: number): Promise<unknown[]> => {
    const values: unknown[] = [];
    for await (const [, value] of db.scan({ limit })) values.push(text(value));
    return values;
  };
  expect(await disk.rounds(valuesOf(1))).toEqual([1]);
  const all = valuesOf(KEYS);
  // 100 blocks: 1, 1, 2, 6, 18, 54 and the rest.
  expect(await disk.rounds(all)).toHaveLength(7);
  expect(await all).toEqual(Array.from({ length: KEYS }, (_, i) => valueAt(i)));
  await db.close();
});

test('resume throws the error of a failed read, and the next seek reads again', async () => {
  const { db, fs } = await openFilled();
  const cursor = db.cursor(ASYNC);
  fs.inject({ on: 'read' });
  cursor.seek(keyAt(9));
  await cursor.pendingRead;
  expect(() => cursor.resume()).toThrow(expect.objectContaining({ code: 'LSM_IO_FAILED' }));
  cursor.seek(keyAt(9));
  await finish(cursor);
  expect(text(cursor.value)).toBe(valueAt(9));
  await db.close();
});

test('close waits for the reads in flight, and fails the scan that waits for them', async () => {
  const { db, fs } = await openFilled({ concurrentReadsMax: 2 }, 4);
  const disk = new HeldReads(fs);
  const failure = expect(db.scan().next()).rejects.toMatchObject({ code: 'LSM_CLOSED' });
  expect((await disk.rounds(db.close()))[0]).toBe(2);
  await disk.run(failure);
});

test('cursors that share a read survive when one detaches its buffer', async () => {
  const { db } = await openFilled();
  const [one, other] = [db.cursor({ asyncReads: true }), db.cursor({ asyncReads: true })];
  await finish(one);
  try {
    new ReadableStream({ type: 'bytes', start: (controller) => controller.enqueue(one.value) });
  } catch {
    // Node.js refuses an untransferable buffer.
  }
  await finish(other);
  expect([one.value, other.value].map(text)).toEqual([valueAt(0), valueAt(0)]);
  await db.close();
});
