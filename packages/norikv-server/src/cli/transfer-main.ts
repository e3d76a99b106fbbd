// Like keys-main.ts, for the commands that copy data out of a cluster or into it.
import { rootCommand } from './root-command.js';
import { runProgram } from './run-program.js';
import { transferCommands } from './transfer-commands.js';

void runProgram(rootCommand(transferCommands()));
