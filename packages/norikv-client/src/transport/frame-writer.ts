import { encodeOperationFrame, type OperationColumns, RULE_OF_KIND } from 'norikv-protocol';
import type { WriteIdentity } from '../common/write-identity.js';
import type { Operation, OperationRow } from '../operation.js';

const INITIAL_ROWS = 1024;
const NO_BYTES = new Uint8Array(0);
const NO_IDS: number[] = [];
/** The column is a uint32. */
const AGE_MS_MAX = 0xffff_ffff;

/** A buffer of its own costs a small frame more than its encoding, and a large one need not be zeroed. */
const pooledBytes = (size: number): Uint8Array => {
  const { buffer, byteOffset } = Buffer.allocUnsafe(size);
  return new Uint8Array(buffer, byteOffset, size);
};

/** Setting the length is slow even if that changes nothing. */
const empty = (column: unknown[]): void => {
  if (column.length > 0) column.length = 0;
};

/** Encodes operations into columnar frames. The columns are reused across frames, since encoding copies them. */
export class FrameWriter {
  readonly #identity: WriteIdentity;
  #kinds = new Uint8Array(INITIAL_ROWS);
  #consistencies = new Uint8Array(INITIAL_ROWS);
  #rows = 0;
  #gets = 0;
  #consistencyNamed = false;
  #stalenessBound = false;
  #aged = false;
  #timeoutMin = 0;
  #timeoutMax = 0;
  readonly #columns: OperationColumns = {
    firstId: 0,
    kinds: NO_BYTES,
    keys: [],
    values: [],
    consistencies: NO_BYTES,
    timeoutsMs: [],
    clientId: NO_BYTES,
    sequences: [],
    floor: 0,
    agesMs: [],
    ttlRows: [],
    ttlsMs: [],
    ifAbsentRows: [],
    ifVersionRows: [],
    ifVersionTerms: [],
    ifVersionIndexes: [],
    atomicStarts: [],
    atomicCounts: [],
    cancels: NO_IDS,
    maxStalenessesMs: [],
    scans: [],
    txns: [],
    traceRows: [],
    traceparents: [],
  };

  /** The columns that each frame fills again. */
  readonly #lists: unknown[][] = Object.values(this.#columns).filter((each) => Array.isArray(each) && each !== NO_IDS);

  constructor(identity: WriteIdentity) {
    this.#identity = identity;
  }

  /** Rows in the frame so far. */
  get rows(): number {
    return this.#rows;
  }

  /** Sets the IDs that the frame cancels. */
  cancel(ids: number[]): void {
    this.#columns.cancels = ids;
  }

  /** Adds an operation. `nowMs` is the client's monotonic time and `wallMs` the wall-clock time. */
  add(operation: Operation, nowMs: number, wallMs: number): void {
    const timeoutMs = Math.max(1, operation.deadlineMs - nowMs);
    const ageMs = operation.firstSentMs < 0 ? 0 : ageOf(operation, nowMs, wallMs);
    if (operation.traceparent !== '') {
      this.#columns.traceRows!.push(this.#rows);
      this.#columns.traceparents!.push(operation.traceparent);
    }
    if (operation.rows === undefined) {
      this.#addRow(operation, operation, timeoutMs, ageMs);
      return;
    }
    this.#columns.atomicStarts.push(this.#rows);
    this.#columns.atomicCounts.push(operation.rows.length);
    for (const row of operation.rows) this.#addRow(row, operation, timeoutMs, ageMs);
  }

  #addRow(row: OperationRow, operation: Operation, timeoutMs: number, ageMs: number): void {
    const columns = this.#columns;
    const at = this.#rows++;
    if (at === this.#kinds.length) this.#grow();
    this.#kinds[at] = row.kind;
    columns.keys.push(row.key);
    columns.timeoutsMs.push(timeoutMs);
    if (at === 0 || timeoutMs < this.#timeoutMin) this.#timeoutMin = timeoutMs;
    if (at === 0 || timeoutMs > this.#timeoutMax) this.#timeoutMax = timeoutMs;
    const { column, hasConsistency, isWrite } = RULE_OF_KIND[row.kind]!;
    if (column === 'values') columns.values.push(row.value);
    else if (column === 'txns') columns.txns!.push(row.value);
    else if (column === 'scans') columns.scans.push(row.value);
    else column satisfies 'none';
    if (hasConsistency) {
      this.#consistencies[this.#gets++] = operation.consistency;
      if (operation.consistency !== 0) this.#consistencyNamed = true;
      columns.maxStalenessesMs.push(operation.maxStalenessMs);
      if (operation.maxStalenessMs !== 0) this.#stalenessBound = true;
    }
    if (!isWrite) return;
    columns.sequences.push(operation.sequence);
    columns.agesMs.push(ageMs);
    if (ageMs > 0) this.#aged = true;
    if (row.ttlMs > 0) {
      columns.ttlRows.push(at);
      columns.ttlsMs.push(row.ttlMs);
    }
    if (row.ifAbsent) columns.ifAbsentRows.push(at);
    if (row.ifVersion !== undefined) {
      columns.ifVersionRows.push(at);
      columns.ifVersionTerms.push(row.ifVersion.term);
      columns.ifVersionIndexes.push(row.ifVersion.index);
    }
  }

  #grow(): void {
    const rows = this.#kinds.length * 2;
    const kinds = new Uint8Array(rows);
    kinds.set(this.#kinds);
    this.#kinds = kinds;
    const consistencies = new Uint8Array(rows);
    consistencies.set(this.#consistencies);
    this.#consistencies = consistencies;
  }

  /** Encodes the frame as a gRPC message with row IDs from `firstId`, and resets the writer. */
  take(firstId: number): Uint8Array {
    const columns = this.#columns;
    columns.firstId = firstId;
    columns.kinds = this.#kinds.subarray(0, this.#rows);
    columns.consistencies = this.#consistencyNamed ? this.#consistencies.subarray(0, this.#gets) : NO_BYTES;
    // Rows of one tick have nearly equal timeouts, so send only the shortest.
    if (this.#timeoutMax - this.#timeoutMin <= this.#timeoutMin >> 5) {
      if (this.#rows > 1) columns.timeoutsMs.length = 1;
      if (this.#rows > 0) columns.timeoutsMs[0] = this.#timeoutMin;
    }
    if (columns.sequences.length > 0) {
      columns.clientId = this.#identity.clientId;
      columns.floor = this.#identity.floor;
    } else {
      columns.clientId = NO_BYTES;
      columns.floor = 0;
    }
    if (!this.#aged) empty(columns.agesMs);
    if (!this.#stalenessBound) empty(columns.maxStalenessesMs);
    const bytes = encodeOperationFrame(columns, pooledBytes);
    this.#clear();
    return bytes;
  }

  #clear(): void {
    this.#rows = this.#gets = this.#timeoutMin = this.#timeoutMax = 0;
    this.#consistencyNamed = this.#stalenessBound = this.#aged = false;
    for (const column of this.#lists) empty(column);
    this.#columns.cancels = NO_IDS;
  }
}

/**
 * The time since the first attempt, by whichever clock has advanced more. A node needs it to decide whether it may have
 * evicted the first attempt's outcome. 0 means a first attempt, so a retry reports at least 1.
 */
const ageOf = ({ firstSentMs, firstSentAtMs }: Operation, nowMs: number, wallMs: number): number =>
  Math.min(AGE_MS_MAX, Math.max(1, nowMs - firstSentMs, wallMs - firstSentAtMs));
