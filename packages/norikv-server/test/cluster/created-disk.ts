// For tests that start the nodes of a cluster in their own process, where `startNode` would wait for `norikv init`.
import { createHash } from 'node:crypto';
import { MemoryFileSystem } from 'nori-io/memory';
import { openDataDir } from '../../src/adapters/storage/data-dir.js';
import { initialIdentity } from '../../src/testing/test-config.js';

/** The disk of an initial member of a cluster that has just been created. Nodes with the same `join` share its ID. */
export const createdDisk = async ({ dataDir: dir, nodeId, join, expect, replicationGroups }) => {
  const fs = new MemoryFileSystem();
  if (join.length === 0) return fs;
  const clusterId = createHash('sha256').update(join.join()).digest('hex').slice(0, 32);
  const { saveIdentity, lock } = await openDataDir({ fs, dir, nodeId, nowMs: Date.now() });
  await saveIdentity(initialIdentity(clusterId, expect, replicationGroups));
  await lock.release();
  return fs;
};
