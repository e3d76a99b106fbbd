// Short runs leave no growing backlog, however they end. A run without close() ends in a kill of the file system.
import { MemoryFileSystem } from 'nori-io/memory';
import { expect, test } from 'vitest';
import { inlineExecutor, Lsm } from '../../src/index.js';
import { text } from '../support.js';

const dir = '/db';
const memtableBytes = 640_000;
const DATA_BYTES = 100_000;

const bytesIn = async (fs, path = dir) => {
  const { kind, sizeBytes } = await fs.stat(path);
  if (kind === 'file') return sizeBytes;
  let sum = 0;
  for (const name of await fs.readdir(path)) sum += await bytesIn(fs, `${path}/${name}`);
  return sum;
};

const replace = (db, run, prefix = '') =>
  db.batch(
    Array.from({ length: 100 }, (_, i) => ({
      type: 'put',
      key: `${i}${prefix}`,
      value: new Uint8Array(1000).fill(run),
    })),
  );

/** Returns the file system that the next run finds. */
const runOnce = async (fs, end, work, options = {}) => {
  const db = await Lsm.open({ dir, fs, memtableBytes, ...options });
  await work(db);
  if (end.includes('flush')) await db.flush();
  if (end.includes('close')) await db.close();
  const left = fs.kill();
  await db.close().catch(() => {});
  return left;
};

test.each(['close', 'exit', 'flush and close', 'flush and exit'])(
  'runs that replace their data and %s stay small',
  async (end) => {
    let fs = new MemoryFileSystem();
    for (let run = 0; run < 12; run++) {
      fs = await runOnce(fs, end, async (db) => {
        if (run > 0) expect(db.getSync('99')[0]).toBe(run - 1);
        await replace(db, run);
      });
      expect(await bytesIn(fs)).toBeLessThan(4 * DATA_BYTES);
    }
  },
);

test('small runs without close() leave few WAL segments and few sorted runs', async () => {
  let fs = new MemoryFileSystem();
  for (let run = 0; run < 100; run++) {
    fs = await runOnce(fs, 'exit', async (db) => {
      if (run > 0) expect(text(db.getSync('last'))).toBe(`${run - 1}`);
      expect(db.stats().l0Runs).toBeLessThan(8);
      await db.put('last', `${run}`);
    });
    expect((await fs.readdir(`${dir}/wal`)).length).toBeLessThan(10);
  }
});

test.each([
  ['a range delete', (db) => db.deleteRange({ gte: new Uint8Array(0) })],
  ['point deletes', (db) => db.batch(Array.from(db.keysSync(), (key) => ({ type: 'delete', key })))],
])('open frees the space of %s in a run without close()', async (_, deleteAll) => {
  let fs = await runOnce(new MemoryFileSystem(), 'close', (db) => replace(db, 0));
  fs = await runOnce(fs, 'exit', deleteAll);
  await runOnce(fs, 'exit', (db) => expect([db.stats().tableBytes, ...db.keysSync()]).toEqual([0]));
});

test('runs that only read add nothing to the directory', async () => {
  let fs = await runOnce(new MemoryFileSystem(), 'close', (db) => db.put('a', 'b'));
  const bytes = await bytesIn(fs);
  for (let run = 0; run < 3; run++) fs = await runOnce(fs, 'close', (db) => db.get('a'));
  expect(await bytesIn(fs)).toBe(bytes);
});

test.each([
  ['overwrites', {}, true],
  ['new keys', {}, false],
  ['overwrites', { compactionBytesPerSecond: 1024 }, false],
  ['overwrites', { autoCompact: false }, false],
])('after %s with %j, whether close compacts is %s', async (what, options, compacts) => {
  const fs = await runOnce(new MemoryFileSystem(), 'close', (db) => replace(db, 0));
  const inline = inlineExecutor(fs);
  const tasks = [];
  const run = (task) => {
    tasks.push(task);
    return inline.run(task);
  };
  await runOnce(fs, 'close', (db) => replace(db, 1, what === 'new keys' ? 'new' : ''), {
    ...options,
    executor: { ...inline, run },
  });
  expect(tasks.some(({ kind }) => kind === 'compact')).toBe(compacts);
  expect(tasks.every(({ isUrgent }) => isUrgent)).toBe(true);
});

test('a database opens although it cannot catch up, and compacts later', async () => {
  const fs = await runOnce(new MemoryFileSystem(), 'exit', (db) => replace(db, 7));
  fs.inject({ on: 'create', path: '.sst', code: 'IO_NO_SPACE' });
  const db = await Lsm.open({ dir, fs, memtableBytes, l0Trigger: 2 });
  expect(db.stats().backgroundError?.code).toBe('LSM_NO_SPACE');
  expect(db.getSync('5')[0]).toBe(7);
  await replace(db, 8);
  await db.flush();
  await expect.poll(() => db.stats().l0Runs).toBe(0);
  await db.close();
});

test('the budget of an open ends with it', async () => {
  const fs = await runOnce(new MemoryFileSystem(), 'exit', (db) => replace(db, 0));
  const db = await Lsm.open({ dir, fs, memtableBytes, l0Trigger: 2, paceBackground: true });
  await replace(db, 1);
  await db.flush();
  await expect.poll(() => db.stats().l0Runs).toBe(0);
  await db.close();
});
