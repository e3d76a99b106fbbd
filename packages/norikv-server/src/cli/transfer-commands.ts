import type { Command } from 'commander';
import { backupCommand } from './backup.js';
import { exportCommand } from './export.js';
import { importCommand } from './import.js';

/** The commands that copy data out of a cluster or into it. See peek-command.ts. */
export const transferCommands = (): Command[] => [exportCommand(), importCommand(), backupCommand()];
