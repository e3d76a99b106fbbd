// Cursors do not keep skipping dead entries that lie between live keys, in runs too short to be recorded as spans.
import { describe, expect, test } from 'vitest';
import { AgedDatabase, keyOf, MIB, put, remove, times } from './aged-database.js';

const COUNT = 10_000;
const PREFIXES = ['a', 'b', 'c'];
const STEPS = 6;
/** Each prefix has a live key after every 16 messages. */
const LIVE_EVERY = 48;
const message = (i) => keyOf(`${PREFIXES[i % 3]}outbox`, i);
const puts = (from = 0, count = COUNT, more = {}) => times(count, (i) => put(message(from + i), 1, more));
const deletes = (from = 0, count = COUNT) => times(count, (i) => remove(message(from + i)));
const liveKeys = (count = COUNT) =>
  times(Math.ceil(count / LIVE_EVERY), (i) =>
    PREFIXES.map((prefix) => put(`${keyOf(`${prefix}outbox`, i * LIVE_EVERY)}!`, 1)),
  ).flat();
const rangeOf = (prefix) => ({ type: 'deleteRange', prefix: `${prefix}outbox` });

/** Each reader scans the outbox, and returns the entries that it skipped, in steps of `STEPS`. */
const examined = (cursor) => {
  let entries = 0;
  // The first move of a merged cursor also counts its seeks.
  let hasKey = false;
  for (cursor.first(); cursor.valid || cursor.isUnderWay; cursor.valid ? cursor.next() : cursor.resume()) {
    hasKey ||= cursor.valid;
    if (hasKey && !cursor.valid) entries += STEPS;
  }
  cursor.close();
  return entries;
};
const plain = (reverse) => (db) =>
  PREFIXES.map((prefix) => db.cursor({ prefix: `${prefix}outbox`, reverse, stepsMax: STEPS, unpositioned: true }))
    .map(examined)
    .reduce((a, b) => a + b);
const merged = (reverse) => (db) => {
  const prefixes = PREFIXES.map((prefix) => new TextEncoder().encode(prefix));
  return examined(db.mergedCursor(prefixes, { prefix: 'outbox', reverse, stepsMax: STEPS }));
};

/** So many live keys surround the outbox that its garbage is worth no compaction for its space. */
const openWithOtherKeys = async (options, messages = COUNT) => {
  const aged = await AgedDatabase.open({ memtableBytes: 128 * MIB, keyFiles: 'always', ...options });
  await aged.write(times(8 * COUNT, (i) => put(keyOf(`${PREFIXES[i % 3]}${i % 2 ? 'name' : 'user'}`, i), 1)));
  await aged.write(liveKeys(messages));
  await aged.compact();
  return aged;
};

const expectCheapAfterPolling = async (aged, poll) => {
  await aged.pass(30);
  expect(poll(aged.db)).toBeGreaterThan(COUNT / 2);
  await aged.pass(40, () => poll(aged.db));
  expect(poll(aged.db)).toBeLessThan(COUNT / 20);
  const { flushes, compactions } = aged.db.stats();
  await aged.pass(40, () => poll(aged.db));
  expect(aged.db.stats()).toMatchObject({ flushes, compactions });
  expect(aged.db.getSync(message(5))).toBeUndefined();
};

describe.each([
  { name: 'cursors', poll: plain(false) },
  { name: 'reverse cursors', poll: plain(true) },
  { name: 'merged cursors', poll: merged(false) },
  { name: 'reverse merged cursors', poll: merged(true) },
])('$name', ({ poll }) => {
  test('stop skipping tombstones in the memtable, without a rewrite of the other keys', async () => {
    const aged = await openWithOtherKeys();
    const { compactionWrittenBytes, tableBytes } = aged.db.stats();
    await aged.write([...puts(), ...deletes()]);
    await expectCheapAfterPolling(aged, poll);
    expect(aged.db.stats().compactionWrittenBytes - compactionWrittenBytes).toBeLessThan(tableBytes / 20);
  });
});

test.each([
  { name: 'tombstones that hide keys in tables', garbage: deletes, before: puts },
  { name: 'a deleted range in the memtable', garbage: () => [...puts(), ...PREFIXES.map(rangeOf), ...liveKeys()] },
  { name: 'expired keys in the memtable', garbage: () => puts(0, COUNT, { ttlMs: 1000 }) },
  { name: 'expired keys in tables', garbage: () => [], before: () => puts(0, COUNT, { ttlMs: 10_000 }) },
])('cursors stop skipping $name', async ({ garbage, before }) => {
  const aged = await openWithOtherKeys();
  await aged.write(before?.() ?? []);
  await aged.compact();
  await aged.write(garbage());
  await expectCheapAfterPolling(aged, merged(false));
});

test('cursors stop skipping the old versions of keys', async () => {
  const aged = await AgedDatabase.open({ wal: true });
  await aged.write(times(2 * COUNT, (i) => put(message(3 * (i % 2000)), 1)));
  await expectCheapAfterPolling(aged, plain(true));
});

test('a poll every ten minutes is served too', async () => {
  const aged = await AgedDatabase.open();
  await aged.write([...liveKeys(), ...puts(), ...deletes()]);
  for (let i = 0; i < 30; i++) {
    merged(false)(aged.db);
    await aged.clock.advanceAsync(600_000);
  }
  expect(merged(false)(aged.db)).toBe(0);
  await aged.expectIdle();
});

test('an outbox that is written and deleted all the time stays cheap to poll', async () => {
  const aged = await openWithOtherKeys({}, 30_000);
  const { compactionWrittenBytes, tableBytes } = aged.db.stats();
  let most = 0;
  await aged.pass(60, async (second) => {
    await aged.write([...puts(500 * second, 500), ...deletes(500 * second, 500)]);
    for (let i = 0; i < 5; i++) most = Math.max(most, merged(false)(aged.db));
  });
  expect(most).toBeLessThan(12_000);
  expect(aged.db.stats().compactionWrittenBytes - compactionWrittenBytes).toBeLessThan(2 * tableBytes);
});

test('garbage that a snapshot keeps is not rewritten in vain', async () => {
  const aged = await openWithOtherKeys();
  await aged.write(puts());
  const snapshot = aged.db.snapshot();
  await aged.write(deletes());
  const { compactions } = aged.db.stats();
  await aged.pass(45, () => merged(false)(aged.db));
  expect(aged.db.stats().compactions).toBe(compactions);
  expect(aged.db.getSync(message(5), { snapshot })).toHaveLength(1);
  snapshot.close();
  await aged.pass(1);
  expect(merged(false)(aged.db)).toBeLessThan(COUNT / 20);
});

test('expired keys that the horizon keeps are reported, and not rewritten in vain', async () => {
  const reported = [];
  let horizonMs = 0;
  const aged = await openWithOtherKeys({
    expiry: {
      readNowMs: () => aged.clock.now(),
      durableNowMs: () => horizonMs,
      onSkipped: (key, expiresAtMs, entries) => reported.push({ key, expiresAtMs, entries }),
    },
  });
  await aged.write(puts(0, COUNT, { ttlMs: 1000 }));
  await aged.compact();
  await aged.pass(2);
  const { compactions } = aged.db.stats();
  await aged.pass(20, () => merged(false)(aged.db));
  expect(aged.db.stats().compactions).toBe(compactions);
  expect(reported.reduce((sum, { entries }) => sum + entries, 0) / (20 * COUNT)).toBeCloseTo(0.92, 1);
  expect(new TextDecoder().decode(reported[0].key)).toContain('outbox');
  horizonMs = aged.clock.now();
  await aged.pass(20, () => merged(false)(aged.db));
  expect(merged(false)(aged.db)).toBe(0);
});

test.each(['readable', 'unreadable'])('a tombstone stays while an older table has its key: %s', async (state) => {
  const aged = await openWithOtherKeys({ keyFiles: 'never' });
  await aged.write(puts(0, 300));
  await aged.compact();
  const older = (await aged.fs.readdir('/db')).filter((name) => name.endsWith('.sst'));
  await aged.write([...puts(300), ...deletes(0, COUNT + 300)]);
  await aged.flush();
  if (state === 'unreadable') for (const path of older) aged.fs.inject({ on: 'open', path });
  const { compactions } = aged.db.stats();
  await aged.pass(4, () => merged(false)(aged.db));
  expect(aged.db.stats().compactions).toBe(compactions + 1);
  expect(merged(false)(aged.db) < COUNT / 10).toBe(state === 'readable');
  for (let i = 0; i < 300; i++) expect(aged.db.getSync(message(i))).toBeUndefined();
});
