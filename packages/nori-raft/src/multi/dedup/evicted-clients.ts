/** Duration of one generation. It exceeds the time for which a duplicate can be in flight. */
export const GENERATION_MS = 60_000;
export const GENERATIONS = 3;

/** Clients in eviction order. If a client appears twice, the later and greater sequence counts. */
export interface EvictedGeneration {
  /** Group time at which the generation began. It ended when the next one began. */
  readonly sinceMs: number;
  readonly clients: readonly string[];
  readonly sequences: readonly number[];
  /** Number of valid elements in both arrays. */
  readonly count: number;
}

/** {@link GENERATIONS} generations, newest first. */
export type EvictedState = readonly EvictedGeneration[];

interface Generation {
  readonly sinceMs: number;
  readonly clients: string[];
  readonly sequences: number[];
  readonly greatest: Map<string, number>;
}

const begin = (sinceMs: number): Generation => ({ sinceMs, clients: [], sequences: [], greatest: new Map() });

/**
 * Clients evicted from the deduplication table, each with its greatest applied sequence. They are kept for as long as a
 * duplicate request may be in flight.
 *
 * Three generations rotate, at most once per entry, so a forward jump of a leader's clock shortens the retention by one
 * generation only. Generations are append-only, so a view of them at a mark needs no copy.
 */
export class EvictedClients {
  readonly #clientsMax: number;
  #generations: readonly Generation[];

  /** @param clientsMax a generation with this many clients ends early */
  constructor(clientsMax: number, timeMs: number, state?: EvictedState) {
    this.#clientsMax = clientsMax;
    this.#generations =
      state === undefined
        ? Array.from({ length: GENERATIONS }, () => begin(timeMs))
        : state.map(({ sinceMs, clients, sequences, count }) => {
            const one = begin(sinceMs);
            for (let i = 0; i < count; i++) add(one, clients[i]!, sequences[i]!);
            return one;
          });
  }

  /** The greatest applied sequence of a client, or 0 if it is not recorded. */
  greatestOf(client: string): number {
    for (const { greatest } of this.#generations) {
      const sequence = greatest.get(client);
      if (sequence !== undefined) return sequence;
    }
    return 0;
  }

  add(client: string, greatestSequence: number): void {
    add(this.#generations[0]!, client, greatestSequence);
  }

  /**
   * Starts a new generation if one is due, and drops the oldest.
   * @returns the group time before which all dropped clients were evicted, or 0 if none was dropped
   */
  rotate(timeMs: number): number {
    const { sinceMs, clients } = this.#generations[0]!;
    if (timeMs < sinceMs + GENERATION_MS && clients.length < this.#clientsMax) return 0;
    const oldest = this.#generations.at(-1)!;
    const next = this.#generations.at(-2)!;
    this.#generations = [begin(timeMs), ...this.#generations.slice(0, -1)];
    return oldest.clients.length === 0 ? 0 : next.sinceMs;
  }

  /** An immutable view of the current state. */
  get state(): EvictedState {
    return this.#generations.map(({ sinceMs, clients, sequences }) => ({
      sinceMs,
      clients,
      sequences,
      count: clients.length,
    }));
  }
}

const add = ({ clients, sequences, greatest }: Generation, client: string, sequence: number): void => {
  clients.push(client);
  sequences.push(sequence);
  greatest.set(client, sequence);
};
