// Whether a replica's log continues an archived group. After a rollback to copied data directories, it can have the
// same term and index with another history (domain/kv/timed-position.ts).
import type { GroupId } from '../../domain/cluster/groups.js';
import { ANY_TIME, exactly } from '../../domain/kv/timed-position.js';
import type { ReservationRequest, ReservationResult } from '../../ports/backup.js';
import type { LogEnd } from '../repository/backup.js';

/**
 * Asks for the log after `end`. Older releases did not record the group's time. If no checksum of data identifies the
 * entry either, the time of the backup is the limit: a later write cannot be part of it. A group whose time is ahead
 * of the clock then costs one needless full backup.
 * @param backupTimeMs undefined if `end` is not that of a completed backup
 */
export const reservationAfter = (group: GroupId, end: LogEnd, backupTimeMs: number | undefined): ReservationRequest => {
  const { position, checksum, timeMs } = end;
  if (timeMs !== undefined) return { group, after: position, time: exactly(timeMs) };
  const time = checksum || backupTimeMs === undefined ? ANY_TIME : { minMs: 0, maxMs: backupTimeMs };
  return { group, after: position, time };
};

/** Whether the response to {@link reservationAfter} shows another history. */
export const hasDiverged = ({ checksum }: LogEnd, result: ReservationResult): boolean =>
  result.kind === 'refused'
    ? result.reason === 'diverged'
    : checksum !== undefined && result.checksum !== undefined && checksum !== result.checksum;
