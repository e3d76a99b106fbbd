import type { Command } from 'commander';
import { backupCommand } from './backup.js';
import { checkCommand } from './check.js';
import { exportCommand } from './export.js';
import { importCommand } from './import.js';
import { lockCommand } from './lock.js';
import { statusCommand } from './status.js';
import { txnCommand } from './txn.js';
import { usageCommand } from './usage.js';
import { watchCommand } from './watch.js';

/** The other commands that scripts and monitors run often, and that need no node. See peek-command.ts. */
export const toolCommands = (): Command[] => [
  txnCommand(),
  watchCommand(),
  lockCommand(),
  exportCommand(),
  importCommand(),
  backupCommand(),
  statusCommand(),
  usageCommand(),
  checkCommand(),
];
