import type { ExpiryHorizon } from '../base/task.js';

interface SampledExpiry {
  readonly prefix: number;
  readonly expiresAtMs: number;
}

/**
 * A sample of the expiry times in a table. Each entry is chosen with a probability proportional to its size.
 *
 * Table properties give only the number of expiring entries and the first and last expiry. Those mislead when TTLs or
 * value sizes vary widely, or when each key prefix has its own horizon.
 */
export class ExpirySample {
  /** Entries that were sampled, expiring or not. */
  readonly size: number;
  /** The expiries among them, ascending. */
  readonly expiriesMs: readonly number[];
  readonly #prefixes: readonly number[];

  constructor(entries: readonly SampledExpiry[]) {
    const expiring = entries.filter(({ expiresAtMs }) => expiresAtMs !== 0);
    expiring.sort((a, b) => a.expiresAtMs - b.expiresAtMs);
    this.size = Math.max(1, entries.length);
    this.expiriesMs = expiring.map(({ expiresAtMs }) => expiresAtMs);
    this.#prefixes = expiring.map(({ prefix }) => prefix);
  }

  /** How many of the sampled entries a compaction would drop. */
  expiredBy(horizon: ExpiryHorizon): number {
    let count = 0;
    for (let i = 0; i < this.expiriesMs.length; i++) {
      const nowMs = typeof horizon === 'number' ? horizon : (horizon[this.#prefixes[i]!] ?? 0);
      if (this.expiriesMs[i]! <= nowMs) count++;
    }
    return count;
  }
}
