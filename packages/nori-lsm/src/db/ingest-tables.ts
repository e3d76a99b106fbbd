// Validates the tables of an ingestion, links them into the directory and chooses their levels.
//
// All entries of an ingested table share one sequence number, which the manifest stores (`TableMeta.sequence`). They
// are newer than all existing entries, so the table goes to the deepest level that is above every overlapping table.
import { baseFileSystem, type FileSystem, fileKey, requireKeys } from 'nori-io';
import { SSTableReader, type TableProperties } from 'nori-sstable';
import { compareKeys } from '../base/bytes.js';
import { codeOf, LsmError, toLsmError } from '../base/errors.js';
import { type KeyCodec, PLAIN_KEYS } from '../base/key-codec.js';
import { LAST_LEVEL, LEVELS } from '../base/limits.js';
import type { RangeTombstone } from '../base/range-tombstones.js';
import { metaOf, type TableMeta, tableName } from '../base/table-meta.js';
import type { BackgroundContext } from '../context/background.js';
import type { VersionEdit } from '../manifest/version-edit.js';
import type { VersionSet } from '../manifest/version-set.js';
import { copyFile, linkOrCopy } from './checkpoint.js';

/** A table that is in the directory but not yet in a version. */
export interface PreparedTable {
  readonly number: number;
  readonly properties: TableProperties;
}

export interface Destination {
  readonly background: BackgroundContext;
  /** The target keyspace. */
  readonly keys: KeyCodec;
  readonly isVerified: boolean;
}

/**
 * Links tables into the database directory, validates them and returns them in key order. Rewrites tables whose keys
 * need encoding for the keyspace. Removes the files on failure.
 */
export const prepareTables = async (paths: readonly string[], destination: Destination): Promise<PreparedTable[]> => {
  const { options, versions } = destination.background;
  const { fs, dir } = options;
  const prepared: PreparedTable[] = [];
  const first = versions.allocate(paths.length);
  try {
    for (const [i, path] of paths.entries()) {
      const own = `${dir}/${tableName(first + i)}`;
      const properties = await takeTable(fs, path, own, destination.isVerified);
      if (properties !== undefined) prepared.push({ number: first + i, properties });
    }
    prepared.sort((a, b) => compareKeys(a.properties.smallestKey, b.properties.smallestKey));
    checkDisjoint(prepared);
    return await mapped(prepared, destination);
  } catch (error) {
    await removeFiles(
      fs,
      dir,
      paths.map((_, i) => first + i),
    );
    throw error;
  }
};

/** Returns the tables with stored keys. */
const mapped = async (prepared: readonly PreparedTable[], destination: Destination): Promise<PreparedTable[]> => {
  const { background, keys } = destination;
  const { fs, dir } = background.options;
  const found: PreparedTable[] = [];
  try {
    for (const table of prepared) {
      const { largestKey } = table.properties;
      // If the largest key needs no encoding, none does.
      const stored = keys.toStored(largestKey);
      if (stored.length === largestKey.length) found.push(table);
      else found.push(...(await rewritten(table, destination)));
    }
  } catch (error) {
    await removeFiles(
      fs,
      dir,
      found.map(({ number }) => number),
    );
    throw error;
  }
  const used = new Set(found.map(({ number }) => number));
  await removeFiles(
    fs,
    dir,
    prepared.flatMap(({ number }) => (used.has(number) ? [] : [number])),
  );
  return found;
};

/** Rewrites a table with encoded keys, as a task on the executor. */
const rewritten = async (
  { number, properties }: PreparedTable,
  { background, keys }: Destination,
): Promise<PreparedTable[]> => {
  const { options, versions } = background;
  const { fs, dir } = options;
  const { tables } = await background.run({
    kind: 'export',
    ...background.taskSettings(LAST_LEVEL, [], 0),
    horizon: 0,
    inputs: [{ number, sequence: 0, run: 0 }],
    outputDir: dir,
    firstNumber: versions.allocate(),
    fromKeys: PLAIN_KEYS.id,
    toKeys: keys.id,
    withTombstones: true,
    lower: properties.smallestKey,
    upper: undefined,
    seq: Number.MAX_SAFE_INTEGER,
    tableBytes: Number.POSITIVE_INFINITY,
  });
  return Promise.all(
    tables.map(async (meta) => {
      const reader = await SSTableReader.open({ fs, path: `${dir}/${tableName(meta.number)}` });
      await reader.close();
      return { number: meta.number, properties: reader.properties };
    }),
  );
};

/** Deletes tables that are not in a version. */
export const removeFiles = async (fs: FileSystem, dir: string, numbers: readonly number[]): Promise<void> => {
  for (const number of numbers) await fs.unlink(`${dir}/${tableName(number)}`).catch(() => {});
};

/** Links and validates one table. Returns undefined, and skips the table, if it is empty. */
const takeTable = async (
  fs: FileSystem,
  path: string,
  own: string,
  isVerified: boolean,
): Promise<TableProperties | undefined> => {
  if ((await fs.stat(path))?.kind !== 'file') {
    throw new LsmError('LSM_NOT_FOUND', `There is no table file at ${path}. Nothing was ingested.`, { file: path });
  }
  // A table of another key, or in plaintext, is copied under the current key.
  const keyId = fs.encryption && (await fileKey(fs, path))?.keyId;
  const isLinked = keyId === fs.encryption?.keys.currentId || keyId === 'damaged';
  await (isLinked ? linkOrCopy : copyFile)(fs, path, own);
  const reader = await openForeign(fs, own, path, isLinked);
  try {
    if (isVerified) await reader.verify();
    const { properties } = reader;
    if (properties.entries !== properties.keys) {
      throw new LsmError(
        'LSM_INVALID_TABLE',
        `${path} has several versions of a key, but an ingested table must have each key once. Nothing was ingested.`,
        { file: path },
      );
    }
    if (properties.entries === 0) {
      await fs.unlink(own);
      return undefined;
    }
    return properties;
  } catch (error) {
    throw toLsmError(error, `Cannot ingest ${path}`);
  } finally {
    await reader.close();
  }
};

/**
 * Syncs `own`, a link to `path`, which its writer may not have done. Windows syncs only a handle with write access, so
 * there a read-only file is replaced with a copy.
 */
const makeDurable = async (fs: FileSystem, own: string, path: string): Promise<void> => {
  const writable = await fs.open(own, 'write').catch(() => undefined);
  const file = writable ?? (await fs.open(own, 'read'));
  try {
    return await file.datasync();
  } catch (error) {
    if (writable !== undefined || codeOf(error) !== 'IO_PERMISSION') throw error;
  } finally {
    await file.close();
  }
  await fs.unlink(own);
  await copyFile(fs, path, own);
};

const openForeign = async (fs: FileSystem, own: string, path: string, isLinked: boolean): Promise<SSTableReader> => {
  try {
    if (isLinked) await makeDurable(baseFileSystem(fs), own, path);
    return await SSTableReader.open({ fs, path: own });
  } catch (error) {
    if (codeOf(error) !== 'SSTABLE_NOT_A_TABLE') throw toLsmError(error, `Cannot ingest ${path}`);
    await requireKeys(fs, [path]);
    throw new LsmError('LSM_INVALID_TABLE', `${path} is not an SSTable. Nothing was ingested.`, {
      file: path,
      cause: error,
    });
  }
};

const checkDisjoint = (prepared: readonly PreparedTable[]): void => {
  for (let i = 1; i < prepared.length; i++) {
    if (compareKeys(prepared[i - 1]!.properties.largestKey, prepared[i]!.properties.smallestKey) < 0) continue;
    throw new LsmError(
      'LSM_TABLES_OVERLAP',
      'Two of the tables overlap. Nothing was ingested. Ingest them separately, the newer one last.',
    );
  }
};

/** Decided while writes and compactions are paused. */
export interface IngestPlan {
  readonly tables: readonly PreparedTable[];
  /** The sequence number of all entries. */
  readonly sequence: number;
  /** Ranges that are deleted atomically with the ingestion. Their sequence numbers are below that of the entries. */
  readonly replaced: readonly RangeTombstone[];
  /** Undefined: the deepest possible level for each table. */
  readonly level: number | undefined;
}

/**
 * Builds the version edit of an ingestion.
 * @throws LsmError `LSM_TABLES_OVERLAP` if a table cannot go to the requested level
 */
export const ingestEdit = (versions: VersionSet, plan: IngestPlan): VersionEdit => {
  const added = plan.tables.map((table) => {
    const lowest = lowestLevel(versions, table.properties);
    if (plan.level !== undefined && plan.level > lowest) {
      const message =
        `A table cannot go to level ${plan.level} because it overlaps tables in ` +
        `level ${lowest + 1} or above. Nothing was ingested.`;
      throw new LsmError('LSM_TABLES_OVERLAP', message);
    }
    return { level: plan.level ?? lowest, meta: ingestedMeta(table, plan.sequence) };
  });
  const addedRanges = plan.replaced.filter((range) => isNeeded(versions, range));
  return {
    usedSeq: plan.sequence,
    added,
    // The covered tables are not dropped here, because a snapshot may still be opened before the edit is installed.
    ...(addedRanges.length === 0 ? {} : { addedRanges }),
  };
};

/** True if any table overlaps the range. */
const isNeeded = (versions: VersionSet, { start, end }: RangeTombstone): boolean =>
  versions.current.levels.some((_, level) => versions.current.overlappingRange(level, start, end).length > 0);

/** Whether any of the tables would go to L0 now. */
export const entersL0 = (versions: VersionSet, tables: readonly PreparedTable[], level: number | undefined): boolean =>
  level === undefined ? tables.some(({ properties }) => lowestLevel(versions, properties) === 0) : level === 0;

const lowestLevel = (versions: VersionSet, { smallestKey, largestKey }: TableProperties): number => {
  for (let level = 0; level < LEVELS; level++) {
    if (versions.current.overlapping(level, smallestKey, largestKey).length > 0) return Math.max(0, level - 1);
  }
  return LAST_LEVEL;
};

const ingestedMeta = ({ number, properties }: PreparedTable, sequence: number): TableMeta => ({
  ...metaOf(number, properties),
  shadowed: 0,
  smallestSeq: sequence,
  largestSeq: sequence,
  cleanSeq: sequence,
  sequence,
});
