// Byte streams and transfers detach a buffer for every view that shares it.
import { MemoryFileSystem } from 'nori-io/memory';
import { expect, test } from 'vitest';
import { bytes, openMemory, texts } from './helpers.js';

const take = (data: Uint8Array): unknown => structuredClone(null, { transfer: [data.buffer as ArrayBuffer] });
const text = (data: Uint8Array): string => new TextDecoder().decode(data);

test.each(['none', 'deflate'] as const)(
  'a reader that detaches each record still receives all of them; compression %s',
  async (compression) => {
    const wal = await openMemory(undefined, { segmentBytesMax: 2 ** 20, compression });
    // More than one chunk, and records across its end.
    const records = Array.from({ length: 300 }, (_, i) => `${i}`.padEnd(3001, '-'));
    await wal.appendBatch(records.map(bytes));
    const found: string[] = [];
    for await (const { data } of wal.readFrom(0)) {
      found.push(text(data));
      take(data);
    }
    expect(found).toEqual(records);
    found.length = 0;
    for await (const batch of wal.readBatches(0)) {
      for (const { data } of batch) found.push(text(data));
      take(batch[0]!.data);
    }
    expect(found).toEqual(records);
    await wal.close();
  },
);

test('detaching records during recovery does not affect other records', async () => {
  const fs = new MemoryFileSystem();
  const options = { segmentBytesMax: 2 ** 24 };
  const wal = await openMemory(fs, options);
  const batches = Array.from({ length: 5 }, (_, i) =>
    Array.from({ length: 8 }, (_, j) => `${i}/${j}`.padEnd(60_000, '.')),
  );
  for (const batch of batches) await wal.appendBatch(batch.map(bytes));
  await wal.close();
  const found: string[] = [];
  const again = await openMemory(fs, {
    ...options,
    onRecords(records) {
      for (const { data } of records) found.push(text(data));
      take(records[0]!.data);
    },
  });
  expect(found).toEqual(batches.flat());
  await again.close();
});

test('a detached record is rejected, and an empty one is accepted', async () => {
  const wal = await openMemory();
  const record = bytes('record');
  take(record);
  for (const each of [record, [bytes('a'), record]]) await expect(wal.append(each)).rejects.toThrow('transferred');
  await wal.append(new Uint8Array(0));
  expect(await texts(wal)).toEqual(['']);
  await wal.close();
});

test('a large record detached before its write is rejected, and the log stays intact', async () => {
  const fs = new MemoryFileSystem();
  const options = { segmentBytesMax: 2 ** 24 };
  const wal = await openMemory(fs, options);
  await wal.append(bytes('before'));
  const large = new Uint8Array(100_000).fill(97);
  const appended = wal.append(large);
  take(large);
  await expect(appended).rejects.toMatchObject({ code: 'WAL_INVALID_OPTION' });
  await wal.append(bytes('after'));
  expect(await texts(wal)).toEqual(['before', 'after']);
  await wal.close();
  const again = await openMemory(fs, options);
  expect(await texts(again)).toEqual(['before', 'after']);
  await again.close();
});
