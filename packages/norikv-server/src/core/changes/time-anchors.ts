// The file of time anchors (docs/formats/data-directory.md).
import type { GroupId } from '../../domain/cluster/groups.js';
import { ByteReader } from '../../domain/codec/byte-reader.js';
import { ByteWriter } from '../../domain/codec/byte-writer.js';
import type { Version } from '../../domain/kv/version.js';
import { readDataGroup } from '../../domain/peer-calls/group-id.js';

const FORMAT = 1;

/** A committed position, and the group's time there. */
export interface TimeAnchor extends Version {
  readonly timeMs: number;
}

export const encodeAnchors = (byGroup: ReadonlyMap<GroupId, readonly TimeAnchor[]>): Uint8Array => {
  const to = new ByteWriter(1024);
  to.u8(FORMAT);
  for (const [group, anchors] of byGroup) {
    to.varint(group);
    to.varint(anchors.length);
    for (const { term, index, timeMs } of anchors) for (const value of [term, index, timeMs]) to.varint(value);
  }
  return to.view();
};

/** @throws RangeError */
export const decodeAnchors = (bytes: Uint8Array): Map<GroupId, TimeAnchor[]> => {
  const from = new ByteReader(bytes);
  if (from.u8() !== FORMAT) throw new RangeError('unknown format of time anchors');
  const byGroup = new Map<GroupId, TimeAnchor[]>();
  while (from.remaining > 0) {
    const anchors: TimeAnchor[] = [];
    byGroup.set(readDataGroup(from), anchors);
    for (let count = from.varint(); count > 0; count--) {
      anchors.push({ term: from.varint(), index: from.varint(), timeMs: from.varint() });
    }
  }
  return byGroup;
};
