import type { Socket } from 'node:net';
import type { Clock } from 'nori-io';
import { mustAscend } from 'nori-observe/invariants';
import { machineMemory } from '../../config/machine-memory.js';
import type { Logger } from '../../ports/logger.js';

/** A connection and the memory that it holds. */
export interface Consumer {
  /** Bytes of unread responses and incomplete requests. */
  readonly heldBytes: number;
  /** The remote address. */
  readonly client: string | undefined;
  /** Closes the connection, which frees its buffers. */
  destroy(): void;
}

/** Accounts for one request while its body arrives. */
export interface Arrival {
  /** Call for each chunk. */
  readonly received: (bytes: number) => void;
  /** Call when the request is complete or its client has disconnected. Idempotent. */
  readonly ended: () => void;
}

/** The connections are summed whenever this fraction of the limit has been transferred. */
const CHECKS_PER_LIMIT = 8;
const MEMORY_SHARE = 1 / 8;
const BUDGET_SHARE = 1 / 4;

/** The default limit of a port: an eighth of the memory that the process may use, or a quarter of its budget. */
export const defaultBufferBudget = (memoryBudgetBytes = Number.POSITIVE_INFINITY): number =>
  Math.min(machineMemory().usableBytes * MEMORY_SHARE, memoryBudgetBytes * BUDGET_SHARE);

/**
 * Bounds the memory of unread responses and incomplete requests across all connections of a port. Per-stream limits are
 * not enough, because a connection can have hundreds of streams and a node thousands of connections.
 *
 * The hot path only adds to a counter. After each eighth of the limit, the buffers of all connections are summed, and
 * the largest consumers are closed until the total is within the limit.
 */
export class BufferBudget {
  readonly #bytesMax: number;
  readonly #clock: Clock;
  readonly #logger: Logger;
  readonly #consumers: () => readonly Consumer[];
  readonly #unfinished = new WeakMap<object, number>();
  #countedBytes = 0;

  /** @param consumers returns all open connections */
  constructor(bytesMax: number, clock: Clock, logger: Logger, consumers: () => readonly Consumer[]) {
    this.#bytesMax = bytesMax;
    this.#clock = clock;
    this.#logger = logger;
    this.#consumers = consumers;
  }

  /** Call for each chunk of a request, and for each response in the event loop iteration that writes it. */
  count(bytes: number): void {
    const stepBytes = this.#bytesMax / CHECKS_PER_LIMIT;
    const isDue = this.#countedBytes < stepBytes && this.#countedBytes + bytes >= stepBytes;
    this.#countedBytes += bytes;
    // Deferred until this iteration's responses are written, and out of the connection's own callback.
    if (isDue) this.#clock.nextTurn(this.#enforce);
  }

  /** Starts accounting for a request on `connection`. */
  arriving(connection: object): Arrival {
    let held = 0;
    let isOver = false;
    const add = (bytes: number) => {
      held += bytes;
      this.#unfinished.set(connection, this.unfinishedBytes(connection) + bytes);
    };
    return {
      received: (bytes) => {
        // Data that arrives after the response is discarded.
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

  /** Bytes of the incomplete requests on `connection`. */
  unfinishedBytes(connection: object): number {
    return this.#unfinished.get(connection) ?? 0;
  }

  /** An HTTP/1.1 connection as a consumer. */
  consumerOf(socket: Socket): Consumer {
    const heldBytes = socket.writableLength + this.unfinishedBytes(socket);
    return { client: socket.remoteAddress, heldBytes, destroy: () => socket.destroy() };
  }

  readonly #enforce = (): void => {
    this.#countedBytes = 0;
    const consumers = this.#consumers().toSorted((a, b) => b.heldBytes - a.heldBytes);
    let total = 0;
    for (const { heldBytes } of consumers) total += heldBytes;
    for (const consumer of consumers) {
      if (total <= this.#bytesMax) return;
      const { client, heldBytes } = consumer;
      total -= heldBytes;
      this.#logger.warn(
        { client, heldBytes },
        'Closed a client connection that buffered too many unread responses or incomplete requests',
      );
      consumer.destroy();
    }
  };
}
