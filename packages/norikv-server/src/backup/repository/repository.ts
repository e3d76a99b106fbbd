import { BackupError } from '../backup-error.js';
import type { ObjectStore } from '../stores/object-store.js';
import type { BackupReader, BackupSummary } from './backup.js';
import { loadState } from './backup-state.js';
import { asDamage, DamageError, type ListedBackup, listBackups, summaryOf } from './layout.js';
import { noRepository, readMarker } from './marker.js';
import { explainDamage, StoredBackup } from './reader.js';

/**
 * Read access to the backups of one cluster (docs/formats/backup-repository.md). It takes no lock and writes nothing,
 * so it works beside a writer and on read-only media.
 */
export class Repository {
  /** As hex. */
  readonly clusterId: string;
  readonly #store: ObjectStore;
  #listing: readonly ListedBackup[] = [];

  private constructor(store: ObjectStore, clusterId: string) {
    this.#store = store;
    this.clusterId = clusterId;
  }

  /** @throws BackupError `REPOSITORY_NOT_FOUND`, `REPOSITORY_NEWER_FORMAT` */
  static async open(store: ObjectStore): Promise<Repository> {
    const marker = await readMarker(store);
    if (marker === undefined) throw noRepository(store);
    return new Repository(store, marker.clusterId);
  }

  /** Oldest first. It reads no manifest, so it includes damaged backups. */
  async list(): Promise<BackupSummary[]> {
    this.#listing = await listBackups(this.#store);
    return this.#listing.map(summaryOf);
  }

  /** @throws BackupError `BACKUP_NOT_FOUND`, `BACKUP_CORRUPT`, `REPOSITORY_NEWER_FORMAT` */
  async read(id: string): Promise<BackupReader> {
    const store = this.#store;
    if (!this.#listing.some((each) => each.id === id)) this.#listing = await listBackups(store);
    const listed = backupWithId(store, this.#listing, id);
    let state = await loadState(store, listed, this.#listing).catch(asDamage);
    // A prune may have turned an increment into a base, and removed its parents, after the increment was read.
    if (state instanceof DamageError) state = await loadState(store, listed, this.#listing).catch(asDamage);
    if (state instanceof DamageError) throw await explainDamage(store, listed, state);
    return new StoredBackup(store, state);
  }
}

export const backupWithId = (store: ObjectStore, listing: readonly ListedBackup[], id: string): ListedBackup => {
  const listed = listing.findLast((each) => each.id === id);
  if (listed !== undefined) return listed;
  throw new BackupError(
    'BACKUP_NOT_FOUND',
    `${store.location} has no backup ${id}. \`norikv backup list\` shows them.`,
  );
};
