// norikv history and norikv undo: the writes in a cluster's backups, and their reversal.
import { Command } from 'commander';
import { parseDurationMs, takePrefix, takeText } from './arguments.js';
import { addKeyOptions } from './backup/keys.js';
import { usageFailure } from './failure.js';
import { type ArchiveFlags, parseMoment, takeClients, type UndoFlags } from './history/flags.js';
import { outputFormatOf, sessionOptions } from './session.js';

const archiveCommand = (name: string): Command =>
  addKeyOptions(
    new Command(name).requiredOption('--from <DEST>', 'the backups: a directory, or s3://BUCKET/PREFIX'),
    'read',
  )
    .option('--temp-dir <DIR>', "where to unpack the backups (default: the system's temporary directory)")
    .option('--prefix <TEXT>', 'the keys with this prefix', takePrefix)
    .option(
      '--client <ID,...>',
      'only the writes of these clients; the first 8 digits of an ID are enough',
      takeClients,
    );

const MOMENTS = 'a backup ID, a time with a zone, or an age such as 30m';

/** Reports a typing mistake before anything is loaded. */
const checkPeriod = ({ since, until }: ArchiveFlags): void => {
  if (since !== undefined) parseMoment('--since', since);
  if (until !== undefined) parseMoment('--until', until);
};

export const historyCommand = (): Command =>
  archiveCommand('history')
    .description('Count the writes in the backups by time, client and kind, or list the values of one key')
    .argument('[key]', 'list the values of this key', takeText('key'))
    .option('--since <WHEN>', `${MOMENTS} (default: a day before the end)`)
    .option('--until <WHEN>', 'the end of the period, in the same forms (default: the latest backup)')
    .option('--interval <DURATION>', 'the time that a row covers (default: 1m, or 1h for more than 3 hours)')
    .action(async (key: string | undefined, flags: ArchiveFlags & { readonly interval?: string }, command: Command) => {
      if (key !== undefined && flags.prefix !== undefined)
        throw usageFailure('a key and --prefix are mutually exclusive');
      if (key !== undefined && flags.interval !== undefined)
        throw usageFailure('a key and --interval are mutually exclusive');
      if (key === '') throw usageFailure('the key is empty');
      checkPeriod(flags);
      const intervalMs = flags.interval === undefined ? undefined : parseDurationMs('--interval', flags.interval);
      const output = outputFormatOf(command);
      const { runHistory } = await import('./history/run-history.js');
      await runHistory(flags, key, intervalMs, output);
    });

const checkSelection = ({ all, prefix, client, since, until }: UndoFlags): void => {
  if (since === undefined) throw usageFailure("required option '--since <WHEN>' not specified");
  if (all && prefix !== undefined) throw usageFailure('--prefix and --all are mutually exclusive');
  if (!all && !prefix) throw usageFailure('--prefix is missing; for all keys, use --all');
  if (until === undefined && client === undefined) {
    throw usageFailure(
      'give --until or --client, which `norikv history` shows; `--until latest` undoes the writes of all clients up to the latest backup',
    );
  }
};

export const undoCommand = (): Command =>
  archiveCommand('undo')
    .description('Set keys back to before the writes of a period, and keep all later writes')
    .option('--all', 'all keys, instead of --prefix')
    .option('--since <WHEN>', `the first write to undo: ${MOMENTS}`)
    .option('--until <WHEN>', 'the last write to undo, or `latest`; optional with --client')
    .option('--partial-transactions', 'also undo keys whose transactions cannot be undone as a whole')
    .option('--finish-transactions', 'the same, but only for transactions that are undone in part')
    .option('--include-locks', 'also restore and remove keys that look like locks')
    .option('--go-back', 'take back the writes of the unfinished undo')
    .option('--abandon', 'drop the plan of the unfinished undo, and keep the keys as they are')
    .option('--verbose', 'list all keys of the plan, not only the first ten and those that are left')
    .option('-y, --yes', 'apply the plan without asking')
    .action(async (flags: UndoFlags, command: Command) => {
      const session = sessionOptions(command);
      if (flags.goBack && flags.abandon) throw usageFailure('--go-back and --abandon are mutually exclusive');
      const selects = (flags.all ?? flags.prefix ?? flags.client ?? flags.since ?? flags.until) !== undefined;
      if (selects || !(flags.goBack || flags.abandon)) checkSelection(flags);
      checkPeriod(flags);
      const { runUndo } = await import('./history/run-undo.js');
      await runUndo(flags, session);
    });
