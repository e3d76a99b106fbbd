// Shows stored bytes and foreign text to a person, on a terminal or in the dashboard.
//
// Ordinary text is shown as it is. Anything else is shown in the $'...' quoting of bash and zsh, and so is text that
// itself begins with $'. Different bytes therefore never give the same output, and a shell reads the output back.

/** Characters that drive a terminal, break a line, or reorder the text around them. */
const CONTROL = String.raw`\p{Cc}\p{Bidi_Control}\u2028\u2029`;
/** Characters that look like a space or like nothing. Emoji and several scripts need some of them. */
const INVISIBLE = String.raw`\p{Cf}\p{Z}\p{Default_Ignorable_Code_Point}`;
const BOM = String.raw`\ufeff`;

const ESCAPED_IN_KEY = new RegExp(`(?! )[${CONTROL}${INVISIBLE}]`, 'gu');
const ESCAPED_IN_LINE = new RegExp(`[${CONTROL}${BOM}]`, 'gu');
const ESCAPED_IN_LINES = new RegExp(`(?![\n\t])[${CONTROL}${BOM}]`, 'gu');
const SHORT_ESCAPES: Readonly<Record<string, string>> = { '\t': '\\t', '\n': '\\n', '\r': '\\r' };
/** One valid multi-byte sequence of UTF-8 (RFC 3629, section 4), in a string with one character per byte. */
const MULTI_BYTE =
  '[\xc2-\xdf][\x80-\xbf]|' +
  '(?:\xe0[\xa0-\xbf]|[\xe1-\xec\xee\xef][\x80-\xbf]|\xed[\x80-\x9f])[\x80-\xbf]|' +
  '(?:\xf0[\x90-\xbf]|[\xf1-\xf3][\x80-\xbf]|\xf4[\x80-\x8f])[\x80-\xbf]{2}';
const NOT_ASCII = new RegExp(`(${MULTI_BYTE})|[\x80-\xff]`, 'g');
/** While text is processed, an invalid byte is this lone surrogate plus its value. Valid text has no such character. */
const INVALID_BYTE_BASE = 0xdc00;
const INVALID_BYTE = /\p{Surrogate}/gu;

const decoder = new TextDecoder('utf-8', { fatal: true, ignoreBOM: true });

const hex = (code: number, digits: number): string => code.toString(16).padStart(digits, '0');

const decode = (bytes: Uint8Array): string => {
  try {
    return decoder.decode(bytes);
  } catch {
    let latin1 = '';
    for (const byte of bytes) latin1 += String.fromCharCode(byte);
    return latin1.replace(NOT_ASCII, (found, valid: string | undefined) =>
      valid === undefined
        ? String.fromCharCode(INVALID_BYTE_BASE + found.charCodeAt(0))
        : decoder.decode(Uint8Array.from(valid, (byte) => byte.charCodeAt(0))),
    );
  }
};

/** `\n`, `\x1b`, `\u202e` or `\U000e0041`. */
export const escapeCharacter = (character: string): string => {
  const code = character.codePointAt(0)!;
  if (code < 0x80) return SHORT_ESCAPES[character] ?? `\\x${hex(code, 2)}`;
  return code > 0xffff ? `\\U${hex(code, 8)}` : `\\u${hex(code, 4)}`;
};

const quote = (text: string, escaped: RegExp): string => {
  const body = text
    .replace(/[\\']/g, '\\$&')
    .replace(escaped, escapeCharacter)
    .replace(INVALID_BYTE, (byte) => `\\x${hex(byte.charCodeAt(0) - INVALID_BYTE_BASE, 2)}`);
  return `$'${body}'`;
};

const display = (bytes: Uint8Array, escaped: RegExp, isAlwaysQuoted = false): string => {
  const text = decode(bytes);
  const isPlain = !text.startsWith("$'") && text.search(escaped) < 0 && text.search(INVALID_BYTE) < 0;
  return isPlain && !isAlwaysQuoted ? text : quote(text, escaped);
};

/** A key on one line. Invisible characters are escaped too, and a space at either end causes quotes. */
export const displayKey = (key: Uint8Array): string => display(key, ESCAPED_IN_KEY, key[0] === 32 || key.at(-1) === 32);

const ESCAPE = /\\(x[\da-f]{2}|u[\da-f]{4}|U00(?:0[\da-f]|10)[\da-f]{4}|.)/su;
const LETTERS: Readonly<Record<string, string>> = { t: '\t', n: '\n', r: '\r' };

/** The inverse of {@link displayKey}. The closing quote may be missing, as in the beginning of a key. */
export const displayedKey = (text: string): Uint8Array => {
  const encode = (part: string): number[] => [...new TextEncoder().encode(part)];
  const body = /^\$'((?:\\.|[^'\\])*)'?$/su.exec(text)?.[1];
  if (body === undefined) return Uint8Array.from(encode(text));
  const bytesOf = (part: string, at: number): number[] => {
    if (at % 2 === 0 || part.length < 3) return encode(at % 2 === 0 ? part : (LETTERS[part] ?? part));
    const code = Number.parseInt(part.slice(1), 16);
    return part[0] === 'x' ? [code] : encode(String.fromCodePoint(code));
  };
  return Uint8Array.from(body.split(ESCAPE).flatMap(bytesOf));
};

/** A value on one line. */
export const displayLine = (value: Uint8Array): string => display(value, ESCAPED_IN_LINE);

/** A value with its line feeds and tabs. */
export const displayLines = (value: Uint8Array): string => display(value, ESCAPED_IN_LINES);

/**
 * Makes finished output safe for a terminal: control characters other than line feed and tab become `\uXXXX`. JSON
 * keeps its meaning, because such characters occur only in its strings.
 */
export const escapeControls = (text: string): string =>
  text.replace(ESCAPED_IN_LINES, (control) => `\\u${hex(control.charCodeAt(0), 4)}`);

const CONTROL_RUN = new RegExp(`((?:${ESCAPED_IN_LINES.source}){1,256})`, 'u');

/** Splits text so that the parts at odd positions are the characters that {@link displayLines} escapes. */
export const splitAtControls = (text: string): string[] => text.split(CONTROL_RUN);
