// Exports a key range as tables: each key once, without deleted or expired entries. It runs as a task on the executor
// and does not change the database.
import { type FileSystem, syncParents } from 'nori-io';
import { dispensableFor } from '../base/coverage.js';
import { type KeyCodec, PLAIN_KEYS } from '../base/key-codec.js';
import type { KeyRange } from '../base/key-range.js';
import { LAST_LEVEL } from '../base/limits.js';
import type { ExportReport } from '../base/maintenance-types.js';
import { FragmentedRangeTombstones, type RangeTombstone } from '../base/range-tombstones.js';
import { tableName } from '../base/table-meta.js';
import type { ExportTask, TaskInput, TaskResult } from '../base/task.js';
import type { BackgroundContext } from '../context/background.js';
import { taskInputs } from '../context/damage-tracker.js';
import type { Version } from '../manifest/version.js';
import { makeEmptyDirectory } from './checkpoint.js';

export interface ExportSource {
  readonly background: BackgroundContext;
  /** Retained by the caller. */
  readonly version: Version;
  /** The range tombstones that belong to the version. */
  readonly ranges: readonly RangeTombstone[];
  /** In stored keys. */
  readonly range: KeyRange;
  /** Decodes the stored keys for the output. */
  readonly keys: KeyCodec;
  /** The export contains what is visible at this sequence number. */
  readonly seq: number;
  readonly tableBytes: number;
  readonly bytesMax: number;
  readonly sync: boolean;
}

/**
 * @throws LsmError `LSM_EXISTS` if `dir` is not empty; `LSM_NO_SPACE` or `LSM_IO_FAILED`, after removing partial output
 */
export const exportTables = async (fs: FileSystem, source: ExportSource, dir: string): Promise<ExportReport> => {
  await makeEmptyDirectory(fs, dir, source.sync);
  const { tables, next } = await runExport(source, dir);
  try {
    if (source.sync) {
      await fs.syncDir(dir);
      await syncParents(fs, dir);
    }
  } catch (error) {
    for (const { number } of tables) await fs.unlink(`${dir}/${tableName(number)}`).catch(() => {});
    throw error;
  }
  return {
    sequence: source.seq,
    entries: tables.reduce((sum, { entries }) => sum + entries, 0),
    bytes: tables.reduce((sum, { fileBytes }) => sum + fileBytes, 0),
    tables: tables.map(({ number, entries, fileBytes, smallestKey, largestKey }) => ({
      path: `${dir}/${tableName(number)}`,
      entries,
      bytes: fileBytes,
      smallestKey,
      largestKey,
    })),
    next,
  };
};

const runExport = (source: ExportSource, dir: string): Promise<TaskResult> => {
  const { background, version, ranges, range, seq } = source;
  const tombstones = FragmentedRangeTombstones.of(ranges, [seq]);
  const isDispensable = dispensableFor(tombstones, seq, range);
  const end = range.upper ?? new Uint8Array(0);
  const levels = version.levels.map((_, level) => version.overlappingRange(level, range.lower, end));
  return background.damage.runTask(levels.flat(), isDispensable, () => {
    const inputs = levels.flatMap((tables, level) => taskInputs(tables, level === 0 ? -1 : level, isDispensable));
    return background.run(exportTask(source, inputs, dir));
  });
};

const exportTask = (
  { background, ranges, range, keys, seq, tableBytes, bytesMax, sync }: ExportSource,
  inputs: readonly TaskInput[],
  outputDir: string,
): ExportTask => {
  return {
    kind: 'export',
    ...background.taskSettings(LAST_LEVEL, ranges, seq),
    inputs,
    outputDir,
    firstNumber: 1,
    fromKeys: keys.id,
    toKeys: PLAIN_KEYS.id,
    withTombstones: false,
    lower: range.lower,
    upper: range.upper,
    seq,
    tableBytes,
    bytesMax,
    sync,
  };
};
