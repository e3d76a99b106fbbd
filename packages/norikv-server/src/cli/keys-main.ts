// The norikv program with only the commands for keys. It is built into one small file, which the launcher prefers.
import { keyCommands } from './key-commands.js';
import { rootCommand } from './root-command.js';
import { runProgram } from './run-program.js';

void runProgram(rootCommand(keyCommands()));
