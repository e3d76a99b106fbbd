import type { Clock } from 'nori-io';
import { NodeError } from '../../domain/node-error.js';
import type { ScanQuery } from '../../ports/kv.js';

const SLICE_MS = 2;
const STEPS_PER_CLOCK_READ = 16;
const BYTES_PER_CLOCK_READ = 1024 * 1024;

/** Keeps a scan from blocking the event loop: yields after each time slice, and checks for cancellation then. */
export class ScanSlicer {
  readonly #query: Pick<ScanQuery, 'deadlineMs' | 'signal'>;
  readonly #clock: Clock;
  #sliceStartMs: number;
  #steps = 0;
  #bytes = 0;
  #skipUntilMs = Number.POSITIVE_INFINITY;

  constructor(query: Pick<ScanQuery, 'deadlineMs' | 'signal'>, clock: Clock) {
    this.#query = query;
    this.#clock = clock;
    this.#sliceStartMs = clock.monotonic();
  }

  /** Lets the scan skip deleted and expired keys, or count keys, for so long from now. */
  allowSkipping(durationMs: number): void {
    this.#skipUntilMs = this.#clock.monotonic() + durationMs;
  }

  /** False: the page should end with the progress it has made. */
  get maySkip(): boolean {
    return this.#clock.monotonic() < this.#skipUntilMs;
  }

  /** Counts bytes that were read, so that large values trigger an earlier clock check. */
  read(bytes: number): void {
    this.#bytes += bytes;
  }

  /** Call after each step. Returns a promise to await if the slice is used up. */
  pause(): Promise<void> | undefined {
    if (++this.#steps < STEPS_PER_CLOCK_READ && this.#bytes < BYTES_PER_CLOCK_READ) return undefined;
    this.#steps = 0;
    this.#bytes = 0;
    return this.#clock.monotonic() - this.#sliceStartMs >= SLICE_MS ? this.#yield() : undefined;
  }

  /** Call after a long step, with the disk read that it has started, if any. */
  pauseAfterRead(pendingRead: Promise<void> | undefined): Promise<void> | undefined {
    this.#steps = STEPS_PER_CLOCK_READ;
    return pendingRead === undefined ? this.pause() : this.#await(pendingRead);
  }

  async #await(pendingRead: Promise<void>): Promise<void> {
    await pendingRead;
    this.check();
    this.#sliceStartMs = this.#clock.monotonic();
  }

  async #yield(): Promise<void> {
    this.check();
    await new Promise<void>((resolve) => this.#clock.nextTurn(resolve));
    this.#sliceStartMs = this.#clock.monotonic();
  }

  /** @throws NodeError `CANCELLED`, `DEADLINE_EXCEEDED` */
  check(): void {
    if (this.#query.signal?.aborted === true) throw new NodeError('CANCELLED', 'The scan was cancelled.');
    if (this.#clock.monotonic() >= this.#query.deadlineMs) {
      throw new NodeError(
        'DEADLINE_EXCEEDED',
        'The deadline passed before the page was complete. Use a smaller limit.',
      );
    }
  }
}
