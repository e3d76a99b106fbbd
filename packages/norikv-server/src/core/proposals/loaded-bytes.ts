import type { GroupId } from '../../domain/cluster/groups.js';
import { readsKey } from '../../domain/kv/operation.js';
import { forEachLookup } from '../../domain/kv/txn.js';
import { LIGHT } from '../../domain/memory-limits.js';
import { NOT_CACHED, type Storage } from '../../ports/storage.js';
import type { Proposal } from './proposal.js';

/** One of so many lookups is tried ahead: once the storage is known to have large values, and before. */
const SAMPLE_INTERVAL = { large: 7, small: 61 };

/**
 * Estimates the stored bytes that applying a write will load, from a sample of its queue's keys.
 *
 * A touch, a delete or a condition is tiny in the log. A thousand of them on large values would commit at once, and
 * then keep every replica busy for many seconds, with all other writes and reads behind them.
 */
export class LoadedBytes {
  readonly #storage: Storage;
  #untilSample: number = SAMPLE_INTERVAL.small;
  #bytesPerLookup = 0;
  #lookups = 0;
  #sampled: Uint8Array | undefined;

  constructor(storage: Storage) {
    this.#storage = storage;
  }

  of(group: GroupId, { operations, txn }: Proposal): number {
    this.#lookups = 0;
    if (txn !== undefined) forEachLookup(txn, this.#count);
    for (let i = 0; i < operations.length; i++) if (readsKey(operations[i]!)) this.#count(operations[i]!.key);
    if (this.#sampled !== undefined) {
      const bytes = Math.max(this.#sizeOf(group, this.#sampled), this.#bytesPerLookup >> 1);
      this.#bytesPerLookup = bytes > LIGHT.bytes ? bytes : 0;
      this.#sampled = undefined;
    }
    return this.#lookups * this.#bytesPerLookup;
  }

  readonly #count = (key: Uint8Array): void => {
    this.#lookups++;
    const interval = this.#storage.sizes.largestBytes > 0 ? SAMPLE_INTERVAL.large : SAMPLE_INTERVAL.small;
    this.#untilSample = Math.min(this.#untilSample, interval) - 1;
    if (this.#untilSample > 0) return;
    this.#untilSample = interval;
    this.#sampled = key;
  };

  #sizeOf(group: GroupId, key: Uint8Array): number {
    const storage = this.#storage;
    // Writes that fail at once, as on a deposed leader, would all be sampled without a pause.
    if (this.#bytesPerLookup > 0 && storage.sizes.pause !== undefined) return this.#bytesPerLookup;
    try {
      const stored = storage.hasSlowReads ? storage.getCached(group, key) : storage.get(group, key);
      if (stored !== NOT_CACHED) return stored?.value.length ?? 0;
      // A slow disk must not block the event loop. Half, so that enough is in flight to keep that disk busy.
      return storage.sizes.expectedBytes >> 1;
    } catch {
      // The apply reports the damage.
      return 0;
    }
  }
}
