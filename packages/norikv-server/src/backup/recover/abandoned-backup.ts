// A recovery prefers the latest backup to a survivor whose log is shorter. After a rollback to copied data directories,
// that would bring back abandoned writes and drop current ones.
import type { Backup } from '../repository/backup.js';
import { hasDiverged, reservationAfter } from '../take/continuation.js';
import { ReadSession, type ReadSessionOptions } from '../take/read-session.js';
import type { ClusterSurvey } from './survey.js';

/**
 * Whether any surviving replica contradicts the backup. One is enough, because a rolled-back group without new entries
 * looks like one that lags.
 * @throws NodeError
 */
export const isAbandoned = async (
  backup: Backup | undefined,
  { layout, survivors }: ClusterSurvey,
  options: Omit<ReadSessionOptions, 'onBytes'>,
): Promise<boolean> => {
  // A cluster is split once, from one group into many.
  if (backup !== undefined && layout.groupCount > 1 && backup.groupCount !== layout.groupCount) {
    return backup.groupCount > 1;
  }
  // The positions of an earlier recovery may never have been committed.
  if (backup === undefined || backup.kind === 'recovery') return false;
  const groups = [...backup.groups];
  // Without the backup's time as a limit: a false alarm would discard the only copy of some groups.
  const requests = groups.map(([group, end]) => reservationAfter(group, end, undefined));
  const session = new ReadSession({ ...options, onBytes: () => {} });
  try {
    for (const nodeId of survivors.keys()) {
      const results = await session.reserve(nodeId, requests);
      if (results.some((result, at) => hasDiverged(groups[at]![1], result))) return true;
    }
    return false;
  } finally {
    await session.close();
  }
};
