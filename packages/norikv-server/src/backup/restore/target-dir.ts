import { type DirectoryLock, type FileSystem, IoError, parentOf, syncParents } from 'nori-io';
import {
  type DataIdentity,
  encodeIdentity,
  isAllowedWhenBlank,
  LOCK_FILE,
  OWNER_ONLY,
  RESTORE_MARKER,
  readIdentity,
  STORE_DIR,
  type StoreDirs,
  storeDirs,
} from '../../adapters/storage/data-dir.js';
import { removeTree } from '../../adapters/storage/remove-tree.js';
import { storedWorkers, workerDir } from '../../adapters/storage/worker-dirs.js';
import { shown } from '../../config/text.js';
import { workerNumberOf } from '../../domain/cluster/hosts.js';
import { IDENTITY_FILE } from '../../domain/cluster/identity-file.js';
import { BackupError } from '../backup-error.js';

/**
 * The data directory that a restore writes (docs/formats/data-directory.md).
 *
 *  1. `open` checks that the directory is blank, takes a node's lock, and removes what an interrupted restore has left.
 *  2. `begin` durably writes the identity file under the marker's name, and then creates the store. `addWorker`
 *     creates the directory of a further worker, which starts only after its main worker.
 *  3. `commit` renames the marker, which turns the directory into a node's in one atomic step.
 *
 * Invariant: an incomplete store never exists without the marker, and a complete one never has it. So no node starts on
 * a partial restore, and a store is deleted only if no node has ever used it.
 */
export class TargetDir {
  readonly #fs: FileSystem;
  readonly #dir: string;
  readonly #marker: string;
  readonly #identity: DataIdentity;
  /** The directories that `open` had to create, innermost first. */
  readonly #created: string[] = [];
  #lock: DirectoryLock | undefined;
  /** Whether the marker and the store, if they exist, come from a restore. */
  #isOwned = false;
  #isRenamed = false;

  constructor(fs: FileSystem, dir: string, identity: DataIdentity) {
    this.#identity = identity;
    this.#fs = fs;
    this.#dir = dir;
    this.#marker = `${dir}/${RESTORE_MARKER}`;
  }

  /** @throws BackupError `RESTORE_REFUSED` */
  async open(): Promise<void> {
    const fs = this.#fs;
    const dir = this.#dir;
    await this.#checkBlank();
    this.#created.push(...(await missingDirectories(fs, dir)));
    await fs.mkdir(dir, OWNER_ONLY);
    this.#lock = await fs.lock(`${dir}/${LOCK_FILE}`).catch((error: unknown) => {
      if (!(error instanceof IoError && error.code === 'IO_LOCKED')) throw error;
      throw refusal(error.message, 'Stop that process, or use another --data-dir');
    });
    await this.#checkBlank();
    this.#isOwned = true;
    await this.#clear();
  }

  async #checkBlank(): Promise<void> {
    const dir = this.#dir;
    const stat = await this.#fs.stat(dir);
    if (stat === undefined) return;
    if (stat.kind !== 'directory') throw refusal(`${dir} is not a directory`, 'Choose another --data-dir');
    const names = await this.#fs.readdir(dir);
    if (names.includes(IDENTITY_FILE)) {
      const { clusterId, nodeId } = (await readIdentity(this.#fs, dir).catch(() => undefined)) ?? {};
      if (clusterId === this.#identity.clusterId) {
        const advice = nodeId === this.#identity.nodeId ? 'Start the node' : 'Check --node-id and --data-dir';
        throw refusal(`${dir} already holds node ${nodeId} of this plan`, advice);
      }
      const advice = 'Set --data-dir to an empty directory, or stop the node and move its files away';
      throw refusal(`${dir} holds the data of a node, which a restore never overwrites`, advice);
    }
    const leftovers = names.includes(RESTORE_MARKER) ? [RESTORE_MARKER, ...(await restoredNames(this.#fs, dir))] : [];
    const other = names.find((name) => !isAllowedWhenBlank(name) && !leftovers.includes(name));
    if (other === undefined) return;
    throw refusal(`${dir} is not empty: it contains ${shown(other)}`, 'Set --data-dir to an empty directory');
  }

  async begin(): Promise<StoreDirs> {
    const fs = this.#fs;
    const dir = this.#dir;
    await this.#writeIdentity(this.#marker, this.#identity);
    await syncParents(fs, dir);
    return storeDirs(fs, dir);
  }

  /** Call it after `begin`. */
  async addWorker(identity: DataIdentity): Promise<StoreDirs> {
    const dir = workerDir(this.#dir, workerNumberOf(identity.nodeId));
    await this.#fs.mkdir(dir, OWNER_ONLY);
    await this.#fs.syncDir(this.#dir);
    await this.#writeIdentity(`${dir}/${IDENTITY_FILE}`, identity);
    return storeDirs(this.#fs, dir);
  }

  async #writeIdentity(path: string, identity: DataIdentity): Promise<void> {
    const file = await this.#fs.open(path, 'create');
    try {
      await file.write([encodeIdentity(identity)], 0);
      await file.datasync();
    } finally {
      await file.close();
    }
    await this.#fs.syncDir(parentOf(path));
  }

  /** The stores must be durable. */
  async commit(): Promise<void> {
    await this.#fs.rename(this.#marker, `${this.#dir}/${IDENTITY_FILE}`);
    this.#isRenamed = true;
    await this.#fs.syncDir(this.#dir);
    // The restore is complete, and the next process takes over a stale lock.
    await this.#lock?.release().catch(() => {});
  }

  /** Undoes everything, after a failure at any step. Returns false if files of the restore remain. */
  async discard(): Promise<boolean> {
    let isClean = true;
    try {
      if (this.#isRenamed) {
        await this.#fs.rename(`${this.#dir}/${IDENTITY_FILE}`, this.#marker);
        await this.#fs.syncDir(this.#dir);
      }
      if (this.#isOwned) await this.#clear();
    } catch {
      isClean = false;
    }
    await this.#lock?.release().catch(() => {});
    for (const dir of this.#created) await this.#fs.rmdir?.(dir).catch(() => {});
    return isClean;
  }

  /** Removes the stores, and only then the marker. */
  async #clear(): Promise<void> {
    const fs = this.#fs;
    if ((await fs.stat(this.#marker)) === undefined) return;
    for (const name of await restoredNames(fs, this.#dir)) await removeTree(fs, `${this.#dir}/${name}`);
    await fs.syncDir(this.#dir);
    await fs.unlink(this.#marker);
    await fs.syncDir(this.#dir);
  }
}

/** The subdirectories that a restore writes: the main worker's store, and the directories of further workers. */
export const restoredNames = async (fs: FileSystem, dir: string): Promise<string[]> => [
  STORE_DIR,
  ...(await storedWorkers(fs, dir)).map((worker) => workerDir(dir, worker).slice(dir.length + 1)),
];

/** `dir` and its ancestors, innermost first, as far as they do not exist. */
export const missingDirectories = async (fs: FileSystem, dir: string): Promise<string[]> => {
  const missing: string[] = [];
  for (let path = dir; path !== parentOf(path) && (await fs.stat(path)) === undefined; path = parentOf(path)) {
    missing.push(path);
  }
  return missing;
};

const refusal = (why: string, advice: string): BackupError =>
  new BackupError('RESTORE_REFUSED', `${why}. Nothing was changed. ${advice}.`);
