import { MemoryFileSystem } from 'nori-io/memory';
import { expect, test } from 'vitest';
import { inlineExecutor, Lsm, WriteBatch } from '../../src/index.js';
import { ArenaPool } from '../../src/memtable/arena-pool.js';
import { utf8 } from '../support.js';

const KIB = 1024;
const MIB = 1024 * KIB;

test('an arena grows in two steps, neither of which copies more than 1 MiB', () => {
  const pool = new ArenaPool(32 * MIB, 2);
  expect(pool.take(100).byteLength).toBe(64 * KIB);
  expect(pool.grow(64 * KIB, 65 * KIB).byteLength).toBe(MIB);
  expect(pool.grow(MIB, MIB + 1).byteLength).toBe(32 * MIB);
  expect(pool.take(100 * KIB).byteLength).toBe(MIB);
  expect(pool.grow(64 * KIB, 2 * MIB).byteLength).toBe(32 * MIB);
});

test('an arena exceeds the full size only when needed', () => {
  const pool = new ArenaPool(2048, 2);
  expect(pool.take(100).byteLength).toBe(2048);
  expect(pool.grow(2048, 5000).byteLength).toBe(8192);
});

test('only full-size arenas are reused', () => {
  const pool = new ArenaPool(2 * MIB, 1);
  const full = new SharedArrayBuffer(2 * MIB);
  pool.give(full);
  pool.give(new SharedArrayBuffer(2 * MIB));
  pool.give(new SharedArrayBuffer(MIB));
  expect(pool.take(3 * MIB)).not.toBe(full);
  expect(pool.take(100)).toBe(full);
  expect(pool.take(100).byteLength).toBe(64 * KIB);
});

test('executor.prepare is called once when the memtable grows, outside the write', async () => {
  const fs = new MemoryFileSystem();
  let prepared = 0;
  const executor = { ...inlineExecutor(fs), prepare: () => void prepared++ };
  const db = await Lsm.open({ dir: '/db', fs, wal: false, executor });
  const turn = () => new Promise((resolve) => setImmediate(resolve));
  db.apply(new WriteBatch().put(utf8('small'), new Uint8Array(100)));
  await turn();
  expect(prepared).toBe(0);
  for (const key of ['a', 'b']) {
    db.apply(new WriteBatch().put(utf8(key), new Uint8Array(2 * MIB)));
    expect(prepared).toBe(key === 'a' ? 0 : 1);
    await turn();
    await turn();
    expect(prepared).toBe(1);
  }
  await db.close();
});

test('releaseMemory frees the memory of an idle database', async () => {
  const fs = new MemoryFileSystem();
  let released = 0;
  const executor = { ...inlineExecutor(fs), releaseMemory: () => void released++ };
  const db = await Lsm.open({ dir: '/db', fs, wal: false, executor, memtableBytes: 4 * MIB });
  db.apply(new WriteBatch().put(utf8('small'), new Uint8Array(100)));
  await db.releaseMemory();
  // Too little to be worth a flush.
  expect([db.stats().flushes, released]).toEqual([0, 1]);
  db.apply(new WriteBatch().put(utf8('large'), new Uint8Array(2 * MIB)));
  await db.releaseMemory();
  expect([db.stats().flushes, db.stats().memtableBytes, released]).toEqual([1, 0, 2]);
  // Otherwise the next write would get a full-size arena.
  db.apply(new WriteBatch().put(utf8('next'), new Uint8Array(100)));
  await db.releaseMemory();
  expect(db.stats().flushes).toBe(1);
  expect(['small', 'large', 'next'].map((key) => db.getSync(key)?.length)).toEqual([100, 2 * MIB, 100]);
  await db.close();
});
