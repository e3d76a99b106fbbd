// The commands of norikv. Each loads its heavy dependencies (the SDK, the node) only when it runs.

import type { Command } from 'commander';
import { verifyCommand } from './backup/verify.js';
import { backupCommand } from './backup.js';
import { benchCommand } from './bench.js';
import { certCommand } from './cert.js';
import { checkCommand } from './check.js';
import { clusterCommand } from './cluster.js';
import { compactCommand } from './compact.js';
import { completionCommand } from './completion.js';
import { configCommand } from './config-print.js';
import { debugCommand } from './debug.js';
import { decommissionCommand } from './decommission.js';
import { deployCommand, rehearseCommand, restoreClusterCommand } from './deploy.js';
import { exportCommand } from './export.js';
import { usageFailure } from './failure.js';
import { withoutConnection } from './flag-rules.js';
import { historyCommand, undoCommand } from './history.js';
import { importCommand } from './import.js';
import { initCommand } from './init.js';
import { keyCommand } from './key.js';
import { keyCommands } from './key-commands.js';
import { lockCommand } from './lock.js';
import { prepareCommand } from './prepare.js';
import { prepareCopyCommand } from './prepare-copy.js';
import { recoverCommand } from './recover.js';
import { reinstateCommand } from './reinstate.js';
import { restoreCommand } from './restore.js';
import { rootCommand } from './root-command.js';
import { splitCommand } from './split.js';
import { startCommand } from './start.js';
import { statusCommand } from './status.js';
import { topCommand } from './top.js';
import { leadersCommand, replicasCommand } from './topology.js';
import { txnCommand } from './txn.js';
import { usageCommand } from './usage.js';
import { userCommand } from './user.js';
import { watchCommand } from './watch.js';

/** The headings of the help, as in docs/cli.md. */
const HELP_GROUPS = {
  'Run nodes': 'start init cluster config',
  'Read and write': 'put get delete scan increment touch txn watch lock export import',
  'Back up and restore': 'backup verify restore recover reinstate prepare-copy',
  'Handle incidents': 'history undo usage',
  Monitor: 'status top bench debug',
  Maintain: 'check compact split replicas leaders decommission',
  Secure: 'cert key user',
  'Manage machines': 'prepare deploy rehearse restore-cluster',
  'Get help': 'completion',
};

const inHelpGroup = (command: Command): Command => {
  const [heading] = Object.entries(HELP_GROUPS).find(([, names]) => names.split(' ').includes(command.name()))!;
  return command.helpGroup(`${heading}:`);
};

export const buildProgram = (): Command =>
  rootCommand(
    [
      withoutConnection(startCommand()),
      initCommand(),
      withoutConnection(clusterCommand()),
      ...keyCommands(),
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
      withoutConnection(completionCommand()),
    ].map(inHelpGroup),
  );

/** For the commands that manage production machines, which rely on POSIX file modes and programs. */
const refusedOnWindows = (command: Command): Command =>
  command.hook('preAction', () => {
    if (process.platform !== 'win32') return;
    throw usageFailure(
      `\`norikv ${command.name()}\` manages Linux machines, and does not run on Windows. Nothing was changed. ` +
        'Run it on Linux or in WSL. For development, use `norikv cluster`',
    );
  });
