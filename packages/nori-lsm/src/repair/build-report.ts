// Builds the report of a repair.
import { LsmError } from '../base/errors.js';
import { type Examination, hasLostEntries } from './examine.js';
import type { TableFinding } from './examine-tables.js';
import type { LostFolder } from './lost-folder.js';
import type { RecoveredKeyspace, RepairedLog, RepairedTable, RepairReport } from './report.js';

const REBUILD_EFFECTS =
  'Entries that were deleted, dropped or replaced may reappear. Ingested entries now use the sequence ' +
  'numbers in their files, so they may hide newer entries or be hidden by older ones.';
const NO_MANIFEST =
  'The manifest is lost, and with it the marks, names and settings of keyspaces, the order of ' +
  `ingestions, range deletes and keyspace drops. ${REBUILD_EFFECTS}`;
const OLDER_MANIFEST =
  'The newest manifest records are lost, and with them recent marks, keyspaces and their settings, the ' +
  `order of ingestions, range deletes and keyspace drops. ${REBUILD_EFFECTS}`;

/**
 * @param lost undefined if nothing was corrupt
 * @param keyspaces those recreated under generated names
 */
export const buildReport = (
  found: Examination,
  lost: LostFolder | undefined,
  keyspaces: readonly RecoveredKeyspace[],
): RepairReport => ({
  damaged: lost !== undefined,
  manifest: found.mustRebuild ? 'rebuilt' : found.manifest.isCurrentDamaged ? 'current-mended' : 'kept',
  problems: found.problems.map(withoutRemedy),
  tablesSound: found.tables.filter(({ state }) => state === 'sound').length,
  tables: found.tables.flatMap(repairedTable),
  log: repairedLog(found),
  recoveredKeyspaces: keyspaces.map(({ id, name }) => ({ id, name })),
  lostDir: lost?.path,
  moved: lost?.moved ?? [],
  notes: notesOf(found),
});

/** The remedy would advise the repair that has just run. */
const withoutRemedy = (problem: LsmError): LsmError => new LsmError(problem.code, problem.diagnosis, problem);

const repairedTable = (table: TableFinding): RepairedTable[] => {
  const { file, level, state, problems, entriesKept, entriesLost, blocksLost, lost } = table;
  if (state === 'sound') return [];
  const outcome = state === 'damaged' ? 'rewritten' : state === 'unreadable' ? 'given-up' : 'missing';
  return [{ file, level, outcome, problems: problems.map(withoutRemedy), entriesKept, entriesLost, blocksLost, lost }];
};

const repairedLog = (found: Examination): RepairedLog => {
  const { log, mustRebuild } = found;
  const whole = mustRebuild || hasLostEntries(found) ? log.wholeLog : undefined;
  const isSalvaged = log.state !== 'none' && (mustRebuild || log.state !== 'sound');
  return {
    outcome: isSalvaged ? 'salvaged' : log.state === 'sound' ? 'kept' : 'none',
    problems: log.problems.map(withoutRemedy),
    operationsKept: whole?.operations ?? log.operations,
    operationsMissing: isSalvaged ? log.missing : 0,
  };
};

/** Describes the possible consequences of the data loss. */
const notesOf = (found: Examination): string[] => {
  const { mustRebuild, manifest, log } = found;
  const notes: string[] = [];
  const hasLost = hasLostEntries(found);
  if (hasLost) {
    notes.push(
      'Keys in the lost ranges may have older values again, and deleted keys ' +
        'may reappear, because the newer writes were lost.',
    );
  }
  if (log.state === 'damaged') {
    notes.push(
      'WAL records after the corruption were kept, although earlier ones are lost. ' +
        'The database may now be in a state that it never had.',
    );
  }
  if (mustRebuild) notes.push(manifest.found === undefined ? NO_MANIFEST : OLDER_MANIFEST);
  if (manifest.found?.state.ownLog === false && (hasLost || mustRebuild)) {
    notes.push(
      'The marks are unchanged and may describe data that the tables have lost. Replay ' +
        'your log from an earlier position if you still have it.',
    );
  }
  if (found.absent.length > 0) {
    const names = found.absent.join(', ');
    notes.push(
      `The stale manifest lists missing tables: ${names}. They were probably compacted ` +
        'into the existing tables. If not, their data is lost.',
    );
  }
  if (!mustRebuild && found.unlisted.length > 0 && found.problems.length > 0) {
    notes.push(`Orphan tables that the manifest does not list were also moved: ${found.unlisted.join(', ')}.`);
  }
  return notes;
};
