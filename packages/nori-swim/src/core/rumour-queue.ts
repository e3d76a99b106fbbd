import type { Rumour } from './messages.js';

/** Size of the smallest rumour. */
const RUMOUR_BYTES_MIN = 5;

interface Entry {
  readonly key: string;
  readonly rumour: Rumour;
  readonly bytes: number;
  sends: number;
}

/**
 * The gossip queue. The least transmitted rumours go first, and the oldest among equals. A rumour is dropped when it
 * reaches the retransmit limit.
 */
export class RumourQueue {
  /** Entries by number of transmissions. */
  readonly #tiers: Set<Entry>[] = [];
  readonly #byKey = new Map<string, Entry>();
  #bytes = 0;

  get size(): number {
    return this.#byKey.size;
  }

  /** Total size of the queued rumours. */
  get bytes(): number {
    return this.#bytes;
  }

  /** Queues a rumour, replacing any with the same key. */
  put(key: string, rumour: Rumour, bytes: number): void {
    this.drop(key);
    const entry: Entry = { key, rumour, bytes, sends: 0 };
    this.#byKey.set(key, entry);
    this.#bytes += bytes;
    this.#tier(0).add(entry);
  }

  drop(key: string): void {
    const entry = this.#byKey.get(key);
    if (entry === undefined) return;
    this.#byKey.delete(key);
    this.#bytes -= entry.bytes;
    this.#tiers[entry.sends]?.delete(entry);
  }

  has(key: string): boolean {
    return this.#byKey.has(key);
  }

  /**
   * Appends the rumours that fit in `room` bytes to `out` and counts a transmission for each. Returns the room left.
   */
  take(room: number, countMax: number, limit: number, out: Rumour[]): number {
    const taken: Entry[] = [];
    let left = room;
    search: for (const tier of this.#tiers) {
      for (const entry of tier) {
        if (left < RUMOUR_BYTES_MIN || taken.length >= countMax) break search;
        if (entry.bytes > left) continue;
        taken.push(entry);
        left -= entry.bytes;
      }
    }
    for (const entry of taken) {
      out.push(entry.rumour);
      this.#tiers[entry.sends]?.delete(entry);
      entry.sends++;
      if (entry.sends >= limit) {
        this.#byKey.delete(entry.key);
        this.#bytes -= entry.bytes;
      } else {
        this.#tier(entry.sends).add(entry);
      }
    }
    return left;
  }

  #tier(sends: number): Set<Entry> {
    while (this.#tiers.length <= sends) this.#tiers.push(new Set());
    return this.#tiers[sends]!;
  }
}
