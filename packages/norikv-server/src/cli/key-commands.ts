import type { Command } from 'commander';
import { deleteCommand } from './delete.js';
import { getCommand } from './get.js';
import { incrementCommand } from './increment.js';
import { putCommand } from './put.js';
import { scanCommand } from './scan.js';
import { touchCommand } from './touch.js';

/** The commands that scripts run in loops. peek-command.ts has their names. */
export const keyCommands = (): Command[] => [
  putCommand(),
  getCommand(),
  deleteCommand(),
  scanCommand(),
  incrementCommand(),
  touchCommand(),
];
