// The encryption keys of the commands that read or write backups.
import type { Command } from 'commander';
import type { Keyring } from 'nori-io';
import type { KeySource } from '../../adapters/credentials/encryption-keys.js';
import { BackupError } from '../../backup/backup-error.js';
import type { BackupSummary } from '../../backup/repository/backup.js';
import { plaintextBackupRefused, sourceEncryptionOf } from '../../backup/source-encryption.js';
import type { ObjectStore } from '../../backup/stores/object-store.js';
import { nonEmptyVariable } from '../../config/variables.js';
import type { BackupSource, ClusterLayout } from '../../ports/backup.js';
import { usageFailure } from '../failure.js';
import { quoted, writeError } from '../output.js';

export interface BackupKeyFlags {
  readonly encryptionKeyFile?: string;
  readonly encryptionKeyCommand?: string;
  readonly encryptionKeyOnce?: true;
  readonly unencrypted?: true;
}

export interface BackupKeys extends Pick<Keyring, 'current' | 'keys'> {
  readonly source: KeySource;
  readonly allowsPlaintext: boolean;
}

/** These variables do not encrypt a backup, but a user who sets one may expect that. */
const NODE_KEY_VARIABLES = ['NORIKV_ENCRYPTION_KEY_FILE', 'NORIKV_ENCRYPTION_KEY_COMMAND'];

const UNENCRYPTED = {
  write: 'write plaintext, although a node or the previous backup is encrypted',
  read: 'accept a backup that is not encrypted, although a key is given',
};

export const addKeyOptions = (command: Command, use: 'read' | 'write'): Command => {
  command
    .option('--encryption-key-file <FILE>', 'encryption keys of the backups (env: NORIKV_BACKUP_ENCRYPTION_KEY_FILE)')
    .option('--encryption-key-command <COMMAND>', 'prints those keys (env: NORIKV_BACKUP_ENCRYPTION_KEY_COMMAND)')
    .option('--unencrypted', UNENCRYPTED[use]);
  if (use === 'read') return command;
  return command.option(
    '--encryption-key-once',
    'use a new key without fetching it twice; it must be stored elsewhere',
  );
};

/** The flags that name the keys, for a printed command. A key command may have a secret among its arguments. */
export const keyFlagsOf = ({ encryptionKeyFile, encryptionKeyCommand }: BackupKeyFlags): string[] => [
  ...(encryptionKeyFile === undefined ? [] : ['--encryption-key-file', quoted(encryptionKeyFile)]),
  ...(encryptionKeyCommand === undefined ? [] : ['--encryption-key-command', 'COMMAND']),
];

export const loadBackupKeys = async (flags: BackupKeyFlags, store: ObjectStore): Promise<BackupKeys> => {
  const [file, command] = ['FILE', 'COMMAND'].map((ending) =>
    nonEmptyVariable(process.env, `NORIKV_BACKUP_ENCRYPTION_KEY_${ending}`)?.trim(),
  );
  const source =
    (flags.encryptionKeyFile ?? flags.encryptionKeyCommand) === undefined
      ? { file, command }
      : { file: flags.encryptionKeyFile, command: flags.encryptionKeyCommand };
  const { loadEncryptionKeys } = await import('../../adapters/credentials/encryption-keys.js');
  const warn = (message: string): void => writeError(`WARNING: ${message}`);
  const ring = await loadEncryptionKeys(source, { outside: store.location, warn });
  if (ring === undefined && flags.encryptionKeyOnce) {
    throw usageFailure('--encryption-key-once needs --encryption-key-file or --encryption-key-command');
  }
  return {
    current: ring?.current,
    keys: ring?.keys ?? [],
    source: { ...source, once: flags.encryptionKeyOnce },
    allowsPlaintext: flags.unencrypted === true,
  };
};

/**
 * Keeps a forgotten option from ending the encryption, and a key that nobody could fetch again from being used. It
 * precedes every write and every prune of the command.
 * @param options.mayReplaceKey only warn if the previous backup's key is absent. Otherwise an overwritten key file
 *   would go unnoticed until the backups that its stored copy can read have been pruned.
 */
export const checkKeysToWrite = async (
  given: BackupKeys,
  store: ObjectStore,
  source: BackupSource,
  layout: ClusterLayout,
  { mayReplaceKey = false }: { readonly mayReplaceKey?: boolean } = {},
): Promise<void> => {
  const { current, keys, allowsPlaintext } = given;
  if (allowsPlaintext && current !== undefined) {
    throw usageFailure('--unencrypted contradicts the encryption key in the options or the environment');
  }
  if (allowsPlaintext) return;
  const { newestManifest } = await import('../../backup/repository/manifest.js');
  const previous = await newestManifest(store);
  const previousId = previous?.keyId;
  if (current === undefined) {
    const { systemClock } = await import('nori-io');
    const { isTransient } = await import('../../backup/take/read-session.js');
    const { surveyMembers } = await import('../../backup/take/replicas.js');
    const surveys = await surveyMembers(source, layout.members, systemClock).catch((error: unknown) =>
      isTransient(error) ? new Map() : Promise.reject(error),
    );
    const nodeKey = NODE_KEY_VARIABLES.find((name) => process.env[name]);
    const reason =
      previousId === undefined
        ? (sourceEncryptionOf(layout, surveys, previous) ?? (nodeKey && `${nodeKey} names a key for nodes`))
        : `The latest backup in ${store.location} is encrypted with key ${previousId}`;
    if (reason !== undefined) throw plaintextBackupRefused(reason);
  } else if (current.id !== previousId) {
    const { assertKeyRetrievable } = await import('../../adapters/credentials/encryption-keys.js');
    await assertKeyRetrievable(given.source, given);
  }
  if (previousId === undefined || keys.some(({ id }) => id === previousId)) return;
  const problem = `The latest backup needs key ${previousId}, which is not among the given keys.`;
  if (!mayReplaceKey) {
    throw new BackupError(
      'KEY_MISSING',
      `${problem} Nothing was written. Restore the encryption key file from its stored copy. If key ${current!.id} ` +
        'is meant to replace that one, store a copy of it, and take one backup with --full.',
    );
  }
  writeError(`WARNING: ${problem} Unless ${current!.id} is meant to replace it, check the encryption key file.`);
};

/** Anyone with write access to the destination can put a plaintext backup in place of an authenticated one. */
export const refusePlaintext = ({ keys, allowsPlaintext }: BackupKeys, { id, keyId }: BackupSummary): void => {
  if (keyId !== undefined || keys.length === 0 || allowsPlaintext) return;
  throw new BackupError(
    'BACKUP_UNENCRYPTED',
    `Backup ${id} is not encrypted, so the given key cannot prove where it came from. ` +
      'If you know that it was taken without a key, add --unencrypted.',
  );
};
