import type { GroupId } from '../../domain/cluster/groups.js';
import { keyText } from '../../domain/codec/byte-text.js';
import type { Command } from '../../domain/kv/command.js';
import { readsKey } from '../../domain/kv/operation.js';
import { type ApplyStorage, NOT_CACHED, type Storage } from '../../ports/storage.js';
import type { StoredValue } from '../../ports/stored-value.js';

/** Over all groups. A get waits behind at most this many reads of applies. */
export const PREFETCHES_MAX = 128;

const NO_VALUE = new Uint8Array(0);

/** The storage as one run of entries of one group sees it. It serves `get` from the versions that were read ahead. */
class PrefetchedStorage implements ApplyStorage {
  readonly #storage: Storage;
  /** By key. Null: the key is absent. */
  readonly #versions = new Map<string, StoredValue | null>();

  constructor(storage: Storage) {
    this.#storage = storage;
  }

  /** Keeps the version and the expiry. No condition depends on the value, which may be large. */
  keep(key: string, stored: StoredValue | undefined): void {
    this.#versions.set(key, stored === undefined ? null : { ...stored, value: NO_VALUE });
  }

  get(group: GroupId, key: Uint8Array): StoredValue | undefined {
    const kept = this.#versions.get(keyText(key));
    return kept === undefined ? this.#storage.get(group, key) : (kept ?? undefined);
  }

  stagePut(group: GroupId, key: Uint8Array, value: Uint8Array, term: number, index: number, expiresAtMs: number): void {
    this.#invalidate(key);
    this.#storage.stagePut(group, key, value, term, index, expiresAtMs);
  }

  stageDelete(group: GroupId, key: Uint8Array): void {
    this.#invalidate(key);
    this.#storage.stageDelete(group, key);
  }

  commit(): void {
    this.#storage.commit();
  }

  /** A later entry finds the key in the memtable. */
  #invalidate(key: Uint8Array): void {
    this.#versions.delete(keyText(key));
  }
}

/** The cache misses of one run of entries. */
interface Prefetch {
  readonly group: GroupId;
  readonly into: PrefetchedStorage;
  /** The keys whose reads have not started. */
  readonly keys: [text: string, key: Uint8Array][];
  unfinished: number;
  readonly resolve: (storage: ApplyStorage) => void;
}

/**
 * Reads the keys that committed entries depend on before they are applied, so that a slow disk does not block the event
 * loop. The reads of all entries and groups run concurrently. Groups take turns when there are too many.
 *
 * Prefetching cannot change a result:
 *
 *  - Only a group's own entries write its keys, and the group applies nothing while it waits here. A snapshot
 *    installation and a replica's removal wait for the apply.
 *  - When one of the entries writes a key, its prefetched version is discarded.
 *  - A prefetched version may expire before it is used. The state machine checks expiry against each entry's time.
 *  - A read that fails is left out. The state machine then reads synchronously, and handles the error.
 */
export class ApplyPrefetcher {
  readonly #storage: Storage;
  /** The prefetches that have reads to start, in round-robin order. */
  readonly #waiting: Prefetch[] = [];
  #readsInFlight = 0;

  constructor(storage: Storage) {
    this.#storage = storage;
  }

  /**
   * Returns the storage on which to apply the group's next entries, or a promise of it if they need the disk. The
   * promise never rejects.
   */
  prefetch(
    group: GroupId,
    entries: readonly { readonly commands: readonly Command[] }[],
  ): ApplyStorage | Promise<ApplyStorage> {
    const keys = keysReadBy(entries);
    if (keys === undefined) return this.#storage;
    const into = new PrefetchedStorage(this.#storage);
    const misses: Prefetch['keys'] = [];
    for (const [text, key] of keys) {
      try {
        const stored = this.#storage.getCached(group, key);
        if (stored === NOT_CACHED) misses.push([text, key]);
        else into.keep(text, stored);
      } catch {}
    }
    if (misses.length === 0) return into;
    return new Promise((resolve) => {
      this.#waiting.push({ group, into, keys: misses, unfinished: misses.length, resolve });
      this.#startReads();
    });
  }

  #startReads(): void {
    while (this.#readsInFlight < PREFETCHES_MAX && this.#waiting.length > 0) {
      const prefetch = this.#waiting.shift()!;
      const [text, key] = prefetch.keys.pop()!;
      if (prefetch.keys.length > 0) this.#waiting.push(prefetch);
      void this.#read(prefetch, text, key);
    }
  }

  async #read(prefetch: Prefetch, text: string, key: Uint8Array): Promise<void> {
    this.#readsInFlight++;
    // Also awaits an error that is thrown at once, so that `#startReads` does not recurse.
    const read = async () => prefetch.into.keep(text, await this.#storage.read(prefetch.group, key));
    await read().catch(() => {});
    this.#readsInFlight--;
    if (--prefetch.unfinished === 0) prefetch.resolve(prefetch.into);
    this.#startReads();
  }
}

/** The distinct keys that applying the entries may read, by their text. Undefined: none. */
const keysReadBy = (
  entries: readonly { readonly commands: readonly Command[] }[],
): Map<string, Uint8Array> | undefined => {
  let keys: Map<string, Uint8Array> | undefined;
  for (const { commands } of entries) {
    for (const { operations } of commands) {
      for (const operation of operations) {
        if (!readsKey(operation)) continue;
        keys ??= new Map();
        keys.set(keyText(operation.key), operation.key);
      }
    }
  }
  return keys;
};
