import type { ByteReader } from '../codec/byte-reader.js';
import type { ByteWriter } from '../codec/byte-writer.js';
import { decodeTag } from '../kv/txn-codec.js';
import type { Version } from '../kv/version.js';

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
}

/** The positions are stored and sent between nodes, so only append. */
const KINDS = ['put', 'delete', 'touch', 'expire'] as const;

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
