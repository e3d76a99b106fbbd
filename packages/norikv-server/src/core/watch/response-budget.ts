import type { Clock } from 'nori-io';

const BATCH_BYTES = 512 * 1024;
const SCARCE_BATCH_BYTES = 16 * 1024;
/** The paced rate, at most 8 MiB/s. It is less than `StalledClients` frees by resetting streams. */
const PACED = { bytesPerMsMax: 8 * 1024, partPerMs: 1 / 8192 };
const BURST_BYTES = 1024 * 1024;
/** Waiting readers are woken in turn, so many at each interval. */
const WAKE_INTERVAL_MS = 20;
const WAKES_MAX = 64;

export interface PacedReader {
  wake(): void;
}

/**
 * Counts the changes that wait for the consumers of one node, and limits their growth in two steps:
 *
 * 1. Batches become small. A batch still has at least one log entry or key, which may be large.
 * 2. Reads for a single watch are paced: those of its initial state, and those with which it catches up. They never
 *    stop, because stalled consumers may hold their batches indefinitely. The live tail is shared, and is not paced.
 */
export class ResponseBudget {
  readonly #clock: Clock;
  readonly #pacedBytes: number;
  readonly #bytesPerMs: number;
  readonly #waiting = new Set<PacedReader>();
  #heldBytes = 0;
  #reservedBytes = 0;
  /** When the bytes read so far are within the paced rate. */
  #pacedUntilMs = 0;

  /** @param pacedBytes where step 2 begins. Step 1 begins at half of it */
  constructor(clock: Clock, pacedBytes: number) {
    this.#pacedBytes = pacedBytes;
    this.#bytesPerMs = Math.min(PACED.bytesPerMsMax, pacedBytes * PACED.partPerMs);
    this.#clock = clock;
  }

  /** Whether reads over a long link may exceed `bytesMax`. */
  get isAmple(): boolean {
    return this.#heldBytes < this.#pacedBytes / 4;
  }

  get isScarce(): boolean {
    return this.#heldBytes >= this.#pacedBytes / 2;
  }

  /** The size of the next read or batch. A single log entry may exceed it. */
  get bytesMax(): number {
    return this.isScarce ? SCARCE_BATCH_BYTES : BATCH_BYTES;
  }

  hold(bytes: number): void {
    this.#heldBytes += bytes;
  }

  release(bytes: number): void {
    this.#heldBytes -= bytes;
  }

  /** Whether a read may start now. If not, the reader is woken later to ask again. */
  mayRead(reader: PacedReader): boolean {
    if (this.#hasRoom) return true;
    if (this.#waiting.size === 0) this.#scheduleWakes();
    this.#waiting.add(reader);
    return false;
  }

  /** Counts a read in flight with its largest size. Returns the function to call when it has ended. */
  reserve(bytes: number): () => void {
    this.#reservedBytes += bytes;
    this.countRead(bytes);
    return () => {
      this.countRead(-bytes);
      this.#reservedBytes -= bytes;
    };
  }

  /** Counts the result of a read towards the paced rate. */
  countRead(bytes: number): void {
    if (!this.#isPaced) return;
    this.#pacedUntilMs = Math.max(this.#pacedUntilMs, this.#clock.monotonic()) + bytes / this.#bytesPerMs;
  }

  get #isPaced(): boolean {
    return this.#heldBytes + this.#reservedBytes >= this.#pacedBytes;
  }

  get #hasRoom(): boolean {
    return !this.#isPaced || (this.#pacedUntilMs - this.#clock.monotonic()) * this.#bytesPerMs < BURST_BYTES;
  }

  #scheduleWakes(): void {
    this.#clock.setTimer(WAKE_INTERVAL_MS, () => this.#wakeSome(), { unref: true });
  }

  #wakeSome(): void {
    const due: PacedReader[] = [];
    for (const reader of this.#hasRoom ? this.#waiting : []) {
      this.#waiting.delete(reader);
      if (due.push(reader) === WAKES_MAX) break;
    }
    if (this.#waiting.size > 0) this.#scheduleWakes();
    for (const reader of due) reader.wake();
  }
}
