// Keeps answers that nobody reads, and requests that stop half way, from filling the node's memory. A stream alone holds
// little, but a connection has hundreds, and a node thousands of connections.

import type { Clock } from 'nori-io';
import { mustAscend } from 'nori-observe/invariants';
import type { Logger } from '../../ports/logger.js';
import { usableMemoryBytes } from '../process/usable-memory.js';

/** A connection, as this limit sees it. */
export interface Holder {
  /** Bytes of answers that it has not taken yet, and of requests that are not whole. */
  readonly heldBytes: number;
  /** Its address. */
  readonly client: string | undefined;
  /** Ends it, and with it what it holds. */
  destroy(): void;
}

/** A request on its way. */
export interface Arrival {
  /** To be told of each piece. */
  readonly received: (bytes: number) => void;
  /** To be told when the request is whole, or its caller has gone. Idempotent. */
  readonly ended: () => void;
}

/** Connections are looked at each time that this part of the limit has been counted. */
const LOOKS_PER_LIMIT = 8;
const MEMORY_SHARE = 1 / 8;

/** The limit of a port, if nobody says otherwise: an eighth of the memory that the process may use. */
export const heldBytesMaxDefault = (): number => usableMemoryBytes() * MEMORY_SHARE;

/** One bound for all connections: beyond it those that have most are cut. */
export class HeldMemory {
  readonly #bytesMax: number;
  readonly #clock: Clock;
  readonly #logger: Logger;
  readonly #holders: () => readonly Holder[];
  readonly #unfinished = new WeakMap<object, number>();
  #countedBytes = 0;

  /** @param holders gives all connections that have not been cut */
  constructor(bytesMax: number, clock: Clock, logger: Logger, holders: () => readonly Holder[]) {
    this.#bytesMax = bytesMax;
    this.#clock = clock;
    this.#logger = logger;
    this.#holders = holders;
  }

  /** To be told of each answer, in the turn in which it is written, and of pieces of requests. */
  count(bytes: number): void {
    const stepBytes = this.#bytesMax / LOOKS_PER_LIMIT;
    const isDue = this.#countedBytes < stepBytes && this.#countedBytes + bytes >= stepBytes;
    this.#countedBytes += bytes;
    // Later, when all answers of this turn have been written, and not from within a callback of a connection.
    if (isDue) this.#clock.nextTurn(this.#look);
  }

  /** Counts a request of a connection while it arrives. */
  arriving(connection: object): Arrival {
    let held = 0;
    let isOver = false;
    const add = (bytes: number) => {
      held += bytes;
      this.#unfinished.set(connection, this.unfinishedBytes(connection) + bytes);
    };
    return {
      received: (bytes) => {
        // What comes after an answer is not kept.
        if (isOver) return;
        add(bytes);
        this.count(bytes);
      },
      ended: () => {
        isOver = true;
        add(-held);
        globalThis.NORI_CHECKS && mustAscend('0 <= unfinished bytes', 0, this.unfinishedBytes(connection));
      },
    };
  }

  /** Bytes of the requests of a connection that are not whole. */
  unfinishedBytes(connection: object): number {
    return this.#unfinished.get(connection) ?? 0;
  }

  readonly #look = (): void => {
    this.#countedBytes = 0;
    const holders = this.#holders().toSorted((a, b) => b.heldBytes - a.heldBytes);
    let total = 0;
    for (const { heldBytes } of holders) total += heldBytes;
    for (const holder of holders) {
      if (total <= this.#bytesMax) return;
      const { client, heldBytes } = holder;
      total -= heldBytes;
      this.#logger.warn(
        { client, heldBytes },
        'A client connection was cut: it does not read its answers, or does not finish its requests',
      );
      holder.destroy();
    }
  };
}
