// Encodes lists, and reads a choice from a fixed list.
import type { ByteReader } from './byte-reader.js';
import type { ByteWriter } from './byte-writer.js';

export const encodeList = <T>(items: readonly T[], to: ByteWriter, encode: (item: T, to: ByteWriter) => void): void => {
  to.varint(items.length);
  for (const item of items) encode(item, to);
};

/** Every item has at least one byte, so a false count ends at the end of the data. */
export const decodeList = <T>(from: ByteReader, decode: (from: ByteReader) => T): T[] => {
  const items: T[] = [];
  for (let left = from.varint(); left > 0; left--) items.push(decode(from));
  return items;
};

/** Reads a byte that is a position in `choices`. @throws RangeError */
export const readChoice = <T>(choices: readonly T[], from: ByteReader): T => {
  const number = from.u8();
  if (number >= choices.length) throw new RangeError(`${number} is none of ${choices.join(', ')}`);
  return choices[number]!;
};
