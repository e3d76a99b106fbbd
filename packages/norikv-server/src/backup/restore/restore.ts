import { baseFileSystem } from 'nori-io';
import { WalStorage } from 'nori-raft/wal-storage';
import { AtomicFile } from '../../adapters/storage/atomic-file.js';
import { type DataIdentity, identityOf, STORE_DIR, type StoreDirs } from '../../adapters/storage/data-dir.js';
import { withCurrentKey } from '../../adapters/storage/data-keys.js';
import type { LsmStorage } from '../../adapters/storage/lsm-storage.js';
import { removeTree } from '../../adapters/storage/remove-tree.js';
import { encodeLastBackup } from '../../core/backup/last-backup.js';
import { encodeMetaFile } from '../../core/meta/meta-group.js';
import type { GroupStateMachine } from '../../core/state-machine/group-state-machine.js';
import { decodeCapabilities } from '../../domain/cluster/capabilities.js';
import {
  type GroupId,
  groupIndexOf,
  META_GROUP,
  REPLICATION_FACTOR,
  SHARD_COUNT,
} from '../../domain/cluster/groups.js';
import { isMainWorker, type MemberId } from '../../domain/cluster/hosts.js';
import { MetaState } from '../../domain/cluster/meta-state.js';
import { PROTOCOL_VERSION } from '../../domain/cluster/node-descriptor.js';
import { ByteWriter } from '../../domain/codec/byte-writer.js';
import type { UserTable } from '../../domain/users/user-table.js';
import { INHERITED_TABLE_ID } from '../../ports/storage.js';
import { BackupError } from '../backup-error.js';
import type { Backup, BackupReader } from '../repository/backup.js';
import { checkFeatureLevel } from './archived-groups.js';
import { GroupReplay, type ReplayOptions } from './group-replay.js';
import { metaConfigOf, workersOf, zonesOf } from './initial-cluster.js';
import { checkPlan, checkPlannedBackup, NEW_PLAN_ADVICE, planRefusal, type RestorePlan, usersOf } from './plan.js';
import { clusterIdOf } from './plan-file.js';
import { type DoubtfulTxn, PreparedTxns } from './prepared-txns.js';
import { asRestoreError } from './restore-error.js';
import { openScratchStorage, type RestoreEnvironment } from './scratch-storage.js';
import { Share } from './share.js';
import { TargetDir } from './target-dir.js';

const MIB = 1024 * 1024;
/** Where a new cluster has applied its bootstrap command. */
const META_POSITION = { term: 2, index: 3 };

export interface RestoreOptions extends RestoreEnvironment {
  readonly reader: BackupReader;
  readonly plan: RestorePlan;
  /** The backup that the plan takes its users from, if that is not the reader's. */
  readonly usersBackup?: Backup | undefined;
  /** Must be blank, missing, or left by an interrupted restore. */
  readonly dataDir: string;
  readonly nodeId: string;
  /** In [0, 1), for the IDs of the Raft logs. */
  readonly random: () => number;
  /** Whether a record outside the directory shows that this node has completed the plan before. */
  readonly wasRestored?: (() => Promise<boolean>) | undefined;
  /** Counts the bytes that have been read from the backup. */
  readonly onProgress?: ((progress: { readonly doneBytes: number; readonly totalBytes: number }) => void) | undefined;
  /** Runs when all files are written, before a node can use them. If it rejects, the restore fails. */
  readonly beforeCommit?: (() => Promise<void>) | undefined;
}

export interface RestoreReport {
  /** The size of the restored tables. */
  readonly bytes: number;
  /** The number of groups of which the node has a replica. */
  readonly replicas: number;
  readonly users: number;
  /** Those that involve the replayed groups. Absent if there are none, as in every backup but a recovery. */
  readonly doubtfulTxns?: readonly DoubtfulTxn[];
}

/** One worker's part of the directory. */
interface WorkerStore {
  readonly id: MemberId;
  readonly dirs: StoreDirs;
  readonly groups: readonly GroupId[];
}

/**
 * Writes the data directory of one node of a new cluster, with the node's share of a backup. The nodes of a plan do so
 * independently, and then start like a cluster that was stopped. The new cluster ID keeps a copy from disturbing its
 * original.
 *
 * Writing the keys into a running cluster would be slow, and would give them new versions. Instead all nodes get the
 * same *plan*, which names the backup and the new members, and so determines the replicas of each. For example, each of
 * three nodes installs the snapshot of group 7 and replays its log up to the backup's cut. The three replicas are then
 * identical, and Raft has nothing to copy when they start.
 *
 *  1. Check the plan, claim the directory ({@link TargetDir}) and check the free space.
 *  2. Rebuild each worker's groups at the cut: in place ({@link GroupReplay}), or for another group count.
 *  3. Store each group's applied state without its configuration, so that the planned replicas become its voters, and
 *     with the plan's term, so that no version of the source cluster is issued again.
 *  4. Write the meta state of a bootstrapped cluster with the plan's users. The node therefore never serves without
 *     the users. Record the backup as the new cluster's last one.
 *  5. Create each worker's Raft log.
 *  6. Commit the directory.
 *
 * Steps 2 to 4 give the same state on every node. Step 5 differs with every run (docs/rules.md, 4).
 * @throws BackupError, or the signal's reason. What was written has been removed, unless the message says otherwise.
 */
export const restoreBackup = async (options: RestoreOptions): Promise<RestoreReport> => {
  const { reader, plan, dataDir, nodeId, fs, clock, signal } = options;
  const { backup } = reader;
  checkFeatureLevel(backup);
  const workers = workersOf(checkPlan(plan, nodeId, clock.now()));
  checkPlannedBackup(plan, backup);
  const target = new TargetDir(baseFileSystem(fs), dataDir, identityFor(options, nodeId));
  try {
    const state = metaStateOf(plan, usersOf(plan, options.usersBackup ?? backup));
    const share = new Share(backup, plan, workers);
    await target.open();
    await refuseSecondRun(options);
    await checkFreeSpace(options, share);
    const stores: WorkerStore[] = [];
    for (const id of workers) {
      const dirs = await (isMainWorker(id) ? target.begin() : target.addWorker(identityFor(options, id)));
      stores.push({ id, dirs, groups: share.groupsOf(id) });
    }
    const txns = new PreparedTxns(backup);
    const bytes = await writeTables({ ...options, txns, onRead: progressOf(options, share) }, stores, share);
    const meta = encodeMetaFile({ ...META_POSITION, config: metaConfigOf(state) }, state);
    for (const store of stores) {
      await createLog(options, store, state);
      await new AtomicFile(fs, store.dirs.lastBackup).save(encodeLastBackup(backup.timeMs));
      // This also syncs the store's directory, from which the temporary files have been removed.
      await new AtomicFile(fs, store.dirs.meta).save(meta);
    }
    await options.beforeCommit?.();
    await refuseSecondRun(options);
    signal?.throwIfAborted();
    await target.commit();
    const doubts = txns.doubts.length > 0 && { doubtfulTxns: txns.doubts };
    return { bytes, replicas: share.groups.length, users: state.users.users.size, ...doubts };
  } catch (error) {
    const outcome = (await target.discard())
      ? 'Nothing was restored, and no files were left behind.'
      : 'The directory is incomplete and cannot be started. Run the restore again.';
    throw asRestoreError(error, `Cannot restore backup ${backup.id} to ${dataDir}`, signal, outcome);
  }
};

/** As in any cluster, the main workers are the initial members, and further workers have joined. */
const identityFor = ({ plan, fs, clock }: RestoreOptions, id: MemberId): DataIdentity =>
  identityOf(id, {
    clusterId: clusterIdOf(plan),
    createdAtMs: clock.now(),
    phase: 'formed',
    ...(isMainWorker(id) && { members: plan.members.map((member) => member.id) }),
    ...(plan.groups.length !== SHARD_COUNT && { groups: plan.groups.length }),
    encryptionKeyIds: withCurrentKey(fs),
  });

const metaStateOf = (plan: RestorePlan, users: UserTable): MetaState => {
  const { members, groups, release, featureLevel: level, hasDefaultGroup = false } = plan;
  const settings = {
    shardCount: SHARD_COUNT,
    groupCount: groups.length,
    replicationFactor: groups[0]!.length,
    protocolVersion: PROTOCOL_VERSION,
  };
  const cluster = {
    members: members.flatMap(workersOf),
    zoneOf: zonesOf(members),
    layout: groups,
    capabilities: decodeCapabilities(release),
  };
  return MetaState.restored(settings, cluster, { users, level, hasDefaultGroup }, META_POSITION.index);
};

/** @throws BackupError `RESTORE_REFUSED` */
export const refuseSecondRun = async ({
  wasRestored,
  nodeId,
}: Pick<RestoreOptions, 'wasRestored' | 'nodeId'>): Promise<void> => {
  if (!(await wasRestored?.())) return;
  throw planRefusal(
    `Node ${nodeId} has already been restored from this plan, and a second copy would lack its votes and writes`,
    `If this is another node, correct --node-id. If the data of ${nodeId} is lost, start it with an empty data ` +
      `directory, and it catches up from the others. To start over, ${NEW_PLAN_ADVICE}`,
  );
};

const checkFreeSpace = async ({ reader, plan, fs, dataDir, nodeId }: RestoreOptions, share: Share): Promise<void> => {
  const freeBytes = await fs.freeBytes(dataDir);
  if (freeBytes >= share.neededBytes) return;
  const what = `${plan.members.length === 1 ? 'Backup' : `The share of ${nodeId} in backup`} ${reader.backup.id}`;
  const advice =
    reader.backup.groupCount === 1
      ? 'Free some space, or use another --data-dir. More nodes do not help: each replays all of the one Raft group.'
      : `Free some space, use another --data-dir, or write a plan for more nodes with --members: each of N nodes stores ${reader.backup.replicationFactor ?? REPLICATION_FACTOR}/N of the data.`;
  throw new BackupError(
    'RESTORE_FAILED',
    `${what} needs ${Math.ceil(share.neededBytes / MIB)} MiB in ${dataDir}, and the disk has ` +
      `${Math.floor(freeBytes / MIB)} MiB free. Nothing was restored. ${advice}`,
  );
};

const progressOf = ({ onProgress }: RestoreOptions, { readBytes: totalBytes }: Share): ((bytes: number) => void) => {
  let doneBytes = 0;
  return (bytes) => {
    doneBytes = Math.min(totalBytes, doneBytes + bytes);
    onProgress?.({ doneBytes, totalBytes });
  };
};

/** Durably writes the keys and the applied states. Returns the size of the tables. */
const writeTables = async (
  options: RestoreOptions & ReplayOptions,
  stores: readonly WorkerStore[],
  { regrouping }: Share,
): Promise<number> => {
  const { plan } = options;
  const tempDir = `${options.dataDir}/${STORE_DIR}/restore`;
  const dirsOf = ({ dirs }: WorkerStore) => ({ tables: dirs.tables, incoming: `${tempDir}/incoming` });
  const open = new Map<WorkerStore, LsmStorage>();
  let bytes = 0;
  const finish = async (store: WorkerStore, machines: readonly GroupStateMachine[]): Promise<void> => {
    const storage = open.get(store)!;
    await storeAppliedStates(plan, storage, machines);
    bytes += storage.stats().tableBytes;
    open.delete(store);
    await storage.close();
  };
  try {
    if (regrouping === undefined) {
      for (const store of stores) {
        const replay = await GroupReplay.run(options, dirsOf(store), store.groups);
        open.set(store, replay.storage);
        await finish(store, [...replay.machines.values()]);
      }
    } else {
      // The workers share the source groups, which are read once for all of them.
      for (const store of stores) open.set(store, await openScratchStorage(options, dirsOf(store), new Map()));
      const storeOf = (group: GroupId): WorkerStore => stores.find(({ groups }) => groups.includes(group))!;
      const storageOf = (group: GroupId): LsmStorage => open.get(storeOf(group))!;
      const machines = await regrouping.run(options, storageOf, `${tempDir}/source`, plan.createdAtMs);
      for (const store of stores) {
        await finish(
          store,
          machines.filter(({ group }) => storeOf(group) === store),
        );
      }
    }
  } finally {
    for (const storage of open.values()) await storage.close().catch(() => {});
  }
  await removeTree(options.fs, tempDir);
  return bytes;
};

/** Flushes the memtables too. */
const storeAppliedStates = async (
  { term }: RestorePlan,
  storage: LsmStorage,
  machines: readonly GroupStateMachine[],
): Promise<void> => {
  const states = machines.map((machine) => {
    machine.term = term;
    // To Raft, index 0 means that a replica has no state.
    machine.index = Math.max(machine.index, 1);
    machine.config = undefined;
    // Each node's compactions have dropped other expired keys, so none of those may still cause an event.
    machine.skipPendingExpiries();
    const to = new ByteWriter(256);
    machine.encodeAppliedState(to);
    return [machine.group, to.view()] as const;
  });
  const inherited = machines.find((machine) => machine.inherited !== undefined)?.inherited;
  if (inherited !== undefined) states.push([INHERITED_TABLE_ID, inherited.bytes]);
  if (states.length > 0) await storage.ingest([], states);
};

/**
 * Gives each replica its current term from this machine's clock, as `prepareCopy` does. A replica may learn of a higher
 * term at any time, so the nodes need not agree on it. A later run of the same plan thus elects its leaders in higher
 * terms, and repeats no version. The first start moves each log to the applied state, as after a received snapshot.
 */
const createLog = async (options: RestoreOptions, store: WorkerStore, state: MetaState): Promise<void> => {
  const { plan, fs, clock, random } = options;
  const { id: nodeId, dirs, groups } = store;
  const term = Math.max(plan.term, Math.floor(clock.now() / 1000));
  const replicas = [
    { groupId: META_GROUP, replicaId: state.nodes.get(nodeId)!.number },
    ...groups.map((groupId) => ({ groupId, replicaId: plan.groups[groupIndexOf(groupId)]!.indexOf(nodeId) + 1 })),
  ];
  const clusterId = clusterIdOf(plan);
  const log = await WalStorage.open({ dir: dirs.raft, nodeId, clusterId, fs, clock, random, lock: false });
  try {
    await Promise.all(replicas.map((replica) => log.createGroup({ ...replica, bootstrap: false })));
    const hardState = { term, vote: 0, commit: 0 };
    await log.write(replicas.map(({ groupId }) => ({ groupId, hardState, entries: [], snapshot: undefined })));
  } finally {
    await log.close();
  }
};
