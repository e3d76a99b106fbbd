// What `norikv undo` prints: a line for each listed key, and a summary.
import { bytesField } from '../../adapters/http/bytes-field.js';
import type { UndoPlan } from '../../backup/undo/plan.js';
import type { Selection } from '../../backup/undo/selection.js';
import { type Action, isLeft, LEFT_REASONS, type LeftReason, type Step } from '../../backup/undo/step.js';
import { displayKey } from '../../domain/display-text.js';
import { formatTable, type OutputFormat, writeOut } from '../output.js';
import { NO_ID_WARNING } from './client-warnings.js';
import { inPages } from './pages.js';

const CLIENTS_SHOWN = 10;

const REASONS: Readonly<Record<LeftReason, readonly [text: string, remedy?: string]>> = {
  changed: ['written, deleted or touched later'],
  outside: ['its transaction also wrote outside the selection', 'widen the selection, or add --partial-transactions'],
  transaction: ['another key of its transaction has changed or is left', '--partial-transactions undoes it'],
  lock: ['looks like a lock', '--include-locks undoes it'],
  gap: [
    'a gap, or the lack of the logs, may hide a later write or delete',
    'if there was none, export them from an earlier backup, and import them',
  ],
};

type Counts = Readonly<Record<Action, number>>;

const stepLine = ({ key, action, txn }: Step): string =>
  isLeft(action)
    ? `leave\t${displayKey(key)}\t${REASONS[action][0]}${txn === 0 ? '' : ` (transaction ${txn})`}\n`
    : `${action}\t${displayKey(key)}\n`;

const stepJson = ({ key, action, txn }: Step): string => {
  const what = isLeft(action) ? { action: 'leave', reason: action } : { action };
  return `${JSON.stringify({ ...bytesField('key', key), ...what, transaction: txn || undefined })}\n`;
};

function* linesOf(steps: Iterable<Step>, output: OutputFormat, limit: number): Generator<string, void> {
  let count = 0;
  for (const step of steps) {
    if (step.action === 'none' || step.action === 'rewrite') continue;
    if (count++ === limit) {
      if (output !== 'json') yield '... --verbose lists all keys to restore and remove\n';
      return;
    }
    yield output === 'json' ? stepJson(step) : stepLine(step);
  }
}

export const printSteps = async (
  steps: Iterable<Step>,
  output: OutputFormat,
  limit = Number.POSITIVE_INFINITY,
): Promise<void> => {
  for (const page of inPages(linesOf(steps, output, limit))) await writeOut(page.join(''));
};

const leftOf = (counts: Counts): number => LEFT_REASONS.reduce((sum, reason) => sum + counts[reason], 0);

export const countsJson = (counts: Counts): object => ({
  restored: counts.restore,
  removed: counts.remove,
  unchanged: counts.none + counts.rewrite + counts.undone,
  left: leftOf(counts),
});

export const countsText = (counts: Counts): string =>
  `${counts.restore} restored, ${counts.remove} removed, ${leftOf(counts)} left`;

/** @param period as the options that select it */
export const writersText = ({ clients }: Selection, period: string): string => {
  const busiest = [...clients].sort(([, a], [, b]) => b - a);
  const writers = busiest.slice(0, CLIENTS_SHOWN).map(([client, count]) => ['', String(count), `by client ${client}`]);
  const rest = busiest.slice(CLIENTS_SHOWN).reduce((sum, [, count]) => sum + count, 0);
  if (rest > 0) writers.push(['', String(rest), 'by further clients']);
  return `Writes with ${period}:\n${formatTable(writers)}`;
};

export const keysText = (counts: Counts): string => {
  const keys = [
    ['', String(counts.restore), 'to restore'],
    ['', String(counts.remove), 'to remove'],
    ...(counts.none > 0 ? [['', String(counts.none), 'as before already']] : []),
    ...(counts.rewrite > 0 ? [['', String(counts.rewrite), 'as before already, to write again unchanged']] : []),
    ...(counts.undone > 0 ? [['', String(counts.undone), 'undone already']] : []),
    ...LEFT_REASONS.filter((reason) => counts[reason] > 0).map((reason) => [
      '',
      String(counts[reason]),
      `to leave: ${REASONS[reason].join('; ')}`,
    ]),
  ];
  return `Keys:\n${formatTable(keys)}`;
};

/** @param selection undefined for a stored plan */
export const planWarnings = (
  { nonAtomicKeys }: UndoPlan,
  selection: Selection | undefined,
  chosen: readonly string[] | undefined,
): string[] =>
  [
    ...(selection === undefined ? [] : selectionWarnings(selection, chosen)),
    nonAtomicKeys > 0 &&
      `The transactions of ${nonAtomicKeys} keys are too large or too connected for one request. Readers can see them undone in part while the command runs.`,
  ].flatMap((warning) => (warning ? `WARNING: ${warning}` : []));

const selectionWarnings = (selection: Selection, chosen: readonly string[] | undefined): (string | false)[] => {
  const { clients, hasIncrements, meetsOtherUndo } = selection;
  const ids = [...clients.keys()];
  const idle = clients.has('others') ? [] : (chosen ?? []).filter((start) => !ids.some((id) => id.startsWith(start)));
  return [
    ...idle.map((start) => `Client ${start} has no write in the selection.`),
    chosen === undefined && clients.size > 1 && 'This undoes the writes of several clients. --client selects some.',
    clients.has('none') && NO_ID_WARNING,
    hasIncrements && 'The writes include increments. A counter that is set back returns the same numbers again.',
    meetsOtherUndo &&
      'Some keys are left because an earlier undo has written them or their transactions. If `norikv history` shows all its runs, undo those first, and then select their writes too. Otherwise correct the keys.',
  ];
};
