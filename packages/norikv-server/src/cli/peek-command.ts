// Which program the launcher must load, decided without loading the argument parser.

/** The commands of key-commands.ts and tool-commands.ts. */
const SMALL_PROGRAMS = {
  './cli-keys.cjs': ['put', 'get', 'delete', 'scan', 'increment', 'touch'],
  './cli-tools.cjs': ['txn', 'watch', 'lock', 'export', 'import', 'backup', 'status', 'usage', 'check'],
};
const GLOBAL_OPTION = /^(?:-o|--(?:endpoints|output|timeout-ms|certs-dir|token-file)(=.*)?)$/;

/** The word in the place of the command, unless the arguments may ask for help. */
export const commandOf = ([word = '', ...rest]: readonly string[]): string | undefined => {
  const option = GLOBAL_OPTION.exec(word);
  if (option !== null) return commandOf(option[1] === undefined ? rest.slice(1) : rest);
  return /^[a-z]/.test(word) && !rest.includes('--help') && !rest.includes('-h') ? word : undefined;
};

/** The smallest built file that certainly has the command. */
export const programOf = (words: readonly string[]): string => {
  const command = commandOf(words) ?? '';
  return Object.entries(SMALL_PROGRAMS).find(([, names]) => names.includes(command))?.[0] ?? './cli.cjs';
};
