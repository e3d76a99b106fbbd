// Runs `norikv history`. Rows go to stdout, and remarks on the archive to stderr.
import { bytesField, expiryField } from '../../adapters/http/bytes-field.js';
import { formatVersion } from '../../adapters/http/version-text.js';
import { timeOf } from '../../backup/history/archive.js';
import { clientOf, countChanges, EFFECTS, effectOf, mayBeSelected } from '../../backup/history/change-counts.js';
import type { History, KeyChange } from '../../backup/history/history.js';
import { displayLine } from '../../domain/display-text.js';
import { NO_VALUE } from '../../domain/kv/read.js';
import { formatTime } from '../backup/time.js';
import { expiryText, formatTable, type OutputFormat, writeOut } from '../output.js';
import { NO_ID_WARNING, SHARED_ID_WARNING } from './client-warnings.js';
import { type ArchiveFlags, wildcardAdvice } from './flags.js';
import { formatBound, type OpenArchive, openSource, withArchive } from './open-archive.js';
import { inPages } from './pages.js';

const MINUTE_MS = 60_000;
const HOUR_MS = 60 * MINUTE_MS;
/** Of a key's table, which is printed row by row because values can be large. */
const COLUMN_WIDTHS = [24, 32, 11, 12, 24, 0];

export const runHistory = async (
  flags: ArchiveFlags,
  key: string | undefined,
  intervalMs: number | undefined,
  output: OutputFormat,
): Promise<void> =>
  withArchive(await openSource(flags), flags, undefined, async (archive) => {
    const { prefix = '', client: clients = [] } = flags;
    const { since, until } = archive.period;
    const isKey = key !== undefined;
    const history = await archive.readHistory({ prefix: Buffer.from(key ?? prefix), isKey, hasValues: isKey });
    const isLong = timeOf(until) - (history.beginsMs ?? timeOf(since)) > 3 * HOUR_MS;
    const hasRows = isKey
      ? await printValues(history, archive, clients, output)
      : await printCounts(history, archive, clients, output, intervalMs ?? (isLong ? HOUR_MS : MINUTE_MS));
    if (clients.includes('none')) archive.progress.note(`WARNING: ${NO_ID_WARNING}`);
    if (hasRows && history.mayShareIds) archive.progress.note(SHARED_ID_WARNING);
    if (hasRows) return;
    const advice = isKey ? ' For the keys that begin with this text, use --prefix.' : wildcardAdvice(prefix);
    archive.progress.note(`No write matches from ${formatBound(since)} to ${formatBound(until)}.${advice}`);
  });

const printCounts = async (
  history: History,
  { scratch, progress }: OpenArchive,
  clients: readonly string[],
  output: OutputFormat,
  intervalMs: number,
): Promise<boolean> => {
  const rows = await countChanges(history, scratch, clients, intervalMs);
  progress.end();
  const heading = ['FIRST', 'LAST', 'CLIENT', ...EFFECTS.map((effect) => effect.toUpperCase())];
  let hasRows = false;
  for (const page of inPages(rows)) {
    scratch.environment.signal?.throwIfAborted();
    page.sort((a, b) => a.firstMs - b.firstMs);
    const cells = page.map((row) => [
      formatTime(row.firstMs),
      formatTime(row.lastMs),
      row.client,
      ...EFFECTS.map((effect) => String(row[effect])),
    ]);
    const table = formatTable([heading, ...cells]);
    if (output === 'json') await writeOut(page.map((row) => `${JSON.stringify(row)}\n`).join(''));
    else await writeOut(hasRows ? table.slice(table.indexOf('\n') + 1) : table);
    hasRows = true;
  }
  return hasRows;
};

const printValues = async (
  history: History,
  { scratch, progress }: OpenArchive,
  clients: readonly string[],
  output: OutputFormat,
): Promise<boolean> => {
  const lines = await scratch.newSort();
  const add = (line: string): void => lines.add(NO_VALUE, Buffer.from(`${line}\n`));
  const format = output === 'json' ? valueJson : valueLine;
  await history.forEachChange((change) => {
    if (change.before === change.after || !mayBeSelected(change, clients)) return;
    if (lines.count === 0) {
      if (output !== 'json') add(aligned(['TIME', 'CLIENT', 'CHANGE', 'VERSION', 'EXPIRES', 'VALUE']));
      if (change.before !== undefined) add(format({ change: 'before', state: change.before }));
    }
    add(
      format({ timeMs: change.origin.timeMs, client: clientOf(change), change: effectOf(change), state: change.after }),
    );
  });
  progress.end();
  await scratch.forEach(lines.sorted(), ({ data }) => writeOut(Buffer.from(data).toString()));
  return lines.count > 0;
};

interface ValueRow {
  readonly timeMs?: number;
  readonly client?: string;
  readonly change: string;
  readonly state: KeyChange['after'];
}

const aligned = (cells: readonly string[]): string =>
  cells.map((cell, at) => (at === cells.length - 1 ? cell : cell.padEnd(COLUMN_WIDTHS[at]!))).join('  ');

const valueLine = ({ timeMs, client = '-', change, state }: ValueRow): string =>
  aligned([
    timeMs === undefined ? '-' : formatTime(timeMs),
    client,
    change,
    ...(state === undefined ? [] : [formatVersion(state), expiryText(state.expiresAtMs), displayLine(state.value)]),
  ]);

const valueJson = ({ state, ...row }: ValueRow): string =>
  JSON.stringify({
    ...row,
    ...(state && {
      ...bytesField('value', state.value),
      version: { term: state.term, index: state.index },
      ...expiryField(state.expiresAtMs),
    }),
  });
