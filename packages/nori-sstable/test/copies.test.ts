// The copy routine depends on a value's length, buffer type and alignment.
import { expect, test } from 'vitest';
import { copyOut, copyView } from '../src/copy.js';
import { BlockCache, SSTableReader, SSTableWriter } from '../src/index.js';
import { COMPRESSIONS, memoryFileSystem, PATH, put, tableOf, text, utf8 } from './support.js';

const MEMORY_BYTES = 40_000;
const LENGTHS = [0, 1, 15, 16, 17, 24, 25, 200, 201, 1030, 2048, 2049, 16_384, 16_385, 33_000];

const memories = { own: new ArrayBuffer(MEMORY_BYTES), shared: new SharedArrayBuffer(MEMORY_BYTES) };
for (const memory of Object.values(memories)) {
  const bytes = new Uint8Array(memory);
  for (let i = 0; i < bytes.length; i++) bytes[i] = (i * 31 + (i >> 8)) & 0xff;
}

test.each(Object.entries(memories))('copies from %s memory at any alignment', (_, memory) => {
  const source = new Uint8Array(memory);
  for (const length of LENGTHS) {
    for (let start = 8; start < 16; start++) {
      const expected = Buffer.from(source.slice(start, start + length));
      expect(Buffer.from(copyOut(source, start, start + length)).equals(expected)).toBe(true);
      for (let offset = 0; offset < 8; offset++) {
        const target = new Uint8Array(MEMORY_BYTES).fill(7);
        // Use views with a non-zero byte offset.
        copyView(new DataView(target.buffer, 3), offset, new DataView(memory, 5), start - 5, length);
        const at = 3 + offset;
        expect(Buffer.from(target.buffer, at, length).equals(expected), `${length} bytes, ${start} to ${offset}`).toBe(
          true,
        );
        expect([target[at - 1], target[at + length]]).toEqual([7, 7]);
      }
    }
  }
});

test.each(COMPRESSIONS)(
  'transferring a value does not detach the buffers of the table; compression %s',
  async (compression) => {
    for (const size of [20, 20_000, 100_000]) {
      const entries = ['a', 'b', 'c'].map((letter) => put(letter, letter.repeat(size)));
      const cache = new BlockCache({ bytesMax: 1 << 26 });
      const table = await tableOf(entries, { compression, blockBytes: 1 << 20 }, { cache });
      for (const options of [{}, { fillCache: false }, { fillCache: false, reuseMemory: true }]) {
        const cursor = table.cursor(options);
        cursor.first();
        for (const value of [cursor.value, table.get(entries[0]!.key)!.value]) {
          try {
            structuredClone(value, { transfer: [value.buffer as ArrayBuffer] });
          } catch (error) {
            expect(error).toMatchObject({ name: 'DataCloneError' });
          }
        }
        cursor.next();
        expect(text(cursor.value) === text(entries[1]!.value)).toBe(true);
        for (const { key, value } of entries) expect(text(table.get(key)!.value) === text(value)).toBe(true);
      }
      await table.close();
    }
  },
);

test('a writer does not retain the Buffers passed to it', async () => {
  const fs = await memoryFileSystem();
  const [key, property] = [Buffer.from('?'), Buffer.from('mine')];
  const writer = await SSTableWriter.create({ fs, path: PATH, properties: [['user', property]] });
  property.fill('x');
  for (const each of ['a', 'b', 'c']) writer.add(key.fill(each), 1, 1, 0, utf8(each));
  await writer.finish();
  const table = await SSTableReader.open({ fs, path: PATH });
  const { smallestKey, largestKey, extra } = table.properties;
  expect([smallestKey, largestKey, extra.get('user')!].map(text)).toEqual(['a', 'c', 'mine']);
  expect(await table.verify()).toMatchObject({ entries: 3 });
  await table.close();
});
