// What `norikv undo` says about transactions that are undone in part.
import type { UndoPlan } from '../../backup/undo/plan.js';
import { LEFT_REASONS } from '../../backup/undo/step.js';
import { displayKey } from '../../domain/display-text.js';
import { keyFlagsOf } from '../backup/keys.js';
import { formatTime } from '../backup/time.js';
import { CommandFailure, EXIT } from '../failure.js';
import { quoted } from '../output.js';
import type { UndoFlags } from './flags.js';
import { backupCommand } from './open-archive.js';

const SETS_NAMED = 5;

interface Situation {
  readonly flags: UndoFlags;
  /** Whether the history has the clients of the writes after the latest backup. */
  readonly hasLogs: boolean;
}

export const tornJson = (torn: UndoPlan['torn']): object => (torn.size === 0 ? {} : { incomplete: [...torn.keys()] });

const isCertain = (torn: UndoPlan['torn']): boolean => [...torn.values()].every((set) => set.isCertain);

/** A sentence with a space after it, or nothing. */
export const describeTorn = (torn: UndoPlan['torn']): string => {
  if (torn.size === 0) return '';
  const names = [...torn]
    .slice(0, SETS_NAMED)
    .map(([txn, { key }]) => (key === undefined ? String(txn) : `${txn} (with the key ${displayKey(key)})`));
  const more = torn.size > SETS_NAMED ? ` and ${torn.size - SETS_NAMED} more` : '';
  const verb = isCertain(torn) ? (torn.size === 1 ? 'is' : 'are') : 'may be';
  return `Transaction${torn.size === 1 ? '' : 's'} ${names.join(', ')}${more} ${verb} undone in part. `;
};

export const undoIncomplete = (plan: UndoPlan, situation: Situation): CommandFailure =>
  new CommandFailure('UNDO_INCOMPLETE', describeTorn(plan.torn) + adviceFor(plan, situation), EXIT.incomplete);

export const foreignUndo = (startMs: number): CommandFailure =>
  new CommandFailure(
    'UNDO_INCOMPLETE',
    `An undo with another selection began at ${formatTime(startMs)} and is unfinished, and this plan may write its remaining keys. Repeat that one, which finishes it or says how to go back. If it has ended with --finish-transactions, add that option here too.`,
    EXIT.incomplete,
  );

const adviceFor = (plan: UndoPlan, situation: Situation): string => {
  const { torn, sets } = plan;
  if ([...torn.keys()].every((txn) => sets.reasonToLeave(txn) === undefined))
    return `To finish, repeat the command with --yes. ${howToGoBack(plan, situation)}`;
  if (plan.selectsUnfinishedUndo && LEFT_REASONS.every((reason) => plan.counts[reason] === 0))
    return 'The undo that you have selected has gone on meanwhile. Repeat that one.';
  if (plan.meetsUnfinishedUndo)
    return `An unfinished undo with another period or other clients has written some of the keys. To finish, repeat that one. ${howToGoBack(plan, situation)}`;
  if ([...torn.keys()].some((txn) => sets.reasonToLeave(txn) === 'outside'))
    return `The selection has only a part of it. Run ${backupCommand(situation.flags)}, and widen --prefix, or select all runs of the undo, which \`norikv history\` shows.`;
  const finish =
    'repeat the command with --finish-transactions, and correct the keys that it leaves. (--partial-transactions would also split those that are whole.)';
  const first =
    plan.partOfEarlier.size > 0
      ? 'Repeat the interrupted undo, whose selection was wider. Failing that,'
      : 'To finish,';
  const wider = plan.partOfEarlier.size > 0 ? '' : ' If the interrupted undo selected more, repeat that one instead.';
  if (isCertain(torn)) return `${first} ${finish}${wider} ${howToGoBack(plan, situation)}`;
  const unknown = 'A key has a later write, and the history does not show whether an undo or an application made it.';
  const otherwise = `If an undo was interrupted, ${finish} If none was, the transaction is whole, and is left.`;
  return situation.hasLogs
    ? `${unknown} That write is in a gap, was made a moment ago, or may be by the undo of release 0.6.0. ${otherwise}`
    : `${unknown} To find out and finish, run ${backupCommand(situation.flags)} and repeat this command, or repeat it with an admin's token.`;
};

const howToGoBack = (plan: UndoPlan, { flags, hasLogs }: Situation): string => {
  const { torn, sets, undoClients, undoSinceMs, selectsUnfinishedUndo } = plan;
  if (selectsUnfinishedUndo) return 'Or repeat the undo that you have selected.';
  if ([...torn.keys()].every((txn) => sets.has(txn, 'builtUpon')))
    return 'Going back is no longer possible, because an application has written a key that was set back.';
  // Only the logs have all the runs of the undo.
  if (!hasLogs) return 'To go back instead, have an admin repeat the command without --yes, which prints the steps.';
  const undo = [
    'norikv undo --from',
    quoted(flags.from),
    ...keyFlagsOf(flags),
    flags.all ? '--all' : `--prefix ${quoted(flags.prefix!)}`,
    `--since ${formatTime(undoSinceMs)} --client ${[...undoClients].join()} --include-locks`,
  ];
  return `To go back instead, run ${backupCommand(flags)}, and then \`${undo.join(' ')}\`.`;
};
