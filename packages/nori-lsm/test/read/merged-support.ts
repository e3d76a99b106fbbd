// Reads merged cursors, and computes what they should return.
import type { KeyedStore, Lsm, MergedCursor, MergedCursorOptions } from '../../src/index.js';
import { hex } from '../support.js';

interface Row {
  readonly key: string;
  readonly prefixIndex: number;
  readonly expiresAtMs: number;
  readonly valueLength: number;
  readonly value: string;
}

export const joined = (prefix: Uint8Array, key: Uint8Array | string): Uint8Array =>
  Buffer.concat([prefix, Buffer.from(key)]);

/** The rows according to one ordinary cursor per prefix. */
export const expectedRows = (
  store: KeyedStore,
  prefixes: readonly Uint8Array[],
  options: MergedCursorOptions = {},
): Row[] => {
  const { snapshot, showExpired, reverse } = options;
  const rows: Row[] = [];
  for (const [prefixIndex, prefix] of prefixes.entries()) {
    const [gt, gte, lt, lte] = [options.gt, options.gte, options.lt, options.lte].map(
      (key) => key && joined(prefix, key),
    );
    const cursor = store.cursor({
      ...(prefix.length > 0 && { prefix }),
      gt,
      gte,
      lt,
      lte,
      ...(snapshot && { snapshot }),
      showExpired,
    });
    for (; cursor.valid; cursor.next()) {
      const { value, expiresAtMs } = cursor;
      const key = hex(cursor.key.slice(prefix.length));
      rows.push({ key, prefixIndex, expiresAtMs, valueLength: value.length, value: hex(value) });
    }
    cursor.close();
  }
  rows.sort((a, b) => Number(a.key > b.key) - Number(a.key < b.key));
  return reverse ? rows.reverse() : rows;
};

/** Asks for the key directories of all runs, and waits for them. With `keyFiles: 'always'`, one call is enough. */
export const provideDirectories = async (
  db: Lsm,
  prefixes: readonly Uint8Array[],
  store: KeyedStore = db,
): Promise<void> => {
  const cursor = openMerged(store, prefixes, {});
  cursor.first();
  cursor.close();
  await db.buildKeyFiles();
};

/** Reads all rows and closes the cursor. `between` gets the number of rows so far, before each move. */
export const drain = async (cursor: MergedCursor, between?: (count: number) => unknown): Promise<Row[]> => {
  const rows: Omit<Row, 'value'>[] = [];
  try {
    for (cursor.first(); cursor.valid || cursor.isUnderWay; cursor.valid ? cursor.next() : cursor.resume()) {
      const { key, prefixIndex, expiresAtMs, valueLength } = cursor;
      if (cursor.valid) rows[cursor.keep()] = { key: hex(key), prefixIndex, expiresAtMs, valueLength };
      await between?.(rows.length);
      await cursor.pendingRead;
    }
    while (!cursor.readKept()) await cursor.pendingRead;
  } finally {
    cursor.close();
  }
  return rows.map((row, n) => ({ ...row, value: hex(cursor.keptValue(n)) }));
};

/** Only the cursor of `keys` has an empty prefix. */
export const openMerged = (store, prefixes, options) =>
  prefixes[0]?.length === 0 ? store.openKeyCursor(options) : store.mergedCursor(prefixes, options);
