// Puts the records of the own log that are not yet in tables back into memtables when a database is opened.
import type { Clock } from 'nori-io';
import type { WalRecord } from 'nori-wal';
import { LsmError } from '../base/errors.js';
import { TimeSlice } from '../base/time-slice.js';
import type { Engine } from '../db/engine.js';
import type { ManifestState } from '../manifest/version-edit.js';
import { largestKeyspaceOf, readLogHeader } from '../write/log-record.js';

/** What is known of a log that was read. */
export interface LogExtent {
  readonly start: number;
  readonly end: number;
  readonly records: number;
}

/** @throws LsmError `LSM_CORRUPT_LOG` if the log does not go on where the tables end */
export const checkLogContinuity = (
  log: LogExtent,
  { logPosition, flushedSeq }: ManifestState,
  { firstMissing }: LogReplay,
): void => {
  const isCut = logPosition === undefined && log.start > 0 && firstMissing === flushedSeq + 1;
  const gap = isCut ? lostBefore(log) : gapBeforeLog(log, logPosition);
  if (gap !== undefined) throw new LsmError('LSM_CORRUPT_LOG', `${gap} Restore the database from a backup.`);
};

/** What is wrong if the log does not go on where the tables end. */
export const gapBeforeLog = (log: LogExtent, logPosition: number | undefined): string | undefined => {
  const { start, end, records } = log;
  // Only what is in tables leaves the log, and with it the manifest names a position.
  if (logPosition === undefined) return start > 0 && records === 0 ? lostBefore(log) : undefined;
  if (start <= logPosition && end > logPosition) return undefined;
  return `The tables contain the log up to position ${logPosition}, but the log goes from ${start} to ${end}: a part of it is lost.`;
};

const lostBefore = ({ start }: LogExtent): string =>
  `The tables contain nothing of the log, but the log begins at ${start}: what was before is lost, or the manifest's last records are.`;

/**
 * Refuses a manifest that has lost its last records: it reads as an older one, and tables that it does not list would be removed. The
 * log tells, if it speaks of keyspaces that were made since.
 * @throws LsmError `LSM_CORRUPT_MANIFEST`
 */
export const checkManifestNotStale = (
  { largestKeyspace }: LogReplay,
  { lastKeyspace }: ManifestState,
  file: string,
): void => {
  if (largestKeyspace <= lastKeyspace) return;
  const what = `${file} has lost its last records: the log speaks of keyspace ${largestKeyspace}, which it does not know.`;
  throw new LsmError('LSM_CORRUPT_MANIFEST', `${what} Repair the database, or restore it from a backup.`, { file });
};

/** Takes the records of a log, as they are found when it is opened, into memtables. */
export class LogReplay {
  readonly #flushedSeq: number;
  /** Up to here gaps are known: ingested tables have sequence numbers too. */
  readonly #usedSeq: number;
  readonly #engine: Engine;
  readonly #slice: TimeSlice;
  readonly #hasMappedKeys: boolean;
  /** The first sequence number that neither the tables nor the log have, though the log goes on behind it. */
  firstMissing: number | undefined;
  /** Largest number of a keyspace in what was taken, if keys are mapped. */
  largestKeyspace = 0;

  constructor({ flushedSeq, usedSeq, mappedKeys }: ManifestState, engine: Engine, clock: Clock) {
    this.#hasMappedKeys = mappedKeys;
    this.#flushedSeq = flushedSeq;
    this.#usedSeq = usedSeq;
    this.#engine = engine;
    this.#slice = new TimeSlice(clock);
  }

  /** @throws LsmError `LSM_CORRUPT_LOG` if the records are not in order */
  async take(records: readonly WalRecord[]): Promise<void> {
    const engine = this.#engine;
    for (const { position, data } of records) {
      const header = readLogHeader(data);
      if (header.lastSeq <= this.#flushedSeq) continue;
      if (header.firstSeq <= engine.lastSeq) {
        const message = `The record at position ${position} of the log goes back behind the one before it. Restore the database from a backup.`;
        throw new LsmError('LSM_CORRUPT_LOG', message);
      }
      const isGap = header.firstSeq > engine.lastSeq + 1 && header.firstSeq > this.#usedSeq + 1;
      if (isGap) this.firstMissing ??= engine.lastSeq + 1;
      engine.applyRecord(data, header, position);
      if (this.#hasMappedKeys) this.largestKeyspace = Math.max(this.largestKeyspace, largestKeyspaceOf(data, header));
      if (this.#slice.isOver()) await this.#slice.next();
    }
  }
}
