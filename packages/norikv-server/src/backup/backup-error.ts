/**
 * - `REPOSITORY_NOT_FOUND`: the place is not a destination, or holds no repository yet.
 * - `REPOSITORY_FOREIGN`: it holds other files, or the backups of another cluster.
 * - `REPOSITORY_LOCKED`: another command writes to it, or has taken over this command's lock.
 * - `REPOSITORY_NEWER_FORMAT`: a newer version wrote the repository or the backup.
 * - `BACKUP_NOT_FOUND`: no backup matches.
 * - `BACKUP_CORRUPT`: an object or manifest is missing or damaged.
 * - `BACKUP_FAILED`: the cluster could not provide a backup.
 * - `KEY_MISSING`: the backup is encrypted, and the command does not have its key.
 * - `BACKUP_UNENCRYPTED`: the command would write or trust plaintext, although encryption is in use.
 * - `DESTINATION_FULL`, `DESTINATION_DENIED`, `DESTINATION_UNAVAILABLE`: the object store has failed.
 * - `RESTORE_REFUSED`, `RESTORE_FAILED`: the data directory is in use or not empty; it could not be written.
 * - `RECOVERY_REFUSED`: a recovery would be unsafe or is not needed.
 * - `ARCHIVE_GAP`: the backups lack a part of the log that a history or an undo needs.
 * - `UNDO_CONFLICT`: another command has begun, continued or ended an undo meanwhile.
 */
export type BackupErrorCode =
  | 'REPOSITORY_NOT_FOUND'
  | 'REPOSITORY_FOREIGN'
  | 'REPOSITORY_LOCKED'
  | 'REPOSITORY_NEWER_FORMAT'
  | 'BACKUP_NOT_FOUND'
  | 'BACKUP_CORRUPT'
  | 'BACKUP_FAILED'
  | 'KEY_MISSING'
  | 'UNDO_CONFLICT'
  | 'BACKUP_UNENCRYPTED'
  | 'DESTINATION_FULL'
  | 'DESTINATION_DENIED'
  | 'DESTINATION_UNAVAILABLE'
  | 'RESTORE_REFUSED'
  | 'RESTORE_FAILED'
  | 'RECOVERY_REFUSED'
  | 'ARCHIVE_GAP';

/** A failure of a backup, restore or recovery. The message is one line for the operator. */
export class BackupError extends Error {
  override readonly name = 'BackupError';

  constructor(
    readonly code: BackupErrorCode,
    message: string,
    options?: ErrorOptions,
  ) {
    super(message, options);
  }
}
