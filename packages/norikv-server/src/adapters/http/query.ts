// Strict parsing of query strings. Unknown and repeated parameters are errors, because silently dropping a condition is
// worse than rejecting the request.

import { nearestName } from 'nori-observe/option-names';
import { LIMITS } from 'norikv-protocol';
import { invalid } from '../../core/requests/validation.js';
import { excerpt } from '../../domain/excerpt.js';
import { decodeKey } from './key-path.js';

/** Says which of the `allowed` names was probably meant, and lists them all. */
export const allowedNames = (name: string, allowed: readonly string[]): string => {
  const nearest = nearestName(name, allowed);
  return `allowed are ${allowed.join(', ')}${nearest === undefined ? '' : `. Did you mean ${nearest}?`}`;
};

/**
 * Parses `search` (without `?`).
 *
 * @param repeatable the parameters that may be given several times. Read them with {@link bytesParameters}
 * @throws NodeError `INVALID_ARGUMENT`
 */
export const parseQuery = (
  search: string,
  allowed: readonly string[],
  repeatable: readonly string[] = [],
): ReadonlyMap<string, string> => {
  const parameters = new Map<string, string>();
  for (const [name, value] of new URLSearchParams(search)) {
    if (!allowed.includes(name)) {
      const names = allowed.length === 0 ? 'this path takes none' : allowedNames(name, allowed);
      throw invalid(`Unknown parameter '${excerpt(name)}': ${names}`);
    }
    if (parameters.has(name) && !repeatable.includes(name)) throw invalid(`Parameter '${name}' is given twice`);
    // An unset variable must not select all keys.
    if (name === 'prefix' && value === '')
      throw invalid(
        `prefix is empty: ${allowed.includes('all') ? 'to delete all keys, use all=true instead' : 'omit it to select all keys'}`,
      );
    parameters.set(name, value);
  }
  return parameters;
};

/** Reads each value of a binary parameter, in which `+` is a space. @throws NodeError `INVALID_ARGUMENT` */
export const bytesParameters = (search: string, name: string): Uint8Array[] =>
  search
    .split('&')
    .filter((part) => new URLSearchParams(part).has(name))
    .map((part) => decodeKey(part.replace(/^[^=]*=?/, '').replaceAll('+', ' '), name));

/** Reads a binary parameter. Returns undefined if it is missing or empty. @throws NodeError `INVALID_ARGUMENT` */
export const bytesParameter = (search: string, name: string): Uint8Array | undefined =>
  bytesParameters(search, name).find(({ length }) => length > 0);

/**
 * Parses milliseconds, rounded up, and returns 0 for a missing parameter. An explicit 0 is rejected, because a caller that computed
 * it does not mean "unlimited".
 *
 * @param otherwise advice for a caller that sent 0
 * @throws NodeError `INVALID_ARGUMENT`
 */
export const durationParameter = (name: string, text: string | undefined, otherwise: string): number =>
  countParameter(name, text && roundedUp(text), LIMITS.integerMax, otherwise);

/** Rounds a decimal number up. Returns any other text as it is. */
const roundedUp = (text: string): string => (/^\d+\.\d+$/.test(text) ? `${Math.ceil(Number(text))}` : text);

/** The same for a number up to `max`. @throws NodeError `INVALID_ARGUMENT` */
export const countParameter = (name: string, text: string | undefined, max: number, otherwise: string): number => {
  if (text === undefined) return 0;
  const value = Number(text);
  if (/^\d+$/.test(text) && value > 0 && value <= max) return value;
  const highest = max === LIMITS.integerMax ? '2^53 - 1' : max;
  throw invalid(`${name} is '${excerpt(text)}': must be an integer from 1 to ${highest}; ${otherwise}`);
};

/** Parses a choice, ignoring case because some languages write `True`. @throws NodeError `INVALID_ARGUMENT` */
export const choiceParameter = <T extends string>(
  name: string,
  text: string | undefined,
  allowed: readonly T[],
  absent: T,
): T => {
  if (text === undefined) return absent;
  const lower = text.toLowerCase();
  const choice = allowed.find((value) => value === lower);
  if (choice === undefined) throw invalid(`${name} is '${excerpt(text)}': allowed are ${allowed.join(', ')}`);
  return choice;
};
