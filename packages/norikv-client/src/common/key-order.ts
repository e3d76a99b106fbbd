// Compares keys and ranges bytewise, as the nodes do.
import type { ScanRequestFields } from 'norikv-protocol';

/** One character per byte. These strings compare like the keys, and can index a map. */
export const binaryText = (key: Uint8Array): string => Reflect.apply(String.fromCharCode, undefined, key);

/** Returns whether a key, as {@link binaryText}, is in the range. */
export const rangeTest = (range: ScanRequestFields): ((key: string) => boolean) => {
  const [prefix, start, end] = [range.prefix, range.start, range.end].map((bound) => bound && binaryText(bound));
  return (key) =>
    key.startsWith(prefix!) &&
    (start === undefined || (range.startExclusive ? key > start : key >= start)) &&
    (end === undefined || (range.endInclusive ? key <= end : key < end));
};
