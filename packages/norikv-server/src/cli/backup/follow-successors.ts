// Keeps `norikv backup --follow` running when a restore replaces its cluster.
import { systemClock as clock } from 'nori-io';
import { BackupError } from '../../backup/backup-error.js';
import { abortable, sleep } from '../../core/time/waiting.js';
import { isSameLineage } from '../../domain/cluster/lineage.js';
import { NodeError } from '../../domain/node-error.js';
import type { BackupSource, ClusterLayout } from '../../ports/backup.js';
import { isHandshakeFailure } from '../connection.js';
import type { SessionOptions } from '../session.js';
import { withBackupSource } from './remote-source.js';

/** While the nodes are switched one by one, the endpoints lead to both clusters, or to neither. */
const SWITCH_MS = 120_000;
const POLL_MS = 1_000;

/** Runs `follow` again whenever the endpoints lead to another cluster of the lineage. The destination may refuse it. */
export const followSuccessors = async (
  session: SessionOptions,
  follow: (source: BackupSource) => Promise<void>,
  signal: AbortSignal,
  note: (text: string) => void,
): Promise<void> => {
  for (;;) {
    let followed: string | undefined;
    // A replaced cluster may keep its quorum, and its backups would never fail.
    const unlessReplaced = (layout: ClusterLayout): ClusterLayout => {
      followed ??= layout.clusterId;
      if (!layout.isReplaced) return layout;
      const why = `Node ${layout.nodeId} belongs to cluster ${layout.clusterId}, which a restore has replaced`;
      throw new BackupError('REPOSITORY_FOREIGN', `${why}. Give the nodes of the restored cluster in --endpoints.`);
    };
    const use = (source: BackupSource) => follow({ ...source, layout: () => source.layout().then(unlessReplaced) });
    try {
      return await withBackupSource(session, use, { skipsReplaced: true });
    } catch (error) {
      if (followed === undefined || !mayBeSwitch(error)) throw error;
      const next = await nextCluster(session, signal);
      if (next === undefined || next === followed || !isSameLineage(next, followed)) throw error;
      note(`The endpoints now lead to cluster ${next} instead of ${followed}. Backups continue with that one.`);
    }
  }
};

/** A node refuses a call for another cluster as an invalid argument. */
const mayBeSwitch = (error: unknown): boolean =>
  (error instanceof BackupError && error.code === 'REPOSITORY_FOREIGN') ||
  (error instanceof NodeError && error.code === 'INVALID_ARGUMENT');

/** The cluster that serves at the endpoints. Undefined if there is none in time. */
const nextCluster = async (session: SessionOptions, signal: AbortSignal): Promise<string | undefined> => {
  for (
    const untilMs = clock.monotonic() + SWITCH_MS;
    clock.monotonic() < untilMs;
    await sleep(clock, POLL_MS, signal)
  ) {
    const layout = await withBackupSource(session, (source) => abortable(source.layout(), signal), {
      skipsReplaced: true,
    }).catch((error: unknown) =>
      error instanceof NodeError || isHandshakeFailure(error) ? undefined : Promise.reject(error),
    );
    if (layout !== undefined && !layout.isReplaced) return layout.clusterId;
  }
  return undefined;
};
