// Reads the group IDs in peer calls. Both functions throw a `RangeError` for a number outside their range.
import { asGroupId, GROUP_COUNT_MAX, type GroupId } from '../cluster/groups.js';
import type { ByteReader } from '../codec/byte-reader.js';

const read = (from: ByteReader, min: number, what: string): GroupId => {
  const group = from.varint();
  if (group < min || group >= GROUP_COUNT_MAX) throw new RangeError(`${group} is not ${what}`);
  return asGroupId(group);
};

/** A data group or the meta group. */
export const readGroup = (from: ByteReader): GroupId => read(from, 0, 'a group');

export const readDataGroup = (from: ByteReader): GroupId => read(from, 1, 'a data group');
