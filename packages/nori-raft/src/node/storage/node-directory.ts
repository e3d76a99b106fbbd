import { corruptState, RaftError, type RaftErrorCode } from '../../errors.js';
import { asRaftError } from '../../wal-storage/storage-error.js';
import { WalStorage } from '../../wal-storage/wal-storage.js';
import { messageOf } from '../machine.js';
import { FIRST_REPLICA_ID, type MemberTable } from '../members.js';
import type { Dispute } from '../messages.js';
import type { NodeSettings } from '../options.js';
import { discard, REPLACE_MEMBER, readTrailer, renameDurably, withTrailer, writeFile } from './checked-file.js';
import { describeKept, INITIAL, isInitial, isRewound, KeptSnapshots } from './kept-snapshots.js';
import { type SnapshotFile, SnapshotStore } from './snapshot-store.js';

/** The only group in a node's log. */
export const GROUP_ID = 1;
const IDENTITY = 'raft-identity';
const LOG = 'raft-log';
/** Election timeouts after a member's restart in which a divergence is expected to show. */
const HOLD_TIMEOUTS = 30;
const SEGMENT_BYTES_MIN = 4096;
const SEGMENT_BYTES_MAX = 16 * 1024 * 1024;

/** Where a member differs from another. */
export interface Contradiction {
  readonly subject: 'log' | 'outcome' | 'result' | 'state';
  readonly command: number;
  /** The member's own outcome of that command. 0 for a log or state, which equal outcomes do not clear. */
  readonly outcome: number;
}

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
  /** Identifies the `apply` of the last start. Absent from 0.6.0. */
  readonly code?: string;
  /** The content checksum of the backup that this node had as `restoreFrom` at its first start. */
  readonly restoredFrom?: number;
  /** A rewind is due to overwrite a machine with its own disk, which the next start saves first. */
  readonly isRewound?: boolean;
  /** This node's outcomes of commands that only some members have rejected, so that a restart does not forget them. */
  readonly disputed?: readonly Dispute[];
  /** Where a majority has contradicted this member, until it agrees with one. */
  readonly outvoted?: Contradiction | null;
  /** The last `applyVersion` that each member has announced, by its incarnation. */
  readonly applyVersions?: readonly (readonly [string, number])[];
}

/** The files of a node: its identity, log and snapshots. The log's lock covers all of them. */
export class NodeDirectory {
  readonly log: WalStorage;
  readonly snapshots: SnapshotStore;
  readonly kept: KeptSnapshots;
  /** Receives the failures of work in the background. */
  warn: (message: string) => void = () => {};
  /** Undefined until the node belongs to a cluster. */
  identity: Identity | undefined;
  readonly #settings: NodeSettings;
  #writing: Promise<unknown> = Promise.resolve();
  #isClosed = false;
  /** The snapshot from before the latest restarts of members. */
  #held: { readonly file: SnapshotFile; readonly release: () => Promise<void>; timeouts: number } | undefined;

  private constructor(settings: NodeSettings, log: WalStorage, snapshots: SnapshotStore) {
    this.#settings = settings;
    this.log = log;
    this.snapshots = snapshots;
    this.kept = new KeptSnapshots(settings, log, GROUP_ID);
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
      await directory.kept.load(names);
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
  createIdentity(member: Pick<Identity, 'clusterId' | 'replicaId' | 'table' | 'code' | 'restoredFrom'>): Promise<void> {
    return this.updateIdentity({ ...member, incarnation: this.log.incarnation, isRestoring: false, fence: null });
  }

  updateIdentity(change: Partial<Identity>): Promise<void> {
    const { fs, dir } = this.#settings;
    return this.#enqueue(async () => {
      const identity = { ...this.identity!, ...change };
      const temporary = `${dir}/${IDENTITY}.tmp`;
      await discard(fs, temporary);
      await writeFile(fs, temporary, withTrailer([], identity));
      await renameDurably(fs, temporary, `${dir}/${IDENTITY}`);
      this.identity = identity;
    });
  }

  /**
   * Another member has restarted, perhaps with new code. Holds the latest snapshot and its log for a while, so that
   * `keepBefore` finds them even if a newer one is written before the divergence shows.
   */
  holdLatest(): void {
    const file = this.snapshots.latest;
    if (file === undefined) return;
    this.#held ??= { file, release: this.snapshots.hold(file), timeouts: 0 };
    this.#held.timeouts = 0;
  }

  /** Call it once per election timeout. */
  ageHold(): void {
    if (this.#held === undefined || ++this.#held.timeouts < HOLD_TIMEOUTS) return;
    void this.#enqueue(this.#held.release);
    this.#held = undefined;
  }

  /**
   * The last entry that the log may drop.
   * @param logBytes the size of all applied entries
   */
  droppableIndex(logBytes: number): number {
    let index = this.snapshots.latest?.meta.mark.index ?? 0;
    for (const file of this.#held === undefined ? this.kept.files : [...this.kept.files, this.#held.file]) {
      const isNeeded = logBytes - file.meta.state.logBytes <= this.kept.logBytesMax(file) && this.kept.hasLog(file);
      if (isNeeded) index = Math.min(index, file.meta.mark.index);
    }
    return index;
  }

  /** Keeps a snapshot and the log after it, so that other code can apply those commands again. */
  keep(file: SnapshotFile, suffix = ''): Promise<void> {
    const release = this.snapshots.hold(file);
    const kept = this.kept.add(file, suffix);
    return this.#enqueue(() => this.kept.store(file, kept).finally(release)).catch((error: unknown) =>
      this.warn(`Cannot keep a copy of ${file.path}: ${messageOf(error)}.`),
    );
  }

  /** Keeps a new member's first snapshot. Each later one may lack what the first version of `snapshot` omits. */
  keepInitial(): Promise<void> {
    return this.keep(this.snapshots.latest!, INITIAL);
  }

  /** Keeps a snapshot from before a command that may have had a wrong effect. @returns advice for the warning */
  keepBefore(command: number): string {
    const isUsable = (file: SnapshotFile | undefined): boolean =>
      file !== undefined && file.meta.state.commands < command && this.kept.hasLog(file) && !isRewound(file);
    const candidate = [this.#held?.file, this.snapshots.latest].find(isUsable);
    // The log of the initial snapshot ends too soon.
    const isKept = this.kept.files.some((file) => isUsable(file) && !isInitial(file));
    if (candidate !== undefined && !isKept) void this.keep(candidate);
    const files = this.kept.files.filter(isUsable);
    if (files.length === 0) return 'If this node is wrong, fix the code and replace it.';
    // Any of them may be wrong code's: a rollback keeps one too, and so does a member that has joined meanwhile.
    return (
      'If this node is wrong, use RaftNode.rewind with the last of these that was taken before any wrong code ran, ' +
      `or replace the node if none was: ${files.map(describeKept).join(', ')}.`
    );
  }

  #enqueue(write: () => Promise<void>): Promise<void> {
    if (this.#isClosed) return Promise.reject(new RaftError('RAFT_CLOSED', 'The node was closed.'));
    const written = this.#writing.then(write);
    this.#writing = written.catch(() => {});
    return written;
  }

  /** Resolves once no file is being renamed, and refuses later changes to the identity and the kept snapshots. */
  async settled(): Promise<void> {
    this.#isClosed = true;
    await Promise.all([this.#writing, this.snapshots.committed]);
    await this.#held?.release();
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
