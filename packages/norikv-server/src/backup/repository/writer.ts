import { BackupError } from '../backup-error.js';
import type { ObjectStore } from '../stores/object-store.js';
import type { Backup, BackupDraft, BackupWriter, PruneReport } from './backup.js';
import { applyManifest, type BackupState, loadState } from './backup-state.js';
import { Draft, type DraftTarget } from './draft.js';
import { asDamage, type ListedBackup, listBackups, listedBackup, MARKER, objectName } from './layout.js';
import { Lease, type LeaseOptions } from './lease.js';
import { encodeManifest } from './manifest.js';
import { createMarker, encodeMarker, noRepository, readMarker } from './marker.js';
import { checkSize, listObjects, putObject } from './objects.js';
import { BufferPool } from './packer.js';
import { resolveChains } from './piece-index.js';
import { planPrune, prune, reportOf } from './prune.js';

const OBJECT_BYTES = 8 * 2 ** 20;

export interface WriterOptions extends LeaseOptions {
  /** As hex. If it is given, the repository must be of this cluster, and is created if there is none. */
  readonly clusterId?: string | undefined;
  /** The size of a full object. Default: 8 MiB. */
  readonly objectBytes?: number;
}

/**
 * Takes the repository's lock. If the latest backup is damaged, the writer has no `latest`, so that the next backup is
 * a full one; `onNotice` reports that.
 * @throws BackupError with a code that begins with `REPOSITORY_` or `DESTINATION_`
 */
export const openWriter = async (store: ObjectStore, options: WriterOptions): Promise<BackupWriter> => {
  const { clusterId, onNotice } = options;
  let marker = await readMarker(store);
  if (clusterId !== undefined) marker ??= await createMarker(store, clusterId);
  if (marker === undefined) throw noRepository(store);
  if (clusterId !== undefined && clusterId !== marker.clusterId) {
    throw new BackupError(
      'REPOSITORY_FOREIGN',
      `${store.location} holds the backups of cluster ${marker.clusterId}, and this is cluster ${clusterId}. ` +
        'Nothing was written. Use another destination; a restored cluster also needs its own.',
    );
  }
  const lease = await Lease.acquire(store, options);
  try {
    if (marker.damage !== undefined) {
      await store.put(MARKER, encodeMarker(marker.clusterId));
      onNotice?.(`${MARKER} ${marker.damage.problem}. It was written again.`);
    }
    const listing = await listBackups(store);
    const latest = await loadLatest(store, listing).catch((error: unknown) => {
      const { file, problem } = asDamage(error);
      onNotice?.(`Backup ${listing.at(-1)?.id} is damaged: ${file} ${problem}. The next backup will be a full one.`);
      return undefined;
    });
    const pool = new BufferPool(options.objectBytes ?? OBJECT_BYTES);
    return new Writer({ store, lease, pool, clusterId: marker.clusterId }, latest, listing.at(-1));
  } catch (error) {
    await lease.release();
    throw error;
  }
};

/** Also checks that the backup's objects exist and have their sizes. Only `verify` reads them. */
const loadLatest = async (store: ObjectStore, listing: readonly ListedBackup[]): Promise<BackupState | undefined> => {
  if (listing.length === 0) return undefined;
  const state = await loadState(store, listing.at(-1)!, listing);
  const sizes = await listObjects(store);
  for (const chain of (await resolveChains(store, state.groups)).values()) {
    let { damage } = chain;
    for (const { object } of chain.snapshot.concat(chain.log)) {
      damage ??= checkSize(store, object, sizes.get(objectName(object.sha256)));
    }
    if (damage !== undefined) throw damage;
  }
  return state;
};

interface WriterDependencies {
  readonly store: ObjectStore;
  readonly lease: Lease;
  readonly pool: BufferPool;
  readonly clusterId: string;
}

/**
 * The only command that changes a repository. Invariants:
 *
 * - A manifest is written after all its objects are durable, and only while the lease is confirmed.
 * - A sequence number is used once, even if writing its manifest fails, because that write may have taken effect.
 * - A prune never overlaps a draft or a commit, whose objects it would take for garbage. It abandons an open draft.
 */
class Writer implements BackupWriter {
  readonly #dependencies: WriterDependencies;
  #latest: BackupState | undefined;
  /** The last manifest that may exist, readable or not. */
  #last: Pick<ListedBackup, 'sequence' | 'timeMs'>;
  #isLatestDamaged: boolean;
  #draft: Draft | undefined;
  /** Resolves when the uploads of abandoned drafts, and the write of a manifest, have ended. */
  #settled: Promise<unknown> = Promise.resolve();
  /** What excludes a new draft. */
  #activity: 'commit' | 'prune' | undefined;

  constructor(dependencies: WriterDependencies, latest: BackupState | undefined, last: ListedBackup | undefined) {
    this.#dependencies = dependencies;
    this.#latest = latest;
    this.#last = last ?? { sequence: 0, timeMs: 0 };
    this.#isLatestDamaged = latest === undefined && last !== undefined;
  }

  get latest(): Backup | undefined {
    return this.#latest;
  }

  begin(): BackupDraft {
    const { store, lease, pool, clusterId } = this.#dependencies;
    this.#assertIdle();
    this.#abandonDraft();
    const draft: Draft = new Draft({
      clusterId,
      pool,
      sequence: this.#last.sequence + 1,
      parent: this.#latest,
      putObject: async (serial, bytes) => {
        lease.assertHeld();
        return putObject(store, serial, bytes);
      },
      publish: (facts, manifest) => {
        if (this.#draft !== draft)
          throw new BackupError('BACKUP_FAILED', 'The backup was abandoned before its commit.');
        return this.#exclusively('commit', () => this.#publish(facts, manifest));
      },
    });
    this.#draft = draft;
    return draft;
  }

  async prune(beforeMs: number, options?: { readonly isDryRun: boolean }): Promise<PruneReport> {
    const { store, lease } = this.#dependencies;
    const isKept = ({ timeMs, name }: ListedBackup): boolean => timeMs >= beforeMs || name === this.#latest?.name;
    if (this.#isLatestDamaged) {
      const message = `The latest backup in ${store.location} is damaged. Nothing was deleted. Take a backup first.`;
      throw new BackupError('BACKUP_CORRUPT', message);
    }
    if (options?.isDryRun === true) return reportOf(await planPrune(store, isKept));
    this.#assertIdle();
    this.#abandonDraft();
    const uploads = this.#settled;
    return this.#exclusively('prune', () => uploads.then(() => prune(store, lease, isKept)));
  }

  /** A running prune stops at its next step. */
  async close(): Promise<void> {
    const { lease } = this.#dependencies;
    this.#abandonDraft();
    lease.stop();
    await this.#settled;
    await lease.release();
  }

  #assertIdle(): void {
    if (this.#activity !== undefined) throw new Error(`The backup writer is busy with a ${this.#activity}.`);
  }

  #abandonDraft(): void {
    if (this.#draft !== undefined) this.#await(this.#draft.abandon());
    this.#draft = undefined;
  }

  #await(work: Promise<unknown>): void {
    this.#settled = Promise.allSettled([this.#settled, work]).then(() => undefined);
  }

  #exclusively<T>(activity: 'commit' | 'prune', run: () => Promise<T>): Promise<T> {
    this.#activity = activity;
    const result = run().finally(() => {
      this.#activity = undefined;
    });
    this.#await(result);
    return result;
  }

  async #publish(...[facts, manifest]: Parameters<DraftTarget['publish']>): Promise<Backup> {
    const { store, lease } = this.#dependencies;
    const timeMs = Math.max(Math.floor(facts.timeMs), this.#last.timeMs);
    const identity = { sequence: this.#last.sequence + 1, timeMs, kind: facts.kind };
    const bytes = encodeManifest(identity, manifest);
    const listed = listedBackup({ ...identity, addedBytes: facts.addedBytes + bytes.length });
    const state = applyManifest(store, listed, manifest, manifest.parent && this.#latest);
    await lease.confirm();
    this.#last = listed;
    await store.put(listed.name, bytes);
    this.#latest = state;
    this.#isLatestDamaged = false;
    return state;
  }
}
