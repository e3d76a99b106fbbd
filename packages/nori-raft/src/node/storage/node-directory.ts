import { corruptState, RaftError, type RaftErrorCode } from '../../errors.js';
import { asRaftError } from '../../wal-storage/storage-error.js';
import { WalStorage } from '../../wal-storage/wal-storage.js';
import { FIRST_REPLICA_ID, type MemberTable } from '../members.js';
import type { NodeSettings } from '../options.js';
import { discard, REPLACE_MEMBER, readTrailer, renameDurably, withTrailer, writeFile } from './checked-file.js';
import { SnapshotStore } from './snapshot-store.js';

/** The only group in a node's log. */
export const GROUP_ID = 1;
const IDENTITY = 'raft-identity';
const LOG = 'raft-log';
const SEGMENT_BYTES_MIN = 4096;
const SEGMENT_BYTES_MAX = 16 * 1024 * 1024;

/** Which member a directory is. It is stored before the replica is created, and so before its first vote. */
export interface Identity {
  readonly clusterId: string;
  readonly replicaId: number;
  /** Of the log, to notice its loss. */
  readonly incarnation: string;
  /** A recent table. Those of its snapshot and log may be older or newer. */
  readonly table: MemberTable;
  /** A machine with its own disk may hold half a snapshot, whatever index it reports. */
  readonly isRestoring: boolean;
  /** Why the node must not start again. */
  readonly fence: { readonly code: RaftErrorCode; readonly message: string } | null;
}

/** The files of a node: its identity, log and snapshots. The log's lock covers all of them. */
export class NodeDirectory {
  readonly log: WalStorage;
  readonly snapshots: SnapshotStore;
  /** Undefined until the node belongs to a cluster. */
  identity: Identity | undefined;
  readonly #settings: NodeSettings;
  #writing: Promise<unknown> = Promise.resolve();

  private constructor(settings: NodeSettings, log: WalStorage, snapshots: SnapshotStore) {
    this.#settings = settings;
    this.log = log;
    this.snapshots = snapshots;
  }

  /** @throws RaftError as `WalStorage.open`; RAFT_CORRUPT_STATE also if some of the files are missing */
  static async open(settings: NodeSettings): Promise<NodeDirectory> {
    const { id, dir, fs, clock, random, meter, snapshotEveryBytes } = settings;
    let log: WalStorage | undefined;
    try {
      checkNames(dir, (await fs.stat(dir)) === undefined ? [] : await fs.readdir(dir));
      log = await WalStorage.open({
        dir: `${dir}/${LOG}`,
        nodeId: id,
        fs,
        clock,
        random,
        meter,
        segmentBytesMax: Math.ceil(Math.min(Math.max(snapshotEveryBytes, SEGMENT_BYTES_MIN), SEGMENT_BYTES_MAX)),
        keptBytesMax: 2 * snapshotEveryBytes,
      });
      // A killed process may have renamed a file without syncing its name.
      await fs.syncDir(dir);
      const names = await fs.readdir(dir);
      const directory = new NodeDirectory(settings, log, await SnapshotStore.open(fs, dir, names));
      if (names.includes(IDENTITY)) directory.identity = (await readTrailer<Identity>(fs, `${dir}/${IDENTITY}`)).meta;
      await directory.#checkComplete();
      return directory;
    } catch (error) {
      await log?.close().catch(() => {});
      throw asRaftError(error);
    }
  }

  async #checkComplete(): Promise<void> {
    const { identity, log, snapshots } = this;
    const { dir } = this.#settings;
    const { latest } = snapshots;
    const snapshotIndex = latest?.meta.mark.index ?? 0;
    const hasReplica = log.storedGroups.length > 0;
    if (identity === undefined) {
      if (hasReplica || snapshotIndex > 1) throw incomplete(dir, `${IDENTITY} is missing`);
      // From an interrupted bootstrap.
      snapshots.latest = undefined;
      if (latest !== undefined) await this.#settings.fs.unlink(latest.path);
      return;
    }
    if (identity.incarnation !== log.incarnation) throw incomplete(dir, `${LOG} was emptied or replaced`);
    const needed = hasReplica ? log.log(GROUP_ID).firstIndex() - 1 : Number(identity.replicaId === FIRST_REPLICA_ID);
    if (snapshotIndex < needed) throw incomplete(dir, 'its newest raft-snapshot file is missing');
  }

  /** Stores the identity of a node that has bootstrapped or joined a cluster. */
  createIdentity(member: Pick<Identity, 'clusterId' | 'replicaId' | 'table'>): Promise<void> {
    return this.updateIdentity({ ...member, incarnation: this.log.incarnation, isRestoring: false, fence: null });
  }

  updateIdentity(change: Partial<Identity>): Promise<void> {
    const { fs, dir } = this.#settings;
    const written = this.#writing.then(async () => {
      const identity = { ...this.identity!, ...change };
      const temporary = `${dir}/${IDENTITY}.tmp`;
      await discard(fs, temporary);
      await writeFile(fs, temporary, withTrailer([], identity));
      await renameDurably(fs, temporary, `${dir}/${IDENTITY}`);
      this.identity = identity;
    });
    this.#writing = written.catch(() => {});
    return written;
  }

  /** Resolves once the identity is not being written. */
  async settled(): Promise<void> {
    await this.#writing;
  }
}

/** Refuses a directory before a new log is created in it. */
function checkNames(dir: string, names: readonly string[]): void {
  if (names.includes(LOG)) return;
  if (names.includes(IDENTITY)) throw incomplete(dir, `${LOG} is missing`);
  if (!names.some((name) => /^\d{12}\.wal$/.test(name))) return;
  const message = `${dir} holds a log that RaftNode cannot continue, such as a WalStorage. Use another directory.`;
  throw new RaftError('RAFT_UNSUPPORTED_FORMAT', message);
}

function incomplete(dir: string, why: string): RaftError {
  return corruptState(`The directory ${dir} is incomplete: ${why}.`, REPLACE_MEMBER);
}
