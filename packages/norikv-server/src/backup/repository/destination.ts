import { isSuccessorClusterId } from 'norikv-protocol';
import { isSameLineage } from '../../domain/cluster/lineage.js';
import { BackupError } from '../backup-error.js';
import { FolderStore } from '../stores/folder-store.js';
import type { ObjectStore } from '../stores/object-store.js';
import type { BackupSummary } from './backup.js';
import { assertInitialized } from './initialized-store.js';
import { folderOf, listBackups, MARKER, summaryOf } from './layout.js';
import { encodeMarker, type Marker, readMarker } from './marker.js';
import { listRestores, type NotedRestore } from './notes.js';
import { listWithKeys } from './repository.js';
import type { WriterOptions } from './writer.js';

/** A backup in a destination. */
export interface ClusterBackup extends BackupSummary {
  readonly clusterId: string;
}

/**
 * - `continue`: the cluster must be the current one, or succeed all that the destination knows.
 * - `take-over`: any cluster of the lineage becomes the current one.
 * - `recover`: like `continue`, but a replaced cluster may add to its own repository. It stays replaced.
 */
export type WriteIntent = 'continue' | 'take-over' | 'recover';

/** Where a cluster's backups go. */
export interface WriteTarget {
  readonly store: ObjectStore;
  /** The repository whose latest backup precedes the next one: the cluster's own, unless that is empty. */
  readonly previous: ObjectStore;
  readonly writerOptions: Pick<WriterOptions, 'sequenceAbove' | 'beforeCommit'>;
}

/**
 * The backups of a cluster and of those that have replaced it (docs/formats/backup-repository.md). Each cluster has a
 * repository of its own, so that no backup, lock or prune of one can affect another. The first cluster's is at the top,
 * and its marker has the *succession*: the clusters in order, of which the last is the current one.
 *
 * - A cluster enters the succession just before its first backup is committed. It has then taken a cut, which needs a
 *   quorum, so a restore that was abandoned never displaces the running cluster.
 * - The succession orders the backups. No clock does.
 * - A marker with a succession has a format that earlier releases refuse. They would take the first cluster's last
 *   backup for the latest, and prune that cluster's history.
 *
 * An instance shows the succession as it was when it was read.
 */
export class Destination {
  readonly store: ObjectStore;
  readonly #marker: Marker | undefined;

  private constructor(store: ObjectStore, marker: Marker | undefined) {
    this.store = store;
    this.#marker = marker;
  }

  /** Also accepts a place that is no destination. @throws BackupError `REPOSITORY_NEWER_FORMAT` */
  static async read(store: ObjectStore): Promise<Destination> {
    return new Destination(store, await readMarker(store));
  }

  /** @throws BackupError `REPOSITORY_NOT_FOUND`, `REPOSITORY_NEWER_FORMAT` */
  static async open(store: ObjectStore): Promise<Destination> {
    const destination = await Destination.read(store);
    if (destination.#marker === undefined) await assertInitialized(store);
    return destination;
  }

  /** Cluster IDs. Empty if there is no repository. */
  get succession(): readonly string[] {
    return this.#marker?.succession ?? [];
  }

  /** The folder of a cluster's repository: empty, or a name that ends with `/`. */
  folderOf(clusterId: string): string {
    return this.#marker === undefined || this.#marker.clusterId === clusterId ? '' : folderOf(clusterId);
  }

  storeOf(clusterId: string): ObjectStore {
    const folder = this.folderOf(clusterId);
    return folder === '' ? this.store : new FolderStore(this.store, folder);
  }

  /** In the order of the succession, so the last is the latest. It reads no manifest. */
  async list(): Promise<ClusterBackup[]> {
    const listOf = async (clusterId: string): Promise<ClusterBackup[]> =>
      (await listBackups(this.storeOf(clusterId))).map((listed) => ({ ...summaryOf(listed), clusterId }));
    return (await Promise.all(this.succession.map(listOf))).flat();
  }

  /** See {@link listWithKeys}. */
  async listWithKeys(): Promise<ClusterBackup[]> {
    const listOf = async (clusterId: string): Promise<ClusterBackup[]> =>
      (await listWithKeys(this.storeOf(clusterId))).map((backup) => ({ ...backup, clusterId }));
    return (await Promise.all(this.succession.map(listOf))).flat();
  }

  /**
   * The restores with `--replace` after which no backup was taken. Their clusters may be running, or were abandoned: the
   * next backup shows which cluster went on.
   */
  async unsavedRestores(backups: readonly ClusterBackup[]): Promise<NotedRestore[]> {
    const isUnsaved = ({ clusterId, latestId }: NotedRestore): boolean =>
      latestId !== undefined && latestId === backups.at(-1)?.id && !this.succession.includes(clusterId);
    return (await listRestores(this.store)).filter(isUnsaved);
  }

  /** Writes nothing. @throws BackupError `REPOSITORY_FOREIGN` */
  async targetFor(clusterId: string, intent: WriteIntent): Promise<WriteTarget> {
    this.#admit(clusterId, intent);
    const store = this.storeOf(clusterId);
    const isOnly = this.succession.every((id) => id === clusterId);
    const backups = isOnly ? [] : await this.list();
    const previous = backups.findLast((backup) => backup.clusterId === clusterId) ?? backups.at(-1);
    let next = intent;
    const beforeCommit = async (): Promise<void> => {
      await (await Destination.read(this.store)).#enter(clusterId, next);
      // A command that keeps running must not take the destination back from a later successor.
      if (next === 'take-over') next = 'continue';
    };
    const sequenceAbove = backups.reduce((highest, { id }) => Math.max(highest, Number(id.slice(1))), 0);
    return {
      store,
      previous: previous === undefined ? store : this.storeOf(previous.clusterId),
      writerOptions: { sequenceAbove, beforeCommit },
    };
  }

  /** Returns whether the cluster is, or is to become, the current one. */
  #admit(clusterId: string, intent: WriteIntent): boolean {
    const { succession, store } = this;
    const current = succession.at(-1);
    if (current === clusterId || succession.every((id) => isSuccessorClusterId(clusterId, id))) return true;
    if (!isSameLineage(clusterId, current!)) {
      throw new BackupError(
        'REPOSITORY_FOREIGN',
        `${store.location} holds the backups of cluster ${current}, and this is cluster ${clusterId}. No backup was ` +
          'added. Check --endpoints, or use another destination. A cluster that was restored with --copy ' +
          'needs its own.',
      );
    }
    if (intent === 'take-over') return true;
    if (intent === 'recover' && succession.includes(clusterId)) return false;
    throw new BackupError(
      'REPOSITORY_FOREIGN',
      `Cluster ${current} has taken the place of this cluster, ${clusterId}, in ${store.location}. No backup was ` +
        'added. Check --endpoints. To save this cluster, use another destination. If it is to be the current one ' +
        `again, stop ${current} and run norikv backup once with --take-over.`,
    );
  }

  /** Two commands may do so at once. The one whose change is lost repeats it, or is refused, at its next commit. */
  async #enter(clusterId: string, intent: WriteIntent): Promise<void> {
    const marker = this.#marker;
    if (marker === undefined || !this.#admit(clusterId, intent)) return;
    if (marker.succession.at(-1) === clusterId && marker.damage === undefined) return;
    const succession = [...marker.succession.filter((id) => id !== clusterId), clusterId];
    await this.store.put(MARKER, encodeMarker(marker.clusterId, succession));
  }
}
