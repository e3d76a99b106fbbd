// Encrypts and authenticates what manifests say about a backup (docs/formats/backup-repository.md#encryption).
//
// Trust runs in one direction: the key authenticates the backup's state, the state has a digest of each group's list of
// pieces, and that list has the GCM tag of each piece. The MAC covers the state instead of a manifest's bytes, so that
// a prune can turn an increment into a base without the key.
import type { EncryptionKey } from 'nori-io';
import { decryptField, encryptField, isSigned, sign } from '../../adapters/backup/cipher.js';
import type { GroupId } from '../../domain/cluster/groups.js';
import { BackupError } from '../backup-error.js';
import type { ObjectStore } from '../stores/object-store.js';
import type { BackupSummary } from './backup.js';
import type { BackupState } from './backup-state.js';
import { DamageError } from './layout.js';
import { type GroupState, isWholeGroup, type LogExtension, type Manifest } from './manifest.js';
import { digestOf, type GroupPieces } from './pieces.js';

/** The key of a backup. Undefined if it is not among `keys`, or the backup is not encrypted. */
export const keyOf = (
  { keyId }: Pick<BackupSummary, 'keyId'>,
  keys: readonly EncryptionKey[] = [],
): EncryptionKey | undefined => keys.find(({ id }) => id === keyId);

export const keyMissing = ({ id, keyId }: BackupSummary, keys: readonly EncryptionKey[]): BackupError =>
  new BackupError(
    'KEY_MISSING',
    `Backup ${id} is encrypted with key ${keyId}, but the command has ` +
      (keys.length === 0
        ? 'no key. Give it with --encryption-key-file or --encryption-key-command.'
        : `only ${keys.map((key) => key.id).join(', ')}. Use the key file for backups, or add that key to it.`),
  );

/** Adds the stored forms of the secret fields, and the digests of new groups. The caller adds the MAC. */
export const encryptManifest = (key: EncryptionKey, manifest: Manifest): Manifest => {
  const groups = new Map<GroupId, GroupState | LogExtension>();
  for (const [id, group] of manifest.groups) {
    const checksum = Buffer.alloc(4);
    checksum.writeUInt32BE(group.checksum ?? 0);
    groups.set(id, {
      ...group,
      encryptedChecksum: group.checksum === undefined ? undefined : encryptField(key, checksum),
      ...(isWholeGroup(group) && { digest: group.digest ?? digestOf(group) }),
    });
  }
  return { ...manifest, keyId: key.id, encryptedUsers: manifest.users && encryptField(key, manifest.users), groups };
};

export const macOf = (key: EncryptionKey, state: BackupState): string => sign(key, signedTextOf(state));

const signedTextOf = (state: BackupState): string => {
  const groups = [...state.groups]
    .sort(([a], [b]) => a - b)
    .map(([id, group]) => [
      id,
      [group.position.term, group.position.index],
      group.encryptedChecksum,
      group.timeMs,
      [group.snapshotPosition.term, group.snapshotPosition.index],
      group.snapshotBytes,
      group.logBytes,
      group.logPieces,
      group.digest,
    ]);
  return JSON.stringify([
    state.clusterId,
    state.sequence,
    state.timeMs,
    state.kind,
    state.featureLevel,
    state.verified && [state.verified.writerMs, state.verified.clusterMs],
    state.groupCount,
    [...state.groupOfShard],
    state.encryptedUsers,
    groups,
  ]);
};

export const checkMac = (store: ObjectStore, key: EncryptionKey, state: BackupState): DamageError | undefined =>
  isSigned(key, signedTextOf(state), state.mac!)
    ? undefined
    : new DamageError(store, state.name, 'fails authentication, so it or a manifest before it was changed');

/** @param before the digest of the pieces that precede `pieces` */
export const checkDigest = (
  store: ObjectStore,
  state: BackupState,
  group: GroupId,
  pieces: GroupPieces,
  before?: string,
): DamageError | undefined =>
  state.keyId === undefined || digestOf(pieces, before) === state.groups.get(group)!.digest
    ? undefined
    : new DamageError(store, state.name, `fails authentication, because the pieces of group ${group} were changed`);

/** The group must be of an authenticated state. */
export const decryptGroup = (key: EncryptionKey, group: GroupState): GroupState =>
  group.encryptedChecksum === undefined
    ? group
    : { ...group, checksum: Buffer.from(decryptField(key, group.encryptedChecksum)!).readUInt32BE() };

/**
 * Authenticates a state, and fills in its users and checksums. Without its key, returns it unchanged.
 * @throws DamageError
 */
export const decryptState = (store: ObjectStore, state: BackupState, keys?: readonly EncryptionKey[]): BackupState => {
  const key = keyOf(state, keys);
  if (key === undefined) return state;
  const damage = checkMac(store, key, state);
  if (damage !== undefined) throw damage;
  const groups = new Map(Array.from(state.groups, ([id, group]) => [id, decryptGroup(key, group)]));
  return { ...state, users: decryptField(key, state.encryptedUsers!)!, groups };
};
