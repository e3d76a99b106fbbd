import { type Clock, type FileSystem, IoError } from 'nori-io';
import { type Lsm, LsmError } from 'nori-lsm';
import { sleepUnref } from '../../core/time/waiting.js';
import type { GroupId } from '../../domain/cluster/groups.js';
import { NodeError } from '../../domain/node-error.js';
import {
  type GroupExport,
  INHERITED_TABLE_ID,
  type ReceivedGroup,
  type StorageSnapshots,
} from '../../ports/storage.js';
import { effectRangeOf, type LsmEffects } from '../storage/lsm-effects.js';
import { indexRangeOf, type LsmExpiryIndex } from '../storage/lsm-expiry-index.js';
import type { LsmIntegrity } from '../storage/lsm-integrity.js';
import { prefixOf, rangeOf } from '../storage/stored-entry.js';
import type { TableCompression } from '../storage/table-compression.js';
import { receiveTables, verifyReceived } from './receive-tables.js';
import { type Directories, SnapshotExport } from './snapshot-export.js';

/** How often a full disk is tried again. */
const RETRY_AFTER_MS = 200;
/** Space that must stay free beside a large incoming snapshot, for the log and for flushes. */
const HEADROOM_BYTES_MAX = 128 * 2 ** 20;

export interface GroupSnapshotsDependencies {
  readonly lsm: Lsm;
  readonly integrity: LsmIntegrity;
  readonly effects: LsmEffects;
  readonly expiryIndex: LsmExpiryIndex;
  readonly fs: FileSystem;
  readonly clock: Clock;
  /** Holds the temporary tables. */
  readonly dir: string;
  /** That of `lsm`. */
  readonly compression: TableCompression;
}

/**
 * Transfers the keys of a group between nodes as SSTables (docs/formats/group-snapshot.md).
 *
 * A replica needs this when the entries that it lacks have left the log. The sender's own tables cannot be sent,
 * because they mix all its groups. Writing the keys one by one on the receiver would not be atomic: a crash halfway
 * would leave half of the new state under the old applied index. So the sender writes tables with only that group's
 * keys, and the receiver swaps them in with one manifest edit.
 *
 *  1. The sender takes an LSM snapshot. {@link SnapshotExport} writes the group's keys to temporary tables and streams
 *     their bytes.
 *  2. The receiver checks its free space, writes the tables to a temporary directory, fsyncs them and verifies
 *     their checksums.
 *  3. Installing ingests the tables in place of the group's key range, together with the group's applied state.
 *     It also deletes the group's effect records and expiry index, which a snapshot does not carry.
 *
 * The group is unchanged until step 3, which is atomic. A crash earlier leaves only temporary files, and the next start
 * deletes them.
 */
export class GroupSnapshots implements StorageSnapshots, Directories {
  readonly #lsm: Lsm;
  readonly #integrity: LsmIntegrity;
  readonly #effects: LsmEffects;
  readonly #expiryIndex: LsmExpiryIndex;
  readonly #fs: FileSystem;
  readonly #clock: Clock;
  readonly #dir: string;
  readonly #compression: TableCompression;
  /** The numbers of the temporary directories in use. An emptied directory is reused. */
  readonly #used = new Set<number>();

  private constructor({
    lsm,
    integrity,
    effects,
    expiryIndex,
    fs,
    clock,
    dir,
    compression,
  }: GroupSnapshotsDependencies) {
    this.#lsm = lsm;
    this.#integrity = integrity;
    this.#effects = effects;
    this.#expiryIndex = expiryIndex;
    this.#fs = fs;
    this.#clock = clock;
    this.#dir = dir;
    this.#compression = compression;
  }

  /** Deletes the temporary files of an earlier process. */
  static async open(deps: GroupSnapshotsDependencies): Promise<GroupSnapshots> {
    const { fs, dir } = deps;
    await fs.mkdir(dir);
    const snapshots = new GroupSnapshots(deps);
    for (const name of await fs.readdir(dir)) await snapshots.#empty(`${dir}/${name}`);
    return snapshots;
  }

  /** @param inParts whether the receiver can read an export that is sent in parts */
  export(group: GroupId, inParts: boolean): GroupExport {
    const exported = { lsm: this.#lsm, fs: this.#fs, dirs: this, prefix: prefixOf(group) };
    return new SnapshotExport({ ...exported, approximateBytes: this.bytesOf(group) }, inParts);
  }

  /** The approximate size of an export. It has this node's compression, which older tables may not have. */
  bytesOf(group: GroupId): number {
    return this.#lsm.approximateSize({ prefix: prefixOf(group) }, { uncompressed: this.#compression === 'none' });
  }

  async receive(group: GroupId, chunks: AsyncIterable<Uint8Array>): Promise<ReceivedGroup> {
    const dir = this.allocate();
    await this.#fs.mkdir(dir);
    try {
      const paths = await receiveTables(this.#fs, chunks, `${dir}/`, (bytes) => this.#assertRoom(dir, bytes));
      for (const path of paths) await verifyReceived(this.#fs, path, group);
      await this.#fs.syncDir(dir);
      return {
        install: async (appliedState, inheritedTable) => {
          this.#integrity.setMayHaveKeys(group, true);
          await this.#replace(group, paths, appliedState, inheritedTable);
          await this.remove(dir);
        },
        discard: () => this.remove(dir),
      };
    } catch (error) {
      await this.remove(dir);
      if (error instanceof IoError && error.code === 'IO_NO_SPACE') throw noSpace('the disk is full');
      if (error instanceof LsmError) throw new NodeError('CORRUPTION', error.diagnosis, { cause: error });
      throw error;
    }
  }

  /** Waits for space, because a full disk must not fail the replica. */
  async #replace(group: GroupId, paths: readonly string[], state: Uint8Array, inherited?: Uint8Array): Promise<void> {
    const marks: [GroupId, Uint8Array][] = [[group, state]];
    if (inherited !== undefined) marks.push([INHERITED_TABLE_ID, inherited]);
    this.#effects.forget(group);
    const replace = [rangeOf(group), effectRangeOf(group)];
    if (this.#expiryIndex.forget(group)) replace.push(indexRangeOf(group));
    for (;;) {
      try {
        await this.#lsm.ingest(paths, { replace, marks });
        return;
      } catch (error) {
        if (!(error instanceof LsmError && error.code === 'LSM_NO_SPACE')) throw error;
      }
      await sleepUnref(this.#clock, RETRY_AFTER_MS);
    }
  }

  /** Deletes a group by replacing it with no tables. An empty applied state stands for none. */
  async drop(group: GroupId): Promise<void> {
    await this.#replace(group, [], new Uint8Array(0));
    this.#integrity.setMayHaveKeys(group, false);
  }

  /** Fails before gigabytes are written in vain. The sender retries later. */
  async #assertRoom(dir: string, bytes: number): Promise<void> {
    const freeBytes = await this.#fs.freeBytes(dir);
    const neededBytes = bytes + Math.min(bytes, HEADROOM_BYTES_MAX);
    if (freeBytes < neededBytes) throw noSpace(`it needs ${mib(neededBytes)} free, and the disk has ${mib(freeBytes)}`);
  }

  /** Reserves a temporary directory, which is empty or does not exist. */
  allocate(): string {
    let number = 0;
    while (this.#used.has(number)) number++;
    this.#used.add(number);
    return `${this.#dir}/${number}`;
  }

  /** Empties a directory and releases it. If that fails, the next start deletes the files. */
  async remove(dir: string): Promise<void> {
    try {
      await this.#empty(dir);
      this.#used.delete(Number(dir.slice(this.#dir.length + 1)));
    } catch {}
  }

  async #empty(dir: string): Promise<void> {
    if ((await this.#fs.stat(dir)) === undefined) return;
    for (const name of await this.#fs.readdir(dir)) await this.#fs.unlink(`${dir}/${name}`);
  }
}

const noSpace = (why: string): NodeError =>
  new NodeError(
    'RESOURCE_EXHAUSTED',
    `Cannot store an incoming snapshot: ${why}. Free some space. The sender retries automatically.`,
  );

const mib = (bytes: number): string => `${Math.ceil(bytes / 2 ** 20)} MiB`;
