import type { Wal } from 'nori-wal';
import { invalid, LsmError, toLsmError } from '../base/errors.js';
import type { KeyCodec } from '../base/key-codec.js';
import { LEVELS } from '../base/limits.js';
import type { IngestOptions, IngestReport } from '../base/maintenance-types.js';
import { describeValue } from '../base/quote.js';
import { FragmentedRangeTombstones, type RangeTombstone } from '../base/range-tombstones.js';
import { rangeGarbage } from '../compaction/range-garbage.js';
import { absolutePath, type ResolvedOptions } from '../context/options.js';
import { copiedMarks, type VersionEdit } from '../manifest/version-edit.js';
import type { VersionSet } from '../manifest/version-set.js';
import type { Table } from '../table/table.js';
import { deletedRange } from '../write/operations.js';
import type { WritePipeline } from '../write/write-pipeline.js';
import type { Engine } from './engine.js';
import { entersL0, ingestEdit, type PreparedTable, prepareTables, removeFiles } from './ingest-tables.js';

/** The database that ingests the tables. */
export interface IngestTarget {
  /** The target keyspace. */
  readonly keys: KeyCodec;
  /** Throws if the keyspace has been dropped meanwhile. */
  assertKeyspaceExists?(): void;
  /** Further manifest changes, applied atomically with the ingestion. */
  readonly extraEdit?: VersionEdit;
  readonly options: ResolvedOptions;
  readonly versions: VersionSet;
  readonly engine: Engine;
  readonly wal: Wal | undefined;
  readonly pipeline: WritePipeline | undefined;
  /** Allocates `count` sequence numbers and returns the first. */
  takeSequence(count: number): number;
}

/**
 * Adds prebuilt tables to the database atomically. See `Lsm.ingest`.
 *
 * 1. Link the tables into the directory and validate them.
 * 2. Pause compactions, then writes.
 * 3. Flush the memtables if they conflict with the ingestion.
 * 4. Allocate one sequence number for all entries, and one for each replaced range.
 * 5. Install one version edit with the tables, the range tombstones and the marks.
 *
 * A failure before step 5 removes the files. If step 5 fails, the edit may be on disk, so the files stay. A crash
 * before the next edit then recovers either all of the tables or none.
 */
export const ingest = async (
  target: IngestTarget,
  paths: readonly string[],
  options: IngestOptions,
): Promise<IngestReport> => {
  const { fs, dir } = target.options;
  const { level } = options;
  if (!Array.isArray(paths) || paths.some((path) => typeof path !== 'string')) {
    throw invalid('paths must be an array of strings');
  }
  if (level !== undefined && !(Number.isInteger(level) && level >= 0 && level < LEVELS)) {
    throw new LsmError(
      'LSM_INVALID_ARGUMENT',
      `level must be an integer from 0 to ${LEVELS - 1}, not ${describeValue(level)}.`,
    );
  }
  const marks = copiedMarks(options.marks ?? []);
  if (marks.length > 0 && target.options.wal) throw new LsmError('LSM_INVALID_ARGUMENT', 'marks require wal: false.');
  const { flush = true } = options;
  if (!flush && (paths.length > 0 || target.options.wal))
    throw invalid('flush: false requires wal: false and no tables');
  const { keys } = target;
  const bounds = options.replace === undefined ? [] : [options.replace].flat();
  const replace = bounds.map((each) => deletedRange(each, keys)).filter((range) => range !== undefined);
  const { background } = target.engine;
  const fixedPaths = paths.map((path) => absolutePath(fs, path));
  const tables = await prepareTables(fixedPaths, { background, keys, isVerified: options.verify ?? false });
  const step = { tables, replace, level, marks, isInstalling: false };
  let report: IngestReport | undefined;
  try {
    await target.engine.compactor.exclusive(() =>
      withoutWrites(target, async () => {
        report = await (flush ? install(target, step) : deleteAhead(target, step));
      }),
    );
  } catch (error) {
    if (!step.isInstalling) {
      const numbers = tables.map(({ number }) => number);
      await removeFiles(fs, dir, numbers);
    }
    throw error;
  }
  return report!;
};

interface IngestStep {
  readonly tables: readonly PreparedTable[];
  /** Start and end, as stored keys. */
  readonly replace: readonly (readonly [start: Uint8Array, end: Uint8Array])[];
  readonly level: number | undefined;
  readonly marks: readonly (readonly [number, Uint8Array])[];
  isInstalling: boolean;
}

/** Runs `work` with writes paused. */
const withoutWrites = async ({ pipeline, engine }: IngestTarget, work: () => Promise<void>): Promise<void> => {
  if (pipeline !== undefined) return pipeline.exclusive(work);
  engine.writeController.setHeld(true);
  try {
    await work();
  } finally {
    engine.writeController.setHeld(false);
  }
};

/** Installs the range tombstones and the marks ahead of the memtables, so that it needs no room for their flush. */
const deleteAhead = async (target: IngestTarget, { replace, marks }: IngestStep): Promise<IngestReport> => {
  const { versions, engine } = target;
  target.assertKeyspaceExists?.();
  // Collects the pending marks now, so that the new ones supersede them.
  engine.seal();
  const first = target.takeSequence(replace.length + 1);
  const sequence = first + replace.length;
  const addedRanges = replace.map(([start, end], i) => ({ seq: first + i, start, end }));
  const edit = { usedSeq: sequence, addedRanges, marks, ...(engine.isFlushed && { flushedSeq: sequence }) };
  const expendable = expendableTables(target, addedRanges);
  const installEdit = async (): Promise<void> => {
    try {
      await versions.install(edit, () => engine.ingested(sequence, addedRanges));
    } catch (error) {
      const table = toLsmError(error, 'Cannot write the manifest').code === 'LSM_NO_SPACE' && expendable.pop();
      if (!table) throw error;
      await removeFiles(target.options.fs, target.options.dir, [table.meta.number]);
      target.options.openFiles.evict(1);
      await installEdit();
    }
  };
  await engine.flusher.overtake(
    marks.map(([id]) => id),
    installEdit,
  );
  engine.seal();
  engine.background.changed();
  return { sequence, tables: 0, entries: 0, bytes: 0, levels: new Array<number>(LEVELS).fill(0) };
};

/**
 * The covered tables, whose files may be deleted to make room for the manifest edit itself. A crash then leaves them
 * missing, so the caller must be one that repairs damage.
 */
const expendableTables = ({ options, versions, engine }: IngestTarget, ranges: readonly RangeTombstone[]): Table[] => {
  if (!options.tolerateDamage || engine.background.snapshots.size > 0) return [];
  const covering = FragmentedRangeTombstones.of([...versions.ranges.values(), ...ranges], []);
  return versions.current.levels.flat().filter((table) => rangeGarbage(covering, [], table) === 'all');
};

const install = async (target: IngestTarget, step: IngestStep): Promise<IngestReport> => {
  const { versions, engine, wal } = target;
  const { tables, replace, marks } = step;
  target.assertKeyspaceExists?.();
  const overlapsMemtable = tables.some(({ properties }) =>
    engine.memtablesHold(properties.smallestKey, properties.largestKey),
  );
  // Marks describe all applied writes, so those must be durable first.
  if (replace.length > 0 || marks.length > 0 || overlapsMemtable) await engine.flush();
  // A crash must not keep the ingestion and lose earlier writes.
  else await wal?.sync();
  // L0 is ordered by sequence number and adjacent tables are merged, so no older data may be flushed afterwards.
  if (!engine.isFlushed && entersL0(versions, tables, step.level)) await engine.flush();
  const rangeSequences = Math.max(1, replace.length);
  const first = target.takeSequence(rangeSequences + 1);
  const sequence = first + rangeSequences;
  const replaced = replace.map(([start, end], i) => ({ seq: first + i, start, end }));
  const edit = {
    ...ingestEdit(versions, { tables, sequence, replaced, level: step.level }),
    ...(engine.isFlushed ? { flushedSeq: sequence } : {}),
    marks,
    ...target.extraEdit,
  };
  step.isInstalling = true;
  await versions.install(edit, () => engine.ingested(sequence, edit.addedRanges ?? []));
  await engine.background.dropObsoleteRanges();
  engine.background.changed();
  return {
    sequence,
    tables: tables.length,
    entries: tables.reduce((sum, { properties }) => sum + properties.entries, 0),
    bytes: tables.reduce((sum, { properties }) => sum + properties.fileBytes, 0),
    levels: Array.from(
      { length: LEVELS },
      (_, level) => (edit.added ?? []).filter((each) => each.level === level).length,
    ),
  };
};
