import type { Clock } from 'nori-io';

/** The most expensive requests take about a millisecond each before their first I/O. */
const TASKS_PER_TURN = 64;
/** Decoding takes that long for this many bytes, if they are nothing but empty fields. */
const BYTES_PER_TASK = 4096;

/**
 * Limits how many requests of a port start in one iteration of the event loop.
 *
 * One read from a socket can hold thousands of small requests, and Node.js would serve them all before it runs a timer
 * or reads a heartbeat of Raft. So the first requests of an iteration start at once, and the others wait in order.
 */
export class TurnLimiter {
  readonly #clock: Clock;
  /** The weight of each task that waits. */
  readonly #waiting = new Map<() => void, number>();
  #started = 0;

  constructor(clock: Clock) {
    this.#clock = clock;
  }

  run(task: () => void, weight = 1): void {
    if (this.#started >= TASKS_PER_TURN) {
      this.#waiting.set(task, weight);
      return;
    }
    if (this.#started === 0) this.#clock.nextTurn(() => this.#nextTurn());
    this.#started += weight;
    task();
  }

  /** Resolves when a message of this size may be decoded. A large one takes a whole iteration. */
  beforeDecoding(bytes: number): Promise<void> {
    return new Promise((resolve) => this.run(resolve, 1 + bytes / BYTES_PER_TASK));
  }

  /** Drops a task that still waits. */
  cancel(task: () => void): void {
    this.#waiting.delete(task);
  }

  #nextTurn(): void {
    this.#started = 0;
    for (const [task, weight] of this.#waiting) {
      if (this.#started >= TASKS_PER_TURN) return;
      this.#waiting.delete(task);
      this.run(task, weight);
    }
  }
}
