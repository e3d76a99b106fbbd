import type { Clock } from 'nori-io';
import type { Transfer, WorkerInfo } from '../../ports/workers.js';

/** A worker counts as sending for this long after its last chunk, which bridges the gap between two snapshots. */
const LINGER_MS = 2_000;

/**
 * Divides a node's rate limits among those of its workers that are sending. They learn of each other through their
 * reports to the supervisor. Until its own report has come back, a worker takes only its share among all workers, so
 * workers that begin together stay within the limit.
 */
export class RateShares {
  readonly #clock: Clock;
  readonly #worker: number;
  readonly #workers: () => readonly WorkerInfo[] | undefined;
  readonly #usedMs = new Map<Transfer, number>();

  /** @param workers undefined unless the node has a supervisor */
  constructor(clock: Clock, worker: number, workers: () => readonly WorkerInfo[] | undefined) {
    this.#clock = clock;
    this.#worker = worker;
    this.#workers = workers;
  }

  /** Records that this worker is sending, and returns its part of the rate: above 0 and at most 1. */
  use(transfer: Transfer): number {
    const workers = this.#workers();
    if (workers === undefined) return 1;
    this.#usedMs.set(transfer, this.#clock.monotonic());
    const senders = workers.filter(({ report }) => report?.sending?.includes(transfer));
    return 1 / Math.max(1, (senders.some(({ number }) => number === this.#worker) ? senders : workers).length);
  }

  get sending(): Transfer[] {
    const nowMs = this.#clock.monotonic();
    return [...this.#usedMs].flatMap(([transfer, usedMs]) => (nowMs - usedMs < LINGER_MS ? [transfer] : []));
  }
}
