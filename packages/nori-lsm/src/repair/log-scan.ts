import type { WalRecord } from 'nori-wal';
import { type ErrorText, LsmError, withContext } from '../base/errors.js';
import { checkLogRecord, type LogRecordHeader, largestKeyspaceOf, readLogHeader } from '../write/log-record.js';

/** Validates WAL records in order and selects those to keep. */
export class LogScan {
  readonly problems: LsmError[] = [];
  /** Operations in the records to keep. */
  operations = 0;
  /** Sequence numbers that are missing between those records. */
  missing = 0;
  /**
   * The WAL's last run of consecutive sequence numbers: first, last and count, or 0 if it is empty. The run holds every
   * change since its start, because an ingestion leaves a gap.
   */
  runSeq = 0;
  endSeq = 0;
  runOperations = 0;
  /** Equals `endSeq` unless records are out of order. */
  largestSeq = 0;
  /** The largest keyspace ID in the records to keep. */
  largestKeyspace = 0;
  readonly #file: string;
  readonly #flushedSeq: number;
  /** The last sequence number kept or flushed; undefined if not known yet. */
  #lastSeq: number | undefined;

  /** @param flushedSeq records up to here are in tables and are skipped; undefined keeps all */
  constructor(file: string, flushedSeq: number | undefined) {
    this.#file = file;
    this.#flushedSeq = flushedSeq ?? 0;
    this.#lastSeq = flushedSeq;
  }

  /**
   * Returns the header of a record that should be kept.
   * @throws LsmError `LSM_UNSUPPORTED_VERSION`
   */
  take({ position, data }: WalRecord): LogRecordHeader | undefined {
    const header = this.#headerOf(position, data);
    if (header === undefined) return undefined;
    const { firstSeq, lastSeq, count } = header;
    if (firstSeq !== this.endSeq + 1 || this.runSeq === 0) {
      this.runSeq = firstSeq;
      this.runOperations = 0;
    }
    this.endSeq = lastSeq;
    this.largestSeq = Math.max(this.largestSeq, lastSeq);
    this.runOperations += count;
    if (lastSeq <= this.#flushedSeq) return undefined;
    const before = this.#lastSeq ?? firstSeq - 1;
    if (firstSeq <= before) {
      this.#problem(`The WAL record at position ${position} is out of sequence.`);
      return undefined;
    }
    this.missing += firstSeq - before - 1;
    this.#lastSeq = lastSeq;
    this.operations += count;
    this.largestKeyspace = Math.max(this.largestKeyspace, largestKeyspaceOf(data, header));
    return header;
  }

  #headerOf(position: number, data: Uint8Array): LogRecordHeader | undefined {
    try {
      const header = readLogHeader(data);
      checkLogRecord(data, header);
      return header;
    } catch (error) {
      if (!(error instanceof LsmError) || error.code !== 'LSM_CORRUPT_LOG') throw error;
      this.#problem(withContext(`WAL position ${position}`, error));
      return undefined;
    }
  }

  #problem(text: string | ErrorText): void {
    this.problems.push(new LsmError('LSM_CORRUPT_LOG', text, { file: this.#file }));
  }
}
