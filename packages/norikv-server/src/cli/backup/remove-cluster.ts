// `norikv backup prune --remove-cluster`.
import { Destination } from '../../backup/repository/destination.js';
import { removeCluster } from '../../backup/repository/remove-cluster.js';
import { type OutputFormat, writeResult } from '../output.js';
import { formatBytes } from '../units.js';
import { openDestination } from './destination.js';
import { countOf } from './list.js';
import { systemLeaseOptions } from './writer.js';

export const runRemoveCluster = async (
  format: OutputFormat,
  location: string,
  clusterId: string,
  isDryRun: boolean,
): Promise<void> => {
  const destination = await Destination.open(await openDestination(location));
  const report = await removeCluster(destination, clusterId, { ...(await systemLeaseOptions()), isDryRun });
  const removed = countOf(report.removedBackups, 'backup');
  const freed = formatBytes(report.freedBytes);
  await writeResult(format, {
    json: { ...report, clusterId, dryRun: isDryRun, readBytes: destination.store.readBytes },
    table: { REMOVED: String(report.removedBackups), KEPT: String(report.keptBackups), FREED: freed },
    plain: isDryRun
      ? `Would remove ${removed} of cluster ${clusterId}, and free ${freed}. Nothing was changed.`
      : `Removed ${removed} of cluster ${clusterId}, and freed ${freed}.`,
  });
};
