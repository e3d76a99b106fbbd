// Finds out which encryption keys a cluster, backups and data directories need.
import { type Keyring, nodeFileSystem, PLAINTEXT } from 'nori-io';
import type { EncryptionStatus } from 'norikv-protocol';
import { readIdentity } from '../../adapters/storage/data-dir.js';
import { storedWorkers, workerDir } from '../../adapters/storage/worker-dirs.js';
import { Destination } from '../../backup/repository/destination.js';
import { asSentence } from '../../domain/punctuation.js';
import { openDestination } from '../backup/destination.js';
import { CommandFailure } from '../failure.js';
import type { SessionOptions } from '../session.js';
import { queryCluster } from '../status.js';

export interface KeyUsers {
  readonly cluster: SessionOptions | undefined;
  readonly backups: readonly string[];
  readonly dataDirs: readonly string[];
}

/** The answer of one cluster, repository or directory. */
export interface Needs {
  readonly name: string;
  /** By key ID: a node, backup or directory that needs it. */
  readonly needed: ReadonlyMap<string, string>;
  /** The keys that it has but does not need. */
  readonly unneeded: readonly string[];
}

const unknown = (reason: string): CommandFailure =>
  new CommandFailure(
    'FAILED_PRECONDITION',
    `Cannot tell which keys are needed: ${asSentence(reason)} Nothing was changed.`,
  );

type NodeKeys = {
  readonly nodeId: string;
  readonly ready: boolean;
  readonly encryption?: EncryptionStatus | undefined;
};

/** A running node has every key that it needs, and releases one only when all members and workers agree. */
export const needsOfNodes = (nodes: readonly NodeKeys[]): Needs => {
  const needed = new Map<string, string>();
  const unneeded: string[] = [];
  for (const { nodeId, ready, encryption } of nodes) {
    if (!ready) throw unknown(`node ${nodeId} is not ready`);
    if (encryption === undefined) throw unknown(`node ${nodeId} does not report its keys`);
    for (const { keyId } of encryption.keys.filter((key) => key.keyId !== PLAINTEXT)) {
      const old = encryption.oldKeys.find((key) => key.keyId === keyId);
      if (old?.released) unneeded.push(keyId);
      else if (!needed.has(keyId)) needed.set(keyId, `node ${old?.neededBy[0] ?? old?.unknown[0] ?? nodeId}`);
    }
  }
  return { name: `the cluster of ${nodes.map(({ nodeId }) => nodeId).join(', ')}`, needed, unneeded };
};

const needsOfCluster = async (session: SessionOptions): Promise<Needs> => {
  const results = await queryCluster(session).catch((error: unknown) => {
    if (!(error instanceof CommandFailure) || error.code !== 'UNAVAILABLE') throw error;
    throw unknown(`${asSentence(error.message)} Name the cluster with --endpoints, or give --backups or --data-dir`);
  });
  return needsOfNodes(
    results.map((result) => {
      if ('status' in result) return result.status;
      throw unknown(`node ${result.nodeId ?? result.endpoint} does not respond: ${result.message}`);
    }),
  );
};

const needsOfBackups = async (destination: string): Promise<Needs> => {
  const store = await openDestination(destination);
  const name = `the backups in ${store.location}`;
  const needed = new Map<string, string>();
  for (const { id, keyId } of await (await Destination.open(store)).listWithKeys()) {
    if (keyId === 'unknown') throw unknown(`backup ${id} in ${store.location} is unreadable`);
    // The last backup of a key tells how long the key must stay.
    if (keyId !== undefined) needed.set(keyId, `backup ${id} in ${store.location}`);
  }
  return { name, needed, unneeded: [] };
};

const needsOfDirectory = async (dir: string): Promise<Needs> => {
  const own = await readIdentity(nodeFileSystem, dir);
  if (own === undefined) throw unknown(`${dir} is not the data directory of a node`);
  const workers = await storedWorkers(nodeFileSystem, dir);
  const others = await Promise.all(workers.map((worker) => readIdentity(nodeFileSystem, workerDir(dir, worker))));
  const name = `the data directory ${dir}`;
  const ids = [own, ...others].flatMap((identity) => identity?.encryptionKeyIds ?? []);
  return { name, needed: new Map(ids.map((id) => [id, name])), unneeded: [] };
};

const ask = ({ cluster, backups, dataDirs }: KeyUsers): Promise<Needs[]> =>
  Promise.all([
    ...(cluster === undefined ? [] : [needsOfCluster(cluster)]),
    ...backups.map(needsOfBackups),
    ...dataDirs.map(needsOfDirectory),
  ]);

/** Returns the names of those that were asked. @throws CommandFailure, BackupError, StartupError */
export const assertUnneeded = async (
  users: KeyUsers,
  file: string,
  keys: Keyring,
  keyId: string,
): Promise<string[]> => {
  const all = await ask(users);
  for (const { name, needed, unneeded } of all) {
    if (needed.has(keyId)) {
      throw new CommandFailure(
        'KEY_IN_USE',
        `Key ${keyId} is still needed by ${needed.get(keyId)}. Nothing was changed. Nodes need a key until they have ` +
          'restarted with a newer one and rewritten their files, and backups need it until they are pruned.',
      );
    }
    // Otherwise a backup key would pass as unneeded by the cluster, and any key as unneeded by another cluster.
    const isOwn = [...needed.keys(), ...unneeded].some((id) => keys.find(id) !== undefined);
    if (!isOwn)
      throw unknown(`no key of ${file} is in use by ${name}. Name the cluster or the backups that use this file`);
  }
  return all.map(({ name }) => name);
};

/** @throws CommandFailure, BackupError, StartupError */
export const assertComplete = async (
  users: KeyUsers,
  file: string,
  keys: Keyring,
): Promise<{ readonly asked: string[]; readonly keyIds: string[] }> => {
  const all = await ask(users);
  for (const { name, needed } of all) {
    if (needed.size === 0) throw new CommandFailure('FAILED_PRECONDITION', `No key is in use by ${name}.`);
    const missing = [...needed].filter(([id]) => keys.find(id) === undefined);
    if (missing.length === 0) continue;
    const list = missing.map(([id, user]) => `key ${id}, which ${user} needs`).join(', and ');
    throw new CommandFailure(
      'KEY_MISSING',
      `${file} lacks ${list}. Replace it with a copy of the file that is in use.`,
    );
  }
  return { asked: all.map(({ name }) => name), keyIds: [...new Set(all.flatMap(({ needed }) => [...needed.keys()]))] };
};
