// Like keys-main.ts, for further commands. They would slow down the start of that program.
import { rootCommand } from './root-command.js';
import { runProgram } from './run-program.js';
import { toolCommands } from './tool-commands.js';

void runProgram(rootCommand(toolCommands()));
