// Measures how well the keys of a group will compress once they are hashed into many groups. Neighbouring keys often
// have similar values, and hashing separates them, so the tables of the new groups can be several times as large.
import type { Clock } from 'nori-io';
import { MemoryFileSystem } from 'nori-io/memory';
import type { GroupId } from '../../domain/cluster/groups.js';
import type { Regrouped } from '../../ports/split.js';
import type { StoredValue } from '../../ports/stored-value.js';
import { GroupTableWriter } from './group-table-writer.js';
import type { LsmStorage } from './lsm-storage.js';
import { prefixOf } from './stored-entry.js';
import type { TableCompression } from './table-compression.js';

const SAMPLES = 12;
/** A sample fills two blocks of each new group. */
const BYTES_PER_GROUP = 8 * 1024;
const SAMPLE_BYTES_MAX = 1024 * 1024;
const ENTRY_OVERHEAD_BYTES = 16;
/** Keys with a longer common prefix are sampled at its start. */
const PREFIX_BYTES_MAX = 256;
/** Entries between two turns of the event loop. */
const STRIDE = 512;

export type Entry = readonly [key: Uint8Array, stored: StoredValue];
type Pause = () => Promise<void>;

/** Returns, for equal parts of the group in key order, their new size as a multiple of their uncompressed size. */
export const sampleRegrouping = async (
  storage: LsmStorage,
  group: GroupId,
  to: Regrouped,
  clock: Clock,
): Promise<number[]> => {
  const pause: Pause = () => new Promise((resolve) => clock.nextTurn(resolve));
  const sampleBytes = Math.min(SAMPLE_BYTES_MAX, to.groupCount * BYTES_PER_GROUP);
  const totalBytes = storage.uncompressedBytes(group);
  if (totalBytes + storage.stats().memtableBytes < 2 * sampleBytes) return [1];
  const count = Math.max(1, Math.min(SAMPLES, Math.floor(totalBytes / (2 * sampleBytes))));
  const ratios: number[] = [];
  for (let part = 0; part < count; part++) {
    const start = await keyNear(storage, group, ((part + 0.5) * totalBytes) / count, sampleBytes, pause);
    const entries = await readFrom(storage, group, start, sampleBytes, pause);
    const before = await tableBytesOf(entries, group, 'none', pause);
    const regrouped = entries
      .map(([key, stored]) => ({ target: to.groupOf(key), key, stored }))
      .sort((a, b) => a.target - b.target)
      .map(({ target, key, stored }): Entry => [Buffer.concat([prefixOf(target), key]), stored]);
    // A part without a live key is not copied, but the sample cannot prove that.
    ratios.push(before === 0 ? 1 : (await tableBytesOf(regrouped, group, storage.compression, pause)) / before);
  }
  return ratios;
};

/** Finds a key with `offset` bytes before it, or up to `slackBytes` fewer, by bisecting one byte at a time. */
const keyNear = async (
  storage: LsmStorage,
  group: GroupId,
  offset: number,
  slackBytes: number,
  pause: Pause,
): Promise<Uint8Array> => {
  let prefix = new Uint8Array(0);
  for (let left = offset; left > slackBytes && prefix.length < PREFIX_BYTES_MAX; await pause()) {
    const bytesBefore = (next: number): number =>
      storage.uncompressedBytes(group, prefix, Uint8Array.of(...prefix, next));
    let byte = 0;
    for (let bit = 128; bit > 0; bit >>>= 1) if (bytesBefore(byte + bit) <= left) byte += bit;
    left -= bytesBefore(byte);
    prefix = Uint8Array.of(...prefix, byte);
  }
  return prefix;
};

const readFrom = async (
  storage: LsmStorage,
  group: GroupId,
  start: Uint8Array,
  bytesMax: number,
  pause: Pause,
): Promise<Entry[]> => {
  const entries: Entry[] = [];
  const cursor = storage.cursor({ fillCache: false });
  try {
    cursor.seek(group, start);
    for (let bytes = 0; bytes < bytesMax && (cursor.valid || cursor.isSuspended); bytes += ENTRY_OVERHEAD_BYTES) {
      if (cursor.isSuspended) {
        await (cursor.pendingRead ?? pause());
        cursor.resume();
        continue;
      }
      const stored = cursor.entry();
      entries.push([cursor.key(), stored]);
      bytes += stored.value.length;
      cursor.next();
    }
    return entries;
  } finally {
    cursor.close();
  }
};

/** The size of the tables that would hold these entries, which ascend. */
export const tableBytesOf = async (
  entries: readonly Entry[],
  group: GroupId,
  compression: TableCompression,
  pause: Pause,
): Promise<number> => {
  const fs = new MemoryFileSystem();
  const writer = new GroupTableWriter(fs, '', group, compression);
  for (const [at, [key, stored]] of entries.entries()) {
    if (at % STRIDE === 0) await pause();
    writer.add(key, stored);
  }
  writer.finish();
  return fs.stats().bytesWritten;
};
