// The encoding of a forwarded request and its results (docs/formats/peer-call.md).

import { decodeTxnRequest, ERROR_TABLE, encodeTxnRequest, errorCodeName } from 'norikv-protocol';
import { asGroupId, type GroupId } from '../cluster/groups.js';
import { ByteReader } from '../codec/byte-reader.js';
import { readText, writeText } from '../codec/byte-text.js';
import { ByteWriter } from '../codec/byte-writer.js';
import type { Holder } from '../holders.js';
import type { WriteIdentity, WriteOperation } from '../kv/operation.js';
import { CONSISTENCIES, type ReadFreshness, type ScanPage, type ScanSelection } from '../kv/read.js';
import { isTxnError, type LockWait, type TxnResult, txnBytes } from '../kv/txn.js';
import { decodeTxn, decodeVerdict, decodeVersion, encodeTxn, encodeVerdict, encodeVersion } from '../kv/txn-codec.js';
import { type TxnMessage, usesView } from '../kv/txn-message.js';
import type { Version } from '../kv/version.js';
import { type LeaderHint, NodeError } from '../node-error.js';
import { readEntries, readExpiries, writeEntries, writeExpiries } from './scan-entries.js';

const KIND = { get: 0, write: 1, scan: 2, txn: 3, readOnlyTxn: 4, txnInView: 5, withHome: 6 } as const;
const FLAG = { delete: 1, ifAbsent: 2, ifVersion: 4 } as const;
const LOCK_FLAG = { leave: 1, mayReturn: 2 } as const;
const RESULT = { value: 0, absent: 1, written: 2, failed: 3, page: 4, pageWithExpiry: 5, txn: 6, count: 7 } as const;
const SCAN_FLAG = {
  start: 1,
  startExclusive: 2,
  end: 4,
  endInclusive: 8,
  reverse: 16,
  withExpiry: 32,
  keysOnly: 64,
  countOnly: 128,
} as const;
/** An upper estimate of an operation's size without its key and value. */
const OPERATION_BYTES = 48;

export interface ForwardedGet extends ReadFreshness {
  readonly kind: 'get';
  readonly key: Uint8Array;
}

/** One write, or an atomic batch. Each operation's tag is its position. */
export interface ForwardedWrite {
  readonly kind: 'write';
  readonly operations: readonly WriteOperation[];
  readonly identity: WriteIdentity | undefined;
}

/** One page of a scan. If it spans shards, the callee collects the parts. */
export interface ForwardedScan extends ScanSelection {
  readonly kind: 'scan';
}

/** A transaction without writes has no identity. */
interface ForwardedTransaction {
  readonly kind: 'txn';
  readonly txn: TxnMessage;
  readonly identity: WriteIdentity | undefined;
  /** Only if it is not the highest group. It needs feature level 16. */
  readonly home?: GroupId | undefined;
}

export interface ForwardedOperation {
  /** 0: no timeout. */
  readonly timeoutMs: number;
  /** The trace context. Empty or absent if the request is not traced. */
  readonly traceparent?: string;
  readonly holder?: Holder;
  readonly operation: ForwardedGet | ForwardedWrite | ForwardedScan | ForwardedTransaction;
}

/** The result of a get, a scan, a transaction, or one operation of a write. */
export type ForwardedResult =
  | { readonly kind: 'value'; readonly value: Uint8Array; readonly version: Version; readonly expiresAtMs: number }
  | { readonly kind: 'absent' }
  | { readonly kind: 'written'; readonly version: Version; readonly existed: boolean }
  | { readonly kind: 'page'; readonly page: ScanPage }
  | { readonly kind: 'txn'; readonly result: TxnResult }
  | { readonly kind: 'failed'; readonly error: NodeError };

const writeIdentity = (identity: WriteIdentity | undefined, to: ByteWriter): void => {
  writeText(identity?.clientId ?? '', to);
  for (const part of [identity?.sequence, identity?.floor, identity?.ageMs]) to.varint(part ?? 0);
};

const readIdentity = (from: ByteReader): WriteIdentity | undefined => {
  const clientId = readText(from);
  const sequence = from.varint();
  const floor = from.varint();
  const ageMs = from.varint();
  return clientId === '' ? undefined : { clientId, sequence, floor, ageMs };
};

const writeOperation = (operation: WriteOperation, to: ByteWriter): void => {
  const { kind, key, value, ttlMs, ifAbsent, ifVersion } = operation;
  to.u8(
    (kind === 'delete' ? FLAG.delete : 0) |
      (ifAbsent ? FLAG.ifAbsent : 0) |
      (ifVersion === undefined ? 0 : FLAG.ifVersion),
  );
  to.blob(key);
  to.blob(value);
  to.varint(ttlMs);
  if (ifVersion !== undefined) encodeVersion(ifVersion, to);
};

const readOperation = (from: ByteReader, tag: number): WriteOperation => {
  const flags = from.u8();
  return {
    kind: (flags & FLAG.delete) === 0 ? 'put' : 'delete',
    key: from.blob(),
    value: from.blob(),
    ttlMs: from.varint(),
    ifAbsent: (flags & FLAG.ifAbsent) !== 0,
    ifVersion: (flags & FLAG.ifVersion) === 0 ? undefined : decodeVersion(from),
    tag,
  };
};

const writeScan = (scan: ForwardedScan, to: ByteWriter): void => {
  const { start, startExclusive, end, endInclusive, reverse, withExpiry, keysOnly, countOnly } = scan;
  to.u8(
    (start === undefined ? 0 : SCAN_FLAG.start) |
      (startExclusive ? SCAN_FLAG.startExclusive : 0) |
      (end === undefined ? 0 : SCAN_FLAG.end) |
      (endInclusive ? SCAN_FLAG.endInclusive : 0) |
      (reverse ? SCAN_FLAG.reverse : 0) |
      (withExpiry ? SCAN_FLAG.withExpiry : 0) |
      (keysOnly ? SCAN_FLAG.keysOnly : 0) |
      (countOnly ? SCAN_FLAG.countOnly : 0),
  );
  to.varint(scan.limit);
  for (const bytes of [scan.prefix, start, end, scan.token]) if (bytes !== undefined) to.blob(bytes);
};

const readScan = (from: ByteReader): Omit<ForwardedScan, 'kind' | 'consistency' | 'maxStalenessMs'> => {
  const flags = from.u8();
  const has = (flag: number): boolean => (flags & flag) !== 0;
  return {
    startExclusive: has(SCAN_FLAG.startExclusive),
    endInclusive: has(SCAN_FLAG.endInclusive),
    reverse: has(SCAN_FLAG.reverse),
    ...(has(SCAN_FLAG.withExpiry) ? { withExpiry: true } : {}),
    ...(has(SCAN_FLAG.keysOnly) ? { keysOnly: true } : {}),
    ...(has(SCAN_FLAG.countOnly) ? { countOnly: true } : {}),
    limit: from.varint(),
    prefix: from.blob(),
    start: has(SCAN_FLAG.start) ? from.blob() : undefined,
    end: has(SCAN_FLAG.end) ? from.blob() : undefined,
    token: from.blob(),
  };
};

const writeLock = ({ waiter, ticket, waitMs, leave, mayReturn }: LockWait, to: ByteWriter): void => {
  to.u8((leave ? LOCK_FLAG.leave : 0) | (mayReturn ? LOCK_FLAG.mayReturn : 0));
  to.blob(waiter);
  to.varint(ticket);
  to.varint(waitMs);
};

const readLock = (from: ByteReader): LockWait => {
  const flags = from.u8();
  const leave = (flags & LOCK_FLAG.leave) !== 0;
  const mayReturn = (flags & LOCK_FLAG.mayReturn) !== 0;
  return { waiter: from.blob(), ticket: from.varint(), waitMs: from.varint(), leave, mayReturn };
};

const readTxnRequest = (from: ByteReader): TxnMessage => {
  try {
    return decodeTxnRequest(from.blob());
  } catch (cause) {
    throw new RangeError('malformed transaction', { cause });
  }
};

export const encodeForwarded = ({
  timeoutMs,
  traceparent = '',
  holder = '',
  operation,
}: ForwardedOperation): Uint8Array => {
  const operations = operation.kind === 'write' ? operation.operations : [];
  let bytes = operation.kind === 'txn' ? 256 + txnBytes(operation.txn) : 256;
  for (const { key, value } of operations) bytes += key.length + value.length + OPERATION_BYTES;
  const to = new ByteWriter(bytes);
  to.varint(timeoutMs);
  writeText(holder, to);
  writeText(traceparent, to);
  if (operation.kind === 'txn' && operation.home !== undefined) {
    to.u8(KIND.withHome);
    to.varint(operation.home);
  }
  if (operation.kind === 'txn' && usesView(operation.txn)) {
    to.u8(KIND.txnInView);
    writeIdentity(operation.identity, to);
    to.blob(encodeTxnRequest(operation.txn));
    return to.view();
  }
  if (operation.kind === 'txn') {
    const hasWrites = operation.txn.writes.length > 0;
    to.u8(hasWrites ? KIND.txn : KIND.readOnlyTxn);
    if (hasWrites) writeIdentity(operation.identity, to);
    encodeTxn(operation.txn, to);
    if (operation.txn.lock !== undefined) writeLock(operation.txn.lock, to);
    else if (!hasWrites && operation.txn.consistency === 'lease') to.u8(CONSISTENCIES.indexOf('lease'));
    return to.view();
  }
  to.u8(KIND[operation.kind]);
  if (operation.kind !== 'write') {
    to.u8(CONSISTENCIES.indexOf(operation.consistency));
    to.varint(operation.maxStalenessMs);
    if (operation.kind === 'get') to.blob(operation.key);
    else writeScan(operation, to);
    return to.view();
  }
  writeIdentity(operation.identity, to);
  to.varint(operations.length);
  for (const each of operations) writeOperation(each, to);
  return to.view();
};

/** Keys and values are views into `bytes`. @throws RangeError if the bytes are malformed */
export const decodeForwarded = (bytes: Uint8Array): ForwardedOperation => {
  const from = new ByteReader(bytes);
  const timeoutMs = from.varint();
  const holder = readText(from);
  const traceparent = readText(from);
  const sent = holder === '' ? { timeoutMs } : { timeoutMs, holder };
  const common = traceparent === '' ? sent : { ...sent, traceparent };
  const first = from.u8();
  const home = first === KIND.withHome ? { home: asGroupId(from.varint()) } : undefined;
  const kind = home === undefined ? first : from.u8();
  if (kind === KIND.get || kind === KIND.scan) {
    const consistency = CONSISTENCIES[from.u8()];
    if (consistency === undefined) throw new RangeError('unknown consistency level');
    const maxStalenessMs = from.varint();
    const freshness = { consistency, maxStalenessMs };
    if (kind === KIND.scan) return { ...common, operation: { kind: 'scan', ...freshness, ...readScan(from) } };
    return { ...common, operation: { kind: 'get', ...freshness, key: from.blob() } };
  }
  if (kind === KIND.txn || kind === KIND.readOnlyTxn) {
    const identity = kind === KIND.txn ? readIdentity(from) : undefined;
    let txn = decodeTxn(from);
    if (kind === KIND.txn && from.remaining > 0) txn = { ...txn, lock: readLock(from) };
    else if (from.remaining > 0 && CONSISTENCIES[from.u8()] === 'lease') txn = { ...txn, consistency: 'lease' };
    if (kind === KIND.readOnlyTxn && txn.writes.length > 0) throw new RangeError('a read-only transaction has writes');
    return { ...common, operation: { kind: 'txn', txn, identity, ...home } };
  }
  if (kind === KIND.txnInView) {
    return { ...common, operation: { kind: 'txn', identity: readIdentity(from), txn: readTxnRequest(from), ...home } };
  }
  if (kind !== KIND.write) throw new RangeError(`unknown operation kind ${kind}`);
  const identity = readIdentity(from);
  const count = from.varint();
  const operations: WriteOperation[] = [];
  for (let tag = 0; tag < count; tag++) operations.push(readOperation(from, tag));
  return { ...common, operation: { kind: 'write', operations, identity } };
};

/** Whether a request that {@link decodeForwarded} accepts writes nothing. */
export const isForwardedRead = (bytes: Uint8Array): boolean => {
  const from = new ByteReader(bytes);
  from.varint();
  from.blob();
  from.blob();
  const kind = from.u8();
  return kind !== KIND.write && kind !== KIND.txn && kind !== KIND.txnInView && kind !== KIND.withHome;
};

const writeError = (error: NodeError, to: ByteWriter): void => {
  const { current, leader, retryAfterMs } = error;
  to.varint(ERROR_TABLE[error.code].number);
  writeText(error.message, to);
  to.u8(current === undefined ? 0 : 1);
  if (current !== undefined) encodeVersion(current, to);
  writeText(leader?.id ?? '', to);
  writeText(leader?.address ?? '', to);
  to.varint(leader?.term ?? 0);
  to.varint(retryAfterMs ?? 0);
};

const readLeader = (from: ByteReader): LeaderHint | undefined => {
  const id = readText(from);
  const address = readText(from);
  const term = from.varint();
  return id === '' ? undefined : { id, address, ...(term === 0 ? {} : { term }) };
};

const readError = (from: ByteReader): NodeError => {
  const code = errorCodeName(from.varint());
  const message = readText(from);
  const current = from.u8() === 0 ? undefined : decodeVersion(from);
  const leader = readLeader(from);
  const retryAfterMs = from.varint();
  return new NodeError(code, message, { current, leader, retryAfterMs: retryAfterMs === 0 ? undefined : retryAfterMs });
};

const kindOfPage = ({ entries, count }: ScanPage): number => {
  if (count !== undefined) return RESULT.count;
  return entries[0]?.expiresAtMs === undefined ? RESULT.page : RESULT.pageWithExpiry;
};

const writePage = ({ entries, nextToken, count }: ScanPage, to: ByteWriter): void => {
  to.blob(nextToken);
  if (count === undefined) writeEntries(entries, to);
  else to.varint(count);
  writeExpiries(entries, to);
};

const readPage = (from: ByteReader, withExpiry: boolean): ScanPage => {
  const nextToken = from.blob();
  const entries = readEntries(from);
  return { entries: withExpiry ? readExpiries(entries, from) : entries, nextToken };
};

const readTxnResult = (from: ByteReader, isLast: boolean): TxnResult => {
  const verdict = decodeVerdict(from);
  if (isTxnError(verdict)) throw new RangeError(`${verdict.reason} is not a result of a transaction`);
  if (!isLast || verdict.ok || from.remaining === 0) return verdict;
  const ticket = from.varint();
  return { ...verdict, ...(ticket > 0 && { ticket }), ...(from.remaining > 0 && { expiresAtMs: from.varint() }) };
};

export const encodeResults = (results: readonly ForwardedResult[]): Uint8Array => {
  let bytes = 16;
  for (const result of results) bytes += 128 + (result.kind === 'value' ? result.value.length : 0);
  const to = new ByteWriter(bytes);
  to.varint(results.length);
  for (const result of results) {
    to.u8(result.kind === 'page' ? kindOfPage(result.page) : RESULT[result.kind]);
    if (result.kind === 'failed') writeError(result.error, to);
    else if (result.kind === 'page') writePage(result.page, to);
    else if (result.kind === 'txn') encodeVerdict(result.result, to);
    else if (result.kind !== 'absent') {
      encodeVersion(result.version, to);
      if (result.kind === 'value') to.blob(result.value);
      else to.u8(result.existed ? 1 : 0);
    }
  }
  const last = results.at(-1);
  if (last?.kind === 'value' && last.expiresAtMs !== 0) to.varint(last.expiresAtMs);
  if (last?.kind === 'txn' && !last.result.ok) {
    const { ticket = 0, expiresAtMs = 0 } = last.result;
    if (ticket > 0 || expiresAtMs > 0) to.varint(ticket);
    if (expiresAtMs > 0) to.varint(expiresAtMs);
  }
  if (last?.kind === 'failed' && last.error.writeIndex !== undefined) to.varint(last.error.writeIndex);
  return to.view();
};

/** Values are views into `bytes`. @throws RangeError if the bytes are malformed */
export const decodeResults = (bytes: Uint8Array): ForwardedResult[] => {
  const from = new ByteReader(bytes);
  const results: ForwardedResult[] = [];
  for (let left = from.varint(); left > 0; left--) {
    const kind = from.u8();
    if (kind === RESULT.value) {
      const version = decodeVersion(from);
      const value = from.blob();
      const expiresAtMs = left === 1 && from.remaining > 0 ? from.varint() : 0;
      results.push({ kind: 'value', version, value, expiresAtMs });
    } else if (kind === RESULT.absent) results.push({ kind: 'absent' });
    else if (kind === RESULT.page || kind === RESULT.pageWithExpiry) {
      results.push({ kind: 'page', page: readPage(from, kind === RESULT.pageWithExpiry) });
    } else if (kind === RESULT.count) {
      results.push({ kind: 'page', page: { entries: [], nextToken: from.blob(), count: from.varint() } });
    } else if (kind === RESULT.written) {
      results.push({ kind: 'written', version: decodeVersion(from), existed: from.u8() === 1 });
    } else if (kind === RESULT.failed) results.push({ kind: 'failed', error: readError(from) });
    else if (kind === RESULT.txn) results.push({ kind: 'txn', result: readTxnResult(from, left === 1) });
    else throw new RangeError(`unknown result kind ${kind}`);
  }
  if (results.at(-1)?.kind !== 'failed' || from.remaining === 0) return results;
  // All operations of a batch fail with the same error.
  const writeIndex = from.varint();
  return results.map((each) => (each.kind === 'failed' ? { ...each, error: each.error.atWrite(writeIndex) } : each));
};
