// Describes the local machine for a debug bundle. Environment variables are left out.
import { availableParallelism, cpus, freemem, loadavg, release, version as systemVersion, totalmem } from 'node:os';
import { version } from '../../../package.json';
import { machineMemory } from '../../config/machine-memory.js';

export const describeMachine = (): Record<string, unknown> => ({
  norikv: version,
  node: process.versions.node,
  platform: process.platform,
  arch: process.arch,
  system: `${systemVersion()} ${release()}`,
  processors: { count: availableParallelism(), model: cpus()[0]?.model },
  loadAverage: loadavg(),
  memoryBytes: { total: totalmem(), free: freemem(), usable: machineMemory().usableBytes },
  limits: userLimits(),
});

/** As `ulimit -a` shows them. */
const userLimits = (): unknown => {
  // Otherwise the report does reverse DNS lookups for open sockets.
  Object.assign(process.report, { excludeNetwork: true });
  return (process.report.getReport() as { readonly userLimits?: unknown }).userLimits;
};
