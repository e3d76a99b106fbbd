// Three-node clusters that run side by side, each with the settings or the build that it is named after.
import { join } from 'node:path';
import { openNori } from '../cluster/nori-cluster.mjs';
import { stopServers } from '../cluster/servers.mjs';
import { inEmptyDirectory } from '../storage/directories.mjs';

export const NODES = 3;
export const SPREAD = { flags: ['--leader-placement', 'spread'] };
export const GATHER = { flags: ['--leader-placement', 'gather'] };

/**
 * Calls `work` with a cluster for each entry of `variants`, whose values are options of `openNori`.
 * @type {<T>(variants: Record<string, object>, work: (clusters: Record<string, any>, dir: string) => Promise<T>) =>
 *   Promise<T>}
 */
export const withClusters = (variants, work) =>
  inEmptyDirectory('writes', async (dir) => {
    try {
      const clusters = {};
      for (const [name, options] of Object.entries(variants)) {
        clusters[name] = await openNori({ nodes: NODES, dir: join(dir, name), servers: [], ...options });
      }
      return await work(clusters, dir);
    } finally {
      stopServers();
    }
  });
