// Distinguishes the orphans of an interrupted flush or compaction from tables that a stale manifest omits. Orphans hold
// only entries that are also in the WAL or in listed tables.
import type { FileSystem } from 'nori-io';
import { salvageTable } from 'nori-sstable';
import { salvageLog } from 'nori-wal';
import { compareKeys } from '../base/bytes.js';
import { LOG_RECORD_BYTES_MAX } from '../base/limits.js';
import { LOG_DIR } from '../manifest/directory.js';
import type { ManifestState } from '../manifest/version-edit.js';
import { visitEntries } from '../write/log-record.js';
import type { TableFinding } from './examine-tables.js';
import { LogScan } from './log-scan.js';

/** True if every entry above `flushedSeq` in these unlisted tables also exists elsewhere. */
export const areCrashOrphans = async (
  fs: FileSystem,
  dir: string,
  tables: readonly TableFinding[],
  { flushedSeq, levels }: ManifestState,
): Promise<boolean> => {
  const ingested = levels.flatMap((listed) => [...listed.values()]).filter(({ sequence }) => sequence > flushedSeq);
  const isIngested = (key: Uint8Array, seq: number): boolean =>
    ingested.some(
      ({ sequence, smallestKey, largestKey }) =>
        sequence === seq && compareKeys(smallestKey, key) <= 0 && compareKeys(key, largestKey) <= 0,
    );
  /** Keys by sequence number, for the entries not yet found elsewhere. */
  const sought = new Map<number, Uint8Array>();
  for (const { file } of tables) {
    for await (const item of salvageTable(fs, `${dir}/${file}`)) {
      if (item.type !== 'block') continue;
      for (const { key, seq } of item.entries) {
        if (seq <= flushedSeq || isIngested(key, seq)) continue;
        // Writes never share a sequence number, so one of these is from another database.
        if (compareKeys(sought.get(seq) ?? key, key) !== 0) return false;
        sought.set(seq, key);
      }
    }
  }
  const log = `${dir}/${LOG_DIR}`;
  const walk = new LogScan(log, flushedSeq);
  await salvageLog({
    dir: log,
    fs,
    recordBytesMax: LOG_RECORD_BYTES_MAX,
    onRecords: (records) => {
      for (const record of records) {
        const header = walk.take(record);
        if (header === undefined) continue;
        visitEntries(record.data, header, (key, seq) => {
          const found = sought.get(seq);
          if (found !== undefined && compareKeys(found, key) === 0) sought.delete(seq);
        });
      }
    },
  });
  return sought.size === 0;
};
