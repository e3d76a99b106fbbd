import { resolve } from 'node:path';
import { EMPTY_CONFIG } from '../../core/membership.js';
import { RaftError } from '../../errors.js';
import type { MachineRunner } from '../commands/machine-runner.js';
import { messageOf } from '../machine.js';
import { type MemberTable, memberById } from '../members.js';
import type { InitialState } from '../messages.js';
import { type NodeSettings, randomId, refuse } from '../options.js';
import { EMPTY_STATE } from '../replicated-state.js';
import { verifyFile } from '../storage/checked-file.js';
import type { NodeDirectory } from '../storage/node-directory.js';
import { type SnapshotFile, type SnapshotMeta, snapshotBytes } from '../storage/snapshot-store.js';
import { type Description, describeState, NO_STATE } from './initial-state.js';
import type { JoinStep } from './joining.js';

const INITIAL_FILE = 'raft-initial';

/**
 * Makes an empty node a member, without losing what its machine held before.
 *
 * 1. `describe` reads the machine's state, which the node then announces, so that `nextJoinStep` can choose the source.
 * 2. A node whose state will be replaced first saves it in the format of a backup, in case the choice was wrong.
 * 3. The source stores its state, or its backup, as the cluster's first snapshot.
 * 4. Each node stores its identity.
 */
export class FirstStart {
  /** Undefined until the machine has been read. */
  initial: InitialState | undefined;
  readonly #settings: NodeSettings;
  readonly #runner: MachineRunner;
  readonly #directory: NodeDirectory;
  readonly #warn: (message: string) => void;
  #own: Description = NO_STATE;
  #backup: SnapshotFile | undefined;
  /** The other nodes' states, as they last announced them. */
  readonly #others = new Map<string, InitialState>();

  constructor(settings: NodeSettings, runner: MachineRunner, directory: NodeDirectory, warn: (text: string) => void) {
    this.#settings = settings;
    this.#runner = runner;
    this.#directory = directory;
    this.#warn = warn;
  }

  /** @throws RaftError RAFT_INVALID_OPTION, RAFT_UNSUPPORTED_FORMAT */
  async checkBackup(): Promise<void> {
    const { fs, dir, restoreFrom: path } = this.#settings;
    if (path === undefined) return;
    const { identity } = this.#directory;
    // The option may stay after the restore, and outlive the file.
    if (identity?.restoredFrom !== undefined && (await fs.stat(path)) === undefined) return;
    const trailer = await verifyFile<SnapshotMeta>(fs, path).catch((error: unknown) => {
      if (error instanceof RaftError && error.code === 'RAFT_UNSUPPORTED_FORMAT') throw error;
      return refuse(`restoreFrom cannot be read: ${messageOf((error as RaftError).diagnosis ?? error)}`);
    });
    if (trailer.meta?.state === undefined) refuse(`restoreFrom must be a backup or a snapshot, which ${path} is not`);
    if (identity !== undefined) {
      if (identity.restoredFrom === trailer.contentChecksum) return;
      refuse(
        `${path} cannot be restored, because ${dir} belongs to a cluster. A restore needs empty directories. To ` +
          "continue with the cluster's data, remove restoreFrom",
      );
    }
    this.#backup = { ...trailer, path };
    this.#runner.snapshots.checkVersion(this.#backup);
  }

  async describe(): Promise<void> {
    const backup = this.#backup;
    this.#own = await describeState(this.#runner.snapshots);
    const state = backup ? ({ origin: 'backup', checksum: backup.contentChecksum, size: 0 } as const) : this.#own;
    this.initial = { ...state, source: this.#settings.bootstrapFrom ?? '' };
  }

  onAnnounced(id: string, initial: InitialState | undefined): void {
    if (initial !== undefined) this.#others.set(id, initial);
  }

  async join(step: Exclude<JoinStep, { type: 'wait' }>): Promise<void> {
    const settings = this.#settings;
    const { table } = step;
    const backup = step.type === 'bootstrap' ? this.#backup : undefined;
    const restoredFrom = this.#backup?.contentChecksum;
    if (step.type === 'join' && restoredFrom !== undefined) {
      const source = this.#others.get(table.members[0]!.id);
      if (source?.origin !== 'backup' || source.checksum !== restoredFrom) {
        throw new Error('it exists already, so restoreFrom cannot be restored. To join it, remove that option');
      }
    }
    if (step.type === 'join' || backup !== undefined) await this.#saveOwnState(table);
    if (step.type === 'bootstrap') await this.#storeFirstSnapshot(table, backup);
    await this.#directory.createIdentity({
      clusterId: step.type === 'join' ? step.clusterId : randomId(settings).toString(16),
      table,
      replicaId: memberById(table, settings.id)!.replicaId,
      code: this.#runner.code,
      ...(restoredFrom !== undefined && { restoredFrom }),
    });
    if (backup !== undefined) await this.#runner.snapshots.restore();
    this.#runner.history.clear();
    if (step.type === 'bootstrap') {
      this.#runner.adoptLatest();
      await this.#directory.keepInitial();
    }
  }

  /** The warning of the node that has formed the cluster. Nothing else reveals a wrong path on all nodes. */
  get formed(): string {
    const from = this.#backup === undefined ? '' : ` It begins with ${this.#backup.path}.`;
    return `Formed a new cluster, as ${resolve(this.#settings.dir)} had none.${from}`;
  }

  async #storeFirstSnapshot(table: MemberTable, backup: SnapshotFile | undefined): Promise<void> {
    const { snapshots } = this.#directory;
    const mark = {
      term: 1,
      index: 1,
      config: { ...EMPTY_CONFIG, voters: table.members.map((each) => each.replicaId) },
    };
    // The index continues, because a machine with its own disk has it in its snapshot.
    const state = { ...EMPTY_STATE, table, commands: backup?.meta.state.commands ?? 0, digest: 1, digestSince: 1 };
    if (backup === undefined) return this.#runner.snapshots.write(mark, state);
    const staged = await snapshots.stage(snapshotBytes(snapshots.content(backup), { ...backup.meta, mark, state }));
    if (staged.contentChecksum !== backup.contentChecksum) throw new Error(`${backup.path} has changed`);
    await snapshots.commit(staged);
  }

  async #saveOwnState(table: MemberTable): Promise<void> {
    const own = this.#own;
    const source = this.#others.get(table.members[0]!.id);
    if (own.size === 0 || own.checksum === source?.checksum) return;
    const path = `${this.#settings.dir}/${INITIAL_FILE}`;
    await this.#runner.snapshots.saveAs(path);
    this.#warn(
      `The cluster's state replaces the one with which this node started. If that had data, ${path} is its backup.`,
    );
  }
}
