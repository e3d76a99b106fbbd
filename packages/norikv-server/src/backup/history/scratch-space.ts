import { encryptedFileSystem, type File, generateEncryptionKey } from 'nori-io';
import type { LsmStorage } from '../../adapters/storage/lsm-storage.js';
import { groupIdAt } from '../../domain/cluster/groups.js';
import { openScratchStorage, type RestoreEnvironment } from '../restore/scratch-storage.js';
import { ExternalSort } from './external-sort.js';

const ITEMS_PER_TURN = 1024;

/** A map on disk, for JSON values. */
export interface ScratchMap<T> {
  get(key: Uint8Array): T | undefined;
  set(key: Uint8Array, value: T): void;
}

/** The temporary files that bound the memory of a history or an undo. The owner closes it, and removes the directory. */
export class ScratchSpace {
  /** Encrypts with a key that is never stored, so the files that a killed command leaves behind are unreadable. */
  readonly environment: RestoreEnvironment;
  readonly dir: string;
  readonly #storage: LsmStorage;
  readonly #files: File[] = [];
  #mapCount = 0;

  private constructor(environment: RestoreEnvironment, dir: string, storage: LsmStorage) {
    this.environment = environment;
    this.dir = dir;
    this.#storage = storage;
  }

  static async open(plain: RestoreEnvironment, dir: string): Promise<ScratchSpace> {
    const environment = { ...plain, fs: encryptedFileSystem(plain.fs, generateEncryptionKey()) };
    const dirs = { tables: `${dir}/maps`, incoming: `${dir}/incoming` };
    return new ScratchSpace(environment, dir, await openScratchStorage(environment, dirs, new Map()));
  }

  async newSort(): Promise<ExternalSort> {
    const file = await this.environment.fs.open(`${this.dir}/sort-${this.#files.length}`, 'create');
    this.#files.push(file);
    return new ExternalSort(file);
  }

  /** Its writer must await {@link backpressure} now and then. */
  newMap<T>(): ScratchMap<T> {
    const group = groupIdAt(this.#mapCount++);
    const decoder = new TextDecoder();
    return {
      get: (key) => {
        const stored = this.#storage.get(group, key);
        return stored && (JSON.parse(decoder.decode(stored.value)) as T);
      },
      set: (key, value) => {
        this.#storage.stagePut(group, key, Buffer.from(JSON.stringify(value)), 1, 1, 0);
        this.#storage.commit();
      },
    };
  }

  backpressure(): Promise<void> | undefined {
    return this.#storage.stalled ? this.#storage.whenWritable() : undefined;
  }

  /** A loop over blocking reads that lets timers and signals run. @throws the reason of an abort */
  async forEach<T>(items: Iterable<T>, visit: (item: T) => unknown): Promise<void> {
    const { clock, signal } = this.environment;
    let count = 0;
    for (const item of items) {
      const result = visit(item);
      if (result instanceof Promise) await result;
      if (++count % ITEMS_PER_TURN !== 0) continue;
      await new Promise<void>((resolve) => clock.nextTurn(resolve));
      signal?.throwIfAborted();
    }
  }

  async close(): Promise<void> {
    await Promise.allSettled([this.#storage.close(), ...this.#files.map((file) => file.close())]);
  }
}
