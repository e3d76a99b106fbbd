// Temporary clusters that are loaded with records of 1 KiB.
import { rmSync } from 'node:fs';
import { syncDisks } from '../storage/children.mjs';
import { generate } from './generate.mjs';
import { openNori } from './nori-cluster.mjs';

export const VALUE_BYTES = 1024;
export const CALLERS = 512;

export const jobFor = ({ endpoints }, keys) => ({ endpoints, keys, valueBytes: VALUE_BYTES, operation: 'put' });

/** The seconds that `work` takes. */
const timed = async (work) => {
  const startMs = performance.now();
  await work();
  return (performance.now() - startMs) / 1000;
};

/** Runs a cluster for the duration of `use`, then deletes its data. */
export const withCluster = async (nodes, dir, use) => {
  const cluster = await openNori({ nodes, dir, servers: [] });
  try {
    return await use(cluster);
  } finally {
    await Promise.all(cluster.servers.map((server) => server.end()));
    rmSync(dir, { recursive: true, force: true });
    syncDisks();
  }
};

/** Puts all records with the SDK. Returns the seconds, including the start of the generator's process. */
export const load = (cluster, records, callers = CALLERS) =>
  timed(() => generate('nori', { ...jobFor(cluster, records), task: 'write-all', callers }, cluster.servers));
