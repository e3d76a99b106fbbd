// Clients that a group has forgotten, each with the greatest sequence that was applied for it, for as long as a copy of a request may be
// under way. Three generations take turns, at most one turn an entry: a leader's clock that jumps ahead shortens the time by one only.
//
// Generations only grow, so that a view of how things were at a mark costs nothing.

/** How long clients are gathered in one generation: longer than a copy is under way. */
export const GENERATION_MS = 60_000;
export const GENERATIONS = 3;

/** Clients in the order in which they were forgotten. One may be there again, with a greater sequence: the later one counts. */
export interface EvictedGeneration {
  /** Group time at which it began; it ended when the next newer one did. */
  readonly sinceMs: number;
  readonly clients: readonly string[];
  readonly sequences: readonly number[];
  /** So many of both count. */
  readonly count: number;
}

/** {@link GENERATIONS} of them, newest first. */
export type EvictedState = readonly EvictedGeneration[];

interface Generation {
  readonly sinceMs: number;
  readonly clients: string[];
  readonly sequences: number[];
  readonly greatest: Map<string, number>;
}

const begin = (sinceMs: number): Generation => ({ sinceMs, clients: [], sequences: [], greatest: new Map() });

/** See the top of this file. */
export class EvictedClients {
  readonly #clientsMax: number;
  #generations: readonly Generation[];

  /** @param clientsMax of a generation: with more it ends early */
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

  /** The greatest sequence that was applied for a client; 0: it is not remembered. */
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
   * Begins a new generation if it is time to, and lets go of the oldest.
   * @returns the group time before which all were forgotten that are let go of; 0: there were none
   */
  rotate(timeMs: number): number {
    const { sinceMs, clients } = this.#generations[0]!;
    if (timeMs < sinceMs + GENERATION_MS && clients.length < this.#clientsMax) return 0;
    const [oldest, next] = [this.#generations.at(-1)!, this.#generations.at(-2)!];
    this.#generations = [begin(timeMs), ...this.#generations.slice(0, -1)];
    return oldest.clients.length === 0 ? 0 : next.sinceMs;
  }

  /** How things are now; stays as it is. */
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
