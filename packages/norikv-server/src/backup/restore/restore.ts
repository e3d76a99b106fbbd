import { baseFileSystem } from 'nori-io';
import { version as VERSION } from '../../../package.json';
import { AtomicFile } from '../../adapters/storage/atomic-file.js';
import { identityOf, STORE_DIR, type StoreDirs } from '../../adapters/storage/data-dir.js';
import { withCurrentKey } from '../../adapters/storage/data-keys.js';
import type { LsmStorage } from '../../adapters/storage/lsm-storage.js';
import { encodeLastBackup } from '../../core/backup/last-backup.js';
import { encodeMetaFile } from '../../core/meta/meta-group.js';
import type { GroupStateMachine } from '../../core/state-machine/group-state-machine.js';
import { EXPIRY_LEVEL, registeredVersion, TRANSACTIONS_LEVEL } from '../../domain/cluster/features.js';
import { votersOnly } from '../../domain/cluster/group-config.js';
import { evenRanges, SHARD_COUNT } from '../../domain/cluster/groups.js';
import { MetaState } from '../../domain/cluster/meta-state.js';
import { PROTOCOL_VERSION } from '../../domain/cluster/node-descriptor.js';
import { ByteWriter } from '../../domain/codec/byte-writer.js';
import { UserTable } from '../../domain/users/user-table.js';
import { BackupError } from '../backup-error.js';
import type { Backup, BackupReader } from '../repository/backup.js';
import { allGroups, archivedBytes, checkFeatureLevel } from './archived-groups.js';
import { GroupReplay, type ReplayOptions } from './group-replay.js';
import { type DoubtfulTxn, PreparedTxns } from './prepared-txns.js';
import { Regrouping } from './regroup.js';
import { removeTree } from './remove-tree.js';
import { asRestoreError } from './restore-error.js';
import { openScratchStorage, type RestoreEnvironment } from './scratch-storage.js';
import { TargetDir } from './target-dir.js';

const MIB = 1024 * 1024;
/** Space that must be free beside the data, for compactions and for the node's log. Less for a small backup. */
const SPARE_BYTES_MAX = 128 * MIB;
/** Where a new one-node cluster has applied its bootstrap command. The node is replica 1 of every group. */
const META_POSITION = { term: 2, index: 3, config: votersOnly([1]) };

export interface RestoreOptions extends RestoreEnvironment {
  readonly reader: BackupReader;
  /** Must be blank, missing, or left by an interrupted restore. */
  readonly dataDir: string;
  readonly nodeId: string;
  /** 1 to 1,024. */
  readonly groupCount: number;
  /** Of the new cluster, as hex. */
  readonly clusterId: string;
  /** Counts the bytes that have been read from the backup. */
  readonly onProgress?: ((progress: { readonly doneBytes: number; readonly totalBytes: number }) => void) | undefined;
  /** Runs when all files are written, before a node can use them. If it rejects, the restore fails. */
  readonly beforeCommit?: (() => Promise<void>) | undefined;
}

export interface RestoreReport {
  /** The size of the restored tables. */
  readonly bytes: number;
  readonly users: number;
  /** Absent if there are none, as in every backup but a recovery. */
  readonly doubtfulTxns?: readonly DoubtfulTxn[];
}

/**
 * Writes the data directory of a new one-node cluster with the contents of a backup. Blank nodes can then join it.
 * Bootstrap and joining thus need no special case, and the new cluster ID keeps a copy from disturbing its original.
 *
 *  1. Claim the directory ({@link TargetDir}) and check the free space.
 *  2. Rebuild the groups at the cut: in place ({@link GroupReplay}), or for another group count ({@link Regrouping}).
 *  3. Store each group's applied state without its configuration, so that the node becomes its only replica, and with
 *     a higher term, so that no version of the source cluster is issued again.
 *  4. Write the meta state of a bootstrapped cluster with the backup's users. The node therefore starts all groups with
 *     its log, and never serves without the users. Record the backup as the new cluster's last one.
 *  5. Commit the directory.
 *
 * The node's first start creates the Raft log, which begins at these states as it does after a received snapshot.
 * @throws BackupError, or the signal's reason. What was written has been removed, unless the message says otherwise.
 */
export const restoreBackup = async (options: RestoreOptions): Promise<RestoreReport> => {
  const { reader, dataDir, nodeId, groupCount, clusterId, fs, clock, signal } = options;
  const { backup } = reader;
  checkFeatureLevel(backup);
  const target = new TargetDir(baseFileSystem(fs), dataDir);
  try {
    const users = UserTable.decode(backup.users);
    const regrouping = hasLayout(backup, groupCount) ? undefined : new Regrouping(backup, groupCount);
    await target.open();
    await checkFreeSpace(options, regrouping);
    const groups = groupCount === SHARD_COUNT ? {} : { groups: groupCount };
    const identity = { clusterId, createdAtMs: clock.now(), phase: 'formed', members: [nodeId], ...groups } as const;
    const dirs = await target.begin(identityOf(nodeId, { ...identity, encryptionKeyIds: withCurrentKey(fs) }));
    const txns = new PreparedTxns(backup);
    const { bytes, level } = await writeTables({ ...withProgress(options, regrouping), txns }, dirs, regrouping);
    await new AtomicFile(fs, dirs.lastBackup).save(encodeLastBackup(backup.timeMs));
    // This also syncs the store's directory, from which the temporary files have been removed.
    await new AtomicFile(fs, dirs.meta).save(metaFile(options, users, level));
    await options.beforeCommit?.();
    signal?.throwIfAborted();
    await target.commit();
    return { bytes, users: users.users.size, ...(txns.doubts.length > 0 && { doubtfulTxns: txns.doubts }) };
  } catch (error) {
    const outcome = (await target.discard())
      ? 'Nothing was restored, and no files were left behind.'
      : 'The directory is incomplete and cannot be started. Run the restore again.';
    throw asRestoreError(error, `Cannot restore backup ${backup.id} to ${dataDir}`, signal, outcome);
  }
};

/** Whether a new cluster with this many groups assigns the shards as the backup's cluster did. */
const hasLayout = ({ groupOfShard }: Backup, groupCount: number): boolean =>
  evenRanges(SHARD_COUNT, groupCount).every((group, shard) => group === groupOfShard[shard]);

const checkFreeSpace = async ({ reader, fs, dataDir }: RestoreOptions, regrouping?: Regrouping): Promise<void> => {
  const { backup } = reader;
  const dataBytes = archivedBytes(backup, backup.groups.keys());
  const neededBytes = dataBytes + Math.max(0, ...(regrouping?.roundBytes ?? [])) + Math.min(dataBytes, SPARE_BYTES_MAX);
  const freeBytes = await fs.freeBytes(dataDir);
  if (freeBytes >= neededBytes) return;
  throw new BackupError(
    'RESTORE_FAILED',
    `Backup ${backup.id} needs ${Math.ceil(neededBytes / MIB)} MiB in ${dataDir}, and the disk has ` +
      `${Math.floor(freeBytes / MIB)} MiB free. Nothing was restored. Free some space, or use another --data-dir.`,
  );
};

const withProgress = (
  options: RestoreOptions,
  regrouping?: Regrouping,
): RestoreOptions & Pick<ReplayOptions, 'onRead'> => {
  const { backup } = options.reader;
  const totalBytes =
    regrouping?.roundBytes.reduce((sum, bytes) => sum + bytes) ?? archivedBytes(backup, backup.groups.keys());
  let doneBytes = 0;
  const onRead = (bytes: number): void => {
    doneBytes = Math.min(totalBytes, doneBytes + bytes);
    options.onProgress?.({ doneBytes, totalBytes });
  };
  return { ...options, onRead };
};

/** Durably writes the keys and the applied states. Returns the size of the tables, and the cluster's feature level. */
const writeTables = async (
  options: RestoreOptions & ReplayOptions,
  { tables }: StoreDirs,
  regrouping?: Regrouping,
): Promise<{ readonly bytes: number; readonly level: number }> => {
  const tempDir = `${options.dataDir}/${STORE_DIR}/restore`;
  const dirs = { tables, incoming: `${tempDir}/incoming` };
  let storage: LsmStorage | undefined;
  let machines: readonly GroupStateMachine[];
  let bytes: number;
  try {
    if (regrouping === undefined) {
      const replay = await GroupReplay.run(options, dirs, allGroups(options.groupCount));
      storage = replay.storage;
      machines = [...replay.machines.values()];
    } else {
      storage = await openScratchStorage(options, dirs, new Map());
      machines = await regrouping.run(options, storage, `${tempDir}/source`);
    }
    await storeAppliedStates(options, storage, machines);
    bytes = storage.stats().tableBytes;
  } catch (error) {
    await storage?.close().catch(() => {});
    throw error;
  }
  await storage.close();
  await removeTree(options.fs, tempDir);
  return { bytes, level: levelFor(options.reader.backup, machines) };
};

/** A recovery takes its level from a survivor's meta state, which can lag behind the entries of the data groups. */
const levelFor = ({ featureLevel }: Backup, machines: readonly GroupStateMachine[]): number =>
  Math.max(
    featureLevel,
    machines.some(({ recordsEffects }) => recordsEffects) ? TRANSACTIONS_LEVEL : 0,
    machines.some(({ expiriesSince }) => expiriesSince !== undefined) ? EXPIRY_LEVEL : 0,
  );

/** A time in 2001. A clock that was never set shows an earlier one. */
const UNSET_CLOCK_MAX_S = 1e9;

/** Flushes the memtables too. */
const storeAppliedStates = async (
  { reader: { backup }, clock }: RestoreOptions,
  storage: LsmStorage,
  machines: readonly GroupStateMachine[],
): Promise<void> => {
  // The source may have held elections after the cut, but fewer than one per second since 1970.
  // The cut's time stands in only for a clock that is evidently behind: it would give two restores the same term.
  const termMin = Math.max(0, ...Array.from(backup.groups.values(), ({ position }) => position.term + 1));
  const nowS = Math.floor(clock.now() / 1000);
  const isBehind = nowS <= Math.max(termMin, UNSET_CLOCK_MAX_S);
  const term = isBehind ? Math.max(nowS, termMin, Math.floor(backup.timeMs / 1000)) : nowS;
  const states = machines.map((machine) => {
    machine.term = term;
    // To Raft, index 0 means that a replica has no state.
    machine.index = Math.max(machine.index, 1);
    machine.config = undefined;
    const to = new ByteWriter(256);
    machine.encodeAppliedState(to);
    return [machine.group, to.view()] as const;
  });
  await storage.ingest([], states);
};

const metaFile = ({ nodeId, groupCount }: RestoreOptions, users: UserTable, level: number): Uint8Array => {
  const settings = { shardCount: SHARD_COUNT, groupCount, replicationFactor: 1, protocolVersion: PROTOCOL_VERSION };
  // The version sets the feature level at once, which keeps out nodes that cannot read the restored formats. The node
  // registers the other fields when it starts.
  const node = { id: nodeId, incarnation: '', version: registeredVersion(VERSION), gossip: '', http: '', stores: [] };
  return encodeMetaFile(META_POSITION, MetaState.restored(settings, node, { users, level }, META_POSITION.index));
};
