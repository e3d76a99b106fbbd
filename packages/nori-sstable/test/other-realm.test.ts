// Bytes, signals and views from another realm, as under Jest.
import vm from 'node:vm';
import { SSTableReader, SSTableWriter } from 'nori-sstable';
import { expect, test } from 'vitest';
import { memoryFileSystem, PATH, text } from './support.js';

const foreign = <T>(code: string): T => vm.runInNewContext(code) as T;

test('a table is written and read with objects from another realm', async () => {
  const fs = await memoryFileSystem();
  const key = foreign<Uint8Array>('new Uint8Array([97])');
  const value = foreign<Uint8Array>('new Uint8Array(3000).fill(98)');
  const writer = await SSTableWriter.create({ fs, path: PATH, properties: [['user', value]] });
  writer.add(key, 2, 1, 0, value);
  writer.addFrom(key, 1, 1, 0, foreign<DataView>('new DataView(new Uint8Array(300).fill(99).buffer)'), 0, 300);
  await writer.finish();
  const table = await SSTableReader.open({ fs, path: PATH });
  expect(text(table.get(key)!.value)).toBe('b'.repeat(3000));
  expect(text(table.get(key, 1)!.value)).toBe('c'.repeat(300));
  const cursor = table.cursor();
  cursor.seek(key);
  expect(cursor.valid).toBe(true);
  // A polyfilled signal has neither throwIfAborted nor a reason.
  const verification = table.verify({ signal: foreign<AbortSignal>('({ aborted: true })') });
  await expect(verification).rejects.toThrow('aborted');
  await table.close();
});
