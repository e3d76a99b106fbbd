// What a range delete has yet to do. The caller keeps it between requests, so a node stores nothing for the delete.
import { LIMITS } from 'norikv-protocol';
import { ByteReader } from '../../domain/codec/byte-reader.js';
import { ByteWriter } from '../../domain/codec/byte-writer.js';
import { decodeList, encodeList } from '../../domain/codec/lists.js';
import type { KeyRange } from '../../domain/kv/scan-range.js';
import { decodeVersion, encodeVersion } from '../../domain/kv/txn-codec.js';
import type { Version } from '../../domain/kv/version.js';
import { invalid } from '../requests/validation.js';
import { isInRange } from '../scan/covered-range.js';

const FORMAT = 1;
/** The most keys that a step holds. */
export const STEP_KEYS_MAX = LIMITS.scanLimitMax;

/** A key, and its version in the snapshot. */
export interface VersionedKey {
  readonly key: Uint8Array;
  readonly version: Version;
}

/** How far the range has been read. */
export interface ScanPosition {
  /** Empty before the first page. */
  readonly view: Uint8Array;
  readonly token: Uint8Array;
}

export interface Step {
  /** The transactions of the next request. A retry must run the same ones, even if the Raft groups have changed. */
  readonly parts: readonly (readonly VersionedKey[])[];
  /** The keys that have been read for later requests. */
  readonly waiting: readonly VersionedKey[];
  /** Undefined: the whole range has been read. */
  readonly unread: ScanPosition | undefined;
  /** How many snapshots have been lost since the last key was deleted. */
  readonly losses: number;
}

const encodeKeys = (keys: readonly VersionedKey[], to: ByteWriter): void =>
  encodeList(keys, to, ({ key, version }) => {
    to.blob(key);
    encodeVersion(version, to);
  });

export const encodeStep = ({ parts, waiting, unread, losses }: Step): Uint8Array => {
  const to = new ByteWriter();
  to.u8(FORMAT);
  to.varint(losses);
  encodeList([waiting, ...parts], to, encodeKeys);
  if (unread !== undefined) for (const bytes of [unread.view, unread.token]) to.blob(bytes);
  return to.view();
};

/**
 * Access control has checked only the request's range, so a step may have no key outside it.
 * @throws NodeError `INVALID_ARGUMENT`
 */
export const decodeStep = (bytes: Uint8Array, range: KeyRange): Step => {
  let count = 0;
  let lists = 0;
  const decodeKey = (from: ByteReader): VersionedKey => {
    const key = from.blob();
    if (++count > STEP_KEYS_MAX || !isInRange(key, range)) throw new RangeError('a key does not belong to the step');
    return { key, version: decodeVersion(from) };
  };
  const decodeKeys = (from: ByteReader): VersionedKey[] => {
    const isPart = lists++ > 0;
    const keys = decodeList(from, decodeKey);
    if (isPart && keys.length === 0) throw new RangeError('a part is empty');
    return keys;
  };
  try {
    const from = new ByteReader(bytes);
    if (from.u8() !== FORMAT) throw new RangeError('the format is not known');
    const losses = from.varint();
    const [waiting = [], ...parts] = decodeList(from, decodeKeys);
    const unread = from.remaining > 0 ? { view: from.blob(), token: from.blob() } : undefined;
    return { parts, waiting, unread, losses };
  } catch {
    throw invalid('The step is not from a delete of this range. This request deleted nothing. Start the delete again.');
  }
};
