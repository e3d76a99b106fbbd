import type { EncryptionKey } from 'nori-io';
import type { GroupId } from '../../domain/cluster/groups.js';
import type { ObjectStore } from '../stores/object-store.js';
import type { BackupSummary } from './backup.js';
import { checkDigest, decryptGroup, keyOf } from './encrypted-backup.js';
import { asDamage, DamageError, type ListedBackup, listBackups, summaryOf } from './layout.js';
import { LogCheck } from './log-check.js';
import { noRepository, readMarker } from './marker.js';
import { checkObject, getObjectInRanges } from './objects.js';
import { openPiece } from './piece-reader.js';
import { inWriteOrder, type Piece, type StoredObject } from './pieces.js';
import { readAhead } from './read-ahead.js';
import { backupWithId } from './repository.js';
import { SnapshotCheck } from './snapshot-check.js';
import { type WalkedBackup, walkBackups } from './walk.js';

export interface Damage {
  /** The file's name in the repository. */
  readonly file: string;
  /** Continues a sentence that begins with the file's name. */
  readonly problem: string;
  /** The IDs of the first and last backup that it breaks. Undefined if no backup needs the damaged bytes. */
  readonly affects: { readonly first: string; readonly last: string } | undefined;
}

export interface VerifyReport {
  /** Oldest first. */
  readonly backups: readonly (BackupSummary & { readonly isWhole: boolean })[];
  readonly damage: readonly Damage[];
  /** The bytes of snapshots and logs that were read. */
  readonly readBytes: number;
}

export interface VerifyOptions {
  /** The backup to check. Default: all. */
  readonly id?: string | undefined;
  /** An encrypted backup whose key is not among these is checked only by its hashes. */
  readonly keys?: readonly EncryptionKey[] | undefined;
  readonly onProgress?: (readBytes: number) => void;
}

/**
 * Checks the checksums of manifests, the SHA-256 of objects, the tables in snapshots and the continuity of logs. It
 * takes no lock, and leaves out the backups that a prune removes meanwhile.
 * @throws BackupError if the destination fails or is no repository. Damage is reported, not thrown.
 */
export const verifyRepository = async (store: ObjectStore, options: VerifyOptions = {}): Promise<VerifyReport> => {
  const marker = await readMarker(store);
  if (marker === undefined) throw noRepository(store);
  const listing = await listBackups(store);
  const verifier = new Verifier(store, options.keys);
  if (marker.damage !== undefined) verifier.record(marker.damage);
  const backups = options.id === undefined ? listing : [backupWithId(store, listing, options.id)];
  const load = async (step: Step) => ({
    step,
    bytes:
      step.kind === 'object'
        ? await getObjectInRanges(store, step.object, step.pieces.at(-1)!.piece.offset).catch(asDamage)
        : undefined,
  });
  const bytesOf = (step: Step): number => (step.kind === 'object' ? step.object.bytes : 0);
  let readBytes = 0;
  const steps = stepsOf(walkBackups(store, backups, listing, options.keys));
  for await (const { step, bytes } of readAhead(steps, load, bytesOf)) {
    if (step.kind === 'begin') verifier.begin(step.backup);
    else if (step.kind === 'end') await verifier.end(step.backup);
    else await verifier.check(step, bytes);
    if (bytes instanceof Uint8Array) readBytes += bytes.length;
    options.onProgress?.(readBytes);
  }
  const remaining = await listBackups(store);
  if (options.id !== undefined) backupWithId(store, remaining, options.id);
  return { ...verifier.report(new Set(remaining.map(({ name }) => name))), readBytes };
};

/** The ID of the newest backup that is whole. It reads the others only if the latest is not. */
export const newestWholeId = async (
  store: ObjectStore,
  options: Omit<VerifyOptions, 'id'> = {},
): Promise<string | undefined> => {
  const id = (await listBackups(store)).at(-1)?.id;
  if (id === undefined || (await verifyRepository(store, { ...options, id })).backups[0]?.isWhole) return id;
  return (await verifyRepository(store, options)).backups.findLast(({ isWhole }) => isWhole)?.id;
};

/** An object, and the pieces in it that a backup adds. */
interface ObjectStep {
  readonly kind: 'object';
  readonly listed: ListedBackup;
  readonly object: StoredObject;
  readonly pieces: { readonly group: GroupId; readonly stream: 'snapshot' | 'log'; readonly piece: Piece }[];
}

type Step =
  | ObjectStep
  | { readonly kind: 'begin'; readonly backup: WalkedBackup }
  | { readonly kind: 'end'; readonly backup: WalkedBackup };

/** One flat sequence, so that reading ahead crosses from one small backup to the next. */
async function* stepsOf(backups: AsyncIterable<WalkedBackup>): AsyncGenerator<Step> {
  for await (const backup of backups) {
    yield { kind: 'begin', backup };
    const pieces = [...backup.changes].flatMap(([group, change]) =>
      (['snapshot', 'log'] as const).flatMap((stream) => change[stream].map((piece) => ({ group, stream, piece }))),
    );
    const steps: ObjectStep[] = [];
    for (const each of pieces.sort((a, b) => inWriteOrder(a.piece, b.piece))) {
      const { object } = each.piece;
      if (steps.at(-1)?.object.sha256 === object.sha256) steps.at(-1)!.pieces.push(each);
      else steps.push({ kind: 'object', listed: backup.listed, object, pieces: [each] });
    }
    yield* steps;
    yield { kind: 'end', backup };
  }
}

/** Something that consecutive backups share. Damage to it breaks them from where it is found to `last`. */
interface Shared {
  last: ListedBackup;
}

/** A group from one snapshot to the next. */
interface GroupCheck extends Shared {
  readonly streams: { readonly snapshot: SnapshotCheck; readonly log: LogCheck };
  /** The pieces of the log that were intact, up to any damage. */
  logPieces: number;
  /**
   * The objects after damage are checked only by their checksums. A merge that has replaced damaged pieces of the log
   * makes the group whole again.
   */
  damage: 'replaceable' | 'lasting' | undefined;
  readonly key: EncryptionKey | undefined;
  /** The backup is encrypted, and the key is missing. */
  readonly isOpaque: boolean;
  /** Of its pieces so far, if it is encrypted. */
  digest?: string | undefined;
}

interface Finding {
  readonly error: DamageError;
  first: ListedBackup | undefined;
  readonly broken: Set<Shared>;
}

/** Follows each group through the backups, oldest first. A backup is whole if its manifests and all its groups are. */
class Verifier {
  readonly #store: ObjectStore;
  readonly #keys: readonly EncryptionKey[] | undefined;
  readonly #groups = new Map<GroupId, GroupCheck>();
  /** By file. Only the first problem of each is reported. */
  readonly #findings = new Map<string, Finding>();
  readonly #backups: { readonly listed: ListedBackup; readonly isWhole: boolean }[] = [];

  constructor(store: ObjectStore, keys: readonly EncryptionKey[] | undefined) {
    this.#keys = keys;
    this.#store = store;
  }

  record(error: DamageError): Finding {
    const finding = this.#findings.get(error.file) ?? { error, first: undefined, broken: new Set() };
    this.#findings.set(error.file, finding);
    return finding;
  }

  begin({ listed, state, changes }: WalkedBackup): void {
    if (state instanceof DamageError) return;
    const key = keyOf(state, this.#keys);
    for (const [group, change] of changes) {
      if (change.isFromStart) {
        const { snapshotBytes, snapshotPosition } = state.groups.get(group)!;
        const streams = { snapshot: new SnapshotCheck(snapshotBytes), log: new LogCheck(snapshotPosition) };
        const isOpaque = state.keyId !== key?.id;
        this.#groups.set(group, { last: listed, streams, logPieces: 0, damage: undefined, key, isOpaque });
      }
      const { merge } = change;
      if (merge !== undefined) this.#rewind(group, listed, merge.keptPieces);
      const check = this.#groups.get(group)!;
      const damage =
        change.damage ?? checkDigest(this.#store, state, group, merge?.whole ?? change, merge ? '' : check.digest);
      check.digest = state.groups.get(group)!.digest;
      if (damage !== undefined) this.#breakGroup(group, listed, damage, { isReplaceable: !change.isFromStart });
    }
  }

  #rewind(group: GroupId, listed: ListedBackup, keptPieces: number): void {
    const check = this.#groups.get(group)!;
    if (check.damage === 'lasting' || check.logPieces < keptPieces) return;
    if (!check.isOpaque) check.streams.log.rewind(keptPieces);
    this.#groups.set(group, { ...check, last: listed, logPieces: keptPieces, damage: undefined });
  }

  async check({ listed, object, pieces }: ObjectStep, found: Uint8Array | DamageError | undefined): Promise<void> {
    if (found instanceof DamageError) {
      for (const { group, stream } of pieces)
        this.#breakGroup(group, listed, found, { isReplaceable: stream === 'log' });
      return;
    }
    const objectDamage = checkObject(this.#store, object, found);
    if (objectDamage !== undefined) this.record(objectDamage);
    for (const { group, stream, piece } of pieces) {
      const stored = found?.subarray(piece.offset, piece.offset + piece.bytes);
      const check = this.#groups.get(group)!;
      const bytes = openPiece(this.#store, piece, stored, check.key);
      if (bytes instanceof DamageError) this.#breakGroup(group, listed, bytes, { isReplaceable: stream === 'log' });
      else await this.#decode(group, listed, stream, (streams) => streams[stream].push(bytes));
      if (stream === 'log' && check.damage === undefined) check.logPieces++;
    }
  }

  async end({ listed, state, changes }: WalkedBackup): Promise<void> {
    if (state instanceof DamageError) {
      this.#break({ last: listed }, listed, state);
      this.#backups.push({ listed, isWhole: false });
      return;
    }
    const key = keyOf(state, this.#keys);
    for (const group of changes.keys()) {
      const end = state.groups.get(group)!;
      await this.#decode(group, listed, 'snapshot', ({ snapshot }) => snapshot.expectEnd());
      await this.#decode(group, listed, 'log', ({ log }) => log.expectEnd(key ? decryptGroup(key, end) : end));
    }
    let isWhole = true;
    for (const group of state.groups.keys()) {
      const check = this.#groups.get(group)!;
      check.last = listed;
      isWhole &&= check.damage === undefined;
    }
    this.#backups.push({ listed: { ...listed, keyId: state.keyId }, isWhole });
  }

  /** @param remaining the manifests that exist now */
  report(remaining: ReadonlySet<string>): Omit<VerifyReport, 'readBytes'> {
    const damage = [...this.#findings.values()].flatMap(({ error: { file, problem }, first, broken }): Damage[] => {
      if (first === undefined) return [{ file, problem, affects: undefined }];
      const last = [...broken].map((shared) => shared.last).reduce((a, b) => (b.sequence > a.sequence ? b : a));
      return remaining.has(last.name) ? [{ file, problem, affects: { first: first.id, last: last.id } }] : [];
    });
    const backups = this.#backups.filter(({ listed }) => remaining.has(listed.name));
    return { backups: backups.map(({ listed, isWhole }) => ({ ...summaryOf(listed), isWhole })), damage };
  }

  async #decode(
    group: GroupId,
    listed: ListedBackup,
    stream: 'snapshot' | 'log',
    run: (streams: GroupCheck['streams']) => unknown,
  ): Promise<void> {
    const { streams, damage, isOpaque } = this.#groups.get(group)!;
    try {
      if (damage === undefined && !isOpaque) await run(streams);
    } catch (error) {
      if (!(error instanceof RangeError)) throw error;
      const problem = `has a broken ${stream} for group ${group} (${error.message})`;
      this.#breakGroup(group, listed, new DamageError(this.#store, listed.name, problem), { isReplaceable: false });
    }
  }

  #breakGroup(
    group: GroupId,
    listed: ListedBackup,
    error: DamageError,
    { isReplaceable }: { readonly isReplaceable: boolean },
  ): void {
    const check = this.#groups.get(group)!;
    check.damage = isReplaceable && check.damage !== 'lasting' ? 'replaceable' : 'lasting';
    this.#break(check, listed, error);
  }

  #break(shared: Shared, listed: ListedBackup, error: DamageError): void {
    const finding = this.record(error);
    finding.first ??= listed;
    finding.broken.add(shared);
  }
}
