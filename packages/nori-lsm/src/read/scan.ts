// Scans: iterators over a cursor. The asynchronous one yields to the event loop between time slices and
// during asynchronous disk reads.

import type { Clock } from 'nori-io';
import { copyOut } from 'nori-sstable';
import { closedError, LsmError } from '../base/errors.js';
import { decodeEntry, decodeKey, toFormat } from '../base/formats.js';
import { describeValue } from '../base/quote.js';
import type { As, CursorOptions, MergedCursor, ScanOptions } from '../base/read-types.js';
import { TimeSlice } from '../base/time-slice.js';
import type { DbCursor } from './db-cursor.js';

/** Entries examined between two checks of the time slice, which bounds the time spent skipping deleted entries. */
export const STEPS_MAX = 64;

type ScanCursor = DbCursor | MergedCursor;

export type AnyScanOptions = ScanOptions | As<ScanOptions>;

const entryOf = (cursor: DbCursor): [key: Uint8Array, value: Uint8Array] => [cursor.key, cursor.value];
const copiedEntryOf = ({ key, value }: DbCursor): [key: Uint8Array, value: Uint8Array] => [
  key,
  copyOut(value, 0, value.length),
];
const textEntryOf = (cursor: DbCursor): unknown => decodeEntry(cursor.key, cursor.value, 'text');
const jsonEntryOf = (cursor: DbCursor): unknown => decodeEntry(cursor.key, cursor.value, 'json');

const keyOf = (cursor: ScanCursor): Uint8Array => cursor.key;
const textKeyOf = (cursor: ScanCursor): string => decodeKey(cursor.key);

/** Returns the function that reads a cursor's entry in the scan's format. */
export const entryReader = (options: AnyScanOptions, copyValues: boolean): ((cursor: DbCursor) => unknown) => {
  const format = toFormat(options?.as);
  if (format === undefined) return copyValues ? copiedEntryOf : entryOf;
  return format === 'text' ? textEntryOf : jsonEntryOf;
};

/** As {@link entryReader}, for the key alone. */
export const keyReader = (options: AnyScanOptions): ((cursor: ScanCursor) => unknown) =>
  toFormat(options?.as) === undefined ? keyOf : textKeyOf;

/** See `Lsm.scanSync`. */
export function* scanCursorSync<C extends ScanCursor, T>(
  open: (options: CursorOptions) => C,
  itemOf: (cursor: C) => T,
  options: AnyScanOptions,
): Generator<T, void, undefined> {
  let left = limitOf(options);
  if (left === 0) return;
  const cursor = open({ ...options, unpositioned: true });
  try {
    cursor.first();
    while (cursor.valid) {
      yield itemOf(cursor);
      if (--left === 0) return;
      assertOpen(cursor);
      cursor.next();
    }
  } finally {
    cursor.close();
  }
}

/** See `Lsm.scan`. */
export async function* scanCursor<C extends ScanCursor, T>(
  open: (options: CursorOptions) => C,
  itemOf: (cursor: C) => T,
  clock: Clock,
  options: AnyScanOptions,
): AsyncGenerator<T, void, undefined> {
  let left = limitOf(options);
  if (left === 0) return;
  const cursor = open({ ...options, unpositioned: true, stepsMax: STEPS_MAX, asyncReads: true });
  try {
    const slice = new TimeSlice(clock);
    cursor.first();
    for (;;) {
      const isThere = cursor.valid;
      if (isThere) {
        yield itemOf(cursor);
        if (--left === 0) return;
      } else if (!cursor.isUnderWay) {
        assertOpen(cursor);
        return;
      }
      const read = isThere ? undefined : cursor.pendingRead;
      if (read !== undefined) await read;
      if (slice.isOver()) await slice.next();
      if (isThere) cursor.next();
      else cursor.resume();
    }
  } finally {
    cursor.close();
  }
}

/** Closing the database closes its cursors. That must not look like the end of the range. */
const assertOpen = (cursor: ScanCursor): void => {
  if (!cursor.isOpen) throw closedError();
};

const limitOf = (options: AnyScanOptions): number => {
  const { limit } = options;
  if (limit === undefined || limit === -1) return Infinity;
  if (Number.isInteger(limit) && limit >= 0) return limit;
  if (limit === Infinity) return limit;
  throw new LsmError(
    'LSM_INVALID_ARGUMENT',
    `limit must be a whole number, or -1 for no limit, not ${describeValue(limit)}.`,
  );
};
