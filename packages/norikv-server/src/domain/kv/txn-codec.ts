// Encodes transactions (docs/formats/log-entry.md) and their verdicts (docs/formats/applied-state.md). Forwarded
// requests use the same encodings. Decoded keys and values are views of the reader's bytes.

import type { ByteReader } from '../codec/byte-reader.js';
import type { ByteWriter } from '../codec/byte-writer.js';
import { decodeList, encodeList } from '../codec/lists.js';
import {
  absoluteExpiryOf,
  keepsTtl,
  type Txn,
  type TxnCheck,
  type TxnRead,
  type TxnVerdict,
  type TxnWrite,
  type TxnWriteResult,
} from './txn.js';
import type { Version } from './version.js';

// The positions in these lists are stored, so only append.
const CHECK_KINDS = ['version', 'absent', 'present'] as const;
const WRITE_KINDS = [
  'put',
  'delete',
  'increment',
  'touch',
  'put_keep_ttl',
  'put_expires_at',
  'delete_of_range',
] as const;
/** A verdict starts with 0 for a success, or with the position of its reason plus one. */
const REASONS = [
  'check',
  'bounds',
  'absent',
  'not_a_number',
  'overflow',
  'touches_too_large',
  'reads_too_large',
  'changed',
] as const;

const HAS_MIN = 1;
const HAS_MAX = 2;
const DELETED = 1;
const HAS_VALUE = 2;

const int64Bytes = new Uint8Array(8);
const int64View = new DataView(int64Bytes.buffer);

const encodeInt64 = (value: bigint, to: ByteWriter): void => {
  int64View.setBigInt64(0, value, true);
  to.bytes(int64Bytes);
};

const decodeInt64 = (from: ByteReader): bigint => {
  for (let i = 0; i < int64Bytes.length; i++) int64Bytes[i] = from.u8();
  return int64View.getBigInt64(0, true);
};

export const encodeVersion = ({ term, index }: Version, to: ByteWriter): void => {
  to.varint(term);
  to.varint(index);
};

export const decodeVersion = (from: ByteReader): Version => ({ term: from.varint(), index: from.varint() });

/** Reads a byte that must not exceed `max`. */
export const decodeTag = (from: ByteReader, max: number, what: string): number => {
  const tag = from.u8();
  if (tag > max) throw new RangeError(`${tag} is not known as the ${what}`);
  return tag;
};

const encodeKey = (key: Uint8Array, to: ByteWriter): void => to.blob(key);
const decodeKey = (from: ByteReader): Uint8Array => from.blob();

const encodeCheck = (check: TxnCheck, to: ByteWriter): void => {
  to.u8(CHECK_KINDS.indexOf(check.kind));
  to.blob(check.key);
  if (check.kind === 'version') encodeVersion(check.version, to);
};

const decodeCheck = (from: ByteReader): TxnCheck => {
  const kind = CHECK_KINDS[decodeTag(from, CHECK_KINDS.length - 1, 'kind of a check')]!;
  const key = from.blob();
  return kind === 'version' ? { kind, key, version: decodeVersion(from) } : { kind, key };
};

const encodeWrite = (write: TxnWrite, to: ByteWriter): void => {
  const expiresAtMs = absoluteExpiryOf(write);
  if (expiresAtMs !== undefined) to.u8(WRITE_KINDS.indexOf('put_expires_at'));
  else if (write.isOfRange) to.u8(WRITE_KINDS.indexOf('delete_of_range'));
  else to.u8(WRITE_KINDS.indexOf(keepsTtl(write) ? 'put_keep_ttl' : write.kind));
  to.blob(write.key);
  if (write.kind === 'delete') return;
  if (!keepsTtl(write)) to.varint(expiresAtMs ?? write.ttlMs);
  if (write.kind === 'put') to.blob(write.value);
  else if (write.kind === 'increment') {
    const { by, min, max } = write;
    to.u8((min === undefined ? 0 : HAS_MIN) | (max === undefined ? 0 : HAS_MAX));
    encodeInt64(by, to);
    if (min !== undefined) encodeInt64(min, to);
    if (max !== undefined) encodeInt64(max, to);
  }
};

const decodeWrite = (from: ByteReader): TxnWrite => {
  const kind = WRITE_KINDS[decodeTag(from, WRITE_KINDS.length - 1, 'kind of a write')]!;
  const key = from.blob();
  if (kind === 'delete') return { kind, key };
  if (kind === 'delete_of_range') return { kind: 'delete', key, isOfRange: true };
  if (kind === 'put_keep_ttl') return { kind: 'put', key, value: from.blob(), ttlMs: 0, keepTtl: true };
  if (kind === 'put_expires_at') return { kind: 'put', key, expiresAtMs: from.varint(), value: from.blob(), ttlMs: 0 };
  const ttlMs = from.varint();
  if (kind === 'touch') return { kind, key, ttlMs };
  if (kind === 'put') return { kind, key, value: from.blob(), ttlMs };
  const flags = decodeTag(from, HAS_MIN | HAS_MAX, 'flags of an increment');
  const by = decodeInt64(from);
  const min = (flags & HAS_MIN) === 0 ? undefined : decodeInt64(from);
  const max = (flags & HAS_MAX) === 0 ? undefined : decodeInt64(from);
  return { kind, key, by, min, max, ttlMs };
};

export const encodeTxn = ({ checks, reads, writes }: Txn, to: ByteWriter): void => {
  encodeList(checks, to, encodeCheck);
  encodeList(reads, to, encodeKey);
  encodeList(writes, to, encodeWrite);
};

/** @throws RangeError if the bytes are not what {@link encodeTxn} writes */
export const decodeTxn = (from: ByteReader): Txn => ({
  checks: decodeList(from, decodeCheck),
  reads: decodeList(from, decodeKey),
  writes: decodeList(from, decodeWrite),
});

const encodeRead = (read: TxnRead | undefined, to: ByteWriter): void => {
  to.u8(read === undefined ? 0 : 1);
  if (read === undefined) return;
  encodeVersion(read.version, to);
  to.varint(read.expiresAtMs);
  to.blob(read.value);
};

const decodeRead = (from: ByteReader): TxnRead | undefined => {
  if (decodeTag(from, 1, 'presence of a read') === 0) return undefined;
  const version = decodeVersion(from);
  const expiresAtMs = from.varint();
  return { value: from.blob(), version, expiresAtMs };
};

const encodeWriteResult = ({ version, deleted, value, expiresAtMs }: TxnWriteResult, to: ByteWriter): void => {
  to.u8((deleted ? DELETED : 0) | (value === 0n ? 0 : HAS_VALUE));
  encodeVersion(version, to);
  if (value !== 0n) encodeInt64(value, to);
  to.varint(expiresAtMs);
};

const decodeWriteResult = (from: ByteReader): TxnWriteResult => {
  const flags = decodeTag(from, DELETED | HAS_VALUE, 'flags of a result');
  return {
    version: decodeVersion(from),
    deleted: (flags & DELETED) !== 0,
    value: (flags & HAS_VALUE) === 0 ? 0n : decodeInt64(from),
    expiresAtMs: from.varint(),
  };
};

export const encodeVerdict = (verdict: TxnVerdict, to: ByteWriter): void => {
  if (verdict.ok) {
    to.u8(0);
    encodeList(verdict.reads, to, encodeRead);
    encodeList(verdict.writes, to, encodeWriteResult);
    return;
  }
  to.u8(REASONS.indexOf(verdict.reason) + 1);
  to.varint(verdict.index);
  to.u8(verdict.current === undefined ? 0 : 1);
  if (verdict.current !== undefined) encodeVersion(verdict.current, to);
};

/** @throws RangeError if the bytes are not what {@link encodeVerdict} writes */
export const decodeVerdict = (from: ByteReader): TxnVerdict => {
  const tag = decodeTag(from, REASONS.length, 'verdict of a transaction');
  if (tag === 0) return { ok: true, reads: decodeList(from, decodeRead), writes: decodeList(from, decodeWriteResult) };
  const index = from.varint();
  const current = decodeTag(from, 1, 'presence of a version') === 0 ? undefined : decodeVersion(from);
  return { ok: false, reason: REASONS[tag - 1]!, index, current };
};
