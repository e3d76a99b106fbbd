// The files of a split: the copy while it is built, and its exchange for the tables (docs/formats/data-directory.md).

import type { Clock, FileSystem } from 'nori-io';
import { mustHold } from 'nori-observe/invariants';
import { WalStorage } from 'nori-raft/wal-storage';
import { groupIdAt } from '../../domain/cluster/groups.js';
import type { MetaState } from '../../domain/cluster/meta-state.js';
import { ONLY_GROUP } from '../../domain/cluster/split-state.js';
import { dataCorrupt } from '../../domain/startup-error.js';
import type { SplitFiles } from '../../ports/split.js';
import { type DataDir, STORE_DIR, type StoreDirs } from './data-dir.js';
import { COPY_HOOKS, copyExecutor, LsmSplitCopy } from './lsm-split-copy.js';
import type { LsmStorage } from './lsm-storage.js';
import { sampleRegrouping } from './regrouped-size.js';
import { removeTree } from './remove-tree.js';

export interface SplitDirectory {
  /** Encrypts with the node's encryption keys, if it has any. */
  readonly fs: FileSystem;
  readonly clock: Clock;
  readonly random: () => number;
  readonly dir: string;
  readonly dataDir: DataDir;
}

const pathsOf = (dir: string): Readonly<Record<'store' | 'root' | 'copy' | 'snapshots' | 'former', string>> => {
  const store = `${dir}/${STORE_DIR}`;
  const root = `${store}/split`;
  return { store, root, copy: `${root}/tables`, snapshots: `${root}/snapshots`, former: `${root}/former-tables` };
};

/** Deletes a copy, or the tables that one has replaced. */
export const removeSplitFiles = ({ fs, dir }: SplitDirectory): Promise<void> => removeTree(fs, pathsOf(dir).root);

export const hasSplitFiles = async ({ fs, dir }: SplitDirectory): Promise<boolean> =>
  (await fs.stat(pathsOf(dir).root)) !== undefined;

export const splitFiles = (node: SplitDirectory, storage: LsmStorage, loopBusyMs?: () => number): SplitFiles => {
  const { fs, clock, dir, dataDir } = node;
  const { store, root, copy, snapshots } = pathsOf(dir);
  return {
    replicaSize: () => {
      const { memtableBytes, keyFiles } = storage.stats();
      return { tableBytes: storage.uncompressedBytes(ONLY_GROUP), memtableBytes, scanIndexBytes: keyFiles?.bytes ?? 0 };
    },
    sampleCopy: (to) => sampleRegrouping(storage, ONLY_GROUP, to, clock),
    openCopy: async (groupOf) => {
      await fs.mkdir(copy);
      await fs.syncDir(root);
      await fs.syncDir(store);
      return new LsmSplitCopy(
        storage,
        await storage.openSecond(copy, snapshots, COPY_HOOKS, copyExecutor(fs)),
        groupOf,
        clock,
        loopBusyMs,
      );
    },
    removeCopy: () => removeSplitFiles(node),
    freeBytes: () => fs.freeBytes(store),
    saveSeal: (attempt) => dataDir.saveSeal(attempt),
  };
};

/**
 * Changes a directory with one group to the layout of a committed split. Call it before the store is opened.
 *
 * The tables, the Raft log and the identity file must all change, which cannot be done atomically. So each start runs
 * this function until the identity file has changed, and the log shows how far an interrupted run has come. For
 * example, after a crash in step 3 some files of the copy are among the tables. The log has a new replica by then, so
 * the next run skips step 1, which would take them for old ones. Each step is durable before the next:
 *
 *  1. Move the old tables away, unless the log has a new replica. Deleting them would take too long.
 *  2. Replace the old replica in the log by the new ones.
 *  3. Move the files of the copy that remain into the place of the tables.
 *  4. Record the number of groups in the identity file.
 *
 * A member without a replica has no copy. It only drops what it may have kept of an earlier replica. If the disk is
 * full, the old tables and the ballast, a file that reserves disk space, are deleted at once.
 * @param state from the meta file
 * @throws StartupError if the copy is missing
 */
export const exchangeLayout = async (node: SplitDirectory, state: MetaState, dirs: StoreDirs): Promise<void> => {
  try {
    await exchange(node, state, dirs);
  } catch (error) {
    if (!isNoSpace(error)) throw error;
    for (const path of [pathsOf(node.dir).former, dirs.ballast]) await removeTree(node.fs, path);
    await exchange(node, state, dirs);
  }
};

const isNoSpace = (error: unknown): boolean =>
  error instanceof Error &&
  (String((error as { readonly code?: unknown }).code).endsWith('_NO_SPACE') || isNoSpace(error.cause));

const exchange = async (node: SplitDirectory, state: MetaState, dirs: StoreDirs): Promise<void> => {
  const { fs, clock, random, dir, dataDir } = node;
  const { nodeId, clusterId, sealedAttempt } = dataDir.identity!;
  const { groupCount, replicaIdOffset } = state.split;
  globalThis.NORI_CHECKS &&
    mustHold('the layout changes only after the commit', state.split.phase === 'done', state.split.attempt);
  const paths = pathsOf(dir);
  const log = await WalStorage.open({ dir: dirs.raft, nodeId, clusterId, fs, clock, random, lock: false });
  try {
    const stored = new Map(log.storedGroups.map((each) => [each.groupId, each]));
    // `storedGroups` includes removed replicas, so the old replica's ID survives a crash in step 2.
    const groupOne = stored.get(ONLY_GROUP);
    // Group 1 exists in both layouts, and only the replica's ID tells them apart. Group 0 is the meta group.
    const hasNewReplica = log.storedGroups.some(({ groupId, replicaId }) => groupId > 0 && replicaId > replicaIdOffset);
    const replicaId = hasNewReplica ? (groupOne?.replicaId ?? 0) : (groupOne?.replicaId ?? 0) + replicaIdOffset;
    // The new groups' initial replicas are those of the old group at the commit, and all of those were sealed.
    const wasSealed = state.descriptorOf(ONLY_GROUP)!.initialReplicas.includes(replicaId);
    if (!hasNewReplica) {
      if (wasSealed && (sealedAttempt === undefined || (await fs.stat(`${paths.copy}/CURRENT`)) === undefined)) {
        throw dataCorrupt(`The cluster has been split, but ${paths.copy} lacks this node's copy of the data`);
      }
      await moveFiles(fs, dirs.tables, paths.former);
      for (const path of [dirs.timeAnchors, dirs.lastCheck]) await removeTree(fs, path);
      for (const parent of [paths.root, paths.store]) await fs.syncDir(parent);
      if (groupOne !== undefined) await log.removeGroup(ONLY_GROUP);
    }
    // Without the seal, an operator has restored an identity file from before the split into a directory that already
    // has the new layout.
    if (wasSealed && sealedAttempt !== undefined) {
      const groups = Array.from({ length: groupCount }, (_, groupIndex) => groupIdAt(groupIndex));
      const missing = groups.filter((group) => !hasNewReplica || !stored.has(group));
      await Promise.all(missing.map((groupId) => log.createGroup({ groupId, replicaId, bootstrap: true })));
      await moveFiles(fs, paths.copy, dirs.tables);
    }
  } finally {
    await log.close();
  }
  await dataDir.saveSplit(groupCount);
};

/** Durably moves all files of a directory to another. The file system's interface cannot rename a directory. */
const moveFiles = async (fs: FileSystem, from: string, to: string): Promise<void> => {
  if ((await fs.stat(from)) === undefined) return;
  await fs.mkdir(to);
  await Promise.all((await fs.readdir(from)).map((name) => fs.rename(`${from}/${name}`, `${to}/${name}`)));
  await fs.syncDir(to);
  await fs.syncDir(from);
};
