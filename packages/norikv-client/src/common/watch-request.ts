// Validates the options of a watch and converts them to the fields of a `WatchRequest`.
import { LIMITS } from 'norikv-protocol';
import { checkArray, checkInteger } from './checks.js';
import { invalidArgument } from './errors.js';
import { checkPrefix } from './range-checks.js';
import { unpooledRows } from './rows.js';
import type { Bytes } from './types.js';
import type { WatchOptions } from './watch-types.js';

/** The fields of a `WatchRequest`. */
export interface WatchRequest {
  readonly keys: Uint8Array[];
  readonly prefixes: Uint8Array[];
  readonly initial: boolean;
  /** Asks the node to tell an expiry from another delete. */
  readonly expiries: true;
  readonly partial: boolean;
  /** Empty for none. */
  readonly cursor: string;
  readonly progressIntervalMs: number;
}

const toPrefix = (prefix: Bytes): Uint8Array => {
  const bytes = unpooledRows.toBytes('prefix', prefix);
  checkPrefix(bytes);
  if (bytes.length <= LIMITS.keyBytesMax) return bytes;
  throw invalidArgument(`The prefix has ${bytes.length} bytes; the limit is ${LIMITS.keyBytesMax}`);
};

const listOf = (name: string, one: Bytes | undefined, many: readonly Bytes[] | undefined): Bytes[] => [
  ...(one === undefined ? [] : [one]),
  ...checkArray(name, many),
];

/** Accepts a cursor as programs store it: with a line break, or as null before the first one was saved. */
const toCursor = (cursor: unknown, initial: boolean): string => {
  if (cursor === undefined || cursor === null) return '';
  if (typeof cursor !== 'string') throw invalidArgument(`cursor must be a string, not ${typeof cursor}`);
  // Starting at the present would silently skip the changes since the cursor that was lost.
  if (cursor.trim() === '' && !initial) throw invalidArgument('cursor is empty; omit it, or add initial: true');
  return cursor.trim();
};

/** @throws NoriError `INVALID_ARGUMENT` */
export const toWatchRequest = (options: WatchOptions): WatchRequest => {
  const { initial = false, partial = false } = options;
  const { progressIntervalMs = LIMITS.watchProgressMsDefault } = options;
  const keys = listOf('keys', options.key, options.keys);
  const prefixes = listOf('prefixes', options.prefix, options.prefixes);
  const count = keys.length + prefixes.length;
  if (count === 0 && (options.keys ?? options.prefixes) !== undefined)
    throw invalidArgument('The list of keys or prefixes is empty. Omit it; a watch that names nothing has all keys');
  if (count > LIMITS.watchRangesMax) {
    throw invalidArgument(`The watch has ${count} keys and prefixes; the limit is ${LIMITS.watchRangesMax}`);
  }
  if (typeof initial !== 'boolean') throw invalidArgument('initial must be true or false');
  if (typeof partial !== 'boolean') throw invalidArgument('partial must be true or false');
  checkInteger('progressIntervalMs', progressIntervalMs, LIMITS.watchProgressMsMin, LIMITS.watchProgressMsMax);
  return {
    keys: keys.map(unpooledRows.toKey),
    prefixes: count === 0 ? [new Uint8Array(0)] : prefixes.map(toPrefix),
    initial,
    expiries: true,
    partial,
    cursor: toCursor(options.cursor, initial),
    progressIntervalMs,
  };
};
