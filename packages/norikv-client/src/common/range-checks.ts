// Refuses a range that would not select what it appears to.
import { invalidArgument } from './errors.js';
import { binaryText } from './key-order.js';
import type { ScanRange } from './scan-pages.js';
import type { Bytes } from './types.js';
import { invalidKey } from './values.js';

/** The first key after all those with a prefix, both as {@link binaryText}. */
const successorOf = (prefix: string): string =>
  prefix.replace(/([^\xff])\xff*$/, (_, last: string) => String.fromCharCode(last.charCodeAt(0) + 1));

/** An empty variable must not select the keys of every tenant. @throws NoriError `INVALID_ARGUMENT` */
export const checkPrefix = (prefix: Bytes | undefined): void => {
  if (prefix?.length === 0) throw invalidArgument('The prefix is empty. To select all keys, omit it');
};

/** A bound without the prefix is the caller's attempt at a relative bound. @throws NoriError `INVALID_ARGUMENT` */
export const checkBounds = (range: ScanRange): void => {
  if ((range.start ?? range.end) === undefined) return;
  const [prefix, start = '', end] = [range.prefix, range.start, range.end].map((bound) => bound && binaryText(bound));
  const refuseBound = (name: string, bound: Uint8Array): never => {
    throw invalidKey(
      `${name} lacks the prefix, and so would select all of its keys or none. A bound is a whole key: put the prefix ` +
        'before it',
      bound,
    );
  };
  if (start !== '' && !start.startsWith(prefix!)) refuseBound('The lower bound', range.start!);
  if (end && !end.startsWith(prefix!) && end !== successorOf(prefix!)) refuseBound('The upper bound', range.end!);
};
