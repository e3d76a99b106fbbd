// Which program the launcher must load, decided without loading the argument parser.

/** The commands of key-commands.ts and tool-commands.ts. */
const SMALL_PROGRAMS = {
  './cli-keys.cjs': ['put', 'get', 'delete', 'scan', 'increment', 'touch'],
  './cli-tools.cjs': ['txn', 'watch', 'lock', 'status', 'usage', 'check'],
};
const GLOBAL_OPTION = /^(?:-o|--(?:endpoints|output|timeout-ms|certs-dir|token-file)(=.*)?)$/;

/** The built file that has the command, if the arguments certainly name one. The full program handles all others. */
export const smallProgramOf = ([word = '', ...rest]: readonly string[]): string | undefined => {
  const option = GLOBAL_OPTION.exec(word);
  if (option === null) return Object.entries(SMALL_PROGRAMS).find(([, names]) => names.includes(word))?.[0];
  return smallProgramOf(option[1] === undefined ? rest.slice(1) : rest);
};
