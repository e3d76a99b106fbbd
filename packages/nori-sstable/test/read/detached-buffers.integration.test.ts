// Values are views into shared buffers. Enqueuing one in a byte stream detaches the whole buffer: always on Bun, and
// elsewhere only if it is not marked untransferable. The table must then read the block again.
import { expect, test } from 'vitest';
import { copyOut } from '../../src/copy.js';
import { BlockCache, type SSTableReader, SSTableWriter, type TableCursor } from '../../src/index.js';
import { COMPRESSIONS, memoryFileSystem, PATH, put, tableOf, text, utf8 } from '../support.js';

const keyAt = (i: number): string => `key:${String(i).padStart(4, '0')}`;

const entriesOf = (valueBytes: number, length = 120) =>
  Array.from({ length }, (_, i) => put(keyAt(i), `${i}`.padEnd(valueBytes, '.')));

/** Enqueues the bytes in a byte stream, as a web server does with a response body. */
function hand(bytes: Uint8Array): void {
  try {
    new ReadableStream({ type: 'bytes', start: (controller) => controller.enqueue(bytes) });
  } catch (error) {
    // Node.js throws for an untransferable buffer.
    expect(error).toBeInstanceOf(TypeError);
  }
}

const shown = ({ key, value }: { readonly key: Uint8Array; readonly value: Uint8Array }): string =>
  `${text(key)}=${text(value)}`;

const valuesOf = (table: SSTableReader, entries: readonly { readonly key: Uint8Array }[]): string[] =>
  entries.map(({ key }) => text(table.get(key)?.value ?? utf8('missing')));

const VALUE_BYTES = [10, 300, 3000, 70_000];
const CACHES = { 'a large cache': 1 << 26, 'a full cache': 200_000, 'no cache': 0 };

test.each(Object.entries(CACHES))(
  'lookups are correct after a value is enqueued in a stream; %s',
  async (_, bytesMax) => {
    for (const valueBytes of VALUE_BYTES) {
      const entries = entriesOf(valueBytes);
      const cache = new BlockCache({ bytesMax });
      const table = await tableOf(entries, {}, { cache });
      const expected = entries.map(({ value }) => text(value));
      expect(valuesOf(table, entries)).toEqual(expected);
      for (const i of [20, 21, 90, 0, 119]) {
        hand(table.get(entries[i]!.key)!.value);
        expect(valuesOf(table, entries)).toEqual(expected);
      }
      expect(await table.verify()).toMatchObject({ entries: entries.length });
      expect(cache.stats().bytes).toBeLessThanOrEqual(bytesMax);
      await table.close();
      expect(cache.stats()).toMatchObject({ blocks: 0, bytes: 0 });
    }
  },
);

test('eviction drops detached blocks instead of copying them forward', async () => {
  const entries = entriesOf(100);
  const cache = new BlockCache({ bytesMax: 12_000 });
  const table = await tableOf(entries, { blockBytes: 256 }, { cache });
  for (let round = 0; round < 20; round++) {
    for (let i = 0; i < entries.length; i++) {
      // Read twice, so that the full cache admits the block and would keep it.
      const values = [0, 1, 2].map(() => table.get(entries[i]!.key)!.value);
      expect(text(values[2]!)).toBe(text(entries[i]!.value));
      if ((i + round) % 7 === 0) hand(values[2]!);
    }
  }
  await table.close();
});

const CURSORS = {
  'through the cache': {},
  'reading ahead': { fillCache: false },
  'reusing its memory': { fillCache: false, reuseMemory: true },
  'block by block': { fillCache: false, readAheadBytes: 0 },
};

test.each(Object.entries(CURSORS))('a cursor continues after its values are detached; %s', async (_, options) => {
  for (const compression of COMPRESSIONS) {
    const entries = entriesOf(300, 30);
    const table = await tableOf(entries, { compression }, { cache: new BlockCache({ bytesMax: 1 << 20 }) });
    const cursor = table.cursor(options);
    const take = (of: TableCursor): void => {
      hand(of.value);
      hand(of.key);
    };
    cursor.first();
    for (const entry of entries) {
      expect(shown(cursor)).toBe(shown(entry));
      take(cursor);
      // The current entry's fields can be read again in any order.
      const { valueStart, valueMemory, valueLength } = cursor;
      expect(text(new Uint8Array(valueMemory.buffer, valueMemory.byteOffset + valueStart, valueLength))).toBe(
        text(entry.value),
      );
      expect(shown(cursor)).toBe(shown(entry));
      take(cursor);
      cursor.next();
    }
    expect(cursor.valid).toBe(false);
    cursor.last();
    for (const entry of entries.toReversed()) {
      expect(shown(cursor)).toBe(shown(entry));
      take(cursor);
      cursor.prev();
    }
    expect(cursor.valid).toBe(false);
    cursor.seek(entries[15]!.key);
    take(cursor);
    cursor.seek(entries[16]!.key);
    expect(shown(cursor)).toBe(shown(entries[16]!));
    take(cursor);
    cursor.seekBefore(entries[15]!.key);
    expect(shown(cursor)).toBe(shown(entries[14]!));
    await table.close();
  }
});

test('a scan that detaches every value reads little more than the table', async () => {
  const entries = entriesOf(300);
  const table = await tableOf(entries, { blockBytes: 1024 });
  const cursor = table.cursor({ fillCache: false });
  let count = 0;
  for (cursor.first(); cursor.valid; cursor.next(), count++) hand(cursor.value);
  expect(count).toBe(entries.length);
  // At most the block of each entry once more.
  expect(table.stats().readBytes).toBeLessThan(entries.length * 1100 + 2 * table.properties.dataBytes);
  await table.close();
});

test('copyOut works after an earlier copy is detached', () => {
  const source = utf8('some bytes');
  for (const length of [0, 1, 5]) {
    const copy = copyOut(source, 0, length);
    takeWholly(copy);
    expect(text(copyOut(source, 0, 4))).toBe('some');
    takeWholly(copyOut(source, 0, 0));
    expect(copyOut(source, 3, 3)).toHaveLength(0);
  }
});

test('a writer rejects detached keys and values, but accepts empty ones', async () => {
  const writer = await SSTableWriter.create({ fs: await memoryFileSystem(), path: PATH });
  const taken = utf8('taken');
  structuredClone(null, { transfer: [taken.buffer as ArrayBuffer] });
  const refusal = expect.objectContaining({ code: 'SSTABLE_INVALID_OPTION' });
  expect(() => writer.add(taken, 1, 1, 0, utf8('value'))).toThrow(refusal);
  expect(() => writer.add(utf8('key'), 1, 1, 0, taken)).toThrow(refusal);
  writer.add(new Uint8Array(0), 1, 1, 0, new Uint8Array(0));
  expect(writer.entries).toBe(1);
  await writer.abandon();
});

test('detaching the keys in the properties does not affect the table', async () => {
  const table = await tableOf(entriesOf(10), { properties: [['user', utf8('mine')]] });
  for (const item of table.dump()) {
    if (item.type !== 'properties') continue;
    structuredClone(item, { transfer: [item.properties.smallestKey.buffer as ArrayBuffer] });
  }
  const { smallestKey, largestKey } = table.properties;
  expect([smallestKey, largestKey].map(text)).toEqual([keyAt(0), keyAt(119)]);
  structuredClone(null, { transfer: [smallestKey.buffer as ArrayBuffer, largestKey.buffer as ArrayBuffer] });
  expect(await table.verify()).toMatchObject({ entries: 120 });
  await table.close();
});

/** Also detaches empty arrays, which streams do not accept. */
function takeWholly(bytes: Uint8Array): void {
  const whole = new Uint8Array(bytes.buffer);
  if (whole.length > 0) hand(whole);
}
