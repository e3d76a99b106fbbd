// Pruning, in an order that leaves every listed backup whole if it stops at any point:
//
// 1. If a backup has expired, verify a kept one. Damage ends the prune.
// 2. Read every manifest and index object that the kept backups need.
// 3. Rewrite the oldest kept manifest as a base, if it is an increment, and read it back.
// 4. Delete the old manifests, each before its parent.
// 5. Delete the objects that no kept backup needs. This includes those of drafts and of interrupted prunes.
//
// The writer may take backups meanwhile. They build on the latest one, which is kept, and `Sweep` keeps their objects.
import type { Clock } from 'nori-io';
import { BackupError } from '../backup-error.js';
import type { ObjectStore } from '../stores/object-store.js';
import type { PruneReport, Retention } from './backup.js';
import { type BackupState, baseManifestOf, loadState } from './backup-state.js';
import type { LatestBackup } from './latest-backup.js';
import { asDamage, blockOf, DamageError, type ListedBackup, listBackups, objectName } from './layout.js';
import type { Lease } from './lease.js';
import { encodeManifest } from './manifest.js';
import { deleteNotes, listNotes } from './notes.js';
import { listObjects } from './objects.js';
import { forEachConcurrently } from './read-ahead.js';
import type { Sweep } from './sweep.js';
import { walkBackups } from './walk.js';

interface PrunePlan extends PruneReport {
  /** The kept backups whose parents are removed. */
  readonly rebased: readonly BackupState[];
  readonly manifests: readonly ListedBackup[];
  readonly objects: readonly string[];
}

type Listing = Awaited<ReturnType<typeof listBackups>>;

export interface PruneDependencies {
  readonly store: ObjectStore;
  readonly lease: Lease;
  readonly clock: Clock;
  readonly latest: LatestBackup;
  readonly sweep: Sweep;
}

/** The latest backup is always kept. */
const countRemovable = (listing: readonly ListedBackup[], retention: Retention): number =>
  Math.max(0, Math.min(retention(listing), listing.length - 1));

/** What a prune would do if the latest backup is whole. It changes nothing and needs no lock. */
export const previewPrune = async (store: ObjectStore, retention: Retention, nowMs: number): Promise<PruneReport> => {
  const objects = await listObjects(store);
  const listing = await listBackups(store);
  const { pinnedIds } = await listNotes(store, nowMs);
  return reportOf(await planPrune(store, { objects, listing, pinnedIds }, countRemovable(listing, retention)));
};

interface Contents {
  readonly objects: ReadonlyMap<string, number>;
  readonly listing: Listing;
  readonly pinnedIds: ReadonlySet<string>;
}

/**
 * Step 2.
 * @param expired the number of backups to remove, unless a reader has pinned one of them
 * @param lease ends the step early once it is no longer held
 */
const planPrune = async (
  store: ObjectStore,
  contents: Contents,
  expired: number,
  lease?: Lease,
): Promise<PrunePlan> => {
  const { objects, listing, pinnedIds } = contents;
  const warnings: string[] = [];
  const pinned = listing.slice(0, expired).findIndex(({ id }) => pinnedIds.has(id));
  if (pinned >= 0) warnings.push(`Backup ${listing[pinned]!.id} has expired, but a restore or export has pinned it.`);
  const manifests = listing.slice(0, pinned >= 0 ? pinned : expired);
  const kept = listing.slice(manifests.length);
  const { needed, rebased, broken, oldestDamage, unreadable, lacksIndex } = await findNeeds(
    store,
    kept,
    listing,
    lease,
  );
  if (oldestDamage !== undefined && manifests.length > 0) {
    // The oldest kept backup cannot be rebased, so it keeps its parents, unless an expired one is certainly damaged.
    const again = await loadState(store, kept[0]!, listing).catch(asDamage);
    const isCertain = again instanceof DamageError && !again.isUnread && again.file === oldestDamage.file;
    const at = listing.findIndex(({ name }) => name === oldestDamage.file);
    if (!isCertain || at === manifests.length) return planPrune(store, contents, Math.max(0, at - 1), lease);
  }
  // A later backup may have an expired parent too, and was not rebased if its manifest was only misread.
  for (const [listed, { file }] of manifests.length > 0 ? unreadable : []) {
    const again = await loadState(store, listed, listing).catch(asDamage);
    if (!(again instanceof DamageError) || again.file !== file) return planPrune(store, contents, 0, lease);
  }
  let unneeded = [...objects.keys()].filter((name) => !needed.has(name));
  if (broken !== undefined) {
    // An object of unknown origin may belong to the damaged backup, which a copy of one file can still repair.
    const old = await findNeeds(store, manifests, listing, lease);
    unneeded = unneeded.filter((name) => !lacksIndex && old.needed.has(name));
    warnings.push(`${broken} \`norikv verify\` shows which backups are whole.`);
  }
  const sizes = [...unneeded.map((name) => objects.get(name)!), ...manifests.map(({ bytes }) => bytes)];
  const freedBytes = sizes.reduce((sum, bytes) => sum + bytes, 0);
  const report = { removedBackups: manifests.length, keptBackups: kept.length, freedBytes, warnings };
  return { ...report, rebased, manifests, objects: unneeded };
};

interface Needs {
  /** The names of objects. */
  readonly needed: Set<string>;
  /** The backups whose parents are not among those examined. */
  readonly rebased: BackupState[];
  /** Describes the first backup whose needs are unknown. */
  broken: string | undefined;
  /** Why the manifests of the first backup are unreadable. */
  oldestDamage?: DamageError;
  /** The backups whose own manifest is unreadable. */
  readonly unreadable: Map<ListedBackup, DamageError>;
  /** An index object is unreadable, and may list any older object. */
  lacksIndex?: true;
}

const findNeeds = async (store: ObjectStore, backups: Listing, listing: Listing, lease?: Lease): Promise<Needs> => {
  const needs: Needs = { needed: new Set(), rebased: [], broken: undefined, unreadable: new Map() };
  const names = new Set(backups.map(({ name }) => name));
  for await (const { listed, parent, state, changes } of walkBackups(store, backups, listing)) {
    lease?.assertHeld();
    let found = state instanceof DamageError ? state : undefined;
    if (found !== undefined && listed === backups[0]) needs.oldestDamage = found;
    if (found !== undefined && found.file === listed.name) needs.unreadable.set(listed, found);
    if (!(state instanceof DamageError) && parent !== undefined && !names.has(parent.name)) needs.rebased.push(state);
    for (const { snapshot, log, followed, damage } of changes.values()) {
      found ??= damage;
      if (damage !== undefined) needs.lacksIndex = true;
      for (const { object } of snapshot.concat(log)) needs.needed.add(objectName(object.sha256));
      for (const index of followed) needs.needed.add(objectName(index.sha256));
    }
    if (found === undefined) continue;
    // The older backups may be the only whole ones.
    if (listed === listing.at(-1)) throw latestIsDamaged(store);
    needs.broken ??= `Backup ${listed.id} is damaged: ${found.file} ${found.problem}.`;
  }
  return needs;
};

/** All steps. An open draft must have announced all its objects to the sweep. */
export const prune = async (dependencies: PruneDependencies, retention: Retention): Promise<PruneReport> => {
  const { store, lease, clock, latest } = dependencies;
  // The listing may lack a backup that is committed from here on.
  const latestName = latest.state?.name;
  const objects = await listObjects(store);
  const listing = await listBackups(store);
  let expired = countRemovable(listing, retention);
  if (latestName !== undefined || expired > 0) {
    // It is not the last in the listing if a later commit took effect without a response.
    expired = Math.min(
      expired,
      listing.findLastIndex(({ name }) => name === latestName),
    );
    if (expired < 0 || (expired > 0 && !(await latest.proveFrom(listing[expired]!.sequence)))) {
      throw latestIsDamaged(store);
    }
  }
  let { pinnedIds, expiredPins } = await listNotes(store, clock.now());
  let plan: PrunePlan;
  // A plan reads every manifest, and a reader may pin one meanwhile.
  do {
    plan = await planPrune(store, { objects, listing, pinnedIds }, expired, lease);
    ({ pinnedIds, expiredPins } = await listNotes(store, clock.now()));
  } while (plan.manifests.some(({ id }) => pinnedIds.has(id)));
  await lease.confirm();
  await store.removeLeftovers();
  await deleteNotes(store, expiredPins);
  try {
    await rebase(store, lease, plan);
  } catch (error) {
    if (!(error instanceof BackupError && error.code === 'DESTINATION_FULL')) throw error;
    // Pruning up to the base manifest needs no space, and may free enough for the rest.
    const base = listing.findIndex(({ sequence }) => sequence >= plan.rebased[0]!.baseSequence);
    const first = await planPrune(store, { objects, listing, pinnedIds }, base);
    await rebase(store, lease, first);
    await remove(dependencies, first);
    await rebase(store, lease, plan);
  }
  await remove(dependencies, plan);
  return reportOf(store.isVersioned ? { ...plan, warnings: [...plan.warnings, VERSIONED] } : plan);
};

const VERSIONED =
  'The bucket is versioned, so deleted backups keep their space and their data until a lifecycle rule expires ' +
  'noncurrent versions.';

const reportOf = ({ removedBackups, keptBackups, freedBytes, warnings }: PruneReport): PruneReport => ({
  removedBackups,
  keptBackups,
  freedBytes,
  warnings,
});

const rebase = async (store: ObjectStore, lease: Lease, { rebased }: PrunePlan): Promise<void> => {
  for (const state of rebased) {
    await lease.ensure();
    const bytes = encodeManifest(state, baseManifestOf(state));
    await store.put(state.name, bytes);
    const stored = await store.get(state.name);
    if (stored === undefined || Buffer.compare(stored, bytes) !== 0) {
      throw new DamageError(store, state.name, 'differs from what was just written');
    }
  }
};

const remove = async ({ lease, sweep }: PruneDependencies, { manifests, objects }: PrunePlan): Promise<void> => {
  const erase = async (name: string): Promise<void> => {
    await lease.ensure();
    await sweep.delete(name);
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

const latestIsDamaged = ({ location }: ObjectStore): BackupError =>
  new BackupError(
    'BACKUP_CORRUPT',
    `The latest backup in ${location} is damaged. Nothing was deleted. Take a backup first, which will be a full one.`,
  );
