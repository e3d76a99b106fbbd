// The encoding of the steps of a consistent cut, and of their responses (docs/formats/peer-call.md).

import type { GroupId } from '../cluster/groups.js';
import { ByteReader } from '../codec/byte-reader.js';
import { readText, writeText } from '../codec/byte-text.js';
import { ByteWriter } from '../codec/byte-writer.js';
import { decodeList, encodeList } from '../codec/lists.js';
import { readDataGroup } from './group-id.js';

/** The position is the number on the wire. */
const KINDS = ['locate', 'pause', 'resume'] as const;

/** The last entry of a leader's log. Its term is the one in which that node leads. */
export interface LogEnd {
  readonly group: GroupId;
  readonly term: number;
  readonly index: number;
}

export type CutStep =
  /** Start these groups if they have never been used. Response: the ends of the logs that the callee leads. */
  | { readonly kind: 'locate'; readonly start: readonly GroupId[] }
  /** Stop proposing. Response: as for `locate`. */
  | { readonly kind: 'pause'; readonly attempt: string }
  /** End the attempt's pause. Response: those of `ends` that the callee has confirmed. */
  | { readonly kind: 'resume'; readonly attempt: string; readonly ends: readonly LogEnd[] };

export const encodeCutStep = (step: CutStep): Uint8Array => {
  const to = new ByteWriter(256);
  to.u8(KINDS.indexOf(step.kind));
  if (step.kind === 'locate') encodeList(step.start, to, (group) => to.varint(group));
  else writeText(step.attempt, to);
  if (step.kind === 'resume') writeEnds(step.ends, to);
  return to.view();
};

/** @throws RangeError if the bytes are malformed */
export const decodeCutStep = (bytes: Uint8Array): CutStep => {
  const from = new ByteReader(bytes);
  const kind = KINDS[from.u8()];
  if (kind === undefined) throw new RangeError('unknown step');
  if (kind === 'locate') return { kind, start: decodeList(from, readDataGroup) };
  const attempt = readText(from);
  return kind === 'pause' ? { kind, attempt } : { kind, attempt, ends: decodeList(from, readEnd) };
};

export const encodeLogEnds = (ends: readonly LogEnd[]): Uint8Array => {
  const to = new ByteWriter(16 + 20 * ends.length);
  writeEnds(ends, to);
  return to.view();
};

/** @throws RangeError if the bytes are malformed */
export const decodeLogEnds = (bytes: Uint8Array): LogEnd[] => decodeList(new ByteReader(bytes), readEnd);

const writeEnds = (ends: readonly LogEnd[], to: ByteWriter): void => {
  to.varint(ends.length);
  for (const { group, term, index } of ends) {
    to.varint(group);
    to.varint(term);
    to.varint(index);
  }
};

const readEnd = (from: ByteReader): LogEnd => ({
  group: readDataGroup(from),
  term: from.varint(),
  index: from.varint(),
});
