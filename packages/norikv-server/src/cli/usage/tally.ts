import type { Clock } from 'nori-io';
import { sleep } from '../../core/time/waiting.js';
import { keyText } from '../../domain/codec/byte-text.js';

const LARGEST_KEYS = 10;
/** A small entry costs a node about as much as this many bytes of a large one. */
const PACED_BYTES_MIN = 256;
const PACING_STEP_MS = 20;

export interface Grouping {
  readonly prefix: string;
  readonly separators: string;
  readonly depth: number;
  readonly limit: number;
}

/** Bytes are those of keys and values. */
export interface Usage {
  keys: number;
  bytes: number;
  keysWithoutTtl: number;
  bytesWithoutTtl: number;
}

interface Entry {
  readonly key: Uint8Array;
  readonly value: Uint8Array;
  readonly expiresAtMs?: number | undefined;
}

/** `text` is a key or prefix as `keyText`. */
type Named<T> = T & { readonly text: string };

const noUsage = (): Usage => ({ keys: 0, bytes: 0, keysWithoutTtl: 0, bytesWithoutTtl: 0 });

const addTo = (sum: Usage, part: Usage): void => {
  sum.keys += part.keys;
  sum.bytes += part.bytes;
  sum.keysWithoutTtl += part.keysWithoutTtl;
  sum.bytesWithoutTtl += part.bytesWithoutTtl;
};

/** Inserts into a list that descends by bytes. Returns the item that no longer fits. */
const rank = <T extends { readonly bytes: number }>(list: T[], item: T, limit: number): T | undefined => {
  list.splice(list.findLastIndex(({ bytes }) => bytes >= item.bytes) + 1, 0, item);
  return list.length > limit ? list.pop() : undefined;
};

/**
 * Adds up a scan by prefix. Each key counts once, for its longest prefix within the depth. The keys ascend, so a prefix
 * is complete at the first key without it, and only the largest prefixes need to be kept.
 */
export class UsageTally {
  readonly total: Usage = noUsage();
  readonly prefixes: Named<Usage>[] = [];
  readonly others: Usage & { prefixes: number } = { prefixes: 0, ...noUsage() };
  readonly largest: Named<{ readonly bytes: number; readonly expiresAtMs: number | undefined }>[] = [];
  readonly #grouping: Grouping;
  readonly #prefixLength: number;
  /** Prefixes of the last key. */
  readonly #open = new Map<string, Named<Usage>>();

  constructor(grouping: Grouping) {
    this.#grouping = grouping;
    this.#prefixLength = Buffer.byteLength(grouping.prefix);
  }

  /** @param bytesPerSecond 0: unlimited */
  async read(entries: AsyncIterable<Entry>, bytesPerSecond: number, clock: Clock): Promise<void> {
    let stepStartMs = clock.monotonic();
    let costMs = 0;
    for await (const entry of entries) {
      const bytes = entry.key.length + entry.value.length;
      this.#add(keyText(entry.key), bytes, entry.expiresAtMs);
      if (bytesPerSecond > 0) costMs += (1000 * Math.max(bytes, PACED_BYTES_MIN)) / bytesPerSecond;
      if (costMs < PACING_STEP_MS) continue;
      const pauseMs = stepStartMs + costMs - clock.monotonic();
      if (pauseMs > 0) await sleep(clock, pauseMs);
      stepStartMs = clock.monotonic();
      costMs = 0;
    }
    for (const row of this.#open.values()) this.#close(row);
  }

  #add(key: string, bytes: number, expiresAtMs: number | undefined): void {
    const text = this.#prefixOf(key);
    if (!this.#open.has(text)) {
      for (const row of this.#open.values()) if (!key.startsWith(row.text)) this.#close(row);
      this.#open.set(text, { text, ...noUsage() });
    }
    const usage = { keys: 1, bytes, keysWithoutTtl: expiresAtMs ? 0 : 1, bytesWithoutTtl: expiresAtMs ? 0 : bytes };
    addTo(this.#open.get(text)!, usage);
    addTo(this.total, usage);
    rank(this.largest, { text: key, bytes, expiresAtMs }, LARGEST_KEYS);
  }

  #prefixOf(key: string): string {
    const { separators, depth } = this.#grouping;
    let end = this.#prefixLength;
    for (let at = end, parts = 0; at < key.length && parts < depth; at++) {
      if (!separators.includes(key[at]!)) continue;
      // An empty part, as at the start of /config/a, would put all keys into one row.
      if (at > end) parts++;
      end = at + 1;
    }
    return key.slice(0, end);
  }

  #close(row: Named<Usage>): void {
    this.#open.delete(row.text);
    const dropped = rank(this.prefixes, row, this.#grouping.limit);
    if (dropped === undefined) return;
    addTo(this.others, dropped);
    this.others.prefixes++;
  }
}
