import type { Clock } from './client-scope.js';

/** A consumer that is further behind may be reading responses whose `synced` is out of date. */
const TOLERATED_MS = 500;
const LAG_MAX_MS = 2_000;
/** Waiting weighs this much more than working, so that a busy consumer that keeps up does not count as behind. */
const WAIT_WEIGHT = 10;

/**
 * Estimates how long the responses of a watch wait for its consumer. They wait in sockets, proxies and `fetch`, where
 * the client cannot see them. The estimate grows while the consumer is away, and shrinks while it waits for the node.
 */
export class ConsumerLag {
  readonly #clock: Clock;
  #lagMs = 0;
  #sinceMs = 0;

  constructor(clock: Clock) {
    this.#clock = clock;
  }

  get mayBeBehind(): boolean {
    return this.#lagMs > TOLERATED_MS;
  }

  /** Records that no response is waiting. */
  reset(): void {
    this.#lagMs = 0;
    this.#sinceMs = this.#clock.now();
  }

  /** Counts the time until `read` settles as waiting, and the time before as working. */
  async wait<Result>(read: Promise<Result>): Promise<Result> {
    this.#add(1);
    const result = await read;
    this.#add(-WAIT_WEIGHT);
    return result;
  }

  #add(weight: number): void {
    const nowMs = this.#clock.now();
    this.#lagMs = Math.max(0, Math.min(this.#lagMs + weight * (nowMs - this.#sinceMs), LAG_MAX_MS));
    this.#sinceMs = nowMs;
  }
}
