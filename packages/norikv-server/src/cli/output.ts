// Writes results to stdout with backpressure and messages to stderr, and formats JSON and tables.
//
// A pipe or file gets plain output unchanged, unless a key or value would break the line that lists it. A terminal never
// gets a control character from the data: `writeOut` and `writeError` escape all text, and keys and values are quoted
// beforehand so that their escapes are unambiguous.
import { once } from 'node:events';
import { fchmodSync, fstatSync, writeSync } from 'node:fs';
import { EntryWriter } from '../adapters/http/entry-writer.js';
import { displayKey, displayLine, displayLines, escapeCharacter, escapeControls } from '../domain/display-text.js';
import { shellWord } from './shell-syntax.js';

export { expiryText } from '../domain/kv/expiry-text.js';

/** `plain`, the default, is meant for shell scripts. */
export type OutputFormat = (typeof OUTPUT_FORMATS)[number];
export const OUTPUT_FORMATS = ['plain', 'json', 'table'] as const;

let cleanUp: (() => Promise<void>) | undefined;
let exiting: Promise<never> | undefined;

/** Ends the process while a command is running. It first waits for the step of {@link withExitCleanup}. */
export const exitEarly = (exitCode: number): void => {
  if (cleanUp === undefined) process.exit(exitCode);
  const exit = (): never => process.exit(exitCode);
  exiting ??= cleanUp().then(exit, exit);
};

/** Runs `use`. After {@link exitEarly} it never settles, so that a failure which `step` causes is not reported. */
export const withExitCleanup = async <T>(step: () => Promise<void>, use: () => Promise<T>): Promise<T> => {
  cleanUp = step;
  try {
    return await use();
  } finally {
    await exiting;
    cleanUp = undefined;
  }
};

/** Exits quietly with 0 when stdout is closed, as in `norikv scan | head`. */
export const endOnBrokenPipe = (): void => {
  process.stdout.on('error', (error: NodeJS.ErrnoException) => {
    // Windows reports either.
    if (error.code === 'EPIPE' || error.code === 'EOF') exitEarly(0);
  });
  process.stderr.on('error', () => undefined);
};

/** Overrides {@link endOnBrokenPipe}: a node keeps running when its stdout is closed. */
export const surviveBrokenPipe = (): void => {
  process.stdout.removeAllListeners('error').on('error', () => undefined);
};

const STDOUT = 1;

/** Writes to stdout; resolves when more may be written. Bytes are taken as one value, which may have several lines. */
export const writeOut = async (data: string | Uint8Array): Promise<void> => {
  const { stdout } = process;
  if (stdout.isTTY) data = typeof data === 'string' ? escapeControls(data) : displayLines(data);
  else if (fstatSync(STDOUT).isFile()) return writeFile(data);
  if (!stdout.write(data)) await once(stdout, 'drain');
};

/** Like {@link writeOut} for a string, but the text is in UTF-8 already. */
export const writeText = (text: Buffer): Promise<void> => writeOut(process.stdout.isTTY ? text.toString() : text);

/** For a command that prints secrets or data: a shell creates the file of a redirection readable by everyone. */
export const restrictOutput = (): void => {
  try {
    const stats = fstatSync(STDOUT);
    if (stats.isFile() && (stats.mode & 0o004) !== 0) fchmodSync(STDOUT, 0o600);
  } catch {
    // The file belongs to another user, who has chosen its mode.
  }
};

/** Writes a line to stderr. */
export const writeError = (line: string): void => {
  process.stderr.write(`${process.stderr.isTTY ? escapeControls(line) : line}\n`);
};

/** Resolves when all earlier lines have left the process. */
export const flushErrors = (): Promise<void> => new Promise((resolve) => process.stderr.write('', () => resolve()));

/** Writes a question to stderr, and leaves the cursor behind it. */
export const writePrompt = (text: string): void => {
  process.stderr.write(escapeControls(text));
};

/** Keeps text on one line of a terminal, and escapes it now so that its length is final. */
export const singleLine = (text: string): string =>
  process.stdout.isTTY ? escapeControls(text).replace(/[\n\t]/g, escapeCharacter) : text;

/** Loops over short writes. Node.js's stdout stream ignores a write that a full disk has truncated. */
const writeFile = (data: string | Uint8Array): void => {
  const bytes = typeof data === 'string' ? Buffer.from(data) : data;
  for (let at = 0; at < bytes.length;) at += writeSync(STDOUT, bytes, at);
};

/** Writes a line of JSON. */
export const writeJson = (value: unknown): Promise<void> => writeOut(`${JSON.stringify(value)}\n`);

/** The result of a command in each output format. */
interface Result {
  readonly json: unknown;
  /** One row: the cells by column heading. */
  readonly table: Readonly<Record<string, string>>;
  /** One line, without the newline. */
  readonly plain: string;
}

export const writeResult = (format: OutputFormat, { json, table, plain }: Result): Promise<void> => {
  if (format === 'json') return writeJson(json);
  return writeOut(format === 'table' ? formatTable([Object.keys(table), Object.values(table)]) : `${plain}\n`);
};

/** Resolves when stdout has been flushed. */
export const flushOut = (): Promise<void> => new Promise((resolve) => process.stdout.write('', () => resolve()));

/** Quotes a word for the shell. */
export const quoted = (word: string): string => {
  if (singleLine(word) !== word) return displayLine(Buffer.from(word));
  return shellWord(word);
};

/** Aligns the rows in columns. */
export const formatTable = (cells: readonly (readonly string[])[]): string => {
  const rows = cells.map((row) => row.map(singleLine));
  const widths: number[] = [];
  for (const row of rows) {
    for (const [at, cell] of row.entries()) widths[at] = Math.max(widths[at] ?? 0, cell.length);
  }
  const lines = rows.map((row) => row.map((cell, at) => cell.padEnd(widths[at] ?? 0)).join('  '));
  return lines.map((line) => `${line.trimEnd()}\n`).join('');
};

/** Formats a key that the user has given as a table cell. */
export const keyCell = (key: string): string => displayKey(Buffer.from(key));

const [TAB, LINE_FEED, CARRIAGE_RETURN, DOLLAR, APOSTROPHE] = Buffer.from("\t\n\r$'");

/** Whether a reader of lines could take the bytes for more than one column, or for a quoted one. */
const needsQuotes = (bytes: Uint8Array, isLastColumn: boolean): boolean =>
  bytes.includes(LINE_FEED!) ||
  bytes.includes(CARRIAGE_RETURN!) ||
  (!isLastColumn && bytes.includes(TAB!)) ||
  (bytes[0] === DOLLAR && bytes[1] === APOSTROPHE);

/**
 * Appends a key and any value as columns of a line. A terminal gets them quoted, and a pipe only where that is needed.
 * @param isLast no line has a column behind the value
 */
export const appendColumns = (
  out: EntryWriter,
  key: Uint8Array,
  value: Uint8Array | undefined,
  isLast = true,
): void => {
  const { isTTY } = process.stdout;
  if (isTTY || needsQuotes(key, false)) out.text(displayKey(key));
  else out.bytes(key);
  if (value === undefined) return;
  if (isTTY || needsQuotes(value, isLast)) out.ascii('\t').text(displayLine(value));
  else out.ascii('\t').bytes(value);
};

/** One line of plain output: a word, a key, and optionally a value and its expiry, separated by tabs. */
export type KeyLine = readonly [
  word: string,
  key: Uint8Array,
  value?: Uint8Array | string | undefined,
  expiry?: string | undefined,
];

/** @param showsExpiry a line of the command may have an expiry behind its value */
export const writeKeyLines = (lines: readonly KeyLine[], showsExpiry = false): Promise<void> => {
  const out = new EntryWriter();
  for (const [word, key, value, expiry] of lines) {
    out.ascii(word).ascii('\t');
    appendColumns(out, key, typeof value === 'string' ? Buffer.from(value) : value, !showsExpiry);
    if (expiry !== undefined) out.ascii('\t').text(expiry);
    out.ascii('\n');
  }
  return writeText(out.take());
};

const CELL_LENGTH_MAX = 60;

/** Formats bytes as a table cell, truncated and quoted as on a terminal. */
export const bytesCell = (bytes: Uint8Array, display: (bytes: Uint8Array) => string = displayLine): string => {
  const cut = Math.min(bytes.length, CELL_LENGTH_MAX * 4);
  let end = cut;
  // Do not cut a UTF-8 sequence, which has at most three continuation bytes.
  while (end > cut - 3 && end < bytes.length && (bytes[end]! & 0xc0) === 0x80) end--;
  const text = display(bytes.subarray(0, end));
  return text.length > CELL_LENGTH_MAX ? `${text.slice(0, CELL_LENGTH_MAX - 3)}...` : text;
};
