// Checks the whole WAL, and that it continues where the tables end. Changes nothing.
import type { FileSystem } from 'nori-io';
import { readLog, salvageLog, type WalRecord } from 'nori-wal';
import { codeOf, LsmError, toLsmError } from '../base/errors.js';
import { LOG_RECORD_BYTES_MAX } from '../base/limits.js';
import { isBusy } from '../fs/busy-files.js';
import { LOG_DIR } from '../manifest/directory.js';
import { gapAfterLog, gapBeforeLog } from '../recovery/replay.js';
import { LogScan } from './log-scan.js';

/** The condition of the WAL. */
export interface LogFinding {
  /** `apart`: it is intact, but does not continue where the tables end, or lacks its end. */
  readonly state: 'none' | 'sound' | 'damaged' | 'apart';
  readonly problems: readonly LsmError[];
  readonly segments: number;
  readonly records: number;
  /** The log's start position, if known. */
  readonly start: number | undefined;
  /** Operations that are not in tables yet. */
  readonly operations: number;
  readonly missing: number;
  /** Sequence number of its last operation. */
  readonly endSeq: number;
  /** The largest keyspace ID in the unflushed operations. */
  readonly largestKeyspace: number;
  /**
   * Set if the WAL is intact and also holds a complete suffix of the flushed writes. Lowering the manifest's
   * `flushedSeq` to this value replays that suffix, which restores entries lost from tables and changes nothing else.
   */
  readonly wholeLog: { readonly flushedSeq: number; readonly operations: number } | undefined;
}

/** What the manifest records about the tables' contents. */
export interface TablesKnown {
  readonly flushedSeq: number;
  readonly usedSeq: number;
  readonly logPosition: number | undefined;
  readonly logEnd?: number;
}

export const NO_LOG: LogFinding = {
  state: 'none',
  problems: [],
  segments: 0,
  records: 0,
  start: undefined,
  operations: 0,
  missing: 0,
  endSeq: 0,
  largestKeyspace: 0,
  wholeLog: undefined,
};

/**
 * @param tables undefined without a manifest
 * @throws LsmError `LSM_UNSUPPORTED_VERSION`, `LSM_IO_FAILED`
 */
export const examineLog = async (fs: FileSystem, dir: string, tables: TablesKnown | undefined): Promise<LogFinding> => {
  const log = `${dir}/${LOG_DIR}`;
  const newWalk = (): LogScan => new LogScan(log, tables?.flushedSeq);
  const options = (walk: LogScan) => ({
    dir: log,
    fs,
    recordBytesMax: LOG_RECORD_BYTES_MAX,
    onRecords: (records: readonly WalRecord[]) => {
      for (const record of records) walk.take(record);
    },
  });
  try {
    const walk = newWalk();
    const reading = await readLog(options(walk));
    const { segments, records, start } = reading;
    const gap = gapBeforeLog(reading, tables?.logPosition) ?? gapAfterLog(reading, tables?.logEnd);
    const apart = gap === undefined ? [] : [new LsmError('LSM_CORRUPT_LOG', gap, { file: log })];
    const problems = [...walk.problems, ...apart];
    const state = walk.problems.length > 0 ? 'damaged' : gap === undefined ? 'sound' : 'apart';
    const wholeLog = state === 'sound' && tables !== undefined ? wholeOf(walk, tables) : undefined;
    return { state, problems, segments, records, start, ...countsOf(walk), wholeLog };
  } catch (error) {
    const damage = toLsmError(error, 'Cannot read the WAL');
    if (isBusy((damage.cause as Error | undefined)?.cause)) throw damage;
    if (damage.code !== 'LSM_CORRUPT_LOG' && codeOf(damage.cause) !== 'WAL_IO_FAILED') throw damage;
    const walk = newWalk();
    const { segments, records, start, problems } = await salvageLog(options(walk));
    const found = problems.map((problem) => toLsmError(problem, 'The WAL is corrupt'));
    const all = [...(found.length > 0 ? found : [damage]), ...walk.problems];
    return { state: 'damaged', problems: all, segments, records, start, ...countsOf(walk), wholeLog: undefined };
  }
};

const countsOf = ({ operations, missing, endSeq, largestKeyspace }: LogScan) => ({
  operations,
  missing,
  endSeq,
  largestKeyspace,
});

/**
 * Only a suffix without gaps may be replayed. Replayed entries take precedence over tables, so they would undo a later
 * change that bypassed the WAL, such as an ingestion.
 */
const wholeOf = (
  { runSeq, endSeq, runOperations }: LogScan,
  { flushedSeq, usedSeq }: TablesKnown,
): LogFinding['wholeLog'] => {
  const isOverlapping = runSeq > 0 && runSeq <= flushedSeq && endSeq >= Math.max(flushedSeq, usedSeq);
  return isOverlapping ? { flushedSeq: runSeq - 1, operations: runOperations } : undefined;
};
