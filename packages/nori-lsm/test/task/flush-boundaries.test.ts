// The choice of keys at which a flush is split.
import { expect, test } from 'vitest';
import { KIND_PUT } from '../../src/base/limits.js';
import { ArenaPool } from '../../src/memtable/arena-pool.js';
import { Memtable } from '../../src/memtable/memtable.js';
import { MemtableIterator } from '../../src/memtable/memtable-iterator.js';
import { flushBoundaries } from '../../src/task/flush-boundaries.js';

const ARENA_BYTES = 64 * 1024;

/** Splits the one-byte keys 1 to `count` into tables of ten entries. */
const split = (count: number, previous: readonly number[]): number[] => {
  const memtable = new Memtable(1, new ArenaPool(ARENA_BYTES, 1), ARENA_BYTES);
  memtable.reserve(ARENA_BYTES / 2);
  for (let key = 1; key <= count; key++)
    memtable.entries.put(Uint8Array.of(key), key, KIND_PUT, 0, new Uint8Array(91), 0);
  const boundaries = previous.map((key) => Uint8Array.of(key));
  return flushBoundaries(new MemtableIterator(memtable.entries), { tableBytes: 1000, boundaries }).map(
    (key) => key[0]!,
  );
};

test('without earlier boundaries, tables have the target size and the last is not tiny', () => {
  expect(split(42, [])).toEqual([10, 20, 30]);
  expect(split(20, [])).toEqual([]);
});

test('earlier boundaries are kept while their partitions are near the target size', () => {
  expect(split(42, [4, 23, 30])).toEqual([4, 23, 30]);
});

test('a large partition is divided without moving the other boundaries', () => {
  expect(split(50, [7, 38])).toEqual([7, 17, 27, 38]);
});

test('boundaries of tiny and empty partitions are dropped', () => {
  expect(split(30, [0, 1, 12, 13, 20, 29, 90])).toEqual([12, 20]);
});
