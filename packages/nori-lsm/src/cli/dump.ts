// nori-lsm dump: prints the entries of a range, one per line.

import type { Cursor, CursorOptions } from '../base/read-types.js';
import type { KeyedStore } from '../keyed-store.js';
import type { Arguments, Command } from './command.js';
import { encodingOf, read, show, type TextEncoding } from './encoding.js';
import { EXIT, usageFailure } from './failure.js';
import { openToRead } from './open.js';
import { writeOut } from './output.js';

const CHUNK_LENGTH = 64 * 1024;

export const dump: Command = {
  usage:
    'DIR [--keyspace NAME] [--prefix P] [--gte K] [--lt K] [--limit N] [--reverse] [--keys] [--encoding E] [--json]',
  summary: 'Print entries, one per line: key, tab, value',
  help: [
    ['--keyspace NAME', 'read this keyspace instead of the default one'],
    ['--prefix P', 'only keys that start with P'],
    ['--gte K, --lt K', 'only keys at or after K; only keys before K'],
    ['--limit N', 'at most N entries'],
    ['--reverse', 'print in descending key order'],
    ['--keys', 'print keys only'],
    ['--encoding E', 'encoding of the output and of P and K: utf8 (default), hex or base64'],
    ['', 'utf8 escapes: \\t \\n \\r \\\\, and \\xHH for other control characters and invalid UTF-8'],
    ['--json', 'one object per line: key and value in base64, and expiresAtMs if set'],
  ],
  options: {
    keyspace: { type: 'string' },
    prefix: { type: 'string' },
    gte: { type: 'string' },
    lt: { type: 'string' },
    limit: { type: 'string' },
    reverse: { type: 'boolean' },
    keys: { type: 'boolean' },
    encoding: { type: 'string' },
    json: { type: 'boolean' },
  },
  positionals: ['DIR'],
  async run(args) {
    const limit = limitOf(args.text('limit'));
    const encoding = encodingOf(args.text('encoding'));
    const range = rangeOf(args, encoding);
    const isJson = args.has('json');
    const db = await openToRead(args.fs, args.positionals[0]!);
    try {
      const keyspace = args.text('keyspace');
      const store = keyspace === undefined ? db : db.keyspace(keyspace);
      if (args.has('keys')) {
        // In a read-only view, this only opens the scan indexes that exist.
        await db.buildKeyFiles();
        await print(store.keysSync(range), limit, isJson ? jsonKeyLine : (key) => `${show(key, encoding)}\n`);
      } else await print(entriesOf(store, range), limit, isJson ? jsonLine : textLine(encoding));
    } finally {
      await db.close();
    }
    return EXIT.done;
  },
};

function* entriesOf(store: KeyedStore, range: CursorOptions): Generator<Cursor> {
  const cursor = store.cursor(range);
  try {
    for (; cursor.valid; cursor.next()) yield cursor;
  } finally {
    cursor.close();
  }
}

const print = async <T>(items: Iterable<T>, limit: number, lineOf: (item: T) => string): Promise<void> => {
  let text = '';
  let left = limit;
  for (const item of items) {
    if (left-- === 0) break;
    text += lineOf(item);
    if (text.length < CHUNK_LENGTH) continue;
    await writeOut(text);
    text = '';
  }
  await writeOut(text);
};

const rangeOf = (args: Arguments, encoding: TextEncoding): CursorOptions => {
  const given = ['prefix', 'gte', 'lt'].flatMap((name): [string, Uint8Array][] => {
    const text = args.text(name);
    if (text === '' && name === 'prefix') throw usageFailure('--prefix is empty; for all keys, omit it');
    return text ? [[name, read(text, encoding)]] : [];
  });
  return { ...Object.fromEntries(given), reverse: args.has('reverse') };
};

const limitOf = (text: string | undefined): number => {
  if (text === undefined) return Number.POSITIVE_INFINITY;
  if (/^\d{1,15}$/.test(text)) return Number(text);
  throw usageFailure(`--limit must be a whole number, not ${text}`);
};

const textLine =
  (encoding: TextEncoding) =>
  ({ key, value }: Cursor): string =>
    `${show(key, encoding)}\t${show(value, encoding)}\n`;

const jsonKeyLine = (key: Uint8Array): string => `${JSON.stringify({ key: show(key, 'base64') })}\n`;

const jsonLine = ({ key, value, expiresAtMs }: Cursor): string => {
  const expiry = expiresAtMs === 0 ? {} : { expiresAtMs };
  return `${JSON.stringify({ key: show(key, 'base64'), value: show(value, 'base64'), ...expiry })}\n`;
};
