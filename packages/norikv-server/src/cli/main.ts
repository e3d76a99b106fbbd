// The norikv program with all its commands.
import { buildProgram } from './program.js';
import { runProgram } from './run-program.js';

void runProgram(buildProgram());
