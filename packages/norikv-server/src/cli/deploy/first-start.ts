// When `norikv deploy` runs `norikv init` for its user. Empty data directories look the same on new machines as on
// machines whose volumes are lost, so the prepared directory records which it is.
import { existsSync } from 'node:fs';
import { writeFile } from 'node:fs/promises';
import { CommandFailure } from '../failure.js';
import { initCluster } from '../init.js';
import { CLUSTER_FILE, PENDING_FILE, TOKEN } from '../prepare/folder.js';
import type { Fleet } from './fleet.js';

const WAIT_MS = { min: 10_000, max: 3_600_000 };

/** Whether the cluster is still to be created. Only a cluster that has run can have issued the backups' token. */
export const isFirstStart = ({ machines }: Fleet): boolean =>
  !existsSync(CLUSTER_FILE) &&
  !existsSync(TOKEN) &&
  (existsSync(PENDING_FILE) || machines.every(({ state }) => state.installed === '' && state.cluster === ''));

export const noteFirstStart = (): Promise<void> => writeFile(PENDING_FILE, '');

/** Creates the cluster from the nodes that have been started. */
export const createCluster = async (fleet: Fleet): Promise<void> => {
  await fleet.untilReady(fleet.machines, { mustBeReady: false });
  try {
    await initCluster(fleet.session, Math.min(WAIT_MS.max, Math.max(WAIT_MS.min, fleet.options.waitMs)));
  } catch (error) {
    if (!(error instanceof CommandFailure)) throw error;
    // The second code is that of an older archive, whose nodes need no request.
    if (!['ALREADY_EXISTS', 'UNIMPLEMENTED'].includes(error.code)) throw fleet.failure(error.message);
  }
};

/** Fails if the nodes could only wait. Machines that were left out may have the data. */
export const assertSomeData = (fleet: Fleet): void => {
  if (fleet.options.without.length > 0 || fleet.machines.some(({ state }) => state.cluster !== '')) return;
  throw new CommandFailure(
    'FAILED_PRECONDITION',
    'The nodes have been started and wait, because no machine has data, and this is not their first installation. ' +
      'Check that the data volumes are mounted, or run `norikv restore-cluster`. To create a new, empty cluster, ' +
      'run `. ./client.env && norikv init`.',
  );
};
