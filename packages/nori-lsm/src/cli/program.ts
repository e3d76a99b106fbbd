// The nori-lsm command: dispatches to the subcommands and sets the exit code.
import { version } from '../../package.json';
import { type Command, KEY_HELP, readArguments } from './command.js';
import { compact } from './compact.js';
import { dump } from './dump.js';
import { describe, EXIT, type ExitCode, OutputClosed, UsageFailure, usageFailure } from './failure.js';
import { importCommand } from './import.js';
import { flushOut, watchOutput, writeError, writeOut } from './output.js';
import { repair } from './repair.js';
import { stats } from './stats.js';
import { verify } from './verify.js';

const COMMANDS: Readonly<Record<string, Command>> = { dump, verify, stats, compact, import: importCommand, repair };

const EXIT_CODES = 'Exit codes: 0 success, 1 failure (or corruption found by verify or repair), 2 invalid usage';

const helpOf = (name: string, { usage, summary, help: own }: Command): string => {
  const help = [...own, KEY_HELP];
  const width = Math.max(0, ...help.map(([option]) => option.length));
  const lines = help.map(([option, what]) => `  ${option.padEnd(width)}  ${what}\n`).join('');
  return `nori-lsm ${name} ${usage}\n\n${summary}.\n\n${lines}\n${EXIT_CODES}\n`;
};

const helpOfAll = (): string => {
  const lines = Object.entries(COMMANDS).map(([name, { usage, summary }]) => `  ${name} ${usage}\n      ${summary}\n`);
  const more = 'Run nori-lsm COMMAND --help for its options, or nori-lsm --version for the version.';
  return `Usage: nori-lsm COMMAND …\n\n${lines.join('')}\n${more}\n${EXIT_CODES}\n`;
};

const run = async (args: readonly string[]): Promise<ExitCode> => {
  const [name, ...rest] = args;
  if (name === undefined) throw usageFailure('no command given; see nori-lsm --help');
  if (name === '--help' || name === '-h') await writeOut(helpOfAll());
  else if (name === '--version') await writeOut(`${version}\n`);
  else {
    const command = Object.hasOwn(COMMANDS, name) ? COMMANDS[name] : undefined;
    if (command === undefined) throw usageFailure(`unknown command ${name}; see nori-lsm --help`);
    if (!rest.includes('--help') && !rest.includes('-h')) return command.run(readArguments(name, command, rest));
    await writeOut(helpOf(name, command));
  }
  return EXIT.done;
};

const runToEnd = async (): Promise<ExitCode> => {
  try {
    return await run(process.argv.slice(2));
  } catch (error) {
    if (error instanceof OutputClosed) return EXIT.done;
    writeError(describe(error));
    return error instanceof UsageFailure ? EXIT.usage : EXIT.failed;
  }
};

export const runProgram = async (): Promise<never> => {
  watchOutput();
  const exitCode = await runToEnd();
  await flushOut();
  process.exit(exitCode);
};
