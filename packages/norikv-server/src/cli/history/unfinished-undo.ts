// What `norikv undo` stores about its selection, and what it says while that plan is unfinished.
import { isDeepStrictEqual } from 'node:util';
import type { UndoPlan } from '../../backup/undo/plan.js';
import type { PlanHeader } from '../../backup/undo/stored-plan.js';
import { displayKey } from '../../domain/display-text.js';
import { keyFlagsOf } from '../backup/keys.js';
import { formatTime } from '../backup/time.js';
import { CommandFailure, EXIT } from '../failure.js';
import { quoted } from '../output.js';
import { parseMoment, type UndoFlags } from './flags.js';

const SETS_NAMED = 5;

export interface StoredSelection {
  /** Empty: all keys. */
  readonly prefix: string;
  readonly client: readonly string[];
  /** The period as backup IDs or times. */
  readonly since: string;
  readonly until: string;
  /** The period as the operator gave it, perhaps as an age or `latest`. */
  readonly typed: { readonly since: string; readonly until: string };
}

export type StoredHeader = PlanHeader<StoredSelection>;

export const storedSelection = (flags: UndoFlags, since: string, until: string): StoredSelection => ({
  prefix: flags.prefix ?? '',
  client: flags.client ?? [],
  since,
  until,
  typed: { since: flags.since!, until: flags.until ?? 'latest' },
});

/** Whether the flags select what the stored plan does, or nothing. */
export const isRepeat = (flags: UndoFlags, { options, startedMs }: StoredHeader): boolean => {
  if (flags.since === undefined) return true;
  const isSameBound = (name: 'since' | 'until'): boolean =>
    [options[name], options.typed[name]].some((text) =>
      isDeepStrictEqual(parseMoment(name, text, startedMs), parseMoment(name, flags[name] ?? 'latest', startedMs)),
    );
  const isSameKeys = (flags.prefix ?? '') === options.prefix;
  return (
    isSameKeys &&
    isDeepStrictEqual(new Set(flags.client), new Set(options.client)) &&
    isSameBound('since') &&
    isSameBound('until')
  );
};

export const undoIncomplete = (message: string): CommandFailure =>
  new CommandFailure('UNDO_INCOMPLETE', message, EXIT.incomplete);

/** The command of a stored plan. Its period is exact, which the typed one may not be after another backup. */
export const commandOf = (flags: UndoFlags, { options }: StoredHeader, ...more: string[]): string => {
  const { prefix, client, since, until } = options;
  const keys = prefix === '' ? '--all' : `--prefix ${quoted(prefix)}`;
  const clients = client.length > 0 ? [`--client ${client.join()}`] : [];
  return commandWith(flags, [keys, `--since ${since} --until ${until}`, ...clients, ...more].join(' '));
};

export const otherUndo = (flags: UndoFlags, header: StoredHeader): CommandFailure =>
  undoIncomplete(
    `An undo with another selection began at ${formatTime(header.startedMs)} and is unfinished. To finish it, run ${commandOf(flags, header)}. ${howToGoBack(flags)}`,
  );

const commandWith = (flags: UndoFlags, options: string): string =>
  `\`${['norikv undo --from', quoted(flags.from), ...keyFlagsOf(flags), options].join(' ')}\``;

export const howToAbandon = (flags: UndoFlags): string =>
  `To keep the keys as they are, run ${commandWith(flags, '--abandon')}.`;

const howToGoBack = (flags: UndoFlags): string =>
  `To take back its writes, run ${commandWith(flags, '--go-back')}. ${howToAbandon(flags)}`;

export const waysOut = (flags: UndoFlags): string =>
  flags.goBack ? `To finish the undo after all, repeat its own command. ${howToAbandon(flags)}` : howToGoBack(flags);

/** A sentence with a space after it, or nothing. */
export const describeTorn = (torn: UndoPlan['torn'] | undefined, verb?: string): string => {
  if (!torn?.size) return '';
  const names = [...torn].slice(0, SETS_NAMED).map(([txn, key]) => `${txn} (with the key ${displayKey(key)})`);
  const more = torn.size > SETS_NAMED ? ` and ${torn.size - SETS_NAMED} more` : '';
  const [plural, tense] = torn.size === 1 ? ['', 'is'] : ['s', 'are'];
  return `Transaction${plural} ${names.join(', ')}${more} ${verb ?? tense} undone in part. `;
};

export const howToFinish = ({ torn, sets, counts }: UndoPlan, hasRun: boolean, isStored: boolean): string => {
  const reasons = [...torn.keys()].map((txn) => sets.reasonToLeave(txn));
  if (reasons.includes('outside'))
    return 'The selection has only a part of it. Widen --prefix, or select all runs of an undo, which `norikv history` shows.';
  if (counts.gap > 0) {
    const other =
      ' The other direction may keep the transactions whole, but no new undo can then change the keys that were written in the gap.';
    return `A gap, or the lack of the logs, may hide later writes of ${counts.gap} keys. --finish-transactions leaves those for you to correct.${isStored ? other : ''}`;
  }
  return hasRun || reasons.includes('transaction')
    ? 'To finish, repeat the command with --finish-transactions, and correct the keys that it leaves.'
    : 'To finish, repeat the command with --yes.';
};
