// The options that select writes in the backups.
import type { BackupSelector } from '../../backup/select-backup.js';
import { asWord, shown } from '../../config/text.js';
import { parseDurationMs } from '../arguments.js';
import type { BackupKeyFlags } from '../backup/keys.js';
import { parseAt } from '../backup/time.js';
import { usageFailure } from '../failure.js';

export interface ArchiveFlags extends BackupKeyFlags {
  readonly from: string;
  readonly tempDir?: string;
  readonly prefix?: string;
  readonly client?: readonly string[];
  readonly since?: string;
  readonly until?: string;
}

export interface UndoFlags extends ArchiveFlags {
  readonly all?: true;
  readonly partialTransactions?: true;
  readonly finishTransactions?: true;
  readonly includeLocks?: true;
  readonly goBack?: true;
  readonly abandon?: true;
  readonly verbose?: true;
  readonly yes?: true;
}

const AGE = /^-?(\d{1,9}(?:\.\d{1,9})?) ?(s|secs?|seconds?|m|mins?|minutes?|h|hrs?|hours?|d|days?)(?: ago)?$/;

/** Like `--at`, but also an age or `now`. Undefined for the latest backup. */
export const parseMoment = (option: string, text: string, nowMs = Date.now()): BackupSelector | undefined => {
  const word = asWord(text).replace(/\s+/g, ' ');
  const [, count, unit] = AGE.exec(word) ?? [];
  if (word === 'now' || Number(count) === 0) return { timeMs: nowMs };
  if (unit !== undefined) return { timeMs: Math.max(0, nowMs - parseDurationMs(option, `${count}${unit[0]}`)) };
  return parseAt(text, option, 'an age such as 90s, 30m, 2h or 1d, ');
};

/** Collects the values of `--client`. An empty one is refused, because it would select all clients. */
export const takeClients = (text: string, earlier: readonly string[] = []): string[] => {
  const ids = asWord(text).split(/[\s,]+/);
  if (ids.every((id) => /^(?:[0-9a-f]{8,32}|none)$/.test(id))) return [...earlier, ...ids];
  throw usageFailure(
    `--client: ${shown(text)} is not allowed; allowed: client IDs from \`norikv history\`, of 8 to 32 hexadecimal digits, or none`,
  );
};

/** A sentence to append when nothing has matched, or nothing. */
export const wildcardAdvice = (prefix = ''): string =>
  prefix.includes('*') ? ' A prefix has no wildcards, so leave out the *.' : '';
