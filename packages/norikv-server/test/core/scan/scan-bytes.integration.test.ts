// A scan page reads about as many bytes as it returns.
import { afterEach, expect, test } from 'vitest';
import { type Fixture, openFixture, put, scanQuery, utf8 } from '../fixture.js';

let fixture: Fixture | undefined;
afterEach(async () => {
  await fixture?.store.close({ flush: false });
  fixture = undefined;
});

test('a page reads only the values that it returns', async () => {
  fixture = await openFixture({ memtableBytes: 8 * 1024 * 1024, logSegmentBytes: 128 * 1024 * 1024 });
  const { node, store } = fixture;
  const value = 'x'.repeat(256 * 1024);
  for (let i = 0; i < 160; i++) await put(node, `{t}${String(i).padStart(4, '0')}`, value);
  let read = 0;
  const open = store.storage.scanCursor.bind(store.storage);
  store.storage.scanCursor = (groups, range) => {
    const cursor = open(groups, range);
    const keep = cursor.keep.bind(cursor);
    cursor.keep = () => {
      read++;
      keep();
    };
    return cursor;
  };
  const page = await node.scan(scanQuery({ prefix: utf8('{t}') }));
  const given = page.entries.reduce((sum, entry) => sum + entry.value.length, 0);
  expect(given).toBeLessThanOrEqual(1024 * 1024);
  expect(read).toBe(page.entries.length);
  expect((await node.scan(scanQuery({ keysOnly: true }))).entries).toHaveLength(160);
  expect((await node.scan(scanQuery({ countOnly: true }))).count).toBe(160);
  expect(read).toBe(page.entries.length);
}, 60_000);
