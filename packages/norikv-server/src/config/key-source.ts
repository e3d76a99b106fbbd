// Checks the settings that say where encryption keys come from. No problem quotes the value, which may be a key.
import { pathProblem } from './text.js';

/** 32 bytes in base64, as a word of its own. */
const KEY = /(?<![\w+/-])[\w+/-]{43}=(?![\w=/])/;
const IS_KEY = 'it contains an encryption key, which other users could see there; put the key in a file';
const WORD = /(?:'[^']*'|"(?:\\.|[^"\\])*"|\\[\s'"]|[^\s'"])+/gs;
const QUOTING = /'([^']*)'|"((?:\\.|[^"\\])*)"|\\([\s'"])/gs;

export const keyPathProblem = (path: string): string | undefined => (KEY.test(path) ? IS_KEY : pathProblem(path));

export const keyCommandProblem = (command: string): string | undefined => {
  if (KEY.test(command)) return IS_KEY;
  if (command.includes('\0')) return 'it contains control characters';
  if (command.replace(WORD, '').trim() !== '') return 'a quote is not closed';
  if (/[|<>;`]|&&|\$[({\w]|(^|\s)~\/|^\w+=/.test(command.replace(QUOTING, '.'))) {
    const shell = process.platform === 'win32' ? 'cmd /c "..."' : "a script or sh -c '...'";
    return `it runs without a shell; for pipes, redirections, variables or ~, use ${shell}`;
  }
  return commandWords(command)[0] === '' ? 'the name of the program is empty' : undefined;
};

/** Splits a command at white space outside quotes. Other backslashes than escapes stay, for Windows paths. */
export const commandWords = (command: string): string[] =>
  Array.from(command.matchAll(WORD), ([word]) =>
    word.replace(QUOTING, (_, single, double, escaped) => single ?? double?.replace(/\\(["\\])/g, '$1') ?? escaped),
  );

/** The reverse of {@link commandWords}. */
export const commandLine = (words: readonly string[]): string =>
  words.map((word) => (/^[\w@%+:,./-]+$/.test(word) ? word : `"${word.replace(/["\\]/g, '\\$&')}"`)).join(' ');

/** A path or command for display. It also hides what may be a key that is cut short, unpadded or in hex. */
export const shownKeySource = (text: string): string =>
  text.replace(/[\w+/-]{20,}=*/g, (run) => {
    const capitals = run.replace(/[^A-Z]/g, '').length;
    const isRandom = capitals >= Math.max(7, run.length / 6) || /[A-Za-z0-9+]{28}/.test(run);
    return isRandom ? '(hidden)' : run;
  });

/** A key command for display. Its arguments may hold a token or a passphrase. */
export const shownKeyCommand = (command: string): string => {
  const [program = '', ...args] = commandWords(command);
  return shownKeySource(program) + (args.length === 0 ? '' : ' (arguments hidden)');
};
