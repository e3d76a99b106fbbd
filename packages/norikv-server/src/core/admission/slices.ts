import type { Clock } from 'nori-io';

/** What one event loop iteration may start. Each limit keeps it to tens of milliseconds, far below a heartbeat. */
const OPERATIONS_MAX = 2048;
const BYTES_MAX = 4 * 1024 * 1024;
/** Light accounts may go on up to this multiple, so that a burst which spends every slice does not delay them. */
const LIGHT_FACTOR = 2;

/** Limits the work that all accounts start in one event loop iteration, so that heartbeats and timers stay on time. */
export class Slices {
  readonly #clock: Clock;
  #waiting: (() => void)[] = [];
  readonly #light: (() => void)[] = [];
  #takesNewest = false;
  #operations = 0;
  #bytes = 0;
  #isScheduled = false;

  constructor(clock: Clock) {
    this.#clock = clock;
  }

  hasRoom(isLight: boolean): boolean {
    if (isLight) return this.#operations < LIGHT_FACTOR * OPERATIONS_MAX && this.hasRoomForLookups;
    return this.#operations < OPERATIONS_MAX && this.#bytes < BYTES_MAX;
  }

  /** Whether reads that have started earlier, and have waited for a barrier, may look their values up now. */
  get hasRoomForLookups(): boolean {
    return this.#bytes < LIGHT_FACTOR * BYTES_MAX;
  }

  /** A slice ends only once it is half spent, so that a node with little work schedules nothing. */
  spend(operations: number, bytes: number): void {
    this.#operations += operations;
    this.#bytes += bytes;
    if (2 * this.#operations >= OPERATIONS_MAX || 2 * this.#bytes >= BYTES_MAX) this.#schedule();
  }

  /** Calls `run` in a later slice. Light accounts take turns with the others, which keep the order of these calls. */
  wait(run: () => void, isLight: boolean = false): void {
    (isLight ? this.#light : this.#waiting).push(run);
    this.#schedule();
  }

  #schedule(): void {
    if (this.#isScheduled) return;
    this.#isScheduled = true;
    this.#clock.nextTurn(this.#next);
  }

  readonly #next = (): void => {
    this.#isScheduled = false;
    this.#operations = this.#bytes = 0;
    const count = this.#waiting.length;
    let started = 0;
    while ((started < count || this.#light.length > 0) && this.hasRoom(false)) {
      // A get counts as light until its value is found, so hundreds of large ones can queue here. In FIFO order, a
      // small get would wait for them all. In LIFO order, the oldest would starve. So the two ends of the queue
      // alternate.
      this.#takesNewest = !this.#takesNewest;
      (this.#takesNewest ? this.#light.pop() : this.#light.shift())?.();
      if (started < count && (started === 0 || this.hasRoom(false))) this.#waiting[started++]!();
    }
    if (started > 0) this.#waiting = this.#waiting.slice(started);
  };
}
