// Which program the launcher must load, decided without loading the argument parser.

const KEY_COMMAND = /^(put|get|delete|scan|increment|touch)$/;
const GLOBAL_OPTION = /^(?:-o|--(?:endpoints|output|timeout-ms|certs-dir|token-file)(=.*)?)$/;

/** Whether the arguments certainly name a command of key-commands.ts. The full program handles all others. */
export const namesKeyCommand = ([word = '', ...rest]: readonly string[]): boolean => {
  const option = GLOBAL_OPTION.exec(word);
  if (option === null) return KEY_COMMAND.test(word);
  return namesKeyCommand(option[1] === undefined ? rest.slice(1) : rest);
};
