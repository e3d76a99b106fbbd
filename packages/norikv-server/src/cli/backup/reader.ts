// Opens one backup for `norikv restore` and `norikv export --from`.
import { randomBytes } from 'node:crypto';
import { BackupError } from '../../backup/backup-error.js';
import type { BackupReader } from '../../backup/repository/backup.js';
import { deleteNotes, noteDamage, PIN_MS, pinBackup } from '../../backup/repository/notes.js';
import { Repository } from '../../backup/repository/repository.js';
import type { ObjectStore } from '../../backup/stores/object-store.js';
import { openDestination } from './destination.js';
import { type BackupKeyFlags, loadBackupKeys, refusePlaintext } from './keys.js';
import { parseAt, selectBackup } from './time.js';

/** Pins the backup against prunes while `use` runs, and reports any damage to the next backup command. */
export const withBackup = async <T>(
  destination: string,
  { at, ...keyFlags }: BackupKeyFlags & { readonly at?: string | undefined },
  use: (reader: BackupReader, store: ObjectStore) => Promise<T>,
): Promise<T> => {
  if (at !== undefined) parseAt(at);
  const store = await openDestination(destination);
  const keys = await loadBackupKeys(keyFlags, store);
  const repository = await Repository.open(store);
  const { id } = await selectBackup(repository, at);
  const pin = (): Promise<string | undefined> => pinBackup(store, id, Date.now(), randomBytes(8).toString('hex'));
  const pins = [pin()];
  const renewal = setInterval(() => pins.push(pin()), PIN_MS / 3);
  try {
    await pins[0];
    const reader = await repository.read(id, keys.keys);
    refusePlaintext(keys, reader.backup);
    return await use(reader, store);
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
