// Disk space metrics of the data volume.
import { statfs } from 'node:fs/promises';
import type { MetricRegistry } from 'nori-observe';

/**
 * Returns a function that samples the volume; the gauges change a moment later. They are the Size, Used and Avail of
 * `df`. Blocks that the file system reserves are part of the size, but neither used nor free.
 */
export const diskSpace = (registry: MetricRegistry, dir: string): (() => void) => {
  const gauge = (name: string, help: string) => registry.gauge(name, undefined, { help });
  const size = gauge('disk_size_bytes', 'Size of the data volume, including reserved blocks.');
  const used = gauge('disk_used_bytes', 'Used bytes on the data volume.');
  const free = gauge('disk_free_bytes', 'Free bytes on the data volume.');
  const sample = async (): Promise<void> => {
    const { bsize, blocks, bfree, bavail } = await statfs(dir);
    size.set(blocks * bsize);
    used.set((blocks - bfree) * bsize);
    free.set(bavail * bsize);
  };
  // The node reports a missing data directory elsewhere.
  return () => void sample().catch(() => {});
};
