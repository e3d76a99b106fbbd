// Clients that a shard has forgotten for want of room, or because they were idle, each with the greatest sequence that was applied for it.
//
// A copy of a write can be under way for as long as a connection that is silent is kept: 40 s, after which it arrives whoever may have
// given it up, and may say that it was never sent before. So what a shard forgets leaves this much behind for at least a minute of shard
// time. Three generations take turns, at most one turn an entry: a leader's clock that jumps ahead makes the time shorter by one generation only.
import type { ByteReader } from '../codec/byte-reader.js';
import type { ByteWriter } from '../codec/byte-writer.js';
import { hexToBytes, toHex } from '../codec/hex.js';

/** How long clients are gathered in one generation. */
export const GENERATION_MS = 60_000;
const GENERATIONS = 3;
/** A generation ends early with so many: a thousand clients a second that are new, in one shard, for half a minute. */
export const GENERATION_CLIENTS_MAX = 32_768;

interface Generation {
  /** Shard time at which it began; it ended when the next one did. */
  readonly sinceMs: number;
  /** By id. */
  readonly sequences: Map<string, number>;
}

const generation = (sinceMs: number): Generation => ({ sinceMs, sequences: new Map() });

/** See the top of this file. */
export class EvictedClients {
  /** Newest first. */
  readonly #generations: Generation[];

  constructor(timeMs: number, generations = Array.from({ length: GENERATIONS }, () => generation(timeMs))) {
    this.#generations = generations;
  }

  /** The greatest sequence that was applied for a client; 0: it is not remembered. */
  greatestOf(clientId: string): number {
    // One that came back and was forgotten again is in more than one: the newest has all that the others have.
    for (const { sequences } of this.#generations) {
      const sequence = sequences.get(clientId);
      if (sequence !== undefined) return sequence;
    }
    return 0;
  }

  add(clientId: string, greatestSequence: number): void {
    this.#generations[0]!.sequences.set(clientId, greatestSequence);
  }

  /** Whether {@link EvictedClients.rotate} is due. */
  isDue(timeMs: number): boolean {
    const { sinceMs, sequences } = this.#generations[0]!;
    return timeMs >= sinceMs + GENERATION_MS || sequences.size >= GENERATION_CLIENTS_MAX;
  }

  /** Lets go of the oldest generation. @returns the shard time before which its clients had been forgotten; 0: it had none */
  rotate(timeMs: number): number {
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
        to.bytes(hexToBytes(clientId));
        to.varint(sequence);
      }
    }
  }

  /** @throws RangeError if the bytes are not what {@link EvictedClients.encode} writes. */
  static decode(from: ByteReader): EvictedClients {
    const generations = Array.from({ length: GENERATIONS }, () => {
      const one = generation(from.varint());
      for (let left = from.varint(); left > 0; left--) one.sequences.set(toHex(from.bytes(16)), from.varint());
      return one;
    });
    return new EvictedClients(0, generations);
  }
}
