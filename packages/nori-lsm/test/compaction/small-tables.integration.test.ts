// Small tables of ascending keys are merged, and large ones are left as they are.
import { expect, test } from 'vitest';
import { AgedDatabase, KIB, keyOf, MIB, put, times } from './aged-database.js';

const tablesOf = ({ db }) => db.stats().levels.reduce((sum, { tables }) => sum + tables, 0);

const flushEach = async (aged, count, operationsOf) => {
  let most = 0;
  for (let i = 0; i < count; i++) {
    await aged.write(operationsOf(i));
    await aged.flush();
    await aged.clock.advanceAsync(3_600_000);
    most = Math.max(most, tablesOf(aged));
  }
  return most;
};

test.each([
  { count: 900, name: 'ascending', numberOf: (i) => i },
  { count: 150, name: 'descending', numberOf: (i) => 1000 - i },
])(
  '$count flushes of $name keys leave few tables, and each key is rewritten a few times',
  async ({ count, numberOf }) => {
    const aged = await AgedDatabase.open();
    expect(await flushEach(aged, count, (i) => [put(keyOf('event', numberOf(i)), 2000)])).toBeLessThan(50);
    expect(aged.db.stats().writeAmplification).toBeLessThan(6);
    expect([...aged.db.keysSync()]).toHaveLength(count);
    await aged.expectIdle();
  },
);

test('small tables above a large last level are merged', async () => {
  const aged = await AgedDatabase.open({ memtableBytes: MIB, tableBytes: 256 * KIB, levelBytesBase: MIB });
  await aged.write(times(3000, (i) => put(keyOf('archive', i), 4000)));
  await aged.compact();
  const before = tablesOf(aged);
  expect(await flushEach(aged, 300, (i) => [put(keyOf('event', i), 20)])).toBeLessThan(before + 30);
});

test('the small tables that an earlier version left are merged after opening', async () => {
  const aged = await AgedDatabase.open({ autoCompact: false, l0Trigger: 500, l0Stop: 500 });
  await flushEach(aged, 300, (i) => [put(keyOf('event', i), 20)]);
  await aged.compact();
  expect(tablesOf(aged)).toBe(300);
  await aged.reopen({ autoCompact: true });
  await aged.pass(1);
  expect(tablesOf(aged)).toBeLessThan(10);
});

test.each([MIB, 128 * KIB])('a bulk load with memtables of %d bytes is never rewritten', async (memtableBytes) => {
  const aged = await AgedDatabase.open({ memtableBytes, l0Trigger: 1 });
  await aged.write(times(6000, (i) => put(keyOf('row', i), memtableBytes / 400)));
  await aged.flush();
  await aged.expectIdle();
  expect(aged.db.stats()).toMatchObject({ compactionWrittenBytes: 0, l0Runs: 0 });
});

test('tables that a merge would split again are left alone', async () => {
  const aged = await AgedDatabase.open({ l0Trigger: 1, splitKey: new TextEncoder().encode('event0000004') });
  for (let i = 0; i < 12; i++) {
    const keyspace = await aged.run(aged.db.openKeyspace(`keyspace${i}`, { blockBytes: 512 }));
    await flushEach(aged, 1, () => [put('key', 20, { keyspace })]);
  }
  await flushEach(aged, 10, (i) => [put(keyOf('event', i), 20)]);
  await aged.expectIdle();
  expect(aged.db.stats().compactionWrittenBytes).toBe(0);
});
