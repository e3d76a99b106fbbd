// Warns of a range that does not select what it appears to. The range is used as it is.
import { type CallShape, methodOf } from './call-options.js';
import type { ClientScope } from './client-scope.js';
import { binaryText } from './key-order.js';
import type { ScanRange } from './scan-pages.js';
import type { KeyRange } from './types.js';
import { keyText } from './values.js';

/** The first key after all those with a prefix, both as {@link binaryText}. */
const successorOf = (prefix: string): string =>
  prefix.replace(/([^\xff])\xff*$/, (_, last: string) => String.fromCharCode(last.charCodeAt(0) + 1));

/** Returns the kind of the mistake, and its description. */
const mistakeIn = (options: KeyRange, range: ScanRange | undefined): [string, string] | undefined => {
  if (options.prefix === undefined && Object.hasOwn(options, 'prefix')) {
    return ['prefix', "prefix: undefined, which matches all keys. If you mean that, pass prefix: ''"];
  }
  if (range === undefined || (range.start ?? range.end) === undefined) return undefined;
  const [prefix, start = '', end] = [range.prefix, range.start, range.end].map((bound) => bound && binaryText(bound));
  const low = range.startExclusive ? 'gt' : 'gte';
  const high = range.endInclusive ? 'lte' : 'lt';
  const lacks = (name: string, bound: Uint8Array): [string, string] => [
    name,
    `${name} ${keyText(bound)}, which lacks the prefix ${keyText(range.prefix)} and so selects all of its keys or ` +
      'none. A bound is a whole key: put the prefix before it',
  ];
  if (start !== '' && !start.startsWith(prefix!)) return lacks(low, range.start!);
  if (end === undefined) return undefined;
  if (!end.startsWith(prefix!) && end !== successorOf(prefix!)) return lacks(high, range.end!);
  if (start <= end) return undefined;
  const bounds = `${low} ${keyText(range.start!)} above ${high} ${keyText(range.end!)}`;
  return ['order', `${bounds}, which selects no key. The lower bound is ${low}, also with reverse`];
};

/** @param range the converted `options`, if they can have bounds */
export const warnOfRange = (scope: ClientScope, call: CallShape, options: KeyRange, range?: ScanRange): void => {
  const mistake = mistakeIn(options, range);
  if (mistake !== undefined) scope.warnOnce(call.form + mistake[0], `${methodOf(call)} got ${mistake[1]}`);
};
