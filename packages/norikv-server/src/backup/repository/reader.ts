import type { EncryptionKey } from 'nori-io';
import type { GroupId } from '../../domain/cluster/groups.js';
import { BackupError } from '../backup-error.js';
import type { ObjectStore } from '../stores/object-store.js';
import type { BackupReader, EntryRun } from './backup.js';
import type { BackupState } from './backup-state.js';
import { checkDigest } from './encrypted-backup.js';
import { DamageError, type ListedBackup } from './layout.js';
import { LogDecoder } from './log-stream.js';
import { type ResolvedChain, resolveChains } from './piece-index.js';
import { PieceReader } from './piece-reader.js';
import { inWriteOrder, type Piece } from './pieces.js';
import { readAhead } from './read-ahead.js';

interface Contents {
  readonly chains: ReadonlyMap<GroupId, ResolvedChain>;
  readonly pieces: PieceReader;
}

/** Reads one backup, without the repository's lock. It loads the piece lists of all groups on first use. */
export class StoredBackup implements BackupReader {
  readonly backup: BackupState;
  readonly #store: ObjectStore;
  readonly #key: EncryptionKey | undefined;
  #contents: Promise<Contents> | undefined;

  /** @param key that of an encrypted backup, whose state must be authenticated */
  constructor(store: ObjectStore, backup: BackupState, key?: EncryptionKey) {
    this.#key = key;
    this.#store = store;
    this.backup = backup;
  }

  async *snapshot(group: GroupId): AsyncGenerator<Uint8Array> {
    try {
      const { chains, pieces } = await this.#load();
      const read = (piece: Piece): Promise<Uint8Array> => pieces.read(piece, this.#key);
      yield* readAhead(this.#chainOf(group, chains).snapshot, read, ({ bytes }) => bytes);
    } catch (error) {
      throw await explainDamage(this.#store, this.backup, error);
    }
  }

  async *entries(groups: readonly GroupId[]): AsyncGenerator<EntryRun> {
    try {
      const { chains, pieces } = await this.#load();
      const wanted = groups
        .flatMap((group) => this.#chainOf(group, chains).log.map((piece) => ({ group, piece })))
        .sort((a, b) => inWriteOrder(a.piece, b.piece));
      const states = this.backup.groups;
      const decoders = new Map(groups.map((group) => [group, new LogDecoder(states.get(group)!.snapshotPosition)]));
      const read = async ({ group, piece }: (typeof wanted)[number]) => ({
        group,
        bytes: await pieces.read(piece, this.#key),
      });
      for await (const { group, bytes } of readAhead(wanted, read, ({ piece }) => piece.bytes)) {
        const entries = this.#checked(group, () => decoders.get(group)!.push(bytes));
        if (entries.length > 0) yield { group, entries };
      }
      for (const [group, decoder] of decoders) this.#checked(group, () => decoder.expectEnd(states.get(group)!));
    } catch (error) {
      throw await explainDamage(this.#store, this.backup, error);
    }
  }

  #load(): Promise<Contents> {
    this.#contents ??= resolveChains(this.#store, this.backup.groups).then((chains) => {
      for (const [group, chain] of chains) {
        chains.set(group, { ...chain, damage: chain.damage ?? checkDigest(this.#store, this.backup, group, chain) });
      }
      const all = [...chains.values()].flatMap(({ snapshot, log }) => snapshot.concat(log));
      return { chains, pieces: new PieceReader(this.#store, all) };
    });
    return this.#contents;
  }

  #chainOf(group: GroupId, chains: Contents['chains']): ResolvedChain {
    const chain = chains.get(group);
    if (chain === undefined)
      throw new BackupError('BACKUP_NOT_FOUND', `Backup ${this.backup.id} lacks group ${group}.`);
    if (chain.damage !== undefined) throw chain.damage;
    return chain;
  }

  #checked<T>(group: GroupId, decode: () => T): T {
    try {
      return decode();
    } catch (error) {
      if (!(error instanceof RangeError)) throw error;
      throw new DamageError(this.#store, this.backup.name, `has a broken log for group ${group} (${error.message})`);
    }
  }
}

/** Whether a prune has removed the backup. It removes a manifest before anything that the backup needs. */
export const isPruned = async (store: ObjectStore, { name }: ListedBackup): Promise<boolean> =>
  (await store.get(name, { offset: 0, bytes: 1 })) === undefined;

/** Returns `error`, or a better one if the apparent damage is the work of a concurrent prune. */
export const explainDamage = async (store: ObjectStore, backup: ListedBackup, error: unknown): Promise<unknown> =>
  error instanceof DamageError && (await isPruned(store, backup))
    ? new BackupError(
        'BACKUP_NOT_FOUND',
        `Backup ${backup.id} was pruned from ${store.location} while it was being read. Choose a later backup.`,
      )
    : error;
