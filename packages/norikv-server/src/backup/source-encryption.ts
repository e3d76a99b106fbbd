// Keeps the data of a cluster that is encrypted at rest from reaching a backup or a restored directory in plaintext.
import type { Keyring } from 'nori-io';
import { hostOf } from '../domain/cluster/hosts.js';
import type { ClusterLayout, NodeSurvey } from '../ports/backup.js';
import { BackupError } from './backup-error.js';
import type { Backup } from './repository/backup.js';

/**
 * Why the cluster counts as encrypted at rest, as the start of a sentence. Undefined if it does not.
 * @param surveys of the members that responded. For the others, the previous backup's record stands in.
 */
export const sourceEncryptionOf = (
  layout: ClusterLayout,
  surveys: ReadonlyMap<string, Pick<NodeSurvey, 'isEncrypted'>>,
  previous: Pick<Backup, 'isSourceEncrypted'> | undefined,
): string | undefined => {
  const encrypting = layout.isEncrypted ? layout.nodeId : [...surveys].find(([, each]) => each.isEncrypted)?.[0];
  if (encrypting !== undefined) return `Node ${hostOf(encrypting)} encrypts its data`;
  const silent = layout.members.find((nodeId) => !surveys.has(nodeId));
  if (silent === undefined || !previous?.isSourceEncrypted) return undefined;
  return `The cluster was encrypted at its previous backup, and node ${hostOf(silent)} does not respond`;
};

export const plaintextBackupRefused = (reason: string): BackupError =>
  new BackupError(
    'BACKUP_UNENCRYPTED',
    `${reason}, but this backup would be plaintext. Nothing was written. ` +
      'Give the key for backups with --encryption-key-file, or confirm with --unencrypted.',
  );

/**
 * A restore calls this before it writes anything.
 * @param dataKeys those of the new directory. Keys that begin with `plaintext` are as explicit as `allowsPlaintext`.
 * @throws BackupError `RESTORE_REFUSED`
 */
export const checkRestoreKeys = (
  { id, isSourceEncrypted }: Pick<Backup, 'id' | 'isSourceEncrypted'>,
  dataKeys: Keyring | undefined,
  allowsPlaintext: boolean,
): void => {
  if (!isSourceEncrypted || dataKeys !== undefined || allowsPlaintext) return;
  throw new BackupError(
    'RESTORE_REFUSED',
    `Backup ${id} is of a cluster that was encrypted at rest, but the new directory would be plaintext. ` +
      "Nothing was written. Give the node's key with --data-encryption-key-file, also if systemd passes it to the " +
      'node as a credential, or confirm with --data-unencrypted.',
  );
};
