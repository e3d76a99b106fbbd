import type { EncryptionKey } from 'nori-io';
import { BackupError } from '../backup-error.js';
import type { ObjectStore } from '../stores/object-store.js';
import {
  type Backup,
  type BackupDraft,
  type BackupWriter,
  CLOCK_TOLERANCE_MS,
  type PruneReport,
  type Retention,
} from './backup.js';
import { applyManifest, type BackupState } from './backup-state.js';
import { buildsOnDamage, Draft, type DraftTarget } from './draft.js';
import { encryptManifest, macOf } from './encrypted-backup.js';
import { LatestBackup, type LatestBackupOptions } from './latest-backup.js';
import { type ListedBackup, listBackups, listedBackup, MARKER } from './layout.js';
import { Lease, type LeaseOptions } from './lease.js';
import { encodeManifest, type Manifest } from './manifest.js';
import { createMarker, encodeMarker, noRepository, readMarker } from './marker.js';
import { MERGE_LIMITS, type MergeLimits } from './merge-plan.js';
import { putObject } from './objects.js';
import { BufferPool } from './packer.js';
import { prune } from './prune.js';
import { Sweep } from './sweep.js';

const OBJECT_BYTES = 8 * 2 ** 20;
/** Leaves a quarter of the maximum age for a verification that runs beside further backups. */
const VERIFY_EARLY_SHARE = 0.75;

export interface WriterOptions extends LeaseOptions, LatestBackupOptions {
  /** As hex. If it is given, the repository must be of this cluster, and is created if there is none. */
  readonly clusterId?: string | undefined;
  /** Encrypts the new backups. It must be among `keys`. */
  readonly key?: EncryptionKey | undefined;
  /** The size of a full object. Default: 8 MiB. */
  readonly objectBytes?: number;
  readonly mergeLimits?: MergeLimits;
  /** New backups get higher sequence numbers than this, also in an empty repository. */
  readonly sequenceAbove?: number;
  /** Runs before each manifest is stored. If it rejects, the commit fails. */
  readonly beforeCommit?: () => Promise<void>;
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
        'Nothing was written. Use another destination.',
    );
  }
  const lease = await Lease.acquire(store, options);
  try {
    if (marker.damage !== undefined) {
      await store.put(MARKER, encodeMarker(marker.clusterId, marker.succession));
      onNotice?.(`${MARKER} ${marker.damage.problem}. It was written again.`);
    }
    const listing = await listBackups(store);
    const latest = new LatestBackup(store, lease, options);
    await latest.load(listing);
    const pool = new BufferPool(options.objectBytes ?? OBJECT_BYTES);
    return new Writer({ ...options, store, lease, pool, clusterId: marker.clusterId }, latest, listing.at(-1));
  } catch (error) {
    await lease.release();
    throw error;
  }
};

interface WriterDependencies
  extends Pick<WriterOptions, 'clock' | 'onNotice' | 'key' | 'mergeLimits' | 'sequenceAbove' | 'beforeCommit'> {
  readonly store: ObjectStore;
  readonly lease: Lease;
  readonly pool: BufferPool;
  readonly clusterId: string;
}

/**
 * Changes a repository, as the only command that does.
 *
 * An object store has no transactions, and a command can be killed at any point. Updating a backup in place would leave
 * a damaged one behind. So data goes into objects that are named by their contents, and a backup exists only once its
 * manifest is written. For example, a command dies after storing 40 of 50 objects. Every earlier backup is unchanged,
 * and a later prune deletes the objects that nothing refers to.
 *
 * Invariants:
 *
 * - A manifest is written after all its objects are durable, and only while the lease is confirmed.
 * - A sequence number is used once, even if writing its manifest fails, because that write may have taken effect.
 * - No backup builds on one that is known to be damaged, and no backup is deleted before a kept one is verified.
 * - A backup builds only on one with the same encryption key and cluster ID. The marker is not authenticated.
 * - A prune abandons the open draft, and deletes nothing that later drafts store. Prunes run one at a time.
 */
class Writer implements BackupWriter {
  readonly #dependencies: WriterDependencies;
  readonly #latest: LatestBackup;
  /** The last manifest that may exist, readable or not. */
  #last: Pick<ListedBackup, 'sequence' | 'timeMs'>;
  #draft: Draft | undefined;
  /** Resolves when the uploads of abandoned drafts, the write of a manifest, verifications and prunes have ended. */
  #settled: Promise<unknown> = Promise.resolve();
  #isCommitting = false;
  /** One for each prune that runs or waits. */
  readonly #sweeps = new Set<Sweep>();

  constructor(dependencies: WriterDependencies, latest: LatestBackup, last: ListedBackup | undefined) {
    this.#dependencies = dependencies;
    this.#latest = latest;
    const { sequence = 0, timeMs = 0 } = last ?? {};
    const { sequenceAbove = 0 } = dependencies;
    this.#last = sequence >= sequenceAbove ? { sequence, timeMs } : { sequence: sequenceAbove, timeMs: 0 };
  }

  get latest(): BackupState | undefined {
    const { state } = this.#latest;
    return this.changesKey || state?.clusterId !== this.#dependencies.clusterId ? undefined : state;
  }

  get changesKey(): boolean {
    const { state } = this.#latest;
    return state !== undefined && state.keyId !== this.#dependencies.key?.id;
  }

  get isVerificationDue(): boolean {
    return this.#latest.isStale(VERIFY_EARLY_SHARE);
  }

  check(timeMs: number): Promise<boolean> {
    return this.#await(this.#latest.check(timeMs));
  }

  verify(): Promise<void> {
    return this.#await(this.#latest.verify());
  }

  fallBack(): Promise<void> {
    return this.#await(this.#latest.fallBack());
  }

  begin(): BackupDraft {
    const { store, lease, pool, clusterId, clock, key, mergeLimits = MERGE_LIMITS } = this.#dependencies;
    const beganMs = Math.floor(clock.now());
    this.#assertIdle();
    this.#abandonDraft();
    const put = async (name: string, bytes: Uint8Array): Promise<void> => {
      for (const sweep of this.#sweeps) await sweep.keep(name);
      lease.assertHeld();
      await store.put(name, bytes);
    };
    const assertCurrent = (): void => {
      if (this.#draft !== draft) throw new BackupError('BACKUP_FAILED', 'The backup was abandoned before its commit.');
    };
    const draft: Draft = new Draft({
      store,
      clusterId,
      pool,
      mergeLimits,
      key,
      sequence: this.#last.sequence + 1,
      parent: this.latest,
      putObject: (serial, bytes) => putObject({ put }, serial, bytes),
      rejectParent: (damage) => {
        // A prune may have deleted what an abandoned draft has stored.
        assertCurrent();
        return this.#latest.reject(damage);
      },
      publish: (...commit) => {
        assertCurrent();
        this.#isCommitting = true;
        const published = this.#publish(beganMs, ...commit).finally(() => {
          this.#isCommitting = false;
        });
        return this.#await(published);
      },
    });
    this.#draft = draft;
    return draft;
  }

  async prune(retention: Retention): Promise<PruneReport> {
    const { store, lease, clock } = this.#dependencies;
    this.#assertIdle();
    this.#abandonDraft();
    const sweep = new Sweep(store);
    this.#sweeps.add(sweep);
    const run = async (): Promise<PruneReport> => {
      try {
        return await prune({ store, lease, clock, latest: this.#latest, sweep }, retention);
      } catch (error) {
        // Whichever step has found the damage, no backup may build on it.
        if (error instanceof BackupError && error.code === 'BACKUP_CORRUPT') await this.#latest.verify();
        throw error;
      } finally {
        this.#sweeps.delete(sweep);
      }
    };
    return this.#await(this.#settled.then(run));
  }

  /** A running prune or verification stops at its next step. */
  async close(): Promise<void> {
    const { lease } = this.#dependencies;
    this.#abandonDraft();
    lease.stop();
    await this.#settled;
    await lease.release();
  }

  #assertIdle(): void {
    if (this.#isCommitting) throw new Error('The backup writer is busy with a commit.');
  }

  #abandonDraft(): void {
    if (this.#draft !== undefined) void this.#await(this.#draft.abandon());
    this.#draft = undefined;
  }

  #await<T>(work: Promise<T>): Promise<T> {
    this.#settled = Promise.allSettled([this.#settled, work]).then(() => undefined);
    return work;
  }

  async #publish(beganMs: number, ...[facts, content, isFull]: Parameters<DraftTarget['publish']>): Promise<Backup> {
    const { store, lease, key, onNotice, beforeCommit } = this.#dependencies;
    const parent = this.latest;
    const last = this.#last;
    if (!isFull && parent === undefined) throw buildsOnDamage();
    const timeMs = Math.floor(facts.timeMs);
    let manifest: Manifest = {
      ...(key === undefined ? content : encryptManifest(key, content)),
      verified: isFull ? { writerMs: beganMs, clusterMs: timeMs } : this.#latest.verified,
    };
    const identity = { sequence: last.sequence + 1, timeMs, kind: facts.kind };
    if (key !== undefined) {
      const unnamed = listedBackup({ ...identity, addedBytes: 0 });
      manifest = { ...manifest, mac: macOf(key, applyManifest(store, unnamed, manifest, manifest.parent && parent)) };
    }
    const bytes = encodeManifest(identity, manifest);
    const listed = listedBackup({ ...identity, addedBytes: facts.addedBytes + bytes.length });
    const state = applyManifest(store, listed, manifest, manifest.parent && parent);
    await beforeCommit?.();
    await lease.confirm();
    this.#last = listed;
    await store.put(listed.name, bytes);
    await this.#latest.advance(state, isFull);
    if (timeMs < last.timeMs - CLOCK_TOLERANCE_MS) {
      onNotice?.(
        `WARNING: Backup b${last.sequence} is dated later than ${listed.id}, so the cluster's clock was wrong for one ` +
          'of them. `norikv backup list` shows their times; select the misdated one by its ID.',
      );
    }
    return state;
  }
}
