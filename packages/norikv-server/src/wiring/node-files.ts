// Opens a node's data directory, with its encryption keys.
import { baseFileSystem, encryptedFileSystem, nodeFileSystem } from 'nori-io';
import { findDataDir, openDataDir } from '../adapters/storage/data-dir.js';
import { KeySurvey } from '../adapters/storage/key-survey.js';
import { loadNodeKeys } from '../adapters/storage/node-keys.js';
import { restrictDataDir } from '../adapters/storage/private-data.js';
import { shown } from '../config/text.js';
import { EncryptionMonitor } from '../core/health/encryption-monitor.js';
import { isMainWorker } from '../domain/cluster/hosts.js';
import type { NodeContext, NodeDependencies, NodeWithFiles } from './node-context.js';
import type { Served } from './subsystems.js';

/** Checks and locks the directory. */
export const openFiles = async (node: NodeContext, given: NodeDependencies): Promise<Served<NodeWithFiles>> => {
  const { config, clock, logger } = node;
  let fs = given.fs ?? nodeFileSystem;
  if (given.encryptionKeys !== undefined) fs = encryptedFileSystem(fs, given.encryptionKeys);
  const dir = await findDataDir(fs, config.dataDir);
  const warn = (message: string): void => logger.warn({}, message);
  if (dir !== config.dataDir) {
    warn(`The data is in ${shown(dir)}. Stop the node and rename that directory to ${config.dataDir}`);
  }
  if (fs.encryption === undefined) {
    const signal = given.signal ?? new AbortController().signal;
    const keys = await loadNodeKeys(config, fs, dir, { signal, warn });
    if (keys !== undefined) fs = encryptedFileSystem(fs, keys);
  }
  const dataDir = await openDataDir({ fs, dir, nodeId: config.nodeId, nowMs: clock.now() });
  if (baseFileSystem(fs) === nodeFileSystem && isMainWorker(config.nodeId)) {
    for (const store of await restrictDataDir(dir)) {
      warn(
        `Every user of this machine can read ${shown(store)}, and the node cannot change that. ` +
          "Give it to the node's user, or mount its file system with private modes",
      );
    }
  }
  return {
    part: { ...node, fs, dir, dataDir },
    close: {
      directory: async ({ isGraceful }) => {
        try {
          if (isGraceful) await dataDir.assertNotLost();
        } finally {
          await dataDir.lock.release();
        }
      },
    },
  };
};

/** @returns the survey of the files' keys, which is not started yet. A node without keys has none. */
export const monitorKeys = (node: NodeWithFiles): Served<KeySurvey | undefined> => {
  const { config, fs, dir, dataDir, clock, meter, logger } = node;
  const help = '1 if the node encrypts the files that it writes, otherwise 0.';
  meter.gauge('norikv_encryption_enabled', {}, { help }).set(Number(fs.encryption?.keys.current !== undefined));
  if (fs.encryption === undefined) return { part: undefined };
  const { currentId: currentKeyId, keys } = fs.encryption.keys;
  logger.info({ currentKeyId, keyIds: keys.map(({ id }) => id) }, 'Loaded the encryption keys');
  const survey = new KeySurvey({ fs, dir, dataDir, clock, logger });
  const monitor = new EncryptionMonitor({
    nodeId: config.nodeId,
    meter,
    currentKeyId,
    usage: () => survey.usage(),
    members: () => node.health.clusterMap().nodes,
    facts: () => node.health.peers.current(),
  });
  return {
    part: survey,
    sample: () => ({ encryption: monitor.sample() }),
    facts: () => ({ encryption: { currentKeyId, keys: survey.usage() } }),
    status: () => ({ encryption: monitor.status() }),
    close: { tasks: () => survey.close() },
  };
};
