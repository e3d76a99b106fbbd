// Refuses unknown option names, and prefixes that are given without a value.
import { optionsProblem } from 'nori-observe/option-names';
import { compareKeys } from './bytes.js';
import { type CallShape, DELETE, GET, KEY_OPERATION } from './call-shapes.js';
import { invalid, LsmError } from './errors.js';
import { boundOf } from './key-range.js';
import type { KeyBounds } from './read-types.js';

/** @throws LsmError `LSM_INVALID_ARGUMENT`, or the call's own code */
export const checkOptions = (options: unknown, call: CallShape): void => {
  if (options !== undefined) checkObject(options, call);
};

const checkObject = (options: unknown, { title, names, advice, code }: CallShape): void => {
  const problem = optionsProblem(title, options, names);
  if (problem === undefined) return;
  const message = `${problem}. ${advice ? `${advice}. ` : ''}Nothing was read or written.`;
  throw new LsmError(code ?? 'LSM_INVALID_ARGUMENT', message);
};

/**
 * As {@link checkOptions}, for options that select keys. A prefix without a value would select all of them.
 * @throws LsmError `LSM_INVALID_ARGUMENT`
 */
export const checkRange = (range: KeyBounds, call: CallShape): void => {
  checkObject(range, call);
  if (!('prefix' in range)) return;
  if (range.prefix != null && range.prefix.length !== 0) {
    checkBoundsIn(boundOf(range.prefix), range);
    return;
  }
  // A detached prefix has a message of its own.
  if (range.prefix != null) boundOf(range.prefix);
  throw invalid(`Nothing was read or written: the prefix of ${call.title} is empty or undefined. For none, omit it`);
};

/** A bound that is meant to follow the prefix, as in `{ prefix: 'user:', gt: '2' }`, would select all or none of its keys. */
const checkBoundsIn = (prefix: Uint8Array, range: KeyBounds): void => {
  for (const name of BOUNDS) {
    const bound = range[name];
    if (bound?.length && compareKeys(boundOf(bound).subarray(0, prefix.length), prefix) !== 0)
      throw invalid(`Nothing was read or written: ${name} does not start with the prefix. A bound is a whole key`);
  }
};

// The next three run once per key. Comparing with literals is several times cheaper than a lookup in `names`.

/** {@link checkOptions} for a point read. */
export const checkReadOptions = (options: object): void => {
  let isKnown = options?.constructor === Object;
  for (const name in options) if (name !== 'snapshot') isKnown = false;
  // `keys.map(db.get, db)` passes an index.
  if (!isKnown && typeof options !== 'number') checkOptions(options, GET);
};

/** {@link checkOptions} for a put or delete. */
export const checkWriteOptions = (options: object, call: CallShape): void => {
  let isKnown = options?.constructor === Object;
  for (const name in options) {
    if (name === 'ttlMs' ? call === DELETE : name !== 'durability' && name !== 'ifVersion' && name !== 'ifAbsent')
      isKnown = false;
  }
  if (!isKnown) checkOptions(options, call);
};

/** {@link checkOptions} for a put, delete or check in a batch. */
export const checkKeyOperation = (operation: object): void => {
  let isKnown = operation.constructor === Object;
  for (const name in operation) {
    if (name !== 'type' && name !== 'key' && name !== 'value' && !KEY_OPERATION.names.has(name)) isKnown = false;
  }
  if (!isKnown) checkOptions(operation, KEY_OPERATION);
};

/** For an argument after a write's options. */
export const refuseSurplus = (): never => {
  throw invalid('Nothing was written: there are too many arguments. Pass one options object');
};

const BOUNDS = ['gte', 'gt', 'lte', 'lt'] as const;
