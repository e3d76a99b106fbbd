// Scans whose blocks must be read from a slow disk.
import { MemoryFileSystem } from 'nori-io/memory';
import { afterEach, expect, test } from 'vitest';
import { type Fixture, HeldClock, openFixture, put, remove, scanAll, scanQuery, text, utf8 } from '../fixture.js';

const keyOf = (i: number): string => `k${String(i).padStart(3, '0')}{${i % 12}}`;
const valueFor = (i: number): string => String(i).padEnd(i % 7 === 0 ? 5000 : 1500, '.');
const ALL = Array.from({ length: 600 }, (_, i) => i);

let fixture: Fixture | undefined;
afterEach(() => fixture?.store.close({ flush: false }));

/** A store without a cache. Its table reads wait until `step` is called, which returns their number. */
const coldStore = async (isDeleted: (i: number) => boolean = () => false, valueOfKey = valueFor) => {
  const fs = new MemoryFileSystem();
  const clock = new HeldClock();
  const tableReads = { diskReads: 'async', concurrentReadsMax: 1024 } as const;
  fixture = await openFixture({ fs, clock, blockCacheBytes: 0, memtableBytes: 16 * 1024 * 1024, tableReads });
  const { node, store } = fixture;
  await Promise.all(ALL.map((i) => put(node, keyOf(i), valueOfKey(i))));
  await store.storage.flush();
  await Promise.all(ALL.filter(isDeleted).map((i) => remove(node, keyOf(i))));
  const held: (() => void)[] = [];
  const hold = (): void => {
    fs.onRead = (path) => (/\.(sst|keys)$/.test(path) ? new Promise((resolve) => held.push(resolve)) : undefined);
  };
  const step = async (): Promise<number> => {
    for (let i = 0; i < 10; i++) await new Promise((resolve) => setImmediate(resolve));
    return held.splice(0).map((resume) => resume()).length;
  };
  return { fs, node, clock, hold, step };
};

test('a page waits for the reads of its groups concurrently, and shows the state at its start', async () => {
  const { node, hold, step } = await coldStore();
  hold();
  const page = node.scan(scanQuery({ start: utf8('k100'), limit: 50 }));
  const rounds = [await step()];
  await Promise.all(ALL.map((i) => put(node, keyOf(i), 'later')));
  while (rounds.at(-1)! > 0) rounds.push(await step());
  expect(Math.max(...rounds)).toBeGreaterThanOrEqual(11);
  expect(rounds.length).toBeLessThan(10);
  const found = (await page).entries.map(({ key, value }) => [text(key), text(value)]);
  expect(found).toEqual(ALL.slice(100, 150).map((i) => [keyOf(i), valueFor(i)]));
});

test.each([false, true])('pages lead past deleted keys to every live key; reverse: %s', async (reverse) => {
  const isDeleted = (i: number): boolean => i > 30 && i < 560 && i % 200 !== 0;
  const { node } = await coldStore(isDeleted);
  const live = ALL.filter((i) => !isDeleted(i)).map((i) => [keyOf(i), valueFor(i)]);
  if (reverse) live.reverse();
  for (const limit of [3, 50, 1000]) expect(await scanAll(node, { reverse, limit })).toEqual(live);
});

test('a page ends among deleted keys when their reads have used up its time', async () => {
  const { fs, node, clock, hold, step } = await coldStore(
    (i) => i < 590,
    () => '.'.repeat(16_000),
  );
  hold();
  // Without its key file, the scan has to read the deleted values.
  const { onRead } = fs;
  fs.onRead = (path) => (path.endsWith('.keys') ? Promise.reject(new Error('unreadable')) : onRead(path));
  const page = node.scan(scanQuery({ limit: 50 }));
  while ((await step()) > 0) clock.advance(50);
  expect((await page).entries.length).toBe(0);
  expect((await page).nextToken.length).toBeGreaterThan(0);
});

test('a scan that is cancelled during a read starts no further reads', async () => {
  const { node, hold, step } = await coldStore();
  hold();
  const aborted = new AbortController();
  const failure = node.scan(scanQuery({ signal: aborted.signal })).catch((error: unknown) => error);
  expect(await step()).toBeGreaterThan(0);
  aborted.abort();
  await step();
  expect(await step()).toBe(0);
  expect(await failure).toMatchObject({ code: 'CANCELLED' });
});
