// Writes the salvageable WAL records as tables and collects their range tombstones. The WAL is not changed.
import type { FileSystem } from 'nori-io';
import { salvageLog } from 'nori-wal';
import { LOG_RECORD_BYTES_MAX } from '../base/limits.js';
import type { RangeTombstone } from '../base/range-tombstones.js';
import { type TableMeta, tableName } from '../base/table-meta.js';
import { LOG_DIR } from '../manifest/directory.js';
import { ArenaPool } from '../memtable/arena-pool.js';
import { Memtable } from '../memtable/memtable.js';
import { runTask } from '../task/run-task.js';
import { applyLogRecord, rangesOf } from '../write/log-record.js';
import { LogScan } from './log-scan.js';
import type { LostFolder } from './lost-folder.js';
import type { RepairProgress } from './report.js';
import { taskSettings, writerSettings } from './rewrite-table.js';

const MEMTABLE_BYTES = 8 * 1024 * 1024;

/** The salvaged contents of a WAL. */
export interface LogTables {
  /** L0 tables, oldest first. They are in the database directory, which is not synced yet. */
  readonly tables: readonly TableMeta[];
  readonly ranges: readonly RangeTombstone[];
  /** The largest sequence number in any valid record. */
  readonly largestSeq: number;
}

/**
 * @param flushedSeq skip operations up to this sequence number; undefined keeps all
 * @param firstNumber the first file number for the tables
 */
export const writeLogTables = async (
  fs: FileSystem,
  dir: string,
  { flushedSeq, firstNumber }: { readonly flushedSeq: number | undefined; readonly firstNumber: number },
  lost: LostFolder,
  onProgress: ((progress: RepairProgress) => void) | undefined,
): Promise<LogTables> => {
  const log = `${dir}/${LOG_DIR}`;
  const walk = new LogScan(log, flushedSeq);
  const tables: TableMeta[] = [];
  const ranges: RangeTombstone[] = [];
  const pool = new ArenaPool(MEMTABLE_BYTES, 1);
  let memtable = new Memtable(1, pool, MEMTABLE_BYTES);
  const flush = async (): Promise<void> => {
    const { entries } = memtable;
    if (entries.count === 0) return;
    const number = firstNumber + tables.length;
    const { tables: written } = await runTask(lost.staged, {
      kind: 'flush',
      ...taskSettings(dir, writerSettings(undefined)),
      arena: entries.memory,
      number,
    });
    for (const meta of written) await lost.finishTable(tableName(meta.number));
    tables.push(...written);
  };
  await salvageLog({
    dir: log,
    fs,
    recordBytesMax: LOG_RECORD_BYTES_MAX,
    onRecords: async (records) => {
      for (const record of records) {
        const header = walk.take(record);
        if (header === undefined) continue;
        if (!memtable.hasRoom(header.footprint)) {
          await flush();
          memtable.release();
          memtable = new Memtable(memtable.number + 1, pool, MEMTABLE_BYTES);
        }
        memtable.reserve(header.footprint);
        applyLogRecord(record.data, header, memtable);
        if (header.hasRanges) ranges.push(...rangesOf(record.data, header));
      }
      onProgress?.({ phase: 'log', done: walk.operations, total: undefined });
    },
  });
  await flush();
  memtable.release();
  return { tables, ranges, largestSeq: walk.largestSeq };
};
