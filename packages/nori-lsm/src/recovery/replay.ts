// Replays unflushed WAL records into memtables, and checks that the WAL and the manifest fit together.
import type { Clock } from 'nori-io';
import type { WalRecord } from 'nori-wal';
import { LsmError, RESTORE_DATABASE, withRemedy } from '../base/errors.js';
import { TimeSlice } from '../base/time-slice.js';
import type { Engine } from '../db/engine.js';
import type { ManifestState } from '../manifest/version-edit.js';
import { largestKeyspaceOf, readLogHeader } from '../write/log-record.js';

/** The extent of a WAL that was read. */
export interface LogExtent {
  readonly start: number;
  readonly end: number;
  readonly records: number;
}

/** @throws LsmError `LSM_CORRUPT_LOG` if the WAL does not continue where the tables end, or is too short */
export const checkLogContinuity = (
  log: LogExtent,
  { logPosition, logEnd, flushedSeq }: ManifestState,
  { firstMissing }: LogReplay,
): void => {
  const isCut = logPosition === undefined && log.start > 0 && firstMissing === flushedSeq + 1;
  const gap = isCut ? lostBefore(log) : (gapBeforeLog(log, logPosition) ?? gapAfterLog(log, logEnd));
  if (gap !== undefined) throw new LsmError('LSM_CORRUPT_LOG', withRemedy(gap, RESTORE_DATABASE));
};

/** Describes the gap between the tables and the WAL, if there is one. */
export const gapBeforeLog = (log: LogExtent, logPosition: number | undefined): string | undefined => {
  const { start, end, records } = log;
  // The WAL is truncated only after a flush, and a flush records a position.
  if (logPosition === undefined) return start > 0 && records === 0 ? lostBefore(log) : undefined;
  if (start <= logPosition && end > logPosition) return undefined;
  return (
    `The tables cover the WAL up to position ${logPosition}, but the WAL ` +
    `spans ${start} to ${end}. Part of the WAL is lost.`
  );
};

/** Describes what the WAL has lost since the database was closed, if anything. */
export const gapAfterLog = ({ end }: LogExtent, logEnd = 0): string | undefined =>
  end >= logEnd
    ? undefined
    : `The WAL ends at position ${end}, but it reached ${logEnd} when the database was closed. Its last writes are ` +
      'lost, or the wal folder was not copied whole.';

const lostBefore = ({ start }: LogExtent): string =>
  `The manifest records no flush, but the WAL starts at position ${start}. Either the ` +
  'start of the WAL or the last manifest records are lost.';

/**
 * Rejects a manifest that has lost its last records. It looks like a valid older one, and recovery would delete the
 * tables that it omits. A write in the WAL to an unknown keyspace reveals this.
 * @throws LsmError `LSM_CORRUPT_MANIFEST`
 */
export const checkManifestNotStale = (
  { largestKeyspace }: LogReplay,
  { lastKeyspace }: ManifestState,
  file: string,
): void => {
  if (largestKeyspace <= lastKeyspace) return;
  const what = `${file} has lost its last records: the WAL refers to unknown keyspace ${largestKeyspace}.`;
  throw new LsmError('LSM_CORRUPT_MANIFEST', withRemedy(what, RESTORE_DATABASE), { file });
};

/** Applies WAL records to the memtables while the WAL is being opened. */
export class LogReplay {
  readonly #flushedSeq: number;
  /** Gaps up to here are expected, because ingestions use sequence numbers too. */
  readonly #usedSeq: number;
  readonly #engine: Engine;
  readonly #slice: TimeSlice;
  readonly #hasMappedKeys: boolean;
  /** The first sequence number that is in neither the tables nor the WAL, although later ones are. */
  firstMissing: number | undefined;
  /** The largest keyspace ID in the replayed records. */
  largestKeyspace = 0;

  constructor({ flushedSeq, usedSeq, mappedKeys }: ManifestState, engine: Engine, clock: Clock) {
    this.#hasMappedKeys = mappedKeys;
    this.#flushedSeq = flushedSeq;
    this.#usedSeq = usedSeq;
    this.#engine = engine;
    this.#slice = new TimeSlice(clock);
  }

  /** @throws LsmError `LSM_CORRUPT_LOG` if the records are out of order */
  async take(records: readonly WalRecord[]): Promise<void> {
    const engine = this.#engine;
    for (const { position, data } of records) {
      const header = readLogHeader(data);
      if (header.lastSeq <= this.#flushedSeq) continue;
      if (header.firstSeq <= engine.lastSeq) {
        const what = `The WAL record at position ${position} is out of sequence.`;
        throw new LsmError('LSM_CORRUPT_LOG', withRemedy(what, RESTORE_DATABASE));
      }
      const isGap = header.firstSeq > engine.lastSeq + 1 && header.firstSeq > this.#usedSeq + 1;
      if (isGap) this.firstMissing ??= engine.lastSeq + 1;
      engine.applyRecord(data, header, position);
      if (this.#hasMappedKeys) this.largestKeyspace = Math.max(this.largestKeyspace, largestKeyspaceOf(data, header));
      if (this.#slice.isOver()) await this.#slice.next();
    }
  }
}
