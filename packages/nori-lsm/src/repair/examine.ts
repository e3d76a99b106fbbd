// Examines a database without opening or changing it: what is corrupt, what is salvageable, and whether the manifest
// must be rebuilt. With a usable manifest it checks the listed tables, otherwise all table files. It also checks the
// WAL.
import { type FileSystem, fileKey } from 'nori-io';
import { salvageTable } from 'nori-sstable';
import { salvageLog } from 'nori-wal';
import { compareKeys } from '../base/bytes.js';
import { LsmError } from '../base/errors.js';
import { LOG_RECORD_BYTES_MAX } from '../base/limits.js';
import { type TableMeta, tableName, tableNumber } from '../base/table-meta.js';
import { LOG_DIR, manifestNumber } from '../manifest/directory.js';
import type { ManifestState } from '../manifest/version-edit.js';
import { visitEntries } from '../write/log-record.js';
import { examineLog, type LogFinding, NO_LOG } from './examine-log.js';
import { examineTable, type TableFinding, type TableToExamine } from './examine-tables.js';
import { findManifest, type ManifestFinding } from './find-manifest.js';
import { LogScan } from './log-scan.js';
import type { RepairProgress } from './report.js';

const OURS = ['NORILSMM', 'nori-lsm'];

/** The condition of a database. */
export interface Examination {
  readonly names: readonly string[];
  readonly manifest: ManifestFinding;
  /** The manifest is lost or stale, and must be rebuilt from the table files. */
  readonly mustRebuild: boolean;
  /** The listed tables, or all table files if the manifest must be rebuilt. */
  readonly tables: readonly TableFinding[];
  /** Names of missing tables that a stale manifest lists. */
  readonly absent: readonly string[];
  /** Names of table files that the manifest does not list. */
  readonly unlisted: readonly string[];
  readonly log: LogFinding;
  readonly problems: readonly LsmError[];
}

/**
 * @throws LsmError `LSM_NOT_FOUND` if there is no database, `LSM_NOT_A_DATABASE`, `LSM_UNSUPPORTED_VERSION`,
 *   `LSM_IO_FAILED`
 */
export const examine = async (
  fs: FileSystem,
  dir: string,
  onProgress?: (progress: RepairProgress) => void,
): Promise<Examination> => {
  const manifest = await findManifest(fs, dir);
  const names = await fs.readdir(dir);
  const numbers = names.map(tableNumber).filter((number) => number !== undefined);
  if (manifest.found !== undefined) {
    const seen = await examineListed(fs, dir, manifest.found.state, numbers, onProgress);
    if (seen !== undefined) return complete(dir, { names, manifest, mustRebuild: false, absent: [], ...seen });
  }
  const old = manifest.found?.state;
  const sequences = new Map(listedIn(manifest).map(({ number, sequence }) => [number, sequence]));
  const toExamine = numbers.map((number) => ({ number, sequence: sequences.get(number) ?? 0 }));
  const all = await examineAll(fs, dir, toExamine, onProgress);
  // Ignore the WAL position of a stale manifest: later flushes may have truncated the WAL beyond it.
  const known = old && { flushedSeq: old.flushedSeq, usedSeq: old.usedSeq, logPosition: undefined };
  const hasLog = old?.ownLog !== false && (await fs.stat(`${dir}/${LOG_DIR}`))?.kind === 'directory';
  const log = hasLog ? await examineLog(fs, dir, known) : NO_LOG;
  if (manifest.found === undefined) await rejectForeign(fs, dir, names, all, log);
  const listed = listedIn(manifest).map(({ number }) => tableName(number));
  const absent = listed.filter((name) => !names.includes(name));
  return complete(dir, { names, manifest, mustRebuild: true, absent, tables: all, unlisted: [], log });
};

const listedIn = ({ found }: ManifestFinding): TableMeta[] =>
  (found?.state.levels ?? []).flatMap((tables) => [...tables.values()]);

/** True if any table has lost entries. */
export const hasLostEntries = ({ tables }: Examination): boolean =>
  tables.some(({ state, lost }) => state !== 'sound' && (state !== 'damaged' || lost.length > 0));

/** Examines what the manifest lists. Returns undefined if the manifest is stale. */
const examineListed = async (
  fs: FileSystem,
  dir: string,
  state: ManifestState,
  numbers: readonly number[],
  onProgress: ((progress: RepairProgress) => void) | undefined,
): Promise<Pick<Examination, 'tables' | 'unlisted' | 'log'> | undefined> => {
  const { flushedSeq, usedSeq, logPosition, logEnd } = state;
  const known = { flushedSeq, usedSeq, logPosition, logEnd };
  const log = state.ownLog ? await examineLog(fs, dir, known) : NO_LOG;
  const listed: TableToExamine[] = [];
  state.levels.forEach((tables, level) => {
    for (const meta of tables.values()) listed.push({ number: meta.number, level, meta });
  });
  const isListed = new Set(listed.map(({ number }) => number));
  const unlisted = numbers.filter((number) => !isListed.has(number));
  const tables = await examineAll(fs, dir, listed, onProgress);
  const seen = { tables, unlisted: unlisted.map((number) => tableName(number)), log };
  // A manifest that has lost its last records looks like a valid older one. The signs are unknown keyspaces in the WAL,
  // or unlisted tables that hold missing data.
  if (state.mappedKeys && log.largestKeyspace > state.lastKeyspace) return undefined;
  const missing = tables.filter(({ state }) => state === 'missing');
  // Data that is missing from the WAL may be in unlisted tables.
  const isBehind = log.missing > 0 || log.state === 'damaged' || log.state === 'apart';
  if (missing.length === 0 && !isBehind) return seen;
  const others = await examineAll(
    fs,
    dir,
    unlisted.map((number) => ({ number })),
    () => {},
  );
  if (others.some((other) => missing.some((table) => mayReplace(other, table)))) return undefined;
  const newer = others.filter(({ largestSeq }) => largestSeq > flushedSeq);
  if (newer.length === 0) return seen;
  // Failed writes and ingestions also leave gaps in the WAL, and an interrupted flush also leaves unlisted tables.
  return state.ownLog && (await areCrashOrphans(fs, dir, newer, state)) ? seen : undefined;
};

/** True if the first table may have replaced the missing second one, because their key ranges overlap. */
const mayReplace = ({ state, properties }: TableFinding, { meta }: TableFinding): boolean => {
  if (properties === undefined) return state === 'damaged';
  return (
    meta !== undefined &&
    compareKeys(properties.smallestKey, meta.largestKey) <= 0 &&
    compareKeys(properties.largestKey, meta.smallestKey) >= 0
  );
};

const examineAll = async (
  fs: FileSystem,
  dir: string,
  tables: readonly TableToExamine[],
  onProgress: ((progress: RepairProgress) => void) | undefined,
): Promise<TableFinding[]> => {
  const found: TableFinding[] = [];
  for (const table of tables) {
    found.push(await examineTable(fs, dir, table));
    onProgress?.({ phase: 'tables', done: found.length, total: tables.length });
  }
  return found;
};

const complete = (dir: string, found: Omit<Examination, 'problems'>): Examination => {
  const { manifest, tables, log, mustRebuild } = found;
  const problems = [...manifest.problems, ...tables.flatMap((table) => table.problems), ...log.problems];
  if (mustRebuild && manifest.found !== undefined) {
    const what = 'The manifest is older than the tables and the WAL: its last records are lost.';
    problems.unshift(new LsmError('LSM_CORRUPT_MANIFEST', what, { file: `${dir}/CURRENT`, offset: 0 }));
  }
  return { ...found, problems };
};

/** Requires at least one file that is certainly ours, so that another program's files are never "repaired". */
const rejectForeign = async (
  fs: FileSystem,
  dir: string,
  names: readonly string[],
  tables: readonly TableFinding[],
  log: LogFinding,
): Promise<void> => {
  if (log.records > 0 || tables.some(({ state }) => state === 'sound' || state === 'damaged')) return;
  for (const name of names) {
    if (name !== 'CURRENT' && manifestNumber(name) === undefined) continue;
    if (fs.encryption && (await fileKey(fs, `${dir}/${name}`))?.keyId === 'damaged') return;
    const file = await fs.open(`${dir}/${name}`, 'read');
    try {
      const bytes = new Uint8Array(8);
      await file.read(bytes, 0);
      if (OURS.includes(new TextDecoder().decode(bytes))) return;
    } catch {
      // An unreadable file proves nothing.
    } finally {
      await file.close();
    }
  }
  throw new LsmError('LSM_NOT_A_DATABASE', `${dir} contains no nori-lsm files. Nothing was changed.`, {
    file: dir,
  });
};

/**
 * Distinguishes the orphans of an interrupted flush or compaction from tables that a stale manifest omits. True if
 * every entry above `flushedSeq` in these unlisted tables is also in the WAL or in a listed table.
 */
const areCrashOrphans = async (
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
