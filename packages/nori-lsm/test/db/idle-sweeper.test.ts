import { MemoryFileSystem } from 'nori-io/memory';
import { expect, onTestFinished, test, vi } from 'vitest';
import { inlineExecutor, Lsm } from '../../src/index.js';
import { JumpingClock } from '../support.js';

/** Opens a database with a cached table and a memtable of full size. */
const busyDatabase = async (options = {}) => {
  const [fs, clock] = [new MemoryFileSystem(), new JumpingClock()];
  const executor = { ...inlineExecutor(fs), releaseMemory: vi.fn() };
  const db = await Lsm.open({ dir: '/db', fs, clock, executor, idleMs: 10_000, ...options });
  onTestFinished(() => db.close());
  await db.put('a', 'cached');
  await db.flush();
  const value = db.getSync('a');
  await db.put('b', new Uint8Array(2 << 20));
  const pass = async (seconds, each = () => {}) => {
    for (let passed = 0; passed < seconds; passed += 5) {
      await each();
      clock.jump(5000);
      for (let turn = 0; turn < 20; turn++) await new Promise(setImmediate);
    }
  };
  const held = () => ({ memtable: db.stats().memtableBytes > 0, cache: db.stats().cache.bytes > 0 });
  return { db, clock, executor, value, pass, held };
};

test('an idle database releases its memtable, cache and threads, once for each idle period', async () => {
  const { db, clock, executor, value, pass, held } = await busyDatabase();
  await pass(60);
  expect(held()).toEqual({ memtable: false, cache: false });
  expect(executor.releaseMemory).toHaveBeenCalledTimes(1);
  expect(db.getSync('a')).toEqual(value);
  expect(db.getSync('b')).toHaveLength(2 << 20);
  expect(held().cache).toBe(true);
  await pass(30);
  expect(held().cache).toBe(false);
  await db.close();
  expect(clock.timers).toBe(0);
});

test.each([
  ['reads', (db) => db.get('a')],
  ['writes', (db) => db.put('c', '')],
])('a database with occasional %s keeps its memory', async (_, use) => {
  const { db, pass, held } = await busyDatabase();
  await pass(60, () => use(db));
  expect(held()).toEqual({ memtable: true, cache: true });
});

test.each([
  [{ idleMs: Infinity }, { memtable: true, cache: true }],
  [{ blockCacheBytes: 1 << 20 }, { memtable: false, cache: true }],
  [{ autoCompact: false }, { memtable: true, cache: false }],
])('with %o an idle database holds %o', async (options, expected) => {
  const { pass, held } = await busyDatabase(options);
  await pass(60);
  expect(held()).toEqual(expected);
});
