import { mustAscend } from 'nori-observe/invariants';
import type { ByteReader } from '../codec/byte-reader.js';
import type { ByteWriter } from '../codec/byte-writer.js';
import { toHex } from '../codec/hex.js';

/** How long one generation collects clients. */
export const GENERATION_MS = 60_000;
const GENERATIONS = 3;
/** A generation ends early at this size: a thousand new clients per second in one group, for half a minute. */
export const GENERATION_CLIENTS_MAX = 32_768;
/** Measured bytes of heap. */
const CLIENT_BYTES = 96;

interface Generation {
  /** The group time at which the generation began. It ended when the next one began. */
  readonly sinceMs: number;
  /** The greatest applied sequence, by client ID. */
  readonly sequences: Map<string, number>;
}

const generation = (sinceMs: number): Generation => ({ sinceMs, sequences: new Map() });

/**
 * The clients that a group has evicted from its deduplication table, each with its greatest applied sequence.
 *
 * A duplicate can be in flight for as long as a silent connection stays open, which is 40 s. It arrives even if the
 * client has given up, and may claim to be a first attempt. Evicted clients are therefore kept for at least a minute of
 * group time, in three generations. An entry rotates them at most once, so a leader's clock that jumps ahead costs only
 * one generation.
 */
export class EvictedClientHistory {
  /** Newest first. */
  readonly #generations: Generation[];

  constructor(timeMs: number, generations = Array.from({ length: GENERATIONS }, () => generation(timeMs))) {
    this.#generations = generations;
  }

  /** The greatest sequence that was applied for a client. 0: the client is not known. */
  greatestOf(clientId: string): number {
    // A client that was evicted twice is in several generations. The newest has the greatest sequence.
    for (const { sequences } of this.#generations) {
      const sequence = sequences.get(clientId);
      if (sequence !== undefined) return sequence;
    }
    return 0;
  }

  /** The greatest sequences by client ID, the newest generation first. */
  get generations(): readonly ReadonlyMap<string, number>[] {
    return this.#generations.map(({ sequences }) => sequences);
  }

  get memoryBytes(): number {
    return this.#generations.reduce((sum, { sequences }) => sum + sequences.size * CLIENT_BYTES, 0);
  }

  add(clientId: string, greatestSequence: number): void {
    globalThis.NORI_CHECKS &&
      mustAscend("an evicted client's greatest sequence never falls", this.greatestOf(clientId), greatestSequence);
    this.#generations[0]!.sequences.set(clientId, greatestSequence);
  }

  /** Whether {@link EvictedClientHistory.rotate} is due. */
  isDue(timeMs: number, clientsMax: number = GENERATION_CLIENTS_MAX): boolean {
    const { sinceMs, sequences } = this.#generations[0]!;
    return timeMs >= sinceMs + GENERATION_MS || sequences.size >= clientsMax;
  }

  /**
   * Drops the oldest generation.
   * @returns the group time before which its clients were evicted; 0 if it had none
   */
  rotate(timeMs: number): number {
    globalThis.NORI_CHECKS && mustAscend('generations begin in order of time', this.#generations[0]!.sinceMs, timeMs);
    const oldest = this.#generations.pop()!;
    const endedMs = this.#generations.at(-1)!.sinceMs;
    this.#generations.unshift(generation(timeMs));
    return oldest.sequences.size === 0 ? 0 : endedMs;
  }

  encode(to: ByteWriter): void {
    for (const { sinceMs, sequences } of this.#generations) {
      to.varint(sinceMs);
      to.varint(sequences.size);
      for (const [clientId, sequence] of sequences) {
        to.hex(clientId);
        to.varint(sequence);
      }
    }
  }

  /** @throws RangeError if the bytes are not what {@link EvictedClientHistory.encode} writes. */
  static decode(from: ByteReader): EvictedClientHistory {
    const generations = Array.from({ length: GENERATIONS }, () => {
      const one = generation(from.varint());
      for (let left = from.varint(); left > 0; left--) one.sequences.set(toHex(from.bytes(16)), from.varint());
      return one;
    });
    return new EvictedClientHistory(0, generations);
  }
}
