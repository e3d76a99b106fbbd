// Opens one backup for `norikv restore` and `norikv export --from`.
import { randomBytes } from 'node:crypto';
import { BackupError } from '../../backup/backup-error.js';
import type { BackupReader } from '../../backup/repository/backup.js';
import { type ClusterBackup, Destination } from '../../backup/repository/destination.js';
import { deleteNotes, noteDamage, PIN_MS, pinBackup } from '../../backup/repository/notes.js';
import { Repository } from '../../backup/repository/repository.js';
import type { ObjectStore } from '../../backup/stores/object-store.js';
import { openDestination } from './destination.js';
import { type BackupKeyFlags, type BackupKeys, loadBackupKeys, refusePlaintext } from './keys.js';
import { parseAt, selectBackup } from './time.js';

export interface BackupChoice extends BackupKeyFlags {
  readonly at?: string | undefined;
  /** Looks only among the backups of this cluster, if the destination has that one. */
  readonly clusterId?: string;
}

/** Where an opened backup comes from. */
export interface BackupOrigin {
  readonly destination: Destination;
  /** All of the destination. The last is the latest. */
  readonly backups: readonly ClusterBackup[];
  readonly selected: ClusterBackup;
  /** The repository of the backup's cluster. */
  readonly store: ObjectStore;
  readonly keys: BackupKeys;
}

/** Pins the backup against prunes while `use` runs, and reports any damage to the next backup command. */
export const withBackup = async <T>(
  location: string,
  { at, clusterId = '', ...keyFlags }: BackupChoice,
  use: (reader: BackupReader, origin: BackupOrigin) => Promise<T>,
): Promise<T> => {
  parseAt(at);
  const top = await openDestination(location);
  const keys = await loadBackupKeys(keyFlags, top);
  const destination = await Destination.open(top);
  const backups = await destination.list();
  const isOfOne = destination.succession.includes(clusterId);
  const list = async () => (isOfOne ? backups.filter((backup) => backup.clusterId === clusterId) : backups);
  const selected = await selectBackup({ list }, at);
  const { id } = selected;
  const store = destination.storeOf(selected.clusterId);
  return withPin(store, id, async () => {
    const reader = await (await Repository.open(store)).read(id, keys.keys);
    refusePlaintext(keys, reader.backup);
    return use(reader, { destination, backups, selected, store, keys });
  });
};

/** Keeps prunes from a backup, and thus from all later ones, while `use` runs. */
export const withPin = async <T>(store: ObjectStore, id: string, use: () => Promise<T>): Promise<T> => {
  const pin = (): Promise<string | undefined> => pinBackup(store, id, Date.now(), randomBytes(8).toString('hex'));
  const pins = [pin()];
  const renewal = setInterval(() => pins.push(pin()), PIN_MS / 3);
  try {
    await pins[0];
    return await use();
  } catch (error) {
    if (error instanceof BackupError && error.code === 'BACKUP_CORRUPT') await noteDamage(store, id);
    throw error;
  } finally {
    clearInterval(renewal);
    await deleteNotes(
      store,
      (await Promise.all(pins)).filter((name) => name !== undefined),
    );
  }
};
