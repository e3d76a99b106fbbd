// A scan does not step over the dead entries that an earlier one has passed. Nothing is flushed or compacted for that.
import { describe, expect, test } from 'vitest';
import { DeadSpans, SPANS_BYTES_MAX } from '../../src/read/dead-spans.js';
import { AgedDatabase, keyOf, put, remove, times } from '../compaction/aged-database.js';
import { text, utf8 } from '../support.js';

const COUNT = 3000;
const FEW = 200;
const PREFIXES = ['a', 'b', 'c'];
const job = (i: number): string => keyOf(`${PREFIXES[i % 3]}job`, i);
const puts = (more = {}) => times(COUNT, (i) => put(job(i), 1, more));
const deletes = (from = 0, count = COUNT) => times(count, (i) => remove(job(from + i)));
const open = (): Promise<AgedDatabase> => AgedDatabase.open({ autoCompact: false });

/** The first key, and the number of entries before it. */
const first = (cursor): { steps: number; key: string | undefined } => {
  let steps = 0;
  for (cursor.first(); cursor.isUnderWay; cursor.resume()) steps++;
  const key = cursor.valid ? text(cursor.key) : undefined;
  cursor.close();
  return { steps, key };
};
const plain = (db, options = {}) => first(db.cursor({ prefix: 'a', stepsMax: 1, unpositioned: true, ...options }));
const merged = (db, options = {}) => first(db.mergedCursor(PREFIXES.map(utf8), { stepsMax: 1, ...options }));

describe.each([
  { name: 'a cursor', read: plain, reverse: false },
  { name: 'a reverse cursor', read: plain, reverse: true },
  { name: 'a merged cursor', read: merged, reverse: false },
  { name: 'a reverse merged cursor', read: merged, reverse: true },
])('$name', ({ read, reverse }) => {
  test.each([
    { name: 'deleted keys', before: puts(), after: deletes() },
    { name: 'deleted keys in tables', before: puts(), after: deletes(), isFlushed: true },
    { name: 'expired keys', before: puts({ ttlMs: 1000 }), after: [] },
    { name: 'a deleted range', before: puts(), after: [{ type: 'deleteRange', gte: 'a', lt: 'd' }] },
  ])('steps over $name once', async ({ before, after, isFlushed }) => {
    const aged = await open();
    for (const operations of [before, after]) {
      await aged.write(operations);
      if (isFlushed) await aged.flush();
    }
    await aged.pass(2);
    expect(read(aged.db, { reverse }).steps).toBeGreaterThan(COUNT / 4);
    read(aged.db, { reverse });
    expect(read(aged.db, { reverse }).steps).toBeLessThan(FEW);
  });

  test('seeks past the older and the newer versions of a key', async () => {
    const aged = await AgedDatabase.open({ autoCompact: false, wal: true });
    const overwrite = () => aged.write(times(COUNT, () => put('ahot', 1)));
    await overwrite();
    await aged.write([remove('ahot')]);
    const snapshot = aged.db.snapshot();
    await overwrite();
    expect(aged.db.stats().memtableEntries).toBeGreaterThan(2 * COUNT);
    const { key, steps } = read(aged.db, { reverse, snapshot });
    expect(key).toBeUndefined();
    expect(steps).toBeLessThan(FEW);
    snapshot.close();
  });
});

test('a queue stays cheap for its consumers, also for those with an earlier state', async () => {
  const aged = await open();
  await aged.write([...puts(), ...deletes(0, 1500)]);
  const snapshot = aged.db.snapshot();
  const sequences = [snapshot.seq];
  for (let i = 0; i < 2; i++) merged(aged.db);
  for (let i = 1500; i < COUNT; i += 3) {
    const now = merged(aged.db);
    expect(now.key).toBe(job(i).slice(1));
    const recent = merged(aged.db, { showDeletedAfter: sequences.at(-20) ?? snapshot.seq });
    expect(Math.max(now.steps, recent.steps, merged(aged.db, { snapshot }).steps)).toBeLessThan(FEW);
    await aged.write(deletes(i, 3));
    sequences.push(aged.db.stats().lastSequence);
  }
  snapshot.close();
});

test('a scan records its spans while other keys are written', async () => {
  const aged = await open();
  await aged.write(deletes());
  const cursor = aged.db.cursor({ stepsMax: 100, unpositioned: true });
  for (cursor.first(); cursor.isUnderWay; cursor.resume()) await aged.write([put('0', 1)]);
  cursor.close();
  expect(merged(aged.db).steps).toBeLessThan(FEW);
});

test('a write that a scan has missed is found behind any number of versions', async () => {
  const aged = await AgedDatabase.open({ autoCompact: false, wal: true });
  const keys = times(100, (i) => keyOf('a', i));
  await aged.write([...keys.map(remove), ...times(COUNT, () => remove(keys[6]))]);
  const cursor = aged.db.cursor({ unpositioned: true, stepsMax: 1 });
  for (cursor.first(); text(cursor.passedKey) !== keys[8];) cursor.resume();
  await aged.write([put(`${keys[7]}!`, 1)]);
  while (cursor.isUnderWay) cursor.resume();
  cursor.close();
  expect(plain(aged.db).key).toBe(`${keys[7]}!`);
});

test('a cursor that omits tables leaves no span over their keys', async () => {
  const aged = await open();
  await aged.write([put(`${job(900)}!`, 1)]);
  await aged.flush();
  await aged.write(deletes());
  expect(plain(aged.db, { expiringTablesOnly: true }).key).toBeUndefined();
  expect(plain(aged.db).key).toBe(`${job(900)}!`);
});

test('a merged cursor skips the keys that have expired by the time of their prefix', async () => {
  const aged = await open();
  const expiresAtMs = aged.clock.now() + 60_000;
  await aged.write(puts({ ttlMs: 30_000 }));
  const options = { showExpired: true, expiredToMs: [expiresAtMs, expiresAtMs, expiresAtMs] };
  for (let i = 0; i < 2; i++) merged(aged.db, options);
  expect(merged(aged.db, options).steps).toBeLessThan(FEW);
  expect(merged(aged.db, { expiredToMs: [expiresAtMs, 0, expiresAtMs] }).key).toBe(job(1).slice(1));
  for (const expiredToMs of [[1], [1, 2, Number.NaN], 5])
    expect(() => merged(aged.db, { expiredToMs })).toThrow('one time for each prefix');
});

describe('DeadSpans', () => {
  const moment = { seq: 1, timeMs: 0, generation: 1 };
  const key = (i: number, bytes = 0): Uint8Array => utf8(keyOf('', i).padEnd(bytes, '.'));
  const create = (): DeadSpans => new DeadSpans({ sequences: () => [] });
  const use = (spans: DeadSpans, at: Uint8Array) => spans.boundFrom(at, 0, at.length, 1, moment);

  test.each([8, 30_000])('bounds its memory with keys of %i bytes', (bytes) => {
    const spans = create();
    let most = 0;
    const count = (2 * SPANS_BYTES_MAX) / (256 + 2 * bytes);
    for (let i = 0; i < count; i++) {
      spans.add({ ...moment, start: key(2 * i, bytes), end: key(2 * i + 1, bytes) });
      use(spans, key(2 * i, bytes));
      most = Math.max(most, spans.bytes);
    }
    spans.add({ ...moment, start: key(0), end: key(9_999_999) });
    for (let i = 0; i < count; i++) {
      spans.written(key(i, bytes), 0, bytes - 1);
      most = Math.max(most, spans.bytes);
    }
    expect(most).toBeLessThanOrEqual(SPANS_BYTES_MAX);
    expect(most).toBeGreaterThan(SPANS_BYTES_MAX / 2);
  });

  test.each(['seq', 'timeMs', 'generation'])('joins spans under the later %s', (field) => {
    const spans = create();
    for (let i = 0; i < 40; i++) spans.add({ ...moment, [field]: i === 1 ? 2 : 0, start: key(i), end: key(i + 1) });
    for (let i = 40; i < 60; i++) spans.add({ ...moment, seq: 3, start: key(i), end: key(i + 1) });
    expect(spans.bytes).toBeLessThan(10 * 300);
    expect(use(spans, key(1))).toBeUndefined();
  });

  test('forgets only the spans that no cursor has used', () => {
    const spans = create();
    for (const i of [0, 2]) spans.add({ ...moment, start: key(i), end: key(i + 1) });
    use(spans, key(2));
    spans.forgetUnused();
    expect([use(spans, key(0)), use(spans, key(2))]).toEqual([undefined, key(3)]);
  });
});
