// The flags with which `scan` and `export` select a range of keys.
import type { ScanOptions } from 'norikv-client';

export interface RangeFlags {
  readonly prefix?: string | undefined;
  readonly start?: string | undefined;
  readonly after?: string | undefined;
  readonly end?: string | undefined;
  readonly reverse?: boolean | undefined;
}

export type Bounds = { readonly [Name in keyof Pick<ScanOptions, 'gt' | 'gte' | 'lt'>]: string };

/** As in the REST API. An empty key is no bound, as on a script's first page. */
export const boundsOf = ({ start, after, end, reverse }: RangeFlags): Bounds => {
  const lower = start ? { gte: start } : {};
  const upper = end ? { lt: end } : {};
  const isAbove = (key: string | undefined, other: string | undefined): boolean =>
    !!key && !!other && Buffer.compare(Buffer.from(key), Buffer.from(other)) > 0;
  if (!after || (reverse ? isAbove(after, end) : isAbove(start, after))) return { ...lower, ...upper };
  return reverse ? { ...lower, lt: after } : { gt: after, ...upper };
};

/** Returns the test of these bounds, for keys that no scan has selected. */
export const boundsTest = ({ gt, gte, lt }: Bounds): ((key: Uint8Array) => boolean) => {
  const [after, start, end] = [gt, gte, lt].map((bound) => (bound === undefined ? undefined : Buffer.from(bound)));
  return (key) =>
    (!after || after.compare(key) < 0) && (!start || start.compare(key) <= 0) && (!end || end.compare(key) > 0);
};
