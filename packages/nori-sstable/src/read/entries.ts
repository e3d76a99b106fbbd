// Iterates over a table as a sorted map. Unlike a cursor, it returns copies, and only the current value of each key.
import { checkOptions } from '../check-options.js';
import { compareKeys } from '../compare.js';
import { SSTableError } from '../errors.js';
import { KIND_PUT } from '../format/constants.js';
import { type BytesOrText, toBytes, toText } from '../text.js';
import type { TableCursor, TableCursorOptions } from './table-cursor.js';

/** The keys that `SSTableReader.entries` returns. All given conditions apply. */
export interface EntryRange {
  readonly prefix?: BytesOrText | undefined;
  readonly gte?: BytesOrText | undefined;
  readonly gt?: BytesOrText | undefined;
  readonly lte?: BytesOrText | undefined;
  readonly lt?: BytesOrText | undefined;
  /** Descending key order. Default: false. */
  readonly reverse?: boolean | undefined;
  /** `text` decodes keys and values as UTF-8. Default: `bytes`. */
  readonly as?: 'bytes' | 'text' | undefined;
}

type Pair<T> = [key: T, value: T];
/** Pairs of key and value, in the form of a `Map`'s entries. */
export type Entries<T> = Generator<Pair<T>, void, undefined>;

const NAMES = ['prefix', 'gte', 'gt', 'lte', 'lt', 'reverse', 'as'];
export const ENTRIES_CURSOR: TableCursorOptions = { adaptiveReadAheadBytesMax: 64 * 1024 };

/** @throws SSTableError `SSTABLE_INVALID_OPTION` */
export function entriesOf(cursor: TableCursor, range: EntryRange): Entries<BytesOrText> {
  checkRange(range);
  const [prefix, gte, gt, lte, lt] = [range.prefix, range.gte, range.gt, range.lte, range.lt].map((key) =>
    key === undefined ? undefined : new Uint8Array(toBytes('key', key)),
  );
  for (const bound of [gte, gt, lte, lt]) {
    if (prefix && bound?.length && compareKeys(bound.subarray(0, prefix.length), prefix) !== 0)
      refuse('A bound does not start with the prefix. Pass a whole key');
  }
  const lower = sorted([prefix, gte, gt && afterKey(gt)]).at(-1) ?? new Uint8Array(0);
  const upper = sorted([prefix && afterPrefix(prefix), lt, lte && afterKey(lte)])[0];
  const entries = range.reverse ? descending(cursor, lower, upper) : ascending(cursor, lower, upper);
  return range.as === 'text' ? decoded(entries) : entries;
}

function refuse(message: string): never {
  throw new SSTableError('SSTABLE_INVALID_OPTION', message);
}

/** An ignored bound would return the wrong keys. */
function checkRange(range: EntryRange): void {
  checkOptions('entries', range, NAMES);
  if ('prefix' in range && !range.prefix?.length) refuse('The prefix is empty or undefined. To read all keys, omit it');
  if (![undefined, 'bytes', 'text'].includes(range.as)) refuse("as must be 'bytes' or 'text'");
}

const sorted = (keys: (Uint8Array | undefined)[]): Uint8Array[] =>
  keys.filter((key) => key !== undefined).sort(compareKeys);

const afterKey = (key: Uint8Array): Uint8Array => Uint8Array.from([...key, 0]);

/** The lowest key above all that have the prefix, if there is one. */
function afterPrefix(prefix: Uint8Array): Uint8Array | undefined {
  const last = prefix.findLastIndex((byte) => byte < 0xff);
  return last < 0 ? undefined : prefix.subarray(0, last + 1).with(last, prefix[last]! + 1);
}

const isOn = (cursor: TableCursor, key: Uint8Array): boolean => cursor.valid && compareKeys(cursor.key, key) === 0;

const currentValue = (cursor: TableCursor): Uint8Array | undefined =>
  cursor.kind === KIND_PUT ? new Uint8Array(cursor.value) : undefined;

function* ascending(cursor: TableCursor, lower: Uint8Array, upper: Uint8Array | undefined): Entries<Uint8Array> {
  cursor.seek(lower);
  while (cursor.valid && (upper === undefined || compareKeys(cursor.key, upper) < 0)) {
    const key = new Uint8Array(cursor.key);
    const value = currentValue(cursor);
    while (isOn(cursor, key)) cursor.next();
    if (value !== undefined) yield [key, value];
  }
}

function* descending(cursor: TableCursor, lower: Uint8Array, upper: Uint8Array | undefined): Entries<Uint8Array> {
  if (upper === undefined) cursor.last();
  else cursor.seekBefore(upper);
  while (cursor.valid && compareKeys(cursor.key, lower) >= 0) {
    const key = new Uint8Array(cursor.key);
    let value: Uint8Array | undefined;
    // In this direction, the newest version comes last.
    for (; isOn(cursor, key); cursor.prev()) value = currentValue(cursor);
    if (value !== undefined) yield [key, value];
  }
}

function* decoded(entries: Entries<Uint8Array>): Entries<string> {
  for (const [key, value] of entries) yield [toText(key), toText(value)];
}
