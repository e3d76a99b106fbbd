// Helpers for tests that damage tables.
import type { FileSystem } from 'nori-io';
import type { MemoryFileSystem } from 'nori-io/memory';
import { SSTableReader, SSTableWriter } from 'nori-sstable';
import { compareKeys } from '../src/base/bytes.js';
import type { DamagedRange, KeyedStore } from '../src/index.js';

export const flipBit = (fs: FileSystem, path: string, offset: number): void => {
  const file = fs.openSync(path, 'write');
  const byte = new Uint8Array(1);
  const at = offset < 0 ? file.sizeSync() + offset : offset;
  file.readSync(byte, at);
  file.writeSync(Uint8Array.of(byte[0]! ^ 4), at);
  file.closeSync();
};

export const damagedRanges = (store: KeyedStore): DamagedRange[] => store.damage().flatMap(({ ranges }) => ranges);

export const contains = ({ gte, lt }: DamagedRange, key: Uint8Array): boolean =>
  compareKeys(gte, key) <= 0 && (lt === undefined || compareKeys(key, lt) < 0);

/** Writes sorted entries as a table to ingest. */
export const writeTable = (fs: FileSystem, path: string, entries: readonly (readonly Uint8Array[])[]): string => {
  const writer = SSTableWriter.createSync({ fs, path, blockBytes: 128 });
  for (const [key, value] of entries) writer.add(key!, 1, 1, 0, value!);
  writer.finishSync();
  return path;
};

export const readTable = (fs: FileSystem, path: string): [key: Uint8Array, value: Uint8Array][] => {
  const reader = SSTableReader.openSync({ fs, path });
  const cursor = reader.cursor();
  const entries: [Uint8Array, Uint8Array][] = [];
  for (cursor.first(); cursor.valid; cursor.next()) entries.push([cursor.key.slice(), cursor.value.slice()]);
  reader.closeSync();
  return entries;
};

/** Resolves once background work has stopped using the file system. No timer needs to fire for that. */
export const idle = async (fs: MemoryFileSystem): Promise<void> => {
  for (let before = ''; before !== JSON.stringify(fs.stats().operations);) {
    before = JSON.stringify(fs.stats().operations);
    for (let i = 0; i < 5; i++) await new Promise(setImmediate);
  }
};
