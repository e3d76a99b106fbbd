// Runs the norikv command and maps its result to an exit code.
import { CommanderError } from 'commander';
import { describeFailure, EXIT, type ExitCode, usageFailure } from './failure.js';
import { endOnBrokenPipe, flushOut } from './output.js';
import { buildProgram } from './program.js';

/** Converts a parse error of Commander to a usage error. */
const describeParseError = (error: CommanderError): { exitCode: ExitCode; line: string } => {
  if (error.code === 'commander.help') {
    return describeFailure(usageFailure('a command is missing; `norikv --help` lists them'));
  }
  // Commander would repeat the token.
  if (/^error: unknown option '--token[=']/.test(error.message)) {
    const message = '--token is not an option, because other users could see it; use --token-file or NORIKV_TOKEN';
    return describeFailure(usageFailure(message));
  }
  return describeFailure(usageFailure(error.message.replace(/^error: /, '')));
};

const run = async (): Promise<ExitCode> => {
  try {
    await buildProgram().parseAsync(process.argv);
    return EXIT.done;
  } catch (error) {
    const isParseError = error instanceof CommanderError;
    if (isParseError && error.exitCode === 0) return EXIT.done;
    const { exitCode, line } = isParseError ? describeParseError(error) : describeFailure(error);
    process.stderr.write(`${line}\n`);
    return exitCode;
  }
};

endOnBrokenPipe();
const exitCode = await run();
await flushOut();
process.exit(exitCode);
