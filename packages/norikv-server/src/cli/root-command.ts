// The command `norikv` itself: the global options, the help, and the rules that all its commands share.
import { Command } from 'commander';
import { version } from '../../package.json';
import { usageFailure } from './failure.js';
import { addFlagRules } from './flag-rules.js';
import { addSessionOptions } from './session.js';

const EXIT_CODES = `Exit codes:
  0  success
  1  failure
  2  invalid usage or configuration
  3  key or user not found
  4  operator action needed before the node is restarted
  5  not authenticated, or not permitted
  6  check: replicas differ
  7  check: not all replicas were checked; compact: old values may remain; undo: a transaction was undone in part
  8  a condition does not hold, or a counter would leave its range
  9  watch: the changes since the cursor are no longer available
 10  lock: the lock is held, and the command was not run
 11  lock: the lock was lost, and the command was stopped`;

export const rootCommand = (commands: readonly Command[]): Command => {
  const program: Command = addSessionOptions(new Command('norikv'))
    .description('NoriKV, a sharded, Raft-replicated key-value store')
    .on('option:version', () => refuseVersionAsCondition(program))
    .version(version, '-V, --version')
    .addHelpText('after', `\n${EXIT_CODES}`);
  for (const command of commands) program.addCommand(command);
  program.commandsGroup('Get help:').helpCommand(true);
  forEachCommand(program, addFlagRules);
  forEachCommand(program, (command) =>
    command
      .exitOverride()
      .showSuggestionAfterError(true)
      // The options of `backup` do not apply to its subcommands.
      .configureHelp({ showGlobalOptions: command !== program, visibleGlobalOptions: () => [...program.options] })
      .configureOutput({ writeErr: () => undefined }),
  );
  return program;
};

/** A script would take the exit code 0 of `put --version 2.3` for a conditional write that has succeeded. */
const refuseVersionAsCondition = ({ commands }: Command): void => {
  const [command] = process.argv.flatMap((word) => commands.filter((each) => each.name() === word));
  if (command?.options.some(({ long }) => long === '--if-version'))
    throw usageFailure(`--version is no option of \`norikv ${command.name()}\`; its condition is --if-version`);
};

const forEachCommand = (command: Command, visit: (command: Command) => void): void => {
  visit(command);
  for (const child of command.commands) forEachCommand(child, visit);
};
