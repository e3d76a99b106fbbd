// Normalizes settings and command line options. Real input has Windows line endings, trailing newlines from secret
// files, and invisible characters from copy and paste.
import { isUtf8 } from 'node:buffer';

/** Invisible characters: white space, byte order marks, and zero-width and control characters. */
const INVISIBLE = '[\\s\\p{Cc}\\p{Cf}]';
/** Without the lookbehind, a long run inside the text would take quadratic time. */
const INVISIBLE_ENDS = new RegExp(`^${INVISIBLE}+|(?<!${INVISIBLE})${INVISIBLE}+$`, 'gu');
const QUOTED = /^(?:"(.*)"|'(.*)'|“(.*)”|‘(.*)’)$/su;
const SHOWN_CHARS_MAX = 80;

/** Strips invisible characters from both ends, and the quotes that tools such as `docker --env-file` leave. */
export const trimmed = (text: string): string => {
  const bare = text.replace(INVISIBLE_ENDS, '');
  const inner = QUOTED.exec(bare)
    ?.slice(1)
    .find((group) => group !== undefined);
  return inner === undefined ? bare : inner.replace(INVISIBLE_ENDS, '');
};

/** Normalizes a case-insensitive keyword. */
export const asWord = (text: string): string => trimmed(text).toLowerCase();

/** Hides what has the form of an encryption key, which is easily pasted in the wrong place. */
export const withoutKeys = (text: string): string => text.replace(/[\w+/-]{43}=(?![\w=/])/g, '(hidden)');

/** Formats a value for a message: quoted, truncated, and with invisible characters escaped. */
export const shown = (value: unknown): string => {
  const text = withoutKeys(JSON.stringify(value) ?? String(value)).replace(
    /(?! )[\p{Cc}\p{Cf}\p{Z}]/gu,
    (invisible) => `\\u${invisible.codePointAt(0)!.toString(16).padStart(4, '0')}`,
  );
  return text.length > SHOWN_CHARS_MAX ? `${text.slice(0, SHOWN_CHARS_MAX - 3)}...` : text;
};

/** Explains why `path` is probably not what the user meant. Returns undefined if it is acceptable. */
export const pathProblem = (path: string): string | undefined => {
  const [first] = path.split(/[/\\]/);
  if (/^(~|\$[{\w(]|%\w+%)/.test(path)) {
    return `${first} was not expanded by a shell; use the full path, or ./${first} for a literal name`;
  }
  if (/\p{Cc}/u.test(path)) return 'the path contains control characters';
  if (path.includes('\ufffd')) return 'the path is not valid UTF-8';
  return process.platform === 'win32' ? windowsPathProblem(path) : undefined;
};

/** Windows reports these as missing files, and takes `name:rest` for a hidden stream of the file `name`. */
const windowsPathProblem = (path: string): string | undefined => {
  const [character] = /[<>:"|?*]/.exec(path.replace(/^([/\\]{2}[?.][/\\])?([a-z]:)?/i, '')) ?? [];
  if (character === '"') return 'Windows allows no " in a path; remove the backslash before the closing quote';
  return character && `Windows allows no ${character} in a file name`;
};

/** Follows the name of a file that {@link decodeText} refuses. */
export const NOT_UTF8 = 'is not UTF-8 text; save it as UTF-8';

/** Decodes UTF-8, without a byte order mark. Returns undefined for other bytes, and for NUL, which no text has. */
export const decodeText = (bytes: Uint8Array): string | undefined =>
  isUtf8(bytes) && !bytes.includes(0) ? new TextDecoder().decode(bytes) : undefined;
