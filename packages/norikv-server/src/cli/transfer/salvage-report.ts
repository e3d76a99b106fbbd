// How `norikv export --salvage` lists the ranges that it cannot vouch for.
import { bytesField } from '../../adapters/http/bytes-field.js';
import type { SalvageGap } from '../../backup/transfer/salvage.js';
import { displayKey } from '../../domain/display-text.js';
import { CommandFailure, EXIT } from '../failure.js';

export const gapJson = ({ kind, group, start, end, reason }: SalvageGap): object => ({
  kind,
  group,
  ...(start.length > 0 && bytesField('start', start)),
  ...(end !== undefined && bytesField('end', end)),
  reason,
});

/** A bound that is the least key after another is shown as that other key. */
const boundText = (bound: Uint8Array, word: string, wordIfAfter: string): string =>
  bound.length > 1 && bound.at(-1) === 0
    ? `${wordIfAfter} ${displayKey(bound.subarray(0, -1))}`
    : `${word} ${displayKey(bound)}`;

export const gapLine = ({ kind, group, start, end, reason }: SalvageGap): string => {
  const bounds = [
    ...(start.length > 0 ? [boundText(start, 'from', 'after')] : []),
    ...(end === undefined ? [] : [boundText(end, 'before', 'through')]),
  ];
  const keys = bounds.length === 0 ? 'all keys' : `keys ${bounds.join(' and ')}`;
  return `${kind === 'unreadable' ? 'Unreadable' : 'Possibly outdated'}: ${keys} in Raft group ${group}: ${reason}.`;
};

export const salvageFailure = (gaps: readonly SalvageGap[]): CommandFailure => {
  const risk = gaps.some(({ kind }) => kind === 'outdated') ? 'missing, outdated or already deleted' : 'missing';
  const ranges = gaps.length === 1 ? 'the listed range' : `the ${gaps.length} listed ranges`;
  const message = `Keys in ${ranges} may be ${risk}. All other keys were exported. Keep the data directories.`;
  return new CommandFailure('EXPORT_INCOMPLETE', message, EXIT.incomplete);
};
