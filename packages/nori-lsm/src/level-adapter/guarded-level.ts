// Refuses the arguments that abstract-level would replace by its defaults, on a database and on its sublevels.
import type { AbstractLevel } from 'abstract-level';
import { isBytes } from 'nori-io';
import { invalid } from '../base/errors.js';
import { BOUND_NAMES } from '../base/key-range.js';
import { guardEncoding } from './guarded-encoding.js';
import { levelError, levelErrorOf } from './level-error.js';

type Method = (...call: unknown[]) => unknown;
type Hooked = { readonly hooks: { readonly prewrite: { readonly noop: boolean } } };
type Guarded = Record<
  | 'put'
  | 'del'
  | 'clear'
  | 'sublevel'
  | '_assertValidValue'
  | 'keyEncoding'
  | 'valueEncoding'
  | 'iterator'
  | 'keys'
  | 'values',
  Method
>;

/** A promise, a `Map` or an array has no options, so it would select everything. */
const isObject = (options: unknown): options is Readonly<Record<string, unknown>> =>
  Object.prototype.toString.call(options) === '[object Object]';

const isLimit = (limit: unknown): boolean =>
  limit === Number.POSITIVE_INFINITY || (Number.isInteger(limit) && (limit as number) >= -1);

/** abstract-level would encode an undefined bound as text, and take an invalid limit for none. */
export const checkClear = (options: unknown = {}, extra?: unknown): void => {
  if (extra !== undefined) throw levelErrorOf(invalid('Nothing was deleted: clear takes one object'));
  if (isObject(options) && 'limit' in options && !isLimit(options.limit)) {
    throw levelErrorOf(invalid('Nothing was deleted: the limit of clear must be an integer'));
  }
  if (isObject(options) && typeof options.reverse === 'string') {
    throw levelErrorOf(invalid('Nothing was deleted: reverse must be true or false, not text'));
  }
  if (!isObject(options) || BOUND_NAMES.some((name) => name in options && options[name] == null)) {
    throw levelErrorOf(invalid('Nothing was deleted: clear takes an object whose bounds, if given, have values'));
  }
  if ([options.gte, options.gt].some((bound) => bound === '' || (isBytes(bound) && bound.length === 0)))
    throw levelErrorOf(invalid('Nothing was deleted: the lower bound of clear is empty. For none, omit it'));
};

/** Wraps `iterator`, `keys` or `values`, which would take a limit such as NaN or '10' for none. */
export const guardLimit = (open: (options: never) => unknown) =>
  function (this: unknown, ...call: unknown[]): unknown {
    const [options] = call;
    if (options != null && !isObject(options))
      throw levelErrorOf(invalid('Nothing was read: the range must be an object'));
    if (isObject(options) && options.limit != null && !isLimit(options.limit))
      throw levelErrorOf(invalid('Nothing was read: the limit must be an integer'));
    return open.apply(this, call as [never]);
  };

export const checkDelete = ({ ttlMs }: { readonly ttlMs?: unknown }): void => {
  if (ttlMs !== undefined) throw levelErrorOf(invalid('Nothing was written: only a put takes ttlMs'));
};

/** Replaces the check of abstract-level, whose encodings would store a promise as `[object Promise]` or `{}`. */
export const checkValue = (value: unknown): void => {
  if (value === null || value === undefined)
    throw levelError('LEVEL_INVALID_VALUE', 'Value cannot be null or undefined');
  if (typeof value === 'function' || typeof (value as PromiseLike<unknown>).then === 'function')
    throw levelError('LEVEL_INVALID_VALUE', 'Value cannot be a promise or a function');
};

/** abstract-level would write to the parent instead. It uses null for an operation that it has already prefixed. */
export const checkSublevel = (options: object): void => {
  if ('sublevel' in options && options.sublevel === undefined)
    throw levelErrorOf(invalid('Nothing was written: sublevel is undefined. To write to the parent, omit it'));
};

const refused = (problem: string): Promise<never> =>
  Promise.reject(levelErrorOf(invalid(`Nothing was written: ${problem}`)));

/**
 * A number in place of a write's options may be meant as its TTL. Only a batch's operations honour `sublevel`.
 * @param db the receiver of a put or delete, which a prewrite hook turns into a batch
 */
export const writeRefusal = (options: unknown, db?: object): Promise<never> | undefined => {
  if (options === undefined || options === null) return undefined;
  if (!isObject(options)) return refused('the options must be an object, as in { ttlMs }');
  if (options.sublevel == null || (db as Hooked | undefined)?.hooks.prewrite.noop === false) return undefined;
  return refused("only a batch's operations take a sublevel. Write through it");
};

/** A sublevel has normalized its arguments by the time it calls the database. */
export const guardSublevel = <Sublevel extends Pick<AbstractLevel<never>, 'status'>>(sublevel: Sublevel): Sublevel => {
  const {
    put,
    del,
    clear,
    sublevel: nested,
    keyEncoding,
    valueEncoding,
    iterator,
    keys,
    values,
  } = sublevel as unknown as Guarded;
  const guarded: Guarded = {
    put: (...call) => writeRefusal(call[2], sublevel) ?? put.apply(sublevel, call),
    del: (...call) => writeRefusal(call[1], sublevel) ?? del.apply(sublevel, call),
    clear: async (options, extra) => {
      checkClear(options, extra);
      return clear.call(sublevel, options);
    },
    iterator: guardLimit(iterator),
    keys: guardLimit(keys),
    values: guardLimit(values),
    _assertValidValue: checkValue,
    keyEncoding: guardEncoding(keyEncoding),
    valueEncoding: guardEncoding(valueEncoding),
    sublevel: (...call) => guardSublevel(nested.apply(sublevel, call) as Sublevel),
  };
  return Object.assign(sublevel, guarded);
};
