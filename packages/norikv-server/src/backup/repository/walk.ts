// Walks backups from oldest to newest, and finds what each adds to the one before. Prune and verify thereby handle each
// manifest and piece once, however many backups share it.
import type { EncryptionKey } from 'nori-io';
import type { GroupId } from '../../domain/cluster/groups.js';
import type { ObjectStore } from '../stores/object-store.js';
import { applyManifest, type BackupState, loadState, mayBeRebased } from './backup-state.js';
import { checkMac, keyOf } from './encrypted-backup.js';
import { asDamage, DamageError, type ListedBackup } from './layout.js';
import { type GroupState, isWholeGroup, type Manifest, readManifest } from './manifest.js';
import { type ResolvedChain, resolveChains } from './piece-index.js';
import { type GroupPieces, isSameObject, type Piece } from './pieces.js';
import { readAhead } from './read-ahead.js';

/** The pieces and index objects that a backup adds to a group. */
export interface GroupChange extends Omit<ResolvedChain, 'index' | 'links'> {
  /** If false, the pieces follow those of the previous readable backup. */
  readonly isFromStart: boolean;
  /** Set if a merge has replaced the end of that backup's log. The pieces then follow the first `keptPieces`. */
  readonly merge?: { readonly keptPieces: number; readonly whole: GroupPieces };
}

export interface WalkedBackup {
  readonly listed: ListedBackup;
  readonly parent: ListedBackup | undefined;
  /** The error, if its manifest or a parent is unreadable. */
  readonly state: BackupState | DamageError;
  readonly changes: ReadonlyMap<GroupId, GroupChange>;
}

/**
 * @param listing all backups of the repository
 * @param keys authenticate the backups that have one of them
 */
export async function* walkBackups(
  store: ObjectStore,
  backups: readonly ListedBackup[],
  listing: readonly ListedBackup[],
  keys?: readonly EncryptionKey[],
): AsyncGenerator<WalkedBackup> {
  let last: Pick<WalkedBackup, 'listed' | 'state'> | undefined;
  let readable: BackupState | undefined;
  const stateOf = async (listed: ListedBackup, manifest: Manifest | DamageError): Promise<BackupState> => {
    if (manifest instanceof DamageError) throw manifest;
    const { parent } = manifest;
    if (parent === undefined) return applyManifest(store, listed, manifest, undefined);
    const isLast = parent.name === last?.listed.name;
    const before = isLast ? last!.state : await loadState(store, parent, listing).catch(asDamage);
    if (!isLast && mayBeRebased(before)) return loadState(store, listed, listing);
    if (before instanceof DamageError) throw before;
    return applyManifest(store, listed, manifest, before);
  };
  const authenticated = (state: BackupState): BackupState | DamageError => {
    const key = keyOf(state, keys);
    return (key && checkMac(store, key, state)) ?? state;
  };
  const read = async (listed: ListedBackup) => ({
    listed,
    manifest: await readManifest(store, listed).catch(asDamage),
  });
  for await (const { listed, manifest } of readAhead(backups, read)) {
    const stored = await stateOf(listed, manifest).catch(asDamage);
    const state = stored instanceof DamageError ? stored : authenticated(stored);
    const parent = manifest instanceof DamageError ? undefined : manifest.parent;
    const changes =
      state instanceof DamageError || manifest instanceof DamageError
        ? new Map()
        : (extensionsOf(manifest, readable) ?? (await changesOf(store, state, readable)));
    yield { listed, parent, state, changes };
    last = { listed, state: stored };
    if (!(state instanceof DamageError)) readable = state;
  }
}

/** The changes of an increment that only appends to the logs of `previous`, as most do. Otherwise undefined. */
const extensionsOf = (manifest: Manifest, previous: BackupState | undefined): Map<GroupId, GroupChange> | undefined => {
  if (previous === undefined || manifest.parent?.name !== previous.name) return undefined;
  const changes = new Map<GroupId, GroupChange>();
  for (const [id, group] of manifest.groups) {
    if (isWholeGroup(group)) return undefined;
    changes.set(id, { snapshot: [], log: group.log, followed: [], damage: undefined, isFromStart: false });
  }
  return changes;
};

const changesOf = async (
  store: ObjectStore,
  state: BackupState,
  previous: BackupState | undefined,
): Promise<Map<GroupId, GroupChange>> => {
  const known = new Map<GroupId, GroupState>();
  const fresh = new Map<GroupId, GroupState>();
  for (const [id, group] of state.groups) {
    const before = previous?.keyId === state.keyId ? previous?.groups.get(id) : undefined;
    if (before !== group) (before === undefined ? fresh : known).set(id, group);
  }
  const changes = new Map<GroupId, GroupChange>();
  for (const [id, chain] of await resolveChains(store, known, (group) => previous?.groups.get(group)?.index?.serial)) {
    const before = previous!.groups.get(id)!;
    if (hasSameSnapshot(known.get(id)!, before) && continues(chain, before)) {
      changes.set(id, { ...chain, snapshot: [], log: chain.log.slice(before.log.length), isFromStart: false });
    } else if (chain.index === undefined) changes.set(id, { ...chain, isFromStart: true });
    else fresh.set(id, known.get(id)!);
  }
  for (const [id, chain] of await resolveChains(store, fresh)) changes.set(id, { ...chain, isFromStart: true });
  const rewritten = new Map<GroupId, GroupState>();
  for (const [id, group] of known) {
    const before = previous!.groups.get(id)!;
    const { isFromStart, damage } = changes.get(id)!;
    if (isFromStart && !damage && hasSameSnapshot(group, before) && group.logBytes >= before.logBytes) {
      rewritten.set(id, before);
    }
  }
  for (const [id, before] of await resolveChains(store, rewritten)) changes.set(id, asMerge(changes.get(id)!, before));
  return changes;
};

/** Reduces a whole group to the pieces that a merge has written. Returns any other group as it is. */
const asMerge = (whole: GroupChange, before: ResolvedChain): GroupChange => {
  const keptPieces = commonLength(whole.log, before.log);
  const isMerge =
    before.damage === undefined &&
    whole.log[keptPieces]?.object.level !== undefined &&
    whole.snapshot.length === before.snapshot.length &&
    startsWith(whole.snapshot, before.snapshot);
  if (!isMerge) return whole;
  return { ...whole, snapshot: [], log: whole.log.slice(keptPieces), isFromStart: false, merge: { keptPieces, whole } };
};

const hasSameSnapshot = (a: GroupState, b: GroupState): boolean =>
  a.snapshotPosition.term === b.snapshotPosition.term &&
  a.snapshotPosition.index === b.snapshotPosition.index &&
  a.snapshotBytes === b.snapshotBytes;

const continues = (chain: ResolvedChain, before: GroupState): boolean =>
  isSameObject(chain.index, before.index) &&
  chain.snapshot.length === before.snapshot.length &&
  startsWith(chain.snapshot, before.snapshot) &&
  startsWith(chain.log, before.log);

const startsWith = (pieces: readonly Piece[], start: readonly Piece[]): boolean =>
  commonLength(pieces, start) === start.length;

const commonLength = (pieces: readonly Piece[], start: readonly Piece[]): number => {
  const differing = start.findIndex((piece, at) => !isSamePiece(piece, pieces[at]));
  return differing < 0 ? start.length : differing;
};

const isSamePiece = (a: Piece, b: Piece | undefined): boolean => {
  if (a === b) return true;
  if (a.object.sha256 !== b?.object.sha256 || a.seal !== b.seal) return false;
  // The digest of an encrypted group covers these too.
  if (a.seal !== undefined && (a.object.serial !== b.object.serial || a.object.bytes !== b.object.bytes)) return false;
  return a.offset === b.offset && a.bytes === b.bytes && a.checksum === b.checksum;
};
