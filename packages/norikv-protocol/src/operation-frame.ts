// Validates and reads operation frames, without allocating for a valid one. Only the consistency of the columns is
// checked here. The node checks keys, values and TTLs row by row, because those fail only their own row.
import { ProtocolError } from './errors.js';
import { Consistency } from './gen/norikv/v1/types_pb.js';
import { LIMITS } from './limits.js';
import {
  OPERATION_KIND,
  type OperationKind,
  type OperationRule,
  PUT_KIND,
  type RowKind,
  RULE_OF_KIND,
  type WriteOption,
} from './operation-kinds.js';

/** The fields of `norikv.v1.OperationFrame`; the generated message has this shape too. */
export interface OperationColumns {
  firstId: number;
  kinds: Uint8Array;
  keys: Uint8Array[];
  values: Uint8Array[];
  consistencies: Uint8Array;
  timeoutsMs: number[];
  clientId: Uint8Array;
  sequences: number[];
  floor: number;
  agesMs: number[];
  ttlRows: number[];
  ttlsMs: number[];
  ifAbsentRows: number[];
  ifVersionRows: number[];
  ifVersionTerms: number[];
  ifVersionIndexes: number[];
  atomicStarts: number[];
  atomicCounts: number[];
  cancels: number[];
  maxStalenessesMs: number[];
  scans: Uint8Array[];
  /** Absent if no row is traced. */
  traceRows?: number[];
  traceparents?: string[];
  /** May be absent if the frame has no transaction. */
  txns?: Uint8Array[];
}

const CONSISTENCY_VALUES = '0 (default), 1 (lease), 2 (linearizable), 3 (stale_ok)';

const unknownKind = (row: number, kind: number): string => {
  const known = RULE_OF_KIND.flatMap((rule, code) => (rule === undefined ? [] : `${code} (${rule.title})`));
  return `kinds[${row}] is ${kind}: allowed are ${known.join(', ')}`;
};

/** Indexed by kind: whether its rows may have the option. */
const kindsWith = (option: WriteOption): readonly boolean[] =>
  RULE_OF_KIND.map((rule) => rule?.options.includes(option) ?? false);

const TAKES_TTL = /* @__PURE__ */ kindsWith('ttl');
const TAKES_IF_ABSENT = /* @__PURE__ */ kindsWith('ifAbsent');
const TAKES_IF_VERSION = /* @__PURE__ */ kindsWith('ifVersion');
const MAY_BE_ATOMIC = /* @__PURE__ */ kindsWith('atomic');

const isCount = (n: number): boolean => Number.isSafeInteger(n) && n >= 0;

/** Checks a sparse column of rows: strictly ascending, in range, and each of an `allowed` kind (default: any). */
const checkRows = (
  name: string,
  rows: readonly number[],
  kinds: Uint8Array,
  allowed?: readonly boolean[],
): string | undefined => {
  let previous = -1;
  for (let i = 0; i < rows.length; i++) {
    const row = rows[i]!;
    if (row <= previous) return `${name}[${i}] is ${row}: rows must be strictly ascending`;
    if (row >= kinds.length) return `${name}[${i}] is ${row}: the frame has ${kinds.length} rows`;
    if (allowed !== undefined && !allowed[kinds[row]!])
      return `${name}[${i}] is ${row}: not allowed for a row of kind ${kinds[row]}`;
    previous = row;
  }
  return undefined;
};

const checkLength = (name: string, length: number, expected: number, of: string): string | undefined =>
  length === expected ? undefined : `${name} has ${length} elements: expected ${expected}, one for each ${of}`;

const checkCounts = (name: string, numbers: readonly number[], min: number): string | undefined => {
  for (let i = 0; i < numbers.length; i++) {
    const n = numbers[i]!;
    if (!(Number.isSafeInteger(n) && n >= min))
      return `${name}[${i}] is ${n}: must be an integer from ${min} to 2^53 - 1`;
  }
  return undefined;
};

const checkIdentity = (frame: OperationColumns, writes: number): string | undefined => {
  if (!isCount(frame.floor)) return `floor is ${frame.floor}: must be an integer from 0 to 2^53 - 1`;
  if (frame.sequences.length === 0) {
    return frame.agesMs.length === 0 ? undefined : 'ages_ms is given without sequences';
  }
  if (frame.clientId.length !== LIMITS.clientIdBytes) {
    return `client_id has ${frame.clientId.length} bytes: must be ${LIMITS.clientIdBytes} when there are sequences`;
  }
  return (
    checkLength('sequences', frame.sequences.length, writes, 'write row') ??
    checkCounts('sequences', frame.sequences, 1) ??
    (frame.agesMs.length === 0 ? undefined : checkLength('ages_ms', frame.agesMs.length, writes, 'write row'))
  );
};

const checkAtomicGroups = (frame: OperationColumns): string | undefined => {
  const { atomicStarts: starts, atomicCounts: counts, kinds, sequences } = frame;
  const wrong = checkLength('atomic_counts', counts.length, starts.length, 'atomic_starts');
  if (wrong !== undefined) return wrong;
  let row = 0;
  let write = 0;
  for (let g = 0; g < starts.length; g++) {
    const start = starts[g]!;
    const count = counts[g]!;
    if (start < row) return `atomic_starts[${g}] is ${start}: groups must be ascending and not overlap`;
    if (count < 1) return `atomic_counts[${g}] is ${count}: a group has at least one row`;
    if (start + count > kinds.length) {
      return `atomic_counts[${g}] is ${count} from row ${start}: the frame has ${kinds.length} rows`;
    }
    for (; row < start; row++) if (RULE_OF_KIND[kinds[row]!]!.isWrite) write++;
    const sequence = sequences[write];
    for (; row < start + count; row++, write++) {
      if (!MAY_BE_ATOMIC[kinds[row]!]) {
        const { isWrite, title } = RULE_OF_KIND[kinds[row]!]!;
        const why = isWrite ? `is a ${title}, which cannot be in a group` : 'is a read, groups hold writes only';
        return `atomic_starts[${g}]: row ${row} ${why}`;
      }
      if (sequences[write] !== sequence)
        return `sequences[${write}] differs from that of the first row of its atomic group`;
    }
  }
  return undefined;
};

/**
 * Returns a description of the first inconsistent column, or undefined if the frame is valid. An invalid frame is
 * rejected as a whole with `INVALID_ARGUMENT`. That also ends a stream, because the frame's IDs cannot be trusted.
 */
export const validateOperationFrame = (frame: OperationColumns): string | undefined => {
  const { kinds, keys, consistencies, timeoutsMs } = frame;
  const rows = keys.length;
  if (rows > LIMITS.frameRowsMax) return `keys has ${rows} elements: the limit is ${LIMITS.frameRowsMax}`;
  if (frame.cancels.length > LIMITS.frameRowsMax) {
    return `cancels has ${frame.cancels.length} elements: the limit is ${LIMITS.frameRowsMax}`;
  }
  if (kinds.length !== rows) return checkLength('kinds', kinds.length, rows, 'key');
  if (frame.firstId + rows > 0x1_0000_0000)
    return `first_id is ${frame.firstId}: ids of ${rows} rows must stay below 2^32`;
  // The number of elements that the kinds require in each column.
  let values = 0;
  let scans = 0;
  let txns = 0;
  let gets = 0;
  let writes = 0;
  for (let i = 0; i < rows; i++) {
    const rule = RULE_OF_KIND[kinds[i]!];
    if (rule === undefined) return unknownKind(i, kinds[i]!);
    if (rule.hasConsistency) gets++;
    if (rule.isWrite) writes++;
    const { column } = rule;
    if (column === 'none') continue;
    if (column === 'values') values++;
    else if (column === 'txns') txns++;
    else if (column === 'scans') scans++;
    else column satisfies never;
  }
  if (frame.values.length !== values) return checkLength('values', frame.values.length, values, 'put row');
  if (frame.scans.length !== scans) return checkLength('scans', frame.scans.length, scans, 'scan row');
  const txnCount = frame.txns?.length ?? 0;
  if (txnCount !== txns) return checkLength('txns', txnCount, txns, 'transaction row');
  if (consistencies.length !== 0) {
    if (consistencies.length !== gets) return checkLength('consistencies', consistencies.length, gets, 'get row');
    for (let i = 0; i < gets; i++) {
      if (consistencies[i]! > Consistency.STALE_OK) {
        return `consistencies[${i}] is ${consistencies[i]}: allowed are ${CONSISTENCY_VALUES}`;
      }
    }
  }
  if (frame.maxStalenessesMs.length !== 0 && frame.maxStalenessesMs.length !== gets) {
    return checkLength('max_stalenesses_ms', frame.maxStalenessesMs.length, gets, 'get row');
  }
  if (timeoutsMs.length > 1 && timeoutsMs.length !== rows) {
    return `timeouts_ms has ${timeoutsMs.length} elements: expected none, one for all, or ${rows}`;
  }
  const identity = checkIdentity(frame, writes);
  if (identity !== undefined) return identity;
  if (frame.ttlRows.length + frame.ttlsMs.length > 0) {
    const wrong =
      checkLength('ttls_ms', frame.ttlsMs.length, frame.ttlRows.length, 'ttl_rows') ??
      checkRows('ttl_rows', frame.ttlRows, kinds, TAKES_TTL) ??
      checkCounts('ttls_ms', frame.ttlsMs, 0);
    if (wrong !== undefined) return wrong;
  }
  if (frame.ifAbsentRows.length > 0) {
    const wrong = checkRows('if_absent_rows', frame.ifAbsentRows, kinds, TAKES_IF_ABSENT);
    if (wrong !== undefined) return wrong;
  }
  if (frame.ifVersionRows.length + frame.ifVersionTerms.length + frame.ifVersionIndexes.length > 0) {
    const versions = frame.ifVersionRows.length;
    const wrong =
      checkLength('if_version_terms', frame.ifVersionTerms.length, versions, 'if_version_rows') ??
      checkLength('if_version_indexes', frame.ifVersionIndexes.length, versions, 'if_version_rows') ??
      checkRows('if_version_rows', frame.ifVersionRows, kinds, TAKES_IF_VERSION) ??
      checkCounts('if_version_terms', frame.ifVersionTerms, 0) ??
      checkCounts('if_version_indexes', frame.ifVersionIndexes, 0);
    if (wrong !== undefined) return wrong;
  }
  if (frame.traceRows !== undefined && frame.traceRows.length > 0) {
    const wrong =
      checkLength('traceparents', frame.traceparents?.length ?? 0, frame.traceRows.length, 'trace_rows') ??
      checkRows('trace_rows', frame.traceRows, kinds);
    if (wrong !== undefined) return wrong;
  }
  return frame.atomicStarts.length + frame.atomicCounts.length === 0 ? undefined : checkAtomicGroups(frame);
};

const NO_BYTES = /* @__PURE__ */ new Uint8Array(0);

/**
 * A cursor over the rows of a valid frame. Call `reset(frame)`; then each successful `next()` loads one row into the
 * fields. A reader is reusable and allocates nothing.
 */
export class OperationReader {
  #frame: OperationColumns | undefined;
  #rows = 0;
  #get = 0;
  #value = 0;
  #scan = 0;
  #txn = 0;
  #write = 0;
  #ttl = 0;
  #ifAbsent = 0;
  #ifVersion = 0;
  #group = 0;
  #trace = 0;

  /** Position of the row, from 0; -1 before the first {@link next}. */
  row = -1;
  /** The operation's ID: the frame's `first_id` plus the row. */
  id = 0;
  /** One of `OPERATION_KIND`, which has one kind for all puts; 0 before the first {@link next}. */
  kind = 0 as OperationKind;
  key: Uint8Array = NO_BYTES;
  /** Empty unless the row is a put. */
  value: Uint8Array = NO_BYTES;
  /** An encoded `ScanRequest`; empty unless the row is a scan. */
  scan: Uint8Array = NO_BYTES;
  /** An encoded `TxnRequest`; empty unless the row is a transaction. */
  txn: Uint8Array = NO_BYTES;
  /** A `Consistency`; 0 unless the row is a get. */
  consistency = 0;
  /** 0 means no bound. */
  maxStalenessMs = 0;
  /** 0 means no timeout. */
  timeoutMs = 0;
  /** 0 for a read, and for a write without an idempotency key. */
  sequence = 0;
  ageMs = 0;
  /** 0 means no expiry. */
  ttlMs = 0;
  /** The row is a put that keeps the TTL. */
  keepTtl = false;
  /** Set if the row is a put with an absolute expiry. 0: the frame lacks that expiry. */
  expiresAtMs: number | undefined = undefined;
  ifAbsent = false;
  /** Whether `ifVersionTerm` and `ifVersionIndex` are the version the key must have. */
  ifVersion = false;
  ifVersionTerm = 0;
  ifVersionIndex = 0;
  /** The row count of an atomic batch in its first row. 0 in all other rows. */
  atomicCount = 0;
  /** The W3C trace context, or an empty string. */
  traceparent = '';

  /** Starts reading a frame that has passed {@link validateOperationFrame}. */
  reset(frame: OperationColumns): void {
    this.#frame = frame;
    this.#rows = frame.keys.length;
    this.row = -1;
    this.#get = this.#value = this.#scan = this.#write = this.#ttl = this.#ifAbsent = this.#ifVersion = 0;
    this.#group = this.#trace = this.#txn = 0;
    this.traceparent = '';
  }

  /**
   * Advances to the next row. After the last, releases the frame and returns false.
   *
   * @throws ProtocolError `PROTOCOL_MALFORMED` for an unknown kind, which a valid frame does not have
   */
  next(): boolean {
    const frame = this.#frame;
    const row = ++this.row;
    if (frame === undefined || row >= this.#rows) {
      this.#frame = undefined;
      return false;
    }
    const kind = frame.kinds[row] as RowKind;
    const rule = RULE_OF_KIND[kind];
    if (rule === undefined) throw new ProtocolError('PROTOCOL_MALFORMED', unknownKind(row, kind));
    this.id = frame.firstId + row;
    this.kind = kind === PUT_KIND.keepTtl || kind === PUT_KIND.expiresAt ? OPERATION_KIND.put : kind;
    this.key = frame.keys[row]!;
    const timeouts = frame.timeoutsMs;
    this.timeoutMs = timeouts.length === 0 ? 0 : timeouts.length === 1 ? timeouts[0]! : timeouts[row]!;
    const traces = frame.traceRows;
    if (traces !== undefined) this.traceparent = traces[this.#trace] === row ? frame.traceparents![this.#trace++]! : '';
    this.#readRequest(frame, rule.column);
    if (rule.hasConsistency) this.#readConsistency(frame);
    else this.consistency = this.maxStalenessMs = 0;
    if (rule.isWrite) this.#readWriteFields(frame, row);
    else this.#clearWriteFields();
    return true;
  }

  #readRequest(frame: OperationColumns, column: OperationRule['column']): void {
    this.value = this.scan = this.txn = NO_BYTES;
    if (column === 'none') return;
    if (column === 'values') this.value = frame.values[this.#value++]!;
    else if (column === 'txns') this.txn = frame.txns![this.#txn++]!;
    else if (column === 'scans') this.scan = frame.scans[this.#scan++]!;
    else column satisfies never;
  }

  #readConsistency(frame: OperationColumns): void {
    this.consistency = frame.consistencies.length === 0 ? 0 : frame.consistencies[this.#get]!;
    this.maxStalenessMs = frame.maxStalenessesMs.length === 0 ? 0 : frame.maxStalenessesMs[this.#get]!;
    this.#get++;
  }

  #clearWriteFields(): void {
    this.sequence = this.ageMs = this.ttlMs = this.atomicCount = 0;
    this.ifAbsent = this.ifVersion = this.keepTtl = false;
    this.expiresAtMs = undefined;
  }

  #readWriteFields(frame: OperationColumns, row: number): void {
    this.sequence = frame.sequences.length === 0 ? 0 : frame.sequences[this.#write]!;
    this.ageMs = frame.agesMs.length === 0 ? 0 : frame.agesMs[this.#write]!;
    this.#write++;
    const timeMs = frame.ttlRows[this.#ttl] === row ? frame.ttlsMs[this.#ttl++]! : 0;
    const isAbsolute = frame.kinds[row] === PUT_KIND.expiresAt;
    this.ttlMs = isAbsolute ? 0 : timeMs;
    this.expiresAtMs = isAbsolute ? timeMs : undefined;
    this.keepTtl = frame.kinds[row] === PUT_KIND.keepTtl;
    this.ifAbsent = frame.ifAbsentRows[this.#ifAbsent] === row;
    if (this.ifAbsent) this.#ifAbsent++;
    this.ifVersion = frame.ifVersionRows[this.#ifVersion] === row;
    if (this.ifVersion) {
      this.ifVersionTerm = frame.ifVersionTerms[this.#ifVersion]!;
      this.ifVersionIndex = frame.ifVersionIndexes[this.#ifVersion++]!;
    }
    this.atomicCount = frame.atomicStarts[this.#group] === row ? frame.atomicCounts[this.#group++]! : 0;
  }
}
