// The commands of norikv. Each loads its heavy dependencies (the SDK, the node) only when it runs.

import { Command } from 'commander';
import { version } from '../../package.json';
import { verifyCommand } from './backup/verify.js';
import { backupCommand } from './backup.js';
import { benchCommand } from './bench.js';
import { certCommand } from './cert.js';
import { checkCommand } from './check.js';
import { clusterCommand } from './cluster.js';
import { compactCommand } from './compact.js';
import { configCommand } from './config-print.js';
import { debugCommand } from './debug.js';
import { decommissionCommand } from './decommission.js';
import { deleteCommand } from './delete.js';
import { deployCommand, rehearseCommand, restoreClusterCommand } from './deploy.js';
import { exportCommand } from './export.js';
import { usageFailure } from './failure.js';
import { addFlagRules, withoutConnection } from './flag-rules.js';
import { getCommand } from './get.js';
import { historyCommand, undoCommand } from './history.js';
import { importCommand } from './import.js';
import { incrementCommand } from './increment.js';
import { keyCommand } from './key.js';
import { lockCommand } from './lock.js';
import { prepareCommand } from './prepare.js';
import { prepareCopyCommand } from './prepare-copy.js';
import { putCommand } from './put.js';
import { recoverCommand } from './recover.js';
import { reinstateCommand } from './reinstate.js';
import { restoreCommand } from './restore.js';
import { scanCommand } from './scan.js';
import { addSessionOptions } from './session.js';
import { splitCommand } from './split.js';
import { startCommand } from './start.js';
import { statusCommand } from './status.js';
import { topCommand } from './top.js';
import { leadersCommand, replicasCommand } from './topology.js';
import { touchCommand } from './touch.js';
import { txnCommand } from './txn.js';
import { usageCommand } from './usage.js';
import { userCommand } from './user.js';
import { watchCommand } from './watch.js';

const EXIT_CODES = `Exit codes:
  0  success
  1  failure
  2  invalid usage or configuration
  3  key or user not found
  4  operator action needed before the node is restarted
  5  not authenticated, or not permitted
  6  check: replicas differ
  7  check: not all replicas were checked; compact: old values may remain; undo: a transaction was undone in part
  8  txn, increment: a condition does not hold, or a counter would leave its range
  9  watch: the changes since the cursor are no longer available
 10  lock: the lock is held, and the command was not run
 11  lock: the lock was lost, and the command was stopped`;

export const buildProgram = (): Command => {
  const program: Command = addSessionOptions(new Command('norikv'))
    .description('NoriKV, a sharded, Raft-replicated key-value store')
    .on('option:version', () => refuseVersionAsCondition(program))
    .version(version, '-V, --version')
    .addHelpText('after', `\n${EXIT_CODES}`);
  const commands = [
    ...[startCommand(), clusterCommand()].map(withoutConnection),
    putCommand(),
    getCommand(),
    deleteCommand(),
    scanCommand(),
    incrementCommand(),
    touchCommand(),
    txnCommand(),
    watchCommand(),
    lockCommand(),
    exportCommand(),
    importCommand(),
    backupCommand(),
    withoutConnection(verifyCommand()),
    withoutConnection(historyCommand()),
    undoCommand(),
    withoutConnection(restoreCommand()),
    recoverCommand(),
    reinstateCommand(),
    withoutConnection(prepareCopyCommand()),
    statusCommand(),
    topCommand(),
    usageCommand(),
    checkCommand(),
    compactCommand(),
    splitCommand(),
    replicasCommand(),
    leadersCommand(),
    decommissionCommand(),
    userCommand(),
    benchCommand(),
    ...[prepareCommand(), deployCommand(), rehearseCommand(), restoreClusterCommand()]
      .map(refusedOnWindows)
      .map(withoutConnection),
    withoutConnection(certCommand()),
    keyCommand(),
    withoutConnection(configCommand()),
    debugCommand(),
  ];
  for (const command of commands) program.addCommand(command);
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

/** For the commands that manage production machines, which rely on POSIX file modes and programs. */
const refusedOnWindows = (command: Command): Command =>
  command.hook('preAction', () => {
    if (process.platform !== 'win32') return;
    throw usageFailure(
      `\`norikv ${command.name()}\` manages Linux machines, and does not run on Windows. Nothing was changed. ` +
        'Run it on Linux or in WSL. For development, use `norikv cluster`',
    );
  });

const forEachCommand = (command: Command, visit: (command: Command) => void): void => {
  visit(command);
  for (const child of command.commands) forEachCommand(child, visit);
};
