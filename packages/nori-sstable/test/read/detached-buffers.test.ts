// Values are views into memory that others share. A stream of bytes takes the memory of what it is given away from all of them: on
// Node 20 and 22 whatever that is, later only what is not marked. Tables then read again.
import { expect, test } from 'vitest';
import { copyOut } from '../../src/copy.js';
import { BlockCache, type SSTableReader, SSTableWriter, type TableCursor } from '../../src/index.js';
import { COMPRESSIONS, memoryFileSystem, PATH, put, tableOf, text, utf8 } from '../support.js';

const keyAt = (i: number): string => `key:${String(i).padStart(4, '0')}`;

const entriesOf = (valueBytes: number, length = 120) =>
  Array.from({ length }, (_, i) => put(keyAt(i), `${i}`.padEnd(valueBytes, '.')));

/** As a web server does with the body of an answer. */
function hand(bytes: Uint8Array): void {
  try {
    new ReadableStream({ type: 'bytes', start: (controller) => controller.enqueue(bytes) });
  } catch (error) {
    // Later versions of Node refuse to take what is marked.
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
  'look-ups are right after a value was handed to a stream; %s',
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

test('blocks that are gone leave the cache when it needs room, and are not kept as they are', async () => {
  const entries = entriesOf(100);
  const cache = new BlockCache({ bytesMax: 12_000 });
  const table = await tableOf(entries, { blockBytes: 256 }, { cache });
  for (let round = 0; round < 20; round++) {
    for (let i = 0; i < entries.length; i++) {
      // Twice, so that the full cache takes it and means to keep it.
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

test.each(Object.entries(CURSORS))('a cursor goes on when values are taken from it; %s', async (_, options) => {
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
      // Where it stands, all can be asked for once more, in any order.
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
    cursor.seekForPrev(entries[14]!.key);
    expect(shown(cursor)).toBe(shown(entries[14]!));
    await table.close();
  }
});

test('a scan that hands each value on reads little more than the table', async () => {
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

test('copies that were taken away do not keep others from being made', () => {
  const source = utf8('some bytes');
  for (const length of [0, 1, 5]) {
    const copy = copyOut(source, 0, length);
    takeWholly(copy);
    expect(text(copyOut(source, 0, 4))).toBe('some');
    takeWholly(copyOut(source, 0, 0));
    expect(copyOut(source, 3, 3)).toHaveLength(0);
  }
});

test('keys and values that were taken are refused by a writer, and empty ones are not', async () => {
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

test('who takes the keys among the properties takes nothing from the table', async () => {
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

/** Also of what has no bytes, which streams do not take. */
function takeWholly(bytes: Uint8Array): void {
  const whole = new Uint8Array(bytes.buffer);
  if (whole.length > 0) hand(whole);
}
