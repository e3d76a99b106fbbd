// Runs the norikv command and maps its result to an exit code.
import { type Command, CommanderError } from 'commander';
import { describeFailure, EXIT, type ExitCode, ExitStatus, usageFailure } from './failure.js';
import { endOnBrokenPipe, flushOut, writeError } from './output.js';

/** By command: what an extra argument was probably meant to be. */
const EXCESS_ADVICE: Readonly<Record<string, string>> = {
  restore: 'List --members without spaces. Give the directory with --data-dir, and put a time with spaces in quotes.',
  export: 'Give a backup with --from, put a time with spaces in quotes, and redirect the output to a file.',
  history: 'Give the backups with --from, and put a time with spaces in quotes.',
  undo: 'Give the backups with --from and the keys with --prefix, and put a time with spaces in quotes.',
  usage: 'Give a prefix with --prefix.',
  txn: 'Put the JSON in single quotes, or pass a file.',
  touch: 'Give the time with --ttl.',
  recover: 'Name the lost nodes with commas, as in --lost db2,db3.',
};

/** The commands of other stores. Commander would suggest one that only looks similar. */
const EQUIVALENTS: ReadonlyMap<string, string> = new Map([
  ['set', 'put'],
  ['del', 'delete'],
  ['rm', 'delete'],
  ['keys', 'scan --keys-only'],
  ['list', 'scan'],
  ['ls', 'scan'],
  ['incr', 'increment'],
  ['expire', 'touch'],
]);

/** Converts a parse error of Commander to a usage error. */
const describeParseError = (
  error: CommanderError,
  commandName: string | undefined,
): { exitCode: ExitCode; line: string } => {
  if (error.code === 'commander.help') {
    return describeFailure(usageFailure('a command is missing; `norikv --help` lists them'));
  }
  const equivalent = EQUIVALENTS.get(commandName?.toLowerCase() ?? '');
  if (equivalent !== undefined)
    return describeFailure(usageFailure(`unknown command '${commandName}'; use \`norikv ${equivalent}\``));
  // Commander would repeat the token.
  if (/^error: unknown option '--token[=']/.test(error.message)) {
    const message = '--token is not an option, because other users could see it; use --token-file or NORIKV_TOKEN';
    return describeFailure(usageFailure(message));
  }
  if (/^error: unknown option '--by[=']/.test(error.message)) {
    return describeFailure(usageFailure('--by is not an option; give the amount as in `norikv increment KEY -5`'));
  }
  if (error.code === 'commander.unknownOption' && commandName === 'lock' && !process.argv.includes('--')) {
    return describeFailure(usageFailure(`${error.message.replace(/^error: /, '')}; put -- before the command`));
  }
  const advice = EXCESS_ADVICE[/^error: too many arguments for '(\w+)'/.exec(error.message)?.[1] ?? ''] ?? '';
  return describeFailure(usageFailure(`${error.message.replace(/^error: /, '')} ${advice}`));
};

const run = async (program: Command): Promise<number> => {
  try {
    await program.parseAsync(process.argv);
    return EXIT.done;
  } catch (error) {
    if (error instanceof ExitStatus) return error.status;
    const isParseError = error instanceof CommanderError;
    if (isParseError && error.exitCode === 0) return EXIT.done;
    const { exitCode, line } = isParseError ? describeParseError(error, program.args[0]) : describeFailure(error);
    writeError(line);
    return exitCode;
  }
};

export const runProgram = async (program: Command): Promise<never> => {
  endOnBrokenPipe();
  const exitCode = await run(program);
  await flushOut();
  process.exit(exitCode);
};
