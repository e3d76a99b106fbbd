// Pruning, in an order that leaves every listed backup whole if it stops at any point:
//
// 1. Read every manifest and index object that the kept backups need. Any damage ends the prune.
// 2. Rewrite the oldest kept manifest as a base, if it is an increment.
// 3. Delete the old manifests, each before its parent.
// 4. Delete the objects that no kept backup needs. This includes those of drafts and of interrupted prunes.
import { BackupError } from '../backup-error.js';
import type { ObjectStore } from '../stores/object-store.js';
import type { PruneReport } from './backup.js';
import { type BackupState, baseManifestOf } from './backup-state.js';
import { blockOf, DamageError, type ListedBackup, listBackups, objectName } from './layout.js';
import type { Lease } from './lease.js';
import { encodeManifest } from './manifest.js';
import { listObjects } from './objects.js';
import { forEachConcurrently } from './read-ahead.js';
import { walkBackups } from './walk.js';

export interface PrunePlan extends PruneReport {
  /** The kept backups whose parents are removed. */
  readonly rebased: readonly BackupState[];
  readonly manifests: readonly ListedBackup[];
  readonly objects: readonly string[];
}

/**
 * Step 1. It changes nothing and needs no lock.
 * @param isKept selects the oldest backup to keep. Later ones, and the latest, are kept too.
 * @param lease ends the step early once it is no longer held
 */
export const planPrune = async (
  store: ObjectStore,
  isKept: (backup: ListedBackup) => boolean,
  lease?: Lease,
): Promise<PrunePlan> => {
  const unneeded = await listObjects(store);
  const listing = await listBackups(store);
  const keptFrom = listing.findIndex((backup, at) => isKept(backup) || at === listing.length - 1);
  const manifests = listing.slice(0, keptFrom);
  const kept = listing.slice(keptFrom);
  const removed = new Set(manifests.map(({ name }) => name));
  const rebased: BackupState[] = [];
  for await (const { listed, parent, state, changes } of walkBackups(store, kept, listing)) {
    lease?.assertHeld();
    if (state instanceof DamageError) throw unreadable(store, listed, state);
    if (parent !== undefined && removed.has(parent.name)) rebased.push(state);
    for (const { snapshot, log, followed, damage } of changes.values()) {
      if (damage !== undefined) throw unreadable(store, listed, damage);
      for (const { object } of snapshot.concat(log)) unneeded.delete(objectName(object.sha256));
      for (const index of followed) unneeded.delete(objectName(index.sha256));
    }
  }
  const sizes = [...unneeded.values(), ...manifests.map(({ bytes }) => bytes)];
  const freedBytes = sizes.reduce((sum, bytes) => sum + bytes, 0);
  const report = { removedBackups: manifests.length, keptBackups: kept.length, freedBytes };
  return { ...report, rebased, manifests, objects: [...unneeded.keys()] };
};

/** All steps. No draft may be open. */
export const prune = async (
  store: ObjectStore,
  lease: Lease,
  isKept: (backup: ListedBackup) => boolean,
): Promise<PruneReport> => {
  const plan = await planPrune(store, isKept, lease);
  await lease.confirm();
  await store.removeLeftovers();
  try {
    await rebase(store, lease, plan);
  } catch (error) {
    if (!(error instanceof BackupError && error.code === 'DESTINATION_FULL')) throw error;
    // Pruning up to the base manifest needs no space, and may free enough for the rest.
    const first = await planPrune(store, ({ sequence }) => sequence >= plan.rebased[0]!.baseSequence);
    await rebase(store, lease, first);
    await remove(store, lease, first);
    await rebase(store, lease, plan);
  }
  await remove(store, lease, plan);
  return reportOf(plan);
};

export const reportOf = ({ removedBackups, keptBackups, freedBytes }: PrunePlan): PruneReport => ({
  removedBackups,
  keptBackups,
  freedBytes,
});

const rebase = async (store: ObjectStore, lease: Lease, { rebased }: PrunePlan): Promise<void> => {
  for (const state of rebased) {
    await lease.ensure();
    await store.put(state.name, encodeManifest(state, baseManifestOf(state)));
  }
};

const remove = async (store: ObjectStore, lease: Lease, { manifests, objects }: PrunePlan): Promise<void> => {
  const erase = async (name: string): Promise<void> => {
    await lease.ensure();
    await store.delete(name);
  };
  const blocks = new Map<number, string[]>();
  for (const { sequence, name } of manifests) {
    blocks.set(blockOf(sequence), [name, ...(blocks.get(blockOf(sequence)) ?? [])]);
  }
  await forEachConcurrently(blocks.values(), async (newestFirst) => {
    for (const name of newestFirst) await erase(name);
  });
  await forEachConcurrently(objects, erase);
};

const unreadable = (store: ObjectStore, { id }: ListedBackup, { file, problem }: DamageError): BackupError =>
  new BackupError(
    'BACKUP_CORRUPT',
    `Cannot tell which objects backup ${id} needs, because ${file} in ${store.location} ${problem}. Nothing was ` +
      `deleted. Take a full backup, and prune again with a limit that removes ${id}. ` +
      '`norikv verify` shows all damage.',
  );
