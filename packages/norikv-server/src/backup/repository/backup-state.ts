// A backup's state is its base manifest with the increments up to its own applied.
import type { GroupId } from '../../domain/cluster/groups.js';
import type { ObjectStore } from '../stores/object-store.js';
import type { Backup } from './backup.js';
import { asDamage, blockOf, DamageError, type ListedBackup } from './layout.js';
import {
  type EncryptionFields,
  type GroupState,
  isWholeGroup,
  type LogExtension,
  type Manifest,
  readManifest,
} from './manifest.js';
import { bytesOfPieces, digestOf } from './pieces.js';
import { readAhead } from './read-ahead.js';

export interface BackupState extends Backup, ListedBackup, EncryptionFields {
  readonly groups: ReadonlyMap<GroupId, GroupState>;
  /** The sequence number of the base manifest that it builds on, which may be its own. */
  readonly baseSequence: number;
}

export const extendGroup = (
  group: GroupState,
  { position, checksum, encryptedChecksum, timeMs, log }: LogExtension,
): GroupState => ({
  ...group,
  position,
  checksum,
  encryptedChecksum,
  timeMs,
  logBytes: group.logBytes + bytesOfPieces(log),
  logPieces: group.logPieces + log.length,
  log: group.log.concat(log),
  ...(group.digest !== undefined && { digest: digestOf({ snapshot: [], log }, group.digest) }),
});

/** @param parent the state of `manifest.parent` */
export const applyManifest = (
  store: ObjectStore,
  listed: ListedBackup,
  manifest: Manifest,
  parent: BackupState | undefined,
): BackupState => {
  const malformed = (reason: string): DamageError => new DamageError(store, listed.name, `is malformed (${reason})`);
  const { clusterId, featureLevel, isSourceEncrypted, hasDefaultGroup, verified, users = parent?.users } = manifest;
  const layout = manifest.layout ?? parent;
  if (layout === undefined || users === undefined) throw malformed('it lacks the shard map or the users');
  if (parent !== undefined && parent.clusterId !== clusterId) throw malformed('its parent is of another cluster');
  const { keyId, mac, encryptedUsers = parent?.encryptedUsers } = manifest;
  if (parent !== undefined && parent.keyId !== keyId) throw malformed('its parent has another encryption key');
  const { groupCount, groupOfShard } = layout;
  const groups = new Map(parent?.groups);
  for (const [id, group] of manifest.groups) {
    const before = groups.get(id);
    if (id > groupCount) throw malformed(`it has group ${id} of ${groupCount}`);
    if (isWholeGroup(group)) groups.set(id, group);
    else if (before !== undefined) groups.set(id, extendGroup(before, group));
    else throw malformed(`it continues group ${id}, which its parent lacks`);
  }
  if (listed.kind !== 'recovery' && groups.size !== groupCount) throw malformed('it lacks groups');
  const baseSequence = parent?.baseSequence ?? listed.sequence;
  const header = {
    clusterId,
    featureLevel,
    isSourceEncrypted,
    hasDefaultGroup,
    replicationFactor: manifest.replicationFactor,
    markedSinceMs: manifest.markedSinceMs,
    verified,
    groupCount,
    groupOfShard,
    users,
  };
  return { ...listed, ...header, keyId, mac, encryptedUsers, groups, baseSequence };
};

/**
 * Reads the manifests from a backup back to its base: at most one block.
 * @param listing the repository's backups, which lets it read ahead
 */
export const loadState = (
  store: ObjectStore,
  listed: ListedBackup,
  listing: readonly ListedBackup[],
): Promise<BackupState> =>
  readChain(store, listed, listing).catch((error: unknown) => {
    if (!mayBeRebased(error)) throw error;
    return readChain(store, listed, listing);
  });

/** A prune may have turned an increment into a base, and removed its parents, after the increment was read. */
export const mayBeRebased = (error: unknown): boolean => error instanceof DamageError && error.problem === 'is missing';

const readChain = async (
  store: ObjectStore,
  listed: ListedBackup,
  listing: readonly ListedBackup[],
): Promise<BackupState> => {
  const chain = [{ listed, manifest: await readManifest(store, listed) }];
  const missing = (): ListedBackup | undefined => chain.at(-1)!.manifest.parent;
  if (missing() !== undefined) {
    const block = blockOf(listed.sequence);
    const earlier = listing.filter(({ sequence }) => sequence < listed.sequence && blockOf(sequence) === block);
    const read = async (each: ListedBackup) => ({ each, manifest: await readManifest(store, each).catch(asDamage) });
    for await (const { each, manifest } of readAhead(earlier.reverse(), read)) {
      if (each.name !== missing()?.name) continue;
      if (manifest instanceof DamageError) throw manifest;
      chain.push({ listed: each, manifest });
      if (missing() === undefined) break;
    }
  }
  // A listing can miss a manifest that was written meanwhile.
  for (let parent = missing(); parent !== undefined; parent = missing()) {
    chain.push({ listed: parent, manifest: await readManifest(store, parent) });
  }
  let state: BackupState | undefined;
  for (const link of chain.reverse()) state = applyManifest(store, link.listed, link.manifest, state);
  return state!;
};

/** The manifest that describes a backup without a parent. */
export const baseManifestOf = (state: BackupState): Manifest => ({ ...state, parent: undefined, layout: state });
