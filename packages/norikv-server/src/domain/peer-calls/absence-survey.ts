// The response to `PEER_METHOD.surveyAbsence` (docs/formats/peer-call.md). The request is a node id as UTF-8.

import { asGroupId, type GroupId } from '../cluster/groups.js';
import { ByteReader } from '../codec/byte-reader.js';
import { ByteWriter } from '../codec/byte-writer.js';
import { decodeList, encodeList } from '../codec/lists.js';

/** What one member knows about another node and about that node's groups. */
export interface AbsenceSurvey {
  /** How long the member has had no connection to the node. 0: it has one. */
  readonly absentMs: number;
  /** The groups that the member leads, and whose quorum has just confirmed that. */
  readonly confirmed: readonly GroupId[];
  /** The groups of which the member has never created a replica. */
  readonly blank: readonly GroupId[];
}

export const encodeAbsenceSurvey = ({ absentMs, confirmed, blank }: AbsenceSurvey): Uint8Array => {
  const to = new ByteWriter(256);
  to.varint(Math.ceil(absentMs));
  for (const groups of [confirmed, blank]) encodeList(groups, to, (group) => to.varint(group));
  return to.view();
};

/** @throws RangeError if the bytes are malformed */
export const decodeAbsenceSurvey = (bytes: Uint8Array): AbsenceSurvey => {
  const from = new ByteReader(bytes);
  return { absentMs: from.varint(), confirmed: readGroups(from), blank: readGroups(from) };
};

const readGroups = (from: ByteReader): GroupId[] => decodeList(from, () => asGroupId(from.varint()));
