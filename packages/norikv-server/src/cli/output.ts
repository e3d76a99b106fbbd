// Writes results to stdout with backpressure, and formats JSON and tables.
import { once } from 'node:events';
import { fstatSync, writeSync } from 'node:fs';
import { bytesField } from '../adapters/http/bytes-field.js';

/** `plain`, the default, is meant for shell scripts. */
export type OutputFormat = 'plain' | 'json' | 'table';

/** Exits quietly with 0 when stdout is closed, as in `norikv scan | head`. */
export const endOnBrokenPipe = (): void => {
  process.stdout.on('error', (error: NodeJS.ErrnoException) => {
    if (error.code === 'EPIPE') process.exit(0);
  });
  process.stderr.on('error', () => undefined);
};

/** Overrides {@link endOnBrokenPipe}: a node keeps running when its stdout is closed. */
export const surviveBrokenPipe = (): void => {
  process.stdout.removeAllListeners('error').on('error', () => undefined);
};

const STDOUT = 1;

/** Writes to stdout; resolves when more may be written. */
export const writeOut = async (data: string | Uint8Array): Promise<void> => {
  if (fstatSync(STDOUT).isFile()) writeFile(data);
  else if (!process.stdout.write(data)) await once(process.stdout, 'drain');
};

/** Loops over short writes. Node.js's stdout stream ignores a write that a full disk has truncated. */
const writeFile = (data: string | Uint8Array): void => {
  const bytes = typeof data === 'string' ? Buffer.from(data) : data;
  for (let at = 0; at < bytes.length; ) at += writeSync(STDOUT, bytes, at);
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
export const quoted = (word: string): string =>
  /^[\w@%+=:,./-]+$/.test(word) ? word : `'${word.replaceAll("'", "'\\''")}'`;

/** Aligns the rows in columns. */
export const formatTable = (rows: readonly (readonly string[])[]): string => {
  const widths: number[] = [];
  for (const row of rows) {
    for (const [at, cell] of row.entries()) widths[at] = Math.max(widths[at] ?? 0, cell.length);
  }
  const lines = rows.map((row) => row.map((cell, at) => cell.padEnd(widths[at] ?? 0)).join('  '));
  return lines.map((line) => `${line.trimEnd()}\n`).join('');
};

/** Formats bytes as a table cell, with control characters escaped, truncated to `lengthMax`. */
export const bytesCell = (bytes: Uint8Array, lengthMax = 60): string => {
  let end = Math.min(bytes.length, lengthMax * 4);
  // Do not cut a UTF-8 sequence.
  while (end > 0 && end < bytes.length && (bytes[end]! & 0xc0) === 0x80) end--;
  const text = Object.values(bytesField('', bytes.subarray(0, end)))[0] ?? '';
  const clean = JSON.stringify(text)
    .slice(1, -1)
    .replace(/\p{Cc}/gu, (control) => `\\u00${control.charCodeAt(0).toString(16)}`);
  return clean.length > lengthMax ? `${clean.slice(0, lengthMax - 3)}...` : clean;
};
