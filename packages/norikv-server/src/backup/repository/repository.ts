import type { EncryptionKey } from 'nori-io';
import { BackupError } from '../backup-error.js';
import type { ObjectStore } from '../stores/object-store.js';
import type { BackupReader, BackupSummary } from './backup.js';
import { loadState } from './backup-state.js';
import { decryptState, keyMissing, keyOf } from './encrypted-backup.js';
import { asDamage, DamageError, type ListedBackup, listBackups, summaryOf } from './layout.js';
import { readManifest } from './manifest.js';
import { noRepository, readMarker } from './marker.js';
import { readAhead } from './read-ahead.js';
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

  /** @throws BackupError `BACKUP_NOT_FOUND`, `BACKUP_CORRUPT`, `KEY_MISSING`, `REPOSITORY_NEWER_FORMAT` */
  async read(id: string, keys: readonly EncryptionKey[] = []): Promise<BackupReader> {
    const store = this.#store;
    if (!this.#listing.some((each) => each.id === id)) this.#listing = await listBackups(store);
    const listed = backupWithId(store, this.#listing, id);
    const state = await loadState(store, listed, this.#listing).catch(asDamage);
    if (state instanceof DamageError) throw await explainDamage(store, listed, state);
    const key = keyOf(state, keys);
    if (state.keyId !== undefined && key === undefined) throw keyMissing(state, keys);
    return new StoredBackup(store, decryptState(store, state, keys), key);
  }
}

/**
 * The backups with the IDs of the encryption keys. An incremental backup has the key of the one before it, so
 * this reads only the other manifests. If any backup is encrypted, an unreadable one has the ID `unknown`.
 */
export const listWithKeys = async (store: ObjectStore): Promise<BackupSummary[]> => {
  const listing = await listBackups(store);
  const starts = listing.filter(({ kind }, at) => at === 0 || kind !== 'incremental');
  const read = async (listed: ListedBackup): Promise<[ListedBackup, string | undefined]> => [
    listed,
    (await readManifest(store, listed).catch(() => ({ keyId: 'unknown' }))).keyId,
  ];
  const keyIds = new Map<ListedBackup, string | undefined>();
  for await (const [listed, keyId] of readAhead(starts, read)) keyIds.set(listed, keyId);
  if (keyIds.values().every((id) => id === undefined || id === 'unknown')) return listing.map(summaryOf);
  let keyId: string | undefined;
  return listing.map((listed) => {
    if (keyIds.has(listed)) keyId = keyIds.get(listed);
    return { ...summaryOf(listed), keyId };
  });
};

export const backupWithId = (store: ObjectStore, listing: readonly ListedBackup[], id: string): ListedBackup => {
  const listed = listing.findLast((each) => each.id === id);
  if (listed !== undefined) return listed;
  throw new BackupError(
    'BACKUP_NOT_FOUND',
    `${store.location} has no backup ${id}. \`norikv backup list\` shows them.`,
  );
};
