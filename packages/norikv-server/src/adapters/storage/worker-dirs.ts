// The data directories of a node's further workers, which are inside that of its main worker.
import type { FileSystem } from 'nori-io';
import { MEMBERS_MAX } from '../../domain/cluster/hosts.js';

export const workerDir = (dataDir: string, worker: number): string =>
  worker === 0 ? dataDir : `${dataDir}/worker-${worker}`;

/** The numbers of the further workers that have a directory, or the remains of a deleted one. Ascending. */
export const storedWorkers = async (fs: FileSystem, dataDir: string): Promise<number[]> => {
  const names = await fs.readdir(dataDir).catch(() => []);
  const numbers = new Set(names.map((name) => Number(/^worker-([1-9]\d*)(\.removed)?$/.exec(name)?.[1])));
  return [...numbers].filter((worker) => worker < MEMBERS_MAX).sort((a, b) => a - b);
};
