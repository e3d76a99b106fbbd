// Callers pass Buffers and reuse them after the call. `slice` does not copy a Buffer.
import { Buffer } from 'node:buffer';
import { MemoryFileSystem } from 'nori-io/memory';
import { expect, test } from 'vitest';
import { Lsm, type LsmOptions, WriteBatch } from '../src/index.js';
import { text } from './support.js';

const open = async (options: Partial<LsmOptions> = {}): Promise<Lsm> => {
  const db = await Lsm.open({ dir: '/db', fs: new MemoryFileSystem(), ...options });
  for (const key of ['a', 'b', 'c', 'd']) await db.put(key, key);
  return db;
};

const keysOf = (db: Lsm, options = {}): (string | undefined)[] =>
  Array.from(db.scanSync(options), ([key]) => text(key));

test('a scan does not modify its prefix Buffer', async () => {
  const db = await open();
  const prefix = Buffer.from('b');
  expect([keysOf(db, { prefix }), keysOf(db, { prefix })]).toEqual([['b'], ['b']]);
  await db.deleteRange({ prefix });
  await db.deleteRange({ prefix });
  expect(keysOf(db)).toEqual(['a', 'c', 'd']);
  expect(prefix.toString()).toBe('b');
  await db.close();
});

test('a condition keeps its key when the Buffer is reused', async () => {
  const db = await open();
  const key = Buffer.from('new');
  const before = db.put('a', '');
  const written = db.put(key, 'value', { ifAbsent: true });
  key.fill('a');
  await Promise.all([before, written]);
  expect(text(db.getSync('new'))).toBe('value');
  const failed = Buffer.from('b');
  const refused = db.put(failed, 'value', { ifAbsent: true });
  failed.fill('x');
  const error = await refused.catch((thrown: unknown) => thrown);
  expect(text((error as { key: Uint8Array }).key)).toBe('b');
  await db.close();
});

test('range deletes and marks keep their bytes when the Buffer is reused', async () => {
  const mark = Buffer.from('one');
  const db = await open({
    wal: false,
    collectMarks: () => {
      queueMicrotask(() => mark.fill('x'));
      return [[1, mark]];
    },
  });
  const [start, end] = [Buffer.from('a'), Buffer.from('b')];
  db.apply(new WriteBatch().deleteRange(start, end));
  start.fill('c');
  end.fill('d');
  expect(keysOf(db)).toEqual(['b', 'c', 'd']);
  await db.flush();
  expect(text(db.durableMarks().get(1))).toBe('one');
  const given = Buffer.from('two');
  const taken = db.ingest([], { replace: { gte: 'd' }, marks: [[1, given]] });
  given.fill('x');
  await taken;
  expect(text(db.durableMarks().get(1))).toBe('two');
  await db.close();
});

test.each([10, 300, 3000])('modifying a written or returned value of %i bytes changes no later read', async (size) => {
  for (const diskReads of ['sync', 'async']) {
    const db = await Lsm.open({ dir: '/db', fs: new MemoryFileSystem(), diskReads });
    const given = Buffer.alloc(size, 'x');
    const written = db.put('k', given);
    given.fill(0);
    await written;
    const reads = [
      () => db.get('k'),
      () => db.getSync('k'),
      () => db.getEntry('k').value,
      () => db.getCachedEntry('k').value,
      async () => (await db.readEntry('k')).value,
      async () => (await db.getMany(['k']))[0],
      () => [...db.scanSync()][0][1],
      () => [...db.keysSync()][0],
      async () => {
        for await (const [, value] of db.scan()) return value;
      },
    ];
    // From the memtable, then from a table, and then from the cache.
    for (let round = 0; round < 3; round++) {
      for (const read of reads) {
        (await read()).fill(0);
        expect(await db.getString('k'), String(read)).toBe('x'.repeat(size));
      }
      await db.flush();
    }
    await db.close();
  }
});

test('with copyValues: false, gets return views of the cache', async () => {
  const db = await open({ copyValues: false });
  await db.flush();
  const [, first, second] = [1, 2, 3].map(() => db.getEntry('a').value);
  expect([first.buffer === second.buffer, first.byteOffset]).toEqual([true, second.byteOffset]);
  await db.close();
});
