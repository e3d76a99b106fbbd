// Checks every block of a table, and counts the salvageable entries of a corrupt one. Changes nothing.
import type { FileSystem } from 'nori-io';
import { SSTableReader, salvageTable, type TableProperties } from 'nori-sstable';
import { codeOf, LsmError, toLsmError, withContext } from '../base/errors.js';
import { isDescribedBy, type TableMeta, tableName } from '../base/table-meta.js';
import type { LostRange } from './report.js';

/** The condition of one table file. */
export interface TableFinding {
  readonly number: number;
  readonly file: string;
  /** Set, with `meta`, if the manifest lists the table. */
  readonly level: number | undefined;
  readonly meta: TableMeta | undefined;
  /** `damaged`: some entries are readable. `unreadable`: none are. */
  readonly state: 'sound' | 'damaged' | 'unreadable' | 'missing';
  readonly problems: readonly LsmError[];
  readonly entriesKept: number;
  readonly entriesLost: number | undefined;
  readonly blocksLost: number;
  readonly lost: readonly LostRange[];
  /** The largest sequence number stored in a readable entry. */
  readonly largestSeq: number;
  /** See {@link TableMeta.sequence}. 0 unless a manifest records that the table was ingested. */
  readonly sequence: number;
  readonly properties: TableProperties | undefined;
}

export interface TableToExamine {
  readonly number: number;
  readonly level?: number;
  readonly meta?: TableMeta;
  /** See {@link TableFinding}. Default: that of `meta`, or 0. */
  readonly sequence?: number;
}

const NOTHING = { entriesKept: 0, blocksLost: 0, lost: [], largestSeq: 0, properties: undefined, problems: [] };

/** @throws LsmError `LSM_UNSUPPORTED_VERSION`, `LSM_IO_FAILED` if the file cannot be opened */
export const examineTable = async (fs: FileSystem, dir: string, table: TableToExamine): Promise<TableFinding> => {
  const { number, level, meta } = table;
  const file = tableName(number);
  const path = `${dir}/${file}`;
  const sequence = table.sequence ?? meta?.sequence ?? 0;
  const base = { number, file, level, meta, sequence, ...NOTHING, entriesLost: meta?.entries };
  const whole: LostRange[] = [{ from: meta?.smallestKey, to: meta?.largestKey }];
  if ((await fs.stat(path)) === undefined) {
    const problem = new LsmError('LSM_MISSING_TABLE', `${path} is missing.`, { file: path });
    return { ...base, state: 'missing', problems: [problem], lost: whole };
  }
  const checked = await check(fs, path);
  const other = differs(checked.properties, meta);
  if (other) {
    const problem = new LsmError('LSM_CORRUPT_TABLE', `${path} is not the table that the manifest describes.`, {
      file: path,
      offset: 0,
    });
    return { ...base, state: 'unreadable', problems: [problem], lost: whole };
  }
  const { properties, problem } = checked;
  if (problem === undefined && properties !== undefined) {
    const { entries, largestSeq } = properties;
    return { ...base, state: 'sound', entriesKept: entries, entriesLost: 0, largestSeq, properties };
  }
  const salvaged = await dryRun(fs, path, problem!);
  const total = meta?.entries ?? salvaged.properties?.entries;
  const entriesLost = total === undefined ? undefined : total - salvaged.entriesKept;
  if (salvaged.entriesKept > 0 && !differs(salvaged.properties, meta)) {
    return { ...base, ...salvaged, state: 'damaged', entriesLost };
  }
  const lost = salvaged.entriesKept > 0 || salvaged.lost.length === 0 ? whole : salvaged.lost;
  return { ...base, ...salvaged, state: 'unreadable', entriesKept: 0, entriesLost: total, largestSeq: 0, lost };
};

const differs = (properties: TableProperties | undefined, meta: TableMeta | undefined): boolean =>
  meta !== undefined && properties !== undefined && !isDescribedBy(properties, meta);

/** Verifies a table and returns the first problem, if any. */
const check = async (fs: FileSystem, path: string): Promise<{ properties?: TableProperties; problem?: LsmError }> => {
  let reader: SSTableReader;
  try {
    reader = await SSTableReader.open({ fs, path });
  } catch (error) {
    return { problem: damageOf(error, path) };
  }
  const { properties } = reader;
  try {
    await reader.verify();
    return { properties };
  } catch (error) {
    return { properties, problem: damageOf(error, path) };
  } finally {
    await reader.close();
  }
};

/** Counts what {@link salvageTable} can recover. */
const dryRun = async (fs: FileSystem, path: string, first: LsmError) => {
  const problems: LsmError[] = [];
  const lost: LostRange[] = [];
  let properties: TableProperties | undefined;
  let entriesKept = 0;
  let largestSeq = 0;
  try {
    for await (const item of salvageTable(fs, path)) {
      if (item.type === 'properties') properties = item.properties;
      else if (item.type === 'block') {
        entriesKept += item.entries.length;
        for (const { seq } of item.entries) largestSeq = Math.max(largestSeq, seq);
      } else {
        problems.push(toLsmError(item.problem, path));
        if (item.type === 'lost') lost.push({ from: item.from, to: item.to });
      }
    }
  } catch (error) {
    problems.push(damageOf(error, path, { isSalvage: true }));
  }
  // Verification also finds inconsistencies between parts that are each valid.
  if (problems.length === 0) problems.push(first);
  return { problems, lost, blocksLost: lost.length, properties, entriesKept, largestSeq };
};

/**
 * Converts an error to a corruption finding. Rethrows other errors, such as denied access. An unsupported version is
 * rethrown only from a salvage, which can distinguish it from corruption.
 */
const damageOf = (
  error: unknown,
  path: string,
  { isSalvage = false }: { readonly isSalvage?: boolean } = {},
): LsmError => {
  const code = codeOf(error);
  const isUnsupported = code.startsWith('SSTABLE_UNSUPPORTED');
  const isDamage = code.startsWith('SSTABLE_') || code === 'IO_FAILED';
  if (!isDamage || (isUnsupported && isSalvage)) throw toLsmError(error, `Cannot read ${path}`);
  const { offset } = error as { offset?: number };
  return new LsmError('LSM_CORRUPT_TABLE', withContext(path, error), { file: path, offset: offset ?? 0, cause: error });
};
