// The encoding of the request for the read indexes of the groups that a node leads, and of its response
// (docs/formats/peer-call.md).

import { asGroupId, GROUP_COUNT_MAX, type GroupId } from '../cluster/groups.js';
import { ByteReader } from '../codec/byte-reader.js';
import { ByteWriter } from '../codec/byte-writer.js';
import { LEADER_CONSISTENCIES, type LeaderConsistency } from '../kv/read.js';

/** A leader's report on one group, made after it received the request. */
export interface ReadIndex {
  readonly group: GroupId;
  /** Every write that was acknowledged before the request is at or before this index. */
  readonly index: number;
  /** The group's time. Keys that expire later had not expired. */
  readonly timeMs: number;
}

export const encodeReadIndexRequest = (consistency: LeaderConsistency): Uint8Array =>
  Uint8Array.of(LEADER_CONSISTENCIES.indexOf(consistency));

/** @throws RangeError if the bytes are malformed */
export const decodeReadIndexRequest = (bytes: Uint8Array): LeaderConsistency => {
  const consistency = LEADER_CONSISTENCIES[new ByteReader(bytes).u8()];
  if (consistency === undefined) throw new RangeError('unknown consistency level');
  return consistency;
};

export const encodeReadIndexes = (indexes: readonly ReadIndex[]): Uint8Array => {
  const to = new ByteWriter(16 + 20 * indexes.length);
  to.varint(indexes.length);
  for (const { group, index, timeMs } of indexes) {
    to.varint(group);
    to.varint(index);
    to.varint(timeMs);
  }
  return to.view();
};

/** @throws RangeError if the bytes are malformed */
export const decodeReadIndexes = (bytes: Uint8Array): ReadIndex[] => {
  const from = new ByteReader(bytes);
  const indexes: ReadIndex[] = [];
  for (let left = from.varint(); left > 0; left--) {
    const group = from.varint();
    if (group < 1 || group >= GROUP_COUNT_MAX) throw new RangeError(`${group} is not a data group`);
    indexes.push({ group: asGroupId(group), index: from.varint(), timeMs: from.varint() });
  }
  return indexes;
};
