import type { Clock } from 'nori-io';

const SLICE_MS = 2;
/** Steps between two clock reads. */
const STRIDE = 16;

/** Splits long work on the event loop into slices of a few milliseconds. Call `isOver` after each step. */
export class TimeSlice {
  readonly #clock: Clock;
  #endMs: number;
  #untilCheck = STRIDE;

  constructor(clock: Clock) {
    this.#clock = clock;
    this.#endMs = clock.monotonic() + SLICE_MS;
  }

  /** True if the slice is used up. Await {@link TimeSlice.next} before continuing. */
  isOver(): boolean {
    if (--this.#untilCheck > 0) return false;
    this.#untilCheck = STRIDE;
    return this.#clock.monotonic() >= this.#endMs;
  }

  /** Yields to the event loop and starts the next slice. */
  async next(): Promise<void> {
    await new Promise<void>((resolve) => this.#clock.nextTurn(resolve));
    this.#endMs = this.#clock.monotonic() + SLICE_MS;
  }
}
