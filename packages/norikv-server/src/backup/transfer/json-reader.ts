import { shown } from '../../config/text.js';
import { InputError, type TextPosition } from './input-error.js';

export type JsonObject = ReadonlyMap<string, JsonValue>;
export type JsonValue = string | number | boolean | null | readonly JsonValue[] | JsonObject;

/** Enough for the largest key and value with every byte escaped, which takes six characters. */
export const ROW_CHARS_MAX = 8 * 1024 * 1024;
const DEPTH_MAX = 32;
/** A row of an export has at most seven. A parsed `{}` takes seventy times the memory of its text. */
const ROW_VALUES_MAX = 10_000;

const codeOf = (character: string): number => character.charCodeAt(0);
const TAB = codeOf('\t');
const LF = codeOf('\n');
const CR = codeOf('\r');
const SPACE = codeOf(' ');
const QUOTE = codeOf('"');
const COMMA = codeOf(',');
const COLON = codeOf(':');
const OPEN_ARRAY = codeOf('[');
const CLOSE_ARRAY = codeOf(']');
const OPEN_OBJECT = codeOf('{');
const CLOSE_OBJECT = codeOf('}');
const BYTE_ORDER_MARK = 0xfeff;
const CTRL_Z = 0x1a;

/** Characters that stand for themselves in a string: all but control characters, quotes and backslashes. */
const PLAIN = /[ !#-[\]-\uffff]*/y;
const NO_CONTROLS = /^[ -\uffff]*$/;
/** The repetition is bounded because each one takes stack space. */
const ESCAPED = /(?:\\(?:["\\/bfnrt]|u[\da-fA-F]{4})[ !#-[\]-\uffff]*){1,1000}/y;
const PARTIAL_ESCAPE = /\\(?:u[\da-fA-F]{0,3})?$/y;
/** What precedes and follows the value in most rows of an export. */
const EXPORTED_HEAD = /\{"key":"([ !#-[\]-\uffff]*)","value(Base64)?":(?=")/y;
const EXPORTED_TAIL =
  /(?:,"version":\{"term":[1-9]\d*,"index":[1-9]\d*\})?(?:,"expiresAtMs":([1-9]\d*))?(,"more":true)?\}/y;
const WORD = /[\w+.-]*/y;
const NUMBER = /^-?(?:0|[1-9]\d*)(?:\.\d+)?(?:[eE][+-]?\d+)?$/;
const LITERALS: ReadonlyMap<string, JsonValue> = new Map([
  ['true', true],
  ['false', false],
  ['null', null],
]);

/** What an unexpected character suggests. */
const CAUSES: ReadonlyMap<string | undefined, string> = new Map([
  ['\0', 'The input is binary or damaged, or it mixes UTF-8 and UTF-16'],
  ['/', 'JSON has no comments'],
  ['#', 'JSON has no comments'],
  ['`', 'Remove the Markdown fences'],
]);

/** Thrown inside the reader when it reaches the end of the text that it has so far. */
const END_OF_TEXT = Symbol('end of text');

/**
 * Reads the rows of an import, which are JSON objects, from text that arrives in pieces. Rows may stand alone or in
 * arrays, with any layout. `JSON.parse` cannot do this: it needs a whole document, accepts a repeated field, and does
 * not reliably locate an error. @streamparser/json is several times slower, counts no lines, accepts a repeated field,
 * and drops a U+FEFF that begins a string.
 *
 * 1. Between rows, skip white space, commas, byte order marks, Ctrl-Z and the brackets of arrays.
 * 2. Parse one row as strict JSON, by recursive descent. A row in the layout of an export takes a shortcut.
 * 3. If the text ends inside the row, return to the row's start. Try again once the buffered text has doubled, which
 *    keeps the total work linear.
 *
 * Invariants:
 *
 * - The rows and the error do not depend on where the pieces end.
 * - The buffer holds at most {@link ROW_CHARS_MAX} characters and one piece.
 */
export class JsonReader {
  readonly #onRow: (row: JsonObject, position: TextPosition) => void;
  #text = '';
  #at = 0;
  #line = 1;
  /** The offset of the line's start in `#text`. Negative once that start has been dropped. */
  #lineStart = 0;
  /** The length that `#text` must reach before the next attempt. */
  #awaitedChars = 0;
  /** The values of the current row so far, at any depth. */
  #values = 0;
  /** Where the open array began. */
  #array: TextPosition | undefined;

  constructor(onRow: (row: JsonObject, position: TextPosition) => void) {
    this.#onRow = onRow;
  }

  /** @throws InputError */
  push(text: string): void {
    this.#text += text;
    if (this.#text.length < this.#awaitedChars) return;
    const row = this.#readRows();
    if (row !== undefined) {
      this.#at = row.offset;
      this.#line = row.line;
      this.#lineStart = row.offset - row.column + 1;
    }
    // One character stays, so that a CRLF across two pieces counts once.
    const dropped = Math.max(0, this.#at - 1);
    this.#text = this.#text.slice(dropped);
    this.#at -= dropped;
    this.#lineStart -= dropped;
    this.#awaitedChars = Math.min(2 * this.#text.length, ROW_CHARS_MAX + 2);
  }

  /**
   * Reads the remaining rows.
   * @param problem why the text ends early. It is thrown with the position of the end.
   * @throws InputError
   */
  end(problem?: string): void {
    const row = this.#readRows();
    if (problem !== undefined) throw new InputError(problem, this.#position());
    if (row !== undefined) throw new InputError('the input ends inside this row, so it is probably truncated', row);
    if (this.#array !== undefined) {
      throw new InputError('the array that begins here has no "]", so the input is probably truncated', this.#array);
    }
  }

  /** Reads to the end of the text. Returns the start of the last row if that row is incomplete. */
  #readRows(): (TextPosition & { readonly offset: number }) | undefined {
    while (this.#findRow()) {
      const offset = this.#at;
      const position = this.#position();
      let row: JsonObject;
      this.#values = 0;
      try {
        row = this.#exportedRow() ?? this.#object(1);
      } catch (error) {
        if (error === END_OF_TEXT) this.#at = this.#text.length;
        this.#checkLength(offset, position);
        if (error === END_OF_TEXT) return { ...position, offset };
        throw this.#blameUnclosed(error, position);
      }
      this.#checkLength(offset, position);
      this.#onRow(row, position);
    }
    return undefined;
  }

  #checkLength(offset: number, position: TextPosition): void {
    if (this.#at - offset <= ROW_CHARS_MAX) return;
    throw new InputError(`the row has more than ${ROW_CHARS_MAX} characters; a value may have 1 MiB`, position);
  }

  /** An error on a later line that begins like a row means that the row before it was cut off. */
  #blameUnclosed(error: unknown, row: TextPosition): unknown {
    const isNextRow = this.#at === this.#lineStart && this.#text.charCodeAt(this.#at) === OPEN_OBJECT;
    return isNextRow ? new InputError('invalid JSON: the row has no closing "}"', row) : error;
  }

  /** Advances to the `{` of the next row. False: the text ends first. */
  #findRow(): boolean {
    for (; this.#skipSpace(); this.#at++) {
      const code = this.#text.charCodeAt(this.#at);
      if (code === OPEN_OBJECT) return true;
      if (code === OPEN_ARRAY && this.#array === undefined) this.#array = this.#position();
      else if (code === CLOSE_ARRAY && this.#array !== undefined) this.#array = undefined;
      // Editors do not count a byte order mark as a column.
      else if (code === BYTE_ORDER_MARK) this.#lineStart++;
      else if (code !== COMMA && code !== CTRL_Z) {
        const hint = 'The input must be JSON Lines or a JSON array, not CSV or other text';
        throw this.#unexpected('a row such as {"key":"k","value":"v"}', hint);
      }
    }
    return false;
  }

  /** Skips white space and counts lines. False: the text has ended. */
  #skipSpace(): boolean {
    const text = this.#text;
    for (; this.#at < text.length; this.#at++) {
      const code = text.charCodeAt(this.#at);
      if (code === LF || code === CR) {
        if (code === CR || text.charCodeAt(this.#at - 1) !== CR) this.#line++;
        this.#lineStart = this.#at + 1;
      } else if (code !== SPACE && code !== TAB) return true;
    }
    return false;
  }

  /** The first character of the next token. */
  #peek(): number {
    if (!this.#skipSpace()) throw END_OF_TEXT;
    return this.#text.charCodeAt(this.#at);
  }

  /** Consumes the next token if it is this character. */
  #take(code: number): boolean {
    if (this.#peek() !== code) return false;
    this.#at++;
    return true;
  }

  /** Advances past a match of a sticky pattern. */
  #skip(pattern: RegExp): boolean {
    pattern.lastIndex = this.#at;
    if (!pattern.test(this.#text)) return false;
    this.#at = pattern.lastIndex;
    return true;
  }

  /** Reads a row like `#object`, but several times faster and without `version`. Undefined: it has another layout. */
  #exportedRow(): JsonObject | undefined {
    const start = this.#at;
    EXPORTED_HEAD.lastIndex = start;
    const head = EXPORTED_HEAD.exec(this.#text);
    if (head === null) return undefined;
    this.#at = EXPORTED_HEAD.lastIndex;
    const value = this.#string();
    EXPORTED_TAIL.lastIndex = this.#at;
    const tail = EXPORTED_TAIL.exec(this.#text);
    this.#at = tail === null ? start : EXPORTED_TAIL.lastIndex;
    if (tail === null) return undefined;
    const fields = new Map<string, JsonValue>();
    fields.set('key', head[1]!).set(head[2] === undefined ? 'value' : 'valueBase64', value);
    if (tail[2] !== undefined) fields.set('more', true);
    return tail[1] === undefined ? fields : fields.set('expiresAtMs', Number(tail[1]));
  }

  #value(depth: number): JsonValue {
    if (++this.#values > ROW_VALUES_MAX) {
      const problem = `the row has more than ${ROW_VALUES_MAX} JSON values; a row is one key and one value, as strings`;
      throw new InputError(problem, this.#position());
    }
    const code = this.#peek();
    if (code === QUOTE) return this.#string();
    if (code !== OPEN_OBJECT && code !== OPEN_ARRAY) return this.#word();
    if (depth === DEPTH_MAX) throw new InputError(`the row is nested more than ${DEPTH_MAX} deep`, this.#position());
    return code === OPEN_OBJECT ? this.#object(depth + 1) : this.#elements(depth + 1);
  }

  #object(depth: number): JsonObject {
    const fields = new Map<string, JsonValue>();
    this.#at++;
    if (this.#take(CLOSE_OBJECT)) return fields;
    do {
      const code = this.#peek();
      if (code !== QUOTE) {
        const hint = code === CLOSE_OBJECT ? 'Remove the comma before it' : undefined;
        throw this.#unexpected('a field name in double quotes', hint);
      }
      const name = this.#string();
      if (fields.has(name)) throw new InputError(`the field ${shown(name)} is repeated`, this.#position());
      if (!this.#take(COLON)) throw this.#unexpected('":"');
      fields.set(name, this.#value(depth));
    } while (this.#take(COMMA));
    if (!this.#take(CLOSE_OBJECT)) throw this.#unexpected('"," or "}"');
    return fields;
  }

  #elements(depth: number): JsonValue[] {
    const elements: JsonValue[] = [];
    this.#at++;
    if (this.#take(CLOSE_ARRAY)) return elements;
    do elements.push(this.#value(depth));
    while (this.#take(COMMA));
    if (!this.#take(CLOSE_ARRAY)) throw this.#unexpected('"," or "]"');
    return elements;
  }

  #string(): string {
    const text = this.#text;
    const start = this.#at++;
    const end = text.indexOf('"', this.#at);
    const content = text.slice(this.#at, end);
    // For a long string, these three searches take half the time of PLAIN.
    if (end >= 0 && !content.includes('\\') && NO_CONTROLS.test(content)) {
      this.#at = end + 1;
      return content;
    }
    this.#skip(PLAIN);
    while (this.#skip(ESCAPED));
    const code = text.charCodeAt(this.#at);
    if (code === QUOTE) return JSON.parse(text.slice(start, ++this.#at));
    if (this.#at === text.length || this.#skip(PARTIAL_ESCAPE)) throw END_OF_TEXT;
    let problem = 'a backslash in a string must be written as \\\\';
    if (code === LF || code === CR) problem = 'the line ends inside a string; a line break must be written as \\n';
    else if (code < SPACE) problem = `a control character in a string must be written as ${shown(text[this.#at])}`;
    throw new InputError(`invalid JSON: ${problem}`, this.#position());
  }

  /** A number or a literal. */
  #word(): JsonValue {
    const start = this.#at;
    this.#skip(WORD);
    if (this.#at === this.#text.length) throw END_OF_TEXT;
    const word = this.#text.slice(start, this.#at);
    const value = NUMBER.test(word) ? Number(word) : LITERALS.get(word);
    if (value !== undefined) return value;
    this.#at = start;
    const hint = /^(?:NaN|-?Infinity)$/.test(word) ? `JSON has no ${word}; write null` : undefined;
    throw this.#unexpected('a number, or a string in double quotes', hint);
  }

  #unexpected(expected: string, hint?: string): InputError {
    const found = this.#text[this.#at];
    const cause = CAUSES.get(found) ?? hint;
    const problem = `invalid JSON: expected ${expected}, but found ${shown(found)}`;
    return new InputError(cause === undefined ? problem : `${problem}. ${cause}`, this.#position());
  }

  #position(): TextPosition {
    return { line: this.#line, column: this.#at - this.#lineStart + 1 };
  }
}
