// WAL records. Each holds one atomic group of operations. See docs/formats/lsm-wal-records.md.
//
//   record:     version u8 | flags u8 | 2 zero bytes | operation count u32 | first sequence number u64 | operations
//   operation:  kind u8 (+ 0x10: has expiry) | key length varint | value length varint | [expiry varint] | key | value
//
// Operation i has sequence number first + i. nori-wal checksums the bytes.
import {
  readU32LE,
  readU64LE,
  readVarint,
  VarintCursor,
  varintSize,
  writeU32LE,
  writeU64LE,
  writeVarint,
} from 'nori-io';
import { copyBytes } from '../base/bytes.js';
import { LsmError, RESTORE_DATABASE, withRemedy } from '../base/errors.js';
import { keyspaceOf } from '../base/key-codec.js';
import { KEY_BYTES_MAX, KIND_PUT, KIND_RANGE_TOMBSTONE, KIND_TOMBSTONE, VALUE_BYTES_MAX } from '../base/limits.js';
import type { RangeTombstone } from '../base/range-tombstones.js';
import { batchFootprint, type Memtable } from '../memtable/memtable.js';
import type { DeadSpans } from '../read/dead-spans.js';

const VERSION = 1;
const HAS_EXPIRY = 0x10;
/** Flags a record with range tombstones, which older versions cannot read. */
const HAS_RANGES = 1;

/** Bytes before the first operation. */
const LOG_HEADER_BYTES = 16;
/** A kind and two lengths. */
const OPERATION_BYTES_MIN = 3;
/** Maximum encoded size of an operation, excluding its key and value. */
export const LOG_OPERATION_OVERHEAD_MAX = 20;

/** A record builder with a reusable buffer. */
export class LogRecord {
  #buffer: Uint8Array;
  #size = LOG_HEADER_BYTES;
  #count = 0;
  /** Sum of key and value lengths. */
  #dataBytes = 0;
  #flags = 0;

  constructor(capacity: number) {
    this.#buffer = new Uint8Array(LOG_HEADER_BYTES + capacity);
  }

  get size(): number {
    return this.#size;
  }

  get capacity(): number {
    return this.#buffer.length;
  }

  get count(): number {
    return this.#count;
  }

  get dataBytes(): number {
    return this.#dataBytes;
  }

  /** True if it contains range tombstones. */
  get hasRanges(): boolean {
    return this.#flags !== 0;
  }

  clear(): void {
    this.#size = LOG_HEADER_BYTES;
    this.#count = 0;
    this.#dataBytes = 0;
    this.#flags = 0;
  }

  /** Copies an operation into the record. */
  add(kind: number, key: Uint8Array, value: Uint8Array, expiresAtMs: number): void {
    const keyLength = key.length;
    const valueLength = value.length;
    this.#reserve(keyLength + valueLength + LOG_OPERATION_OVERHEAD_MAX);
    const buffer = this.#buffer;
    let at = this.#size;
    buffer[at++] = expiresAtMs === 0 ? kind : kind | HAS_EXPIRY;
    at = writeVarint(buffer, at, keyLength);
    at = writeVarint(buffer, at, valueLength);
    if (expiresAtMs !== 0) at = writeVarint(buffer, at, expiresAtMs);
    copyBytes(key, 0, keyLength, buffer, at);
    at += keyLength;
    copyBytes(value, 0, valueLength, buffer, at);
    this.#size = at + valueLength;
    this.#count++;
    this.#dataBytes += keyLength + valueLength;
    if (kind === KIND_RANGE_TOMBSTONE) this.#flags = HAS_RANGES;
  }

  /** Appends all operations of another record. */
  addAll(other: LogRecord): void {
    const bytes = other.#size - LOG_HEADER_BYTES;
    this.#reserve(bytes);
    this.#buffer.set(other.#buffer.subarray(LOG_HEADER_BYTES, other.#size), this.#size);
    this.#size += bytes;
    this.#count += other.#count;
    this.#dataBytes += other.#dataBytes;
    this.#flags |= other.#flags;
  }

  /** Calls `each` for every operation, in order. The key is valid until the record changes. */
  visit(each: (key: Uint8Array, kind: number, expiresAtMs: number) => void): void {
    const buffer = this.#buffer;
    buffer[1] = this.#flags;
    let at = LOG_HEADER_BYTES;
    for (let i = 0; i < this.#count; i++) {
      const { keyStart, keyLength, kind, expiresAtMs, end } = operationAt(buffer, at, i);
      each(buffer.subarray(keyStart, keyStart + keyLength), kind, expiresAtMs);
      at = end;
    }
  }

  /** Writes the header and returns the encoded record, which is valid until {@link LogRecord.clear}. */
  seal(firstSeq: number): Uint8Array {
    const buffer = this.#buffer;
    buffer[0] = VERSION;
    buffer[1] = this.#flags;
    buffer[2] = buffer[3] = 0;
    writeU32LE(buffer, 4, this.#count);
    writeU64LE(buffer, 8, firstSeq);
    return buffer.subarray(0, this.#size);
  }

  #reserve(bytes: number): void {
    const need = this.#size + bytes;
    if (need <= this.#buffer.length) return;
    const grown = new Uint8Array(Math.max(need, this.#buffer.length * 2));
    grown.set(this.#buffer.subarray(0, this.#size));
    this.#buffer = grown;
  }
}

/** Upper bound of an operation's encoded size. */
export const operationBytes = (keyLength: number, valueLength: number): number =>
  varintSize(keyLength) + keyLength + varintSize(valueLength) + valueLength + 9;

/** The decoded header of a record. */
export interface LogRecordHeader {
  readonly count: number;
  readonly firstSeq: number;
  /** Sequence number of the last operation. */
  readonly lastSeq: number;
  /** Estimated size of its operations in a memtable. */
  readonly footprint: number;
  /** Some operations are range tombstones: see {@link rangesOf}. */
  readonly hasRanges: boolean;
}

/** Reads a record's header. @throws LsmError `LSM_CORRUPT_LOG`, `LSM_UNSUPPORTED_VERSION` */
export const readLogHeader = (record: Uint8Array): LogRecordHeader => {
  if (record.length < LOG_HEADER_BYTES) throw malformed('it is too short');
  if (record[0] !== VERSION || (record[1]! & ~HAS_RANGES) !== 0) {
    throw new LsmError(
      'LSM_UNSUPPORTED_VERSION',
      `A WAL record has version ${record[0]} and flags ${record[1]}; only version 1 with flags ` +
        '0 or 1 is supported. Open the database with a newer version.',
    );
  }
  const count = readU32LE(record, 4);
  const firstSeq = readU64LE(record, 8);
  const lastSeq = firstSeq + count - 1;
  // The count determines an allocation, so check it against the record's length.
  const isPossible = count > 0 && count <= (record.length - LOG_HEADER_BYTES) / OPERATION_BYTES_MIN;
  if (!isPossible || firstSeq === 0 || !Number.isSafeInteger(lastSeq)) throw malformed('its header is invalid');
  const hasRanges = record[1] === HAS_RANGES;
  return { count, firstSeq, lastSeq, footprint: batchFootprint(count, record.length), hasRanges };
};

/**
 * Inserts the point entries of a record into a memtable that has room.
 * @throws LsmError `LSM_CORRUPT_LOG`
 */
export const applyLogRecord = (
  record: Uint8Array,
  header: LogRecordHeader,
  memtable: Memtable,
  dead?: DeadSpans,
): void => {
  const { entries, deleted } = memtable;
  // Copy the whole record once. The entries point at their keys and values inside it.
  const base = entries.copyIn(record, 0, record.length);
  let at = LOG_HEADER_BYTES;
  for (let i = 0; i < header.count; i++) {
    const { keyStart, keyLength, kind, expiresAtMs, valueLength, end } = operationAt(record, at, i);
    if (kind !== KIND_RANGE_TOMBSTONE) {
      const seq = header.firstSeq + i;
      entries.insertAt(base + keyStart, record, keyStart, keyLength, seq, kind, expiresAtMs, valueLength);
      if (kind === KIND_TOMBSTONE) deleted.add(record, keyStart, keyLength);
      dead?.written(record, keyStart, keyLength);
    }
    at = end;
  }
  if (at !== record.length) throw malformed('bytes follow its last operation');
};

/** The range tombstones of a record. @throws LsmError `LSM_CORRUPT_LOG` */
export const rangesOf = (record: Uint8Array, header: LogRecordHeader): RangeTombstone[] => {
  const found: RangeTombstone[] = [];
  let at = LOG_HEADER_BYTES;
  for (let i = 0; i < header.count; i++) {
    const { kind, keyStart, keyLength, end } = operationAt(record, at, i);
    at = end;
    if (kind !== KIND_RANGE_TOMBSTONE) continue;
    const endStart = keyStart + keyLength;
    found.push({
      seq: header.firstSeq + i,
      start: record.slice(keyStart, endStart),
      end: record.slice(endStart, end),
    });
  }
  return found;
};

/**
 * Validates all operations of a record.
 * @throws LsmError `LSM_CORRUPT_LOG`
 */
export const checkLogRecord = (record: Uint8Array, header: LogRecordHeader): void => {
  let at = LOG_HEADER_BYTES;
  for (let i = 0; i < header.count; i++) at = operationAt(record, at, i).end;
  if (at !== record.length) throw malformed('bytes follow its last operation');
};

/**
 * The largest keyspace ID in a record of a database with keyspaces.
 * @throws LsmError `LSM_CORRUPT_LOG`
 */
export const largestKeyspaceOf = (record: Uint8Array, header: LogRecordHeader): number => {
  let largest = 0;
  let at = LOG_HEADER_BYTES;
  for (let i = 0; i < header.count; i++) {
    const { kind, keyStart, keyLength, end } = operationAt(record, at, i);
    if (kind !== KIND_RANGE_TOMBSTONE) largest = Math.max(largest, keyspaceOf(record, keyStart, keyLength));
    at = end;
  }
  return largest;
};

/**
 * Calls `each` for every point entry of a record.
 * @throws LsmError `LSM_CORRUPT_LOG`
 */
export const visitEntries = (
  record: Uint8Array,
  header: LogRecordHeader,
  each: (key: Uint8Array, seq: number) => void,
): void => {
  let at = LOG_HEADER_BYTES;
  for (let i = 0; i < header.count; i++) {
    const { kind, keyStart, keyLength, end } = operationAt(record, at, i);
    if (kind !== KIND_RANGE_TOMBSTONE) each(record.subarray(keyStart, keyStart + keyLength), header.firstSeq + i);
    at = end;
  }
};

/** Removes the entries of a record from a memtable. */
export const rollBackLogRecord = (record: Uint8Array, header: LogRecordHeader, memtable: Memtable): void => {
  let at = LOG_HEADER_BYTES;
  for (let i = 0; i < header.count; i++) {
    const { kind, keyStart, keyLength, end } = operationAt(record, at, i);
    if (kind !== KIND_RANGE_TOMBSTONE) memtable.entries.remove(record, keyStart, keyLength, header.firstSeq + i);
    at = end;
  }
};

const cursor = new VarintCursor();
/** The result of {@link operationAt}, reused to avoid allocation. */
const operation = { kind: 0, expiresAtMs: 0, keyStart: 0, keyLength: 0, valueLength: 0, end: 0 };

/** Decodes the operation at offset `start`. `index` is for error messages. */
const operationAt = (record: Uint8Array, start: number, index: number): Readonly<typeof operation> => {
  const head = record[start]!;
  const kind = head & ~HAS_EXPIRY;
  let at = varintAt(record, start + 1);
  const keyLength = cursor.value;
  at = varintAt(record, at);
  const valueLength = cursor.value;
  let expiresAtMs = 0;
  if (head !== kind) {
    at = varintAt(record, at);
    expiresAtMs = cursor.value;
  }
  const end = at + keyLength + valueLength;
  if (
    kind < KIND_PUT ||
    kind > KIND_RANGE_TOMBSTONE ||
    (kind === KIND_RANGE_TOMBSTONE && record[1] !== HAS_RANGES) ||
    keyLength > KEY_BYTES_MAX ||
    valueLength > VALUE_BYTES_MAX ||
    end > record.length
  ) {
    throw malformed(`operation ${index} is invalid`);
  }
  operation.kind = kind;
  operation.expiresAtMs = expiresAtMs;
  operation.keyStart = at;
  operation.keyLength = keyLength;
  operation.valueLength = valueLength;
  operation.end = end;
  return operation;
};

const varintAt = (record: Uint8Array, at: number): number => {
  const next = readVarint(record, at, cursor);
  if (next < 0) throw malformed('a varint is truncated');
  return next;
};

const malformed = (what: string): LsmError =>
  new LsmError('LSM_CORRUPT_LOG', withRemedy(`A WAL record is malformed: ${what}.`, RESTORE_DATABASE));
