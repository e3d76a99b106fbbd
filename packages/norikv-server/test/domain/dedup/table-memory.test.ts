import { getHeapStatistics } from 'node:v8';
import { expect, test } from 'vitest';
import { garbageCollector } from '../../../src/adapters/process/idle-collector.js';
import { ByteReader } from '../../../src/domain/codec/byte-reader.js';
import { ByteWriter } from '../../../src/domain/codec/byte-writer.js';
import { toHex } from '../../../src/domain/codec/hex.js';
import { MULTI_SHARD_LIMITS, RAISED_LIMITS, SINGLE_SHARD_LIMITS } from '../../../src/domain/dedup/dedup-limits.js';
import { DedupTable } from '../../../src/domain/dedup/dedup-table.js';

const DONE = { status: 'done', term: 1, existed: [true], failedOperation: 0, index: 0, timeMs: 1.8e12 } as const;

const write = (table: DedupTable, client: number, sequence: number, floor = 1): void => {
  const clientId = toHex(new Uint8Array(Uint32Array.of(client, 1, 2, 3).buffer));
  const identity = { clientId, sequence, floor, ageMs: 0 };
  if (table.admit(identity, DONE.timeMs) === 'new') table.record(identity, { ...DONE, index: client });
};

test.each([
  { writes: 1, bytesMax: 480 },
  { writes: 3, bytesMax: 1200 },
])('a client with $writes outcomes takes about the heap that the table estimates', ({ writes, bytesMax }) => {
  const clients = 15_000;
  const heapBytes = (): number => {
    garbageCollector()();
    return getHeapStatistics().used_heap_size;
  };
  const before = heapBytes();
  const table = new DedupTable(RAISED_LIMITS);
  for (let client = 0; client < clients; client++) for (let i = 1; i <= writes; i++) write(table, client, i);
  const bytes = heapBytes() - before;
  expect(bytes / clients).toBeLessThan(bytesMax);
  expect(bytes).toBeLessThan(1.15 * table.memoryBytes);
});

test.each([
  { ...SINGLE_SHARD_LIMITS, clientsMax: 8, clientSizeMax: 5 },
  { ...MULTI_SHARD_LIMITS, totalSizeMax: 12_000, clientSizeMax: 1000, slack: 500 },
])('under rules $rules, the estimate after evictions equals that of a restarted replica', (limits) => {
  const table = new DedupTable(limits);
  table.trackEvicted(DONE.timeMs);
  for (let i = 1; i < 600; i++) write(table, i % 3 === 0 ? i % 50 : 0, i, i % 7 === 0 ? Math.max(1, i - 90) : 1);
  const to = new ByteWriter();
  table.encode(to);
  expect(table.memoryBytes).toBeGreaterThan(0);
  expect(DedupTable.decode(new ByteReader(to.view()), true, limits).memoryBytes).toBe(table.memoryBytes);
});
