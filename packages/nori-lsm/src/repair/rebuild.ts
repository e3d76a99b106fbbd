// Rebuilds a database whose manifest is lost or stale. The levels and order of the tables are unknown, but entries have
// sequence numbers. So everything readable is merged into one level. recovered-state.ts supplies the rest of the
// manifest.
//
// Steps: link all files into the lost folder; rewrite corrupt tables and write the WAL as tables; merge; write the
// manifest and switch CURRENT; unlink the old files and move the WAL.
//
// A crash before the switch leaves all the original files, and perhaps duplicate tables that the next repair merges
// too. A crash after it leaves a WAL with nothing to replay.
import type { FileSystem } from 'nori-io';
import { LAST_LEVEL } from '../base/limits.js';
import { type TableMeta, tableName } from '../base/table-meta.js';
import type { TaskInput } from '../base/task.js';
import { manifestNumber } from '../manifest/directory.js';
import { type KeyspaceMeta, keyspaceTables } from '../manifest/keyspace-meta.js';
import { Manifest } from '../manifest/manifest.js';
import { runTask } from '../task/run-task.js';
import { detectKeyspaces } from './detect-keyspaces.js';
import type { Examination } from './examine.js';
import { type LogTables, writeLogTables } from './log-tables.js';
import type { LostFolder } from './lost-folder.js';
import { recoveredState } from './recovered-state.js';
import { nextTableNumber } from './repair-tables.js';
import type { RepairProgress } from './report.js';
import { rewriteTable, taskSettings, writerSettings } from './rewrite-table.js';

const TABLE_BYTES = 8 * 1024 * 1024;

type OnProgress = ((progress: RepairProgress) => void) | undefined;

/** Writes a closed manifest that lists the merged tables. Returns the keyspaces recreated under generated names. */
export const rebuild = async (
  fs: FileSystem,
  dir: string,
  found: Examination,
  lost: LostFolder,
  onProgress: OnProgress,
): Promise<readonly KeyspaceMeta[]> => {
  const { names, tables } = found;
  const old = found.manifest.found?.state;
  const manifests = names.filter((name) => manifestNumber(name) !== undefined);
  await fs.syncDir(dir);
  await lost.keepCurrent();
  for (const name of [...manifests, ...tables.map(({ file }) => file)]) await lost.keep(name);
  await lost.sync();

  const firstNumber = Math.max(old?.nextNumber ?? 1, nextTableNumber(names));
  const { inputs, log, temporary } = await gather(fs, dir, found, firstNumber, lost, onProgress);
  const merged = await mergeAll(dir, found, { inputs, firstNumber: firstNumber + temporary.length }, lost, onProgress);
  for (const { number } of merged) await lost.finishTable(tableName(number));
  await lost.sync();

  const keys = await detectKeyspaces(fs, dir, merged);
  const { edit, keyspaces } = recoveredState(found, { keys, log });
  const nextNumber = firstNumber + temporary.length + merged.length;
  const added = merged.map((meta) => ({ level: LAST_LEVEL, meta }));
  const last = Math.max(0, ...manifests.map((name) => manifestNumber(name)!));
  const manifest = await Manifest.create(fs, dir, { ...edit, nextNumber, added }, last);
  await manifest.close();
  for (const name of temporary) await fs.unlink(`${dir}/${name}`);
  await lost.dropReplaced();
  if (found.log.state !== 'none') await lost.moveLog();
  return keyspaces;
};

interface Gathered {
  readonly inputs: readonly TaskInput[];
  readonly log: LogTables | undefined;
  /** Names of the tables that were written only as merge inputs. */
  readonly temporary: readonly string[];
}

/** Collects all merge inputs as intact tables. */
const gather = async (
  fs: FileSystem,
  dir: string,
  found: Examination,
  firstNumber: number,
  lost: LostFolder,
  onProgress: OnProgress,
): Promise<Gathered> => {
  const inputs: TaskInput[] = [];
  const temporary: string[] = [];
  const damaged = found.tables.filter(({ state }) => state === 'damaged');
  for (const { number, state, sequence } of found.tables) {
    if (state === 'sound') inputs.push({ number, sequence, run: -1 });
  }
  for (const table of damaged) {
    const number = firstNumber + temporary.length;
    await rewriteTable(fs, dir, table, number, lost);
    temporary.push(tableName(number));
    inputs.push({ number, sequence: table.sequence, run: -1 });
    onProgress?.({ phase: 'rewrite', done: temporary.length, total: damaged.length });
  }
  if (found.log.state === 'none') return { inputs, temporary, log: undefined };
  const flushedSeq = found.log.wholeLog?.flushedSeq ?? found.manifest.found?.state.flushedSeq;
  const from = { flushedSeq, firstNumber: firstNumber + temporary.length };
  const log = await writeLogTables(fs, dir, from, lost, onProgress);
  for (const { number } of log.tables) {
    temporary.push(tableName(number));
    inputs.push({ number, sequence: 0, run: -1 });
  }
  return { inputs, temporary, log };
};

const mergeAll = async (
  dir: string,
  { tables, manifest: { found } }: Examination,
  { inputs, firstNumber }: { readonly inputs: readonly TaskInput[]; readonly firstNumber: number },
  lost: LostFolder,
  onProgress: OnProgress,
): Promise<readonly TableMeta[]> => {
  if (inputs.length === 0) return [];
  const settings = writerSettings(tables.find(({ properties }) => properties !== undefined)?.properties);
  onProgress?.({ phase: 'merge', done: 0, total: inputs.length });
  const { tables: merged } = await runTask(
    lost.staged,
    {
      kind: 'compact',
      ...taskSettings(dir, settings),
      inputs,
      outputLevel: LAST_LEVEL,
      firstNumber,
      numbers: Number.POSITIVE_INFINITY,
      tableBytes: TABLE_BYTES,
      keyspaces: keyspaceTables(found?.state.keyspaces.values() ?? [], settings),
      deeper: [],
    },
    { pause: () => Promise.resolve() },
  );
  onProgress?.({ phase: 'merge', done: inputs.length, total: inputs.length });
  return merged;
};
