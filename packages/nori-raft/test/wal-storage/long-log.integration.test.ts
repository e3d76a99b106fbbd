// Opening a log of many small entries.
import { MemoryFileSystem } from 'nori-io/memory';
import { expect, test } from 'vitest';
import { entriesOf, entry, openStorage, texts, writeOf } from './helpers.js';

/** Entries 2 to 5,001 in groups 0 to 9, interleaved. The last two are not committed, and 70 changes the voters. */
async function writeInterleaved(): Promise<MemoryFileSystem> {
  const fs = new MemoryFileSystem();
  const storage = await openStorage(fs);
  const ids = [0, 1, 2, 3, 4, 5, 6, 7, 8, 9];
  for (const groupId of ids) await storage.createGroup({ groupId, replicaId: 1, bootstrap: true });
  for (let index = 2; index <= 5001; index++) {
    const entries = [{ ...entry(index, 1), type: index === 70 ? ('conf-change' as const) : ('normal' as const) }];
    const hardState = { term: 1, vote: 0, commit: Math.max(1, index - 2) };
    await storage.write(ids.map((id) => writeOf(id, { hardState, entries })));
  }
  return fs.kill();
}

test('only uncommitted entries are loaded, and the others are read without their neighbours', async () => {
  const fs = await writeInterleaved();
  const storage = await openStorage(fs);
  expect(storage.stats()).toMatchObject({ entries: 50_000, bytesInMemory: expect.any(Number) });
  const log = storage.log(3);
  expect(storage.stats().bytesInMemory).toBe(50_000 * 16 + 10 * 2 * '5000@1'.length);
  expect(texts(log)).toEqual(Array.from({ length: 5000 }, (_, i) => `${i + 2}@1`));
  const buffers = new Set(log.entries(1000, 2000, Number.POSITIVE_INFINITY)!.map(({ data }) => data.buffer));
  expect([...buffers].reduce((sum, { byteLength }) => sum + byteLength, 0)).toBe(1000 * '1000@1'.length);

  await storage.write([writeOf(3, { hardState: { term: 2, vote: 0, commit: 5000 }, entries: [entry(5000, 2)] })]);
  const reopened = await openStorage(fs.kill());
  expect(texts(reopened.log(3)).slice(-2)).toEqual(['4999@1', '5000@2']);
  const found = [2, 70, 71].map((from) => reopened.log(3).lastConfChange!(from, 5001));
  expect([...found, reopened.log(3).lastConfChange!(2, 70)]).toEqual([70, 70, 0, 0]);
  await reopened.close();
});

test('onProgress counts the bytes read, and ends the open if it throws', async () => {
  const fs = await writeInterleaved();
  const stop = new Error('Stop.');
  const onProgress = () => {
    throw stop;
  };
  await expect(openStorage(fs, { onProgress })).rejects.toMatchObject({ cause: stop });
  const reports: number[] = [];
  const storage = await openStorage(fs, { onProgress: (readBytes) => reports.push(readBytes) });
  expect(reports.length).toBeGreaterThan(10);
  expect(reports.at(-1)).toBeGreaterThan(storage.stats().bytes / 2);
  await storage.close();
});

test('a log of single writes is truncated long before it fills a segment', async () => {
  const storage = await openStorage(undefined, { segmentBytesMax: 2 ** 27, durability: 'os' });
  await storage.createGroup({ groupId: 0, replicaId: 1, bootstrap: true });
  let mostBytes = 0;
  for (let index = 2; index < 140_000; index++) {
    const written = storage.write([writeOf(0, { entries: entriesOf(index, index, 1, 20) })]);
    if (index % 1000 !== 0) continue;
    await written;
    storage.compact(0, index);
    mostBytes = Math.max(mostBytes, storage.stats().bytes);
  }
  await storage.write([]);
  await expect.poll(() => storage.stats().bytes).toBeLessThan(0.6 * mostBytes);
  expect((await storage.verify()).records).toBeLessThan(80_000);
  await storage.close();
});
