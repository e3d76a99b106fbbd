import type { Clock, EncryptionKey } from 'nori-io';
import { BackupError } from '../backup-error.js';
import type { ObjectStore } from '../stores/object-store.js';
import { CLOCK_TOLERANCE_MS, type Verification } from './backup.js';
import { type BackupState, loadState } from './backup-state.js';
import { checkDigest, decryptState, keyOf } from './encrypted-backup.js';
import { asDamage, blockOf, DamageError, type ListedBackup, listBackups, listedBackup, objectName } from './layout.js';
import type { Lease } from './lease.js';
import { deleteNotes, listNotes, noteDamage } from './notes.js';
import { checkSize, haveSizes, listObjects } from './objects.js';
import { resolveChains } from './piece-index.js';
import type { StoredObject } from './pieces.js';
import { newestWholeId, verifyRepository } from './verify.js';

/**
 * Less than a day, so that every nightly backup reads what it builds on. Backups share objects, so one damaged object
 * would break all later ones. The check reads one copy of the data from the destination.
 */
const VERIFY_AGE_MS = 20 * 3_600_000;
/** The cost of an inspection grows with the number of backups, and so does the pause between two. */
const INSPECT_PAUSE = { perBackupMs: 100, minMs: 2000, maxMs: 600_000 };
/** Reading the end of one object costs about as much as listing this many. */
const LISTED_PER_READ = 20;
/** A prune relies on a verification that has ended at most this long ago. */
const PROOF_MS = 60_000;

export interface LatestBackupOptions {
  readonly clock: Clock;
  /** Without its key, an encrypted backup is verified only by its hashes. */
  readonly keys?: readonly EncryptionKey[] | undefined;
  /** A backup builds only on objects that were written or verified within this time. Default: 20 hours. */
  readonly verifyAgeMs?: number | undefined;
  readonly onNotice?: (message: string) => void;
  /** Receives the bytes that a running verification has read. */
  readonly onVerifying?: (readBytes: number) => void;
}

/**
 * The backup that the next one builds on, and the evidence that it is whole. There are two kinds of evidence:
 *
 * - An inspection reads the manifests and index objects, and compares the sizes of the other objects.
 * - A verification reads everything, as `norikv verify` does. Each manifest records when its objects were last written
 *   or verified, so that the next command need not repeat the work.
 *
 * If either finds damage, there is no `state` until a full backup is committed. A damage note makes that finding
 * outlast the process. A verification may run beside commits, which only add newer objects to the backup that it reads.
 */
export class LatestBackup {
  readonly #store: ObjectStore;
  readonly #lease: Lease;
  readonly #options: LatestBackupOptions;
  #state: BackupState | undefined;
  #verified: Verification | undefined;
  /** The latest known reading of the cluster's clock. */
  #clusterMs = 0;
  /** Counts full backups. One makes the result of a running verification irrelevant. */
  #generation = 0;
  /** The damage notes that no verification or full backup has settled. */
  readonly #notes = new Set<string>();
  #inspectAtMs = 0;
  /** The backups in the block of the latest, which an inspection reads. It saves listing all. */
  #block: ListedBackup[] = [];
  /** Does not count down when a prune removes some. */
  #backupCount = 0;
  #verifying: Promise<void> | undefined;
  #proof: { readonly sequence: number; readonly untilMs: number } | undefined;

  constructor(store: ObjectStore, lease: Lease, options: LatestBackupOptions) {
    this.#store = store;
    this.#lease = lease;
    this.#options = options;
  }

  /** Undefined if there is no backup, or the latest is damaged. */
  get state(): BackupState | undefined {
    return this.#state;
  }

  get verified(): Verification | undefined {
    return this.#verified;
  }

  async load(listing: readonly ListedBackup[]): Promise<void> {
    if (listing.length === 0) return;
    this.#backupCount = listing.length;
    this.#block = inBlockOf(listing.at(-1)!, listing);
    this.#state = await this.#inspect(listing.at(-1)!);
    this.#verified = this.#state?.verified;
    this.#clusterMs = listing.at(-1)!.timeMs;
  }

  /** Whether the evidence has reached this share of its maximum age by either clock, or a clock has gone back. */
  isStale(share = 1): boolean {
    const { clock, verifyAgeMs = VERIFY_AGE_MS } = this.#options;
    if (this.#verified === undefined || this.#notes.size > 0) return true;
    const agesMs = [clock.now() - this.#verified.writerMs, this.#clusterMs - this.#verified.clusterMs];
    return agesMs.some((ageMs) => ageMs < -CLOCK_TOLERANCE_MS || Math.abs(ageMs) >= share * verifyAgeMs);
  }

  /** Renews the evidence as far as necessary. Returns whether a backup at this cluster time may build on `state`. */
  async check(clusterMs: number): Promise<boolean> {
    if (clusterMs < this.#clusterMs - CLOCK_TOLERANCE_MS) this.#verified = undefined;
    this.#clusterMs = clusterMs;
    const state = this.#state;
    if (state !== undefined && this.#options.clock.monotonic() >= this.#inspectAtMs) await this.#inspect(state);
    // A running verification may have begun too early to count.
    if (this.isStale()) await this.#verifying;
    if (this.isStale()) await this.verify();
    return this.#state !== undefined;
  }

  /** Verifies `state`, or waits for the verification that is running. */
  verify(): Promise<void> {
    this.#verifying ??= this.#verify().finally(() => {
      this.#verifying = undefined;
    });
    return this.#verifying;
  }

  /** Whether a backup with at least this sequence number has just been verified. If none has, verifies `state`. */
  async proveFrom(sequence: number): Promise<boolean> {
    await this.#verifying;
    // After damage, a full backup may take the place of `state` before this continues.
    while (this.#state !== undefined) {
      const proof = this.#proof;
      this.#proof = undefined;
      if (proof && proof.sequence >= sequence && this.#options.clock.monotonic() < proof.untilMs) return true;
      await this.verify();
    }
    return false;
  }

  /** Gives up `state`, in which the caller has found damage. */
  async reject(damage: DamageError): Promise<void> {
    if (this.#state !== undefined) await this.#reject(this.#state, damage, this.#generation);
  }

  /** Makes the newest whole backup the one to build on. */
  async fallBack(): Promise<void> {
    const began = this.#now();
    const { keys } = this.#options;
    const id = await newestWholeId(this.#store, { keys, onProgress: () => this.#lease.assertHeld() });
    const listing = await listBackups(this.#store);
    const listed = listing.findLast((each) => each.id === id);
    this.#state = listed && decryptState(this.#store, await loadState(this.#store, listed, listing), keys);
    this.#verified = began;
  }

  /** Continues with a backup that was just committed. @param isFull whether it shares no object with `state` */
  async advance(state: BackupState, isFull: boolean): Promise<void> {
    this.#clusterMs = state.timeMs;
    this.#backupCount++;
    this.#block = [...inBlockOf(state, this.#block), listedBackup(state)];
    if (isFull || this.#state !== undefined) this.#state = state;
    if (!isFull) return;
    this.#generation++;
    this.#verified = state.verified;
    await this.#settle([...this.#notes]);
  }

  async #inspect(listed: ListedBackup): Promise<BackupState | undefined> {
    const { clock, keys } = this.#options;
    for (const name of (await listNotes(this.#store, clock.now())).damage) this.#notes.add(name);
    const found = await loadWithSizes(this.#store, listed, this.#block, this.#backupCount, keys).catch(asDamage);
    if (found instanceof DamageError) await this.#reject(listed, found, this.#generation);
    const { perBackupMs, minMs, maxMs } = INSPECT_PAUSE;
    this.#inspectAtMs = clock.monotonic() + Math.min(maxMs, minMs + perBackupMs * this.#backupCount);
    return found instanceof DamageError ? undefined : found;
  }

  async #verify(): Promise<void> {
    const { clock, keys, onVerifying } = this.#options;
    const state = this.#state;
    const generation = this.#generation;
    const notes = [...this.#notes];
    if (state === undefined) return;
    const began = this.#now();
    const onProgress = (readBytes: number): void => {
      this.#lease.assertHeld();
      onVerifying?.(readBytes);
    };
    const damage = await verifyRepository(this.#store, { id: state.id, keys, onProgress }).then(
      (report) => report.damage.find(({ affects }) => affects !== undefined),
      (error: unknown) => (isNotFound(error) ? { file: state.name, problem: 'is missing' } : Promise.reject(error)),
    );
    if (damage !== undefined) return this.#reject(state, damage, generation);
    if (this.#state === undefined) return;
    this.#proof = { sequence: state.sequence, untilMs: clock.monotonic() + PROOF_MS };
    if (generation !== this.#generation) return;
    this.#verified = began;
    // A note may be about damage that only the key reveals.
    if (state.keyId === undefined || keyOf(state, keys) !== undefined) await this.#settle(notes);
  }

  async #reject(
    { id }: ListedBackup,
    damage: Pick<DamageError, 'file' | 'problem'>,
    generation: number,
  ): Promise<void> {
    // A destination that was unmounted has lost the lock too. That is an outage, and no damage.
    await this.#lease.confirm();
    const isCurrent = generation === this.#generation;
    this.#options.onNotice?.(
      `WARNING: Backup ${id} is damaged: ${damage.file} ${damage.problem}. ` +
        `${isCurrent ? 'The next backup will be a full one. ' : ''}\`norikv verify\` shows which backups are whole.`,
    );
    if (!isCurrent) return;
    this.#state = undefined;
    this.#proof = undefined;
    const note = await noteDamage(this.#store, id);
    if (note !== undefined) this.#notes.add(note);
  }

  #now(): Verification {
    return { writerMs: Math.floor(this.#options.clock.now()), clusterMs: Math.floor(this.#clusterMs) };
  }

  #settle(notes: readonly string[]): Promise<void> {
    for (const name of notes) this.#notes.delete(name);
    return deleteNotes(this.#store, notes);
  }
}

const inBlockOf = ({ sequence }: ListedBackup, listing: readonly ListedBackup[]): ListedBackup[] =>
  listing.filter((each) => blockOf(each.sequence) === blockOf(sequence));

const isNotFound = (error: unknown): boolean =>
  error instanceof BackupError && (error.code === 'BACKUP_NOT_FOUND' || error.code === 'REPOSITORY_NOT_FOUND');

/** Also checks that the backup's objects exist and have their sizes. @throws DamageError */
const loadWithSizes = async (
  store: ObjectStore,
  listed: ListedBackup,
  listing: readonly ListedBackup[],
  backupCount: number,
  keys: readonly EncryptionKey[] | undefined,
): Promise<BackupState> => {
  const state = await loadState(store, listing.findLast(({ name }) => name === listed.name) ?? listed, listing);
  const objects = new Map<string, StoredObject>();
  for (const [group, chain] of await resolveChains(store, state.groups)) {
    const damage = chain.damage ?? checkDigest(store, state, group, chain);
    if (damage !== undefined) throw damage;
    for (const { object } of chain.snapshot.concat(chain.log)) objects.set(object.sha256, object);
  }
  if (objects.size * LISTED_PER_READ >= backupCount || !(await haveSizes(store, objects.values()))) {
    const sizes = await listObjects(store);
    for (const object of objects.values()) {
      const damage = checkSize(store, object, sizes.get(objectName(object.sha256)));
      if (damage !== undefined) throw damage;
    }
  }
  return decryptState(store, state, keys);
};
