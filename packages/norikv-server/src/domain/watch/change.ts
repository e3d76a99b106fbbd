import { asGroupId, type GroupId } from '../cluster/groups.js';
import type { ByteReader } from '../codec/byte-reader.js';
import type { ByteWriter } from '../codec/byte-writer.js';
import { decodeTag } from '../kv/txn-codec.js';
import type { Version } from '../kv/version.js';

/**
 * One participant's part of a committed transaction that writes in several groups (docs/rules.md, 32). Its changes are
 * in two logs: in the home's at the decision, and in the participant's at the resolve.
 */
export interface CommittedPart {
  readonly group: GroupId;
  readonly prepareIndex: number;
  readonly home: GroupId;
  readonly decisionIndex: number;
  /** Whether these are the copies in the decision. They change no key in that entry. */
  readonly isCopy: boolean;
}

/** The effect of a write or an expiry on one key. An increment appears as a put of its result. */
export interface Change {
  readonly kind: 'put' | 'delete' | 'touch' | 'expire';
  readonly key: Uint8Array;
  /** Empty except for a put. */
  readonly value: Uint8Array;
  /** For a delete, the version of the deletion. A touch or expire has the key's unchanged version. */
  readonly version: Version;
  /** Unix time; 0: never. */
  readonly expiresAtMs: number;
  /** All changes of a part share this object. {@link encodeChange} leaves it out. */
  readonly part?: CommittedPart;
}

/** The positions are stored and sent between nodes, so only append. */
const KINDS = ['put', 'delete', 'touch', 'expire'] as const;
const PART_TAG = { end: 0, resolved: 1, copy: 2 } as const;

export const encodeChange = ({ kind, key, value, version, expiresAtMs }: Change, to: ByteWriter): void => {
  to.u8(KINDS.indexOf(kind));
  to.blob(key);
  to.blob(value);
  to.varint(version.term);
  to.varint(version.index);
  to.varint(expiresAtMs);
};

/** The key and the value are views of the reader's bytes. @throws RangeError */
export const decodeChange = (from: ByteReader): Change => ({
  kind: KINDS[decodeTag(from, KINDS.length - 1, 'kind of a change')]!,
  key: from.blob(),
  value: from.blob(),
  version: { term: from.varint(), index: from.varint() },
  expiresAtMs: from.varint(),
});

/** Appends the parts of some changes, each with the offset and the number of its changes. */
export const encodeParts = (changes: readonly Change[], to: ByteWriter): void => {
  for (let first = 0, end = 0; first < changes.length; first = end) {
    const { part } = changes[first]!;
    while (end < changes.length && changes[end]!.part === part) end++;
    if (part === undefined) continue;
    to.u8(part.isCopy ? PART_TAG.copy : PART_TAG.resolved);
    for (const each of [first, end - first, part.group, part.prepareIndex, part.home, part.decisionIndex])
      to.varint(each);
  }
  to.u8(PART_TAG.end);
};

/** Completes changes that have just been decoded. @throws RangeError */
export const decodeParts = (from: ByteReader, changes: readonly { part?: CommittedPart }[]): void => {
  for (;;) {
    const tag = decodeTag(from, PART_TAG.copy, 'kind of a part');
    if (tag === PART_TAG.end) return;
    const first = from.varint();
    const end = first + from.varint();
    if (end > changes.length) throw new RangeError('a part has more changes than its entry');
    const part = {
      group: asGroupId(from.varint()),
      prepareIndex: from.varint(),
      home: asGroupId(from.varint()),
      decisionIndex: from.varint(),
      isCopy: tag === PART_TAG.copy,
    };
    for (let at = first; at < end; at++) changes[at]!.part = part;
  }
};
