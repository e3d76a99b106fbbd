import type { GroupId } from '../../domain/cluster/groups.js';
import { keyText } from '../../domain/codec/byte-text.js';
import { readsKey } from '../../domain/kv/operation.js';
import { forEachLookup, hasTouch } from '../../domain/kv/txn.js';
import { type ApplyStorage, NOT_CACHED, SHOW_EXPIRED, type Storage } from '../../ports/storage.js';
import type { StoredValue } from '../../ports/stored-value.js';
import type { DecodedEntry } from '../state-machine/decoded-entry.js';
import { forEachCandidate, type PendingFilter } from '../state-machine/entry-expiries.js';

/** Over all groups. A get waits behind at most this many reads of applies. */
export const PREFETCHES_MAX = 128;

/** The values that one run of entries keeps for its transactions. It finds further ones in the block cache. */
const KEPT_BYTES_MAX = 4 * 1024 * 1024;

const NO_VALUE = new Uint8Array(0);
/** Longer than any counter, so that an increment rejects this much of a value exactly if it rejects the whole. */
const COUNTER_BYTES = 32;
const FEW_LOOKUPS = 32;

/** A key that applying may read. */
interface Lookup {
  readonly text: string;
  readonly key: Uint8Array;
  /** How much of the value is needed. Conditions need only the version and the expiry. */
  readonly neededBytes: number;
}

/** The storage as one run of entries of one group sees it. It serves `get` from the versions that were read ahead. */
class PrefetchedStorage implements ApplyStorage {
  readonly #storage: Storage;
  /** By key. Null: the key is absent. */
  readonly #versions = new Map<string, StoredValue | null>();
  #keptBytes = 0;

  constructor(storage: Storage) {
    this.#storage = storage;
  }

  /** Drops a value that is not needed, because it may be large. */
  keep({ text, neededBytes }: Lookup, stored: StoredValue | undefined): void {
    if (stored === undefined) this.#versions.set(text, null);
    else if (neededBytes === 0) this.#versions.set(text, { ...stored, value: NO_VALUE });
    else if (neededBytes === COUNTER_BYTES || this.#keptBytes < KEPT_BYTES_MAX) {
      // A view would keep its whole block alive.
      const value = new Uint8Array(stored.value.subarray(0, neededBytes));
      this.#keptBytes += value.length;
      this.#versions.set(text, { ...stored, value });
    }
  }

  get(group: GroupId, key: Uint8Array): StoredValue | undefined {
    const kept = this.#versions.get(keyText(key));
    return kept === undefined ? this.#storage.get(group, key, SHOW_EXPIRED) : (kept ?? undefined);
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
  readonly keys: Lookup[];
  unfinished: number;
  readonly resolve: (storage: ApplyStorage) => void;
}

/**
 * Reads the keys that committed entries depend on before they are applied, so that the disk does not block the event
 * loop. The reads of all entries and groups run concurrently. Groups take turns when there are too many. The prefetcher
 * keeps versions, because concurrent gets could evict a cached block before the apply. The group's later entries wait
 * behind a prefetch, and meanwhile its lease reads use ReadIndex.
 *
 * Prefetching cannot change a result:
 *
 *  - Only a group's own entries write its keys, and the group applies nothing while it waits here. A snapshot
 *    installation and a replica's removal wait for the apply.
 *  - When one of the entries writes a key, its prefetched version is discarded.
 *  - A prefetched version may have expired. The state machine checks expiry against each entry's time.
 *  - A read that fails is left out. The state machine then reads synchronously, and handles the error.
 */
export class ApplyPrefetcher {
  readonly #storage: Storage;
  /** The prefetches that have reads to start, in round-robin order. */
  readonly #waiting: Prefetch[] = [];
  #readsInFlight = 0;
  #isPaused = false;
  readonly #readBytesMax: number;

  constructor(storage: Storage, readBytesMax: number) {
    this.#storage = storage;
    this.#readBytesMax = readBytesMax;
  }

  /**
   * Returns the storage on which to apply the group's next entries, or a promise of it if they need the disk. The
   * promise never rejects.
   * @param pending given if the group has expiry events
   */
  prefetch(
    group: GroupId,
    entries: readonly DecodedEntry[],
    pending?: PendingFilter,
  ): ApplyStorage | Promise<ApplyStorage> {
    const keys = keysReadBy(entries, pending);
    if (keys === undefined) return this.#storage;
    const into = new PrefetchedStorage(this.#storage);
    const misses: Prefetch['keys'] = [];
    for (const lookup of keys.values()) {
      try {
        const stored = this.#storage.sizes.pause
          ? NOT_CACHED
          : this.#storage.getCached(group, lookup.key, SHOW_EXPIRED);
        if (stored === NOT_CACHED) misses.push(lookup);
        else into.keep(lookup, stored);
      } catch {}
    }
    if (misses.length === 0) return into;
    return new Promise((resolve) => {
      this.#waiting.push({ group, into, keys: misses, unfinished: misses.length, resolve });
      this.#startReads();
    });
  }

  #startReads(): void {
    while (this.#readsInFlight < PREFETCHES_MAX && this.#waiting.length > 0 && !this.#isPaused) {
      const { pause, expectedBytes } = this.#storage.sizes;
      if (this.#readsInFlight * expectedBytes >= this.#readBytesMax) return;
      this.#isPaused = pause !== undefined;
      void pause?.then(() => {
        this.#isPaused = false;
        this.#startReads();
      });
      // One read goes ahead even so, or the lookups of clients could starve the apply.
      const prefetch = this.#waiting.shift()!;
      const lookup = prefetch.keys.pop()!;
      if (prefetch.keys.length > 0) this.#waiting.push(prefetch);
      void this.#read(prefetch, lookup);
    }
  }

  async #read(prefetch: Prefetch, lookup: Lookup): Promise<void> {
    this.#readsInFlight++;
    // Also awaits an error that is thrown at once, so that `#startReads` does not recurse.
    const read = async () =>
      prefetch.into.keep(lookup, await this.#storage.read(prefetch.group, lookup.key, SHOW_EXPIRED));
    await read().catch(() => {});
    this.#readsInFlight--;
    if (--prefetch.unfinished === 0) prefetch.resolve(prefetch.into);
    this.#startReads();
  }
}

export const hasManyLookups = ({ commands }: DecodedEntry): boolean => {
  let lookups = 0;
  for (const { operations, txn } of commands) {
    for (const operation of operations) if (readsKey(operation)) lookups++;
    if (txn !== undefined) forEachLookup(txn, () => lookups++);
  }
  return lookups > FEW_LOOKUPS;
};

/** The distinct keys that applying the entries may read, by their text. Undefined: none. */
const keysReadBy = (
  entries: readonly DecodedEntry[],
  pending: PendingFilter | undefined,
): Map<string, Lookup> | undefined => {
  let keys: Map<string, Lookup> | undefined;
  const add = (key: Uint8Array, neededBytes = 0): void => {
    const text = keyText(key);
    keys ??= new Map();
    if (neededBytes > (keys.get(text)?.neededBytes ?? -1)) keys.set(text, { text, key, neededBytes });
  };
  for (const { commands, timeMs } of entries) {
    for (const command of commands) {
      const { operations, txn } = command;
      if (pending !== undefined) forEachCandidate(command, timeMs, pending, (key) => add(key));
      for (const operation of operations) if (readsKey(operation)) add(operation.key);
      if (txn === undefined) continue;
      const valueBytes = txn.reads.length > 0 || hasTouch(txn) ? Number.POSITIVE_INFINITY : COUNTER_BYTES;
      forEachLookup(txn, (key, needsValue) => add(key, needsValue ? valueBytes : 0));
    }
  }
  return keys;
};
