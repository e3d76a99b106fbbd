import type { Clock } from 'nori-io';
import { MemoryFileSystem } from 'nori-io/memory';
import { SSTableReader } from 'nori-sstable';
import { loadKeyHasher } from 'norikv-protocol';
import { receiveTables } from '../../adapters/raft-snapshot/receive-tables.js';
import { type Entry, tableBytesOf } from '../../adapters/storage/regrouped-size.js';
import { decodeStored, GROUP_BYTES } from '../../adapters/storage/stored-entry.js';
import type { TableCompression } from '../../adapters/storage/table-compression.js';
import { Router } from '../../core/requests/router.js';
import { splitSnapshot } from '../../core/store/snapshot-format.js';
import { evenRanges, type GroupId, SHARD_COUNT } from '../../domain/cluster/groups.js';
import { ByteReader } from '../../domain/codec/byte-reader.js';
import { decodeCommands, decodeEntryFormat } from '../../domain/kv/command.js';
import type { BackupReader } from '../repository/backup.js';
import type { Share, ShareSize } from './share.js';

/** The memory for keys that wait to be measured. */
const BATCH_BYTES = 32 * 1024 * 1024;
/** What a waiting key takes besides its bytes. */
const KEY_COST_BYTES = 384;
/** About the most that a table adds to a key and its value: lengths, group, version, expiry, filter and index. */
const ENTRY_OVERHEAD_BYTES = 32;

export interface MeasureOptions {
  readonly reader: BackupReader;
  readonly share: Share;
  /** Of the new cluster. */
  readonly groupCount: number;
  /** The node's setting. The keys of a compressed table stay compressed in any case. */
  readonly compression: TableCompression;
  readonly clock: Clock;
  /** Receives the size of each piece of the backup that has been read. */
  readonly onRead?: (bytes: number) => void;
}

/** The key's new group, or undefined if that is not in the share. */
type TargetOf = (key: Uint8Array) => GroupId | undefined;

/**
 * Measures the keys of a regrouped share, without writing to a disk.
 *
 * The backup's sizes say little about them. Hashing separates similar values, which then compress less well, and hash
 * tags can put most keys into one new group. A sample could miss either, and an operator may delete the old data on
 * the strength of the result. So it reads every key:
 *
 *  1. Hold one table of a snapshot in memory, and divide the share's keys among their new groups.
 *  2. Write each group's keys as a table in memory, and count its bytes.
 *  3. Add every write in the log to a key of the share, without compression.
 *
 * It errs upward: its tables are shorter than the real ones, and it counts keys that have expired or are overwritten.
 */
export const measureShare = async (options: MeasureOptions): Promise<ShareSize> => {
  const router = new Router(await loadKeyHasher(), evenRanges(SHARD_COUNT, options.groupCount));
  const own = new Set(options.share.groups);
  const targetOf: TargetOf = (key) => {
    const group = router.groupOf(key);
    return own.has(group) ? group : undefined;
  };
  let snapshotBytes = 0;
  for (const source of options.share.sourceGroups) snapshotBytes += await measureSnapshot(options, source, targetOf);
  return { snapshotBytes, logBytes: await measureLog(options, targetOf) };
};

const measureSnapshot = async (options: MeasureOptions, source: GroupId, targetOf: TargetOf): Promise<number> => {
  const fs = new MemoryFileSystem();
  const chunks = snapshotChunks(options, source);
  let bytes = 0;
  const measure = async (path: string): Promise<void> => {
    const table = await SSTableReader.open({ fs, path });
    bytes += await measureTable(options, table, targetOf).finally(() => table.close());
    await fs.unlink(path);
    // The file system keeps a deleted file until then.
    await fs.syncDir('/');
  };
  try {
    await receiveTables(fs, (await splitSnapshot(source, chunks)).keys, '/', undefined, undefined, measure);
    return bytes;
  } finally {
    await chunks.return(undefined);
  }
};

async function* snapshotChunks({ reader, onRead }: MeasureOptions, group: GroupId): AsyncGenerator<Uint8Array, void> {
  for await (const chunk of reader.snapshot(group)) {
    onRead?.(chunk.length);
    yield chunk;
  }
}

const measureTable = async (options: MeasureOptions, table: SSTableReader, targetOf: TargetOf): Promise<number> => {
  const compression = table.properties.savedBytes > 0 ? 'lz4' : options.compression;
  const cursor = table.cursor();
  let bytes = 0;
  for (cursor.first(); cursor.valid;) {
    const byTarget = new Map<GroupId, Entry[]>();
    for (let batchBytes = 0; cursor.valid && batchBytes < BATCH_BYTES; cursor.next()) {
      const target = targetOf(cursor.key.subarray(GROUP_BYTES));
      if (target === undefined) continue;
      const entries = byTarget.get(target) ?? [];
      entries.push([cursor.key.slice(GROUP_BYTES), decodeStored(cursor.value.slice(), cursor.expiresAtMs)]);
      byTarget.set(target, entries);
      batchBytes += KEY_COST_BYTES + cursor.key.length + cursor.valueLength;
    }
    for (const [target, entries] of byTarget) bytes += await tableBytesOf(entries, target, compression, async () => {});
    // Lets signal handlers and progress reports run.
    await new Promise<void>((resolve) => options.clock.nextTurn(resolve));
  }
  return bytes;
};

const measureLog = async ({ reader, share, onRead }: MeasureOptions, targetOf: TargetOf): Promise<number> => {
  let bytes = 0;
  for await (const { entries } of reader.entries(share.sourceGroups)) {
    for (const write of entries.flatMap(({ data }) => writesOf(data))) {
      if (targetOf(write.key) === undefined) continue;
      bytes += ENTRY_OVERHEAD_BYTES + write.key.length + (write.value?.length ?? 0);
    }
    onRead?.(entries.reduce((sum, { data }) => sum + data.length, 0));
  }
  return bytes;
};

const writesOf = (entry: Uint8Array): { readonly key: Uint8Array; readonly value?: Uint8Array }[] => {
  if (entry.length === 0) return [];
  const from = new ByteReader(entry);
  // The entry's time and format.
  from.varint();
  decodeEntryFormat(from);
  return decodeCommands(from).flatMap(({ operations, txn }) => [...operations, ...(txn?.writes ?? [])]);
};
