import { GROUP_COUNT_MAX, type GroupId } from '../../domain/cluster/groups.js';
import type { HasReached } from '../../ports/storage.js';

const SAMPLES_MAX = 128;
const FIRST_STRIDE_BYTES = 4096;

/** Estimates how many bytes of the active memtable have expired, from one sample for every so many bytes with a TTL. */
export class MemtableExpiries {
  #samples: { readonly group: GroupId; readonly expiresAtMs: number }[] = [];
  #strideBytes = FIRST_STRIDE_BYTES;
  #unsampledBytes = 0;
  /** By group: the bounds of all expiries since the start, so that they cover the sealed memtables too. */
  readonly #earliestMs = new Float64Array(GROUP_COUNT_MAX).fill(Number.POSITIVE_INFINITY);
  readonly #latestMs = new Float64Array(GROUP_COUNT_MAX);

  add(group: GroupId, expiresAtMs: number, bytes: number): void {
    if (expiresAtMs < this.#earliestMs[group]!) this.#earliestMs[group] = expiresAtMs;
    if (expiresAtMs > this.#latestMs[group]!) this.#latestMs[group] = expiresAtMs;
    this.#unsampledBytes += bytes;
    while (this.#unsampledBytes >= this.#strideBytes) {
      this.#unsampledBytes -= this.#strideBytes;
      if (this.#samples.push({ group, expiresAtMs }) < SAMPLES_MAX) continue;
      this.#samples = this.#samples.filter((_, i) => i % 2 === 0);
      this.#strideBytes *= 2;
    }
  }

  /** See `Storage.mayExpire`. */
  mayExpire(group: GroupId, fromMs: number, toMs: number): boolean {
    return this.#earliestMs[group]! <= toMs && this.#latestMs[group]! > fromMs;
  }

  /** Includes values that have been overwritten since. */
  expiredBytes(hasReached: HasReached): number {
    return this.#samples.filter(({ group, expiresAtMs }) => hasReached(group, expiresAtMs)).length * this.#strideBytes;
  }

  /** The memtable was sealed. */
  clear(): void {
    this.#samples = [];
    this.#strideBytes = FIRST_STRIDE_BYTES;
    this.#unsampledBytes = 0;
  }
}
