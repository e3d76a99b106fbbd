import { expect, test } from 'vitest';
import { type BlockFile, type BlockSource, READ_DEFERRED } from '../../src/index.js';
import { put, tableOf, text, utf8 } from '../support.js';

const keys = Array.from({ length: 1000 }, (_, i) => `key:${String(i).padStart(4, '0')}`);
const entries = keys.map((key) => put(key, key.padEnd(60, '.')));
const TWO_LEVELS = { blockBytes: 128, indexPartitionBytes: 128 };

/** Defers every read that the current operation has not loaded yet. */
class DeferringSource implements BlockSource {
  loads = 0;
  readonly #loaded = new Map<number, Uint8Array>();
  #loading: Promise<unknown> | undefined;

  read(file: BlockFile, offset: number, length: number): Uint8Array {
    const bytes = this.#loaded.get(offset);
    if (bytes !== undefined) return bytes;
    this.loads++;
    this.#loading = file.load(offset, length).then((loaded) => this.#loaded.set(offset, loaded));
    throw READ_DEFERRED;
  }

  async run<T>(operation: () => T): Promise<T> {
    for (this.#loaded.clear(); ; await this.#loading) {
      try {
        return operation();
      } catch (error) {
        if (error !== READ_DEFERRED) throw error;
      }
    }
  }
}

test('a lookup without a cache completes after its index partition and its block are loaded', async () => {
  const table = await tableOf(entries, TWO_LEVELS);
  const source = new DeferringSource();
  const found = await source.run(() => table.get(utf8(keys[300]!), undefined, undefined, source));
  expect([found?.value, source.loads, table.stats().reads]).toEqual([entries[300]!.value, 2, 2]);
});

test.each([0, 1024])('deferred steps can be repeated across blocks and partitions; read-ahead %i', async (bytes) => {
  const table = await tableOf(entries, TWO_LEVELS);
  const source = new DeferringSource();
  const cursor = table.cursor({ source, adaptiveReadAheadBytesMax: bytes });
  const seen: string[] = [];
  for (await source.run(() => cursor.first()); cursor.valid; await source.run(() => cursor.next())) {
    seen.push(text(cursor.key));
  }
  for (await source.run(() => cursor.last()); cursor.valid; await source.run(() => cursor.prev())) {
    seen.push(text(cursor.key));
  }
  expect(seen).toEqual([...keys, ...[...keys].reverse()]);
  expect(table.stats().reads).toBe(source.loads);
});
