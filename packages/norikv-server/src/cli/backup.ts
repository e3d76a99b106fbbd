// norikv backup DEST, and its subcommands.

import { Command } from 'commander';
import { asWord, shown } from '../config/text.js';
import { parseInteger, parseNumber } from './arguments.js';
import { initDestinationCommand } from './backup/init.js';
import { addKeyOptions, type BackupKeyFlags } from './backup/keys.js';
import { listCommand } from './backup/list.js';
import { pruneCommand } from './backup/prune.js';
import type { BackupRequest } from './backup/take.js';
import { usageFailure } from './failure.js';
import { withoutConnection } from './flag-rules.js';
import { sessionOptions } from './session.js';

const DAY_S = 86_400;
const SUBCOMMANDS = ['init', 'list', 'prune'];
/** Words that an operator may expect to be subcommands. */
const OTHER_VERBS =
  /^(?:ls|show|status|info|create|take|run|start|stop|full|follow|verify|check|restore|delete|rm|help)$/;

interface BackupFlags extends BackupKeyFlags {
  readonly full?: true;
  readonly follow?: true;
  readonly takeOver?: true;
  readonly intervalS: string;
  readonly keepDays?: string;
  readonly waitS: string;
  readonly verifyHours: string;
  readonly maxMbPerS?: string;
}

export const backupCommand = (): Command =>
  addKeyOptions(new Command('backup'), 'write')
    .description('Back up a running cluster; create a destination, and list and prune backups')
    .usage('[options] <DEST> | init <DEST> | list <DEST> | prune [options] <DEST>')
    .argument('<DEST>', 'directory or s3://BUCKET/PREFIX, from `norikv backup init`')
    .option('--full', 'take snapshots of all Raft groups, even if their logs could continue')
    .option('--follow', 'keep running, and take a backup every interval')
    .option('--interval-s <N>', 'seconds between backups with --follow', '10')
    .option('--keep-days <N>', 'afterwards, prune the backups that are older (default: keep all)')
    .option('--verify-hours <N>', 'build only on data that was written or verified in the last N hours', '20')
    .option(
      '--max-mb-per-s <N>',
      'limit on reading from the cluster, in MiB/s; 0 is unlimited (default: 32 from each node)',
    )
    .option(
      '--wait-s <N>',
      'how long to wait for the backup of a command that has locked DEST, such as --follow',
      '600',
    )
    .option('--take-over', "make this cluster the destination's current one again, although another has replaced it")
    .addCommand(withoutConnection(initDestinationCommand()))
    .addCommand(withoutConnection(listCommand()))
    .addCommand(withoutConnection(pruneCommand()))
    .hook('preSubcommand', forwardOptions)
    .allowExcessArguments()
    .action(async (dest: string, flags: BackupFlags, command: Command) => {
      checkOperands(command.args);
      const request = parseRequest(flags, command);
      const session = sessionOptions(command);
      const { runBackup } = await import('./backup/take.js');
      await runBackup(session, dest, request);
    });

/** Commander gives a flag to `backup` even if it follows a subcommand. */
const forwardOptions = (backup: Command, subcommand: Command): void => {
  for (const option of backup.options) {
    const name = option.attributeName();
    if (backup.getOptionValueSource(name) !== 'cli') continue;
    if (!subcommand.options.some(({ long }) => long === option.long)) {
      const why = name.startsWith('encryptionKey') ? ', which needs no key' : '';
      throw usageFailure(`${option.long} is not an option of \`norikv backup ${subcommand.name()}\`${why}`);
    }
    subcommand.setOptionValueWithSource(name, backup.getOptionValue(name), 'cli');
  }
};

/** Explains a mistyped subcommand, which would otherwise be taken for a destination. */
const checkOperands = ([first = '', ...others]: readonly string[]): void => {
  const word = asWord(first);
  const meant = SUBCOMMANDS.find((name) => isTypoOf(word, name));
  if (meant === undefined && !OTHER_VERBS.test(word)) {
    if (others.length === 0) return;
    throw usageFailure(
      `\`norikv backup\` takes one destination, but got ${others.length + 1} arguments; its commands are init, ` +
        'list and prune, and a path with spaces needs quotes',
    );
  }
  const intended = word === 'verify' || word === 'restore' ? word : meant && `backup ${meant}`;
  const advice =
    intended === undefined ? 'its commands are init, list and prune' : `did you mean \`norikv ${intended}\`?`;
  const asDirectory = others.length === 0 ? ` (for a directory of that name, write ./${word})` : '';
  throw usageFailure(`${shown(first)} is not a command of \`norikv backup\`${asDirectory}; ${advice}`);
};

/**
 * Whether at most one letter is wrong, missing or extra, or two neighbours are swapped. A Levenshtein distance counts a
 * swap as two edits, and allowing two would refuse directories such as `test`.
 */
const isTypoOf = (word: string, name: string): boolean => {
  if (!/^[a-z]+$/.test(word)) return false;
  let at = 0;
  while (at < word.length && word[at] === name[at]) at++;
  const a = word.slice(at);
  const b = name.slice(at);
  return a.slice(1) === b.slice(1) || a.slice(1) === b || a === b.slice(1) || `${a[1]}${a[0]}${a.slice(2)}` === b;
};

const parseRequest = (flags: BackupFlags, command: Command): BackupRequest => {
  if (flags.follow === undefined && command.getOptionValueSource('intervalS') === 'cli') {
    throw usageFailure('--interval-s needs --follow');
  }
  if ((flags.follow || flags.full) && command.getOptionValueSource('waitS') === 'cli') {
    throw usageFailure('--wait-s excludes --follow and --full, which need the lock themselves');
  }
  const { keepDays, maxMbPerS } = flags;
  return {
    keyFlags: flags,
    isFull: flags.full === true,
    takesOver: flags.takeOver === true,
    intervalMs: flags.follow && 1000 * parseInteger('--interval-s', flags.intervalS, 1, DAY_S),
    keepMs: keepDays === undefined ? undefined : 1000 * DAY_S * parseNumber('--keep-days', keepDays, 0, 36_500),
    waitMs: 1000 * parseInteger('--wait-s', flags.waitS, 0, 7 * DAY_S),
    verifyAgeMs: 3_600_000 * parseNumber('--verify-hours', flags.verifyHours, 0, 8760),
    isDefaultRate: maxMbPerS === undefined,
    bytesPerSecond: 1024 * 1024 * parseNumber('--max-mb-per-s', maxMbPerS ?? '32', 0, 1_000_000),
  };
};
