import type { Clock, TimerHandle } from 'nori-io';
import type { Logger } from '../../ports/logger.js';

/** A watch that can be disconnected to free its response. */
export interface WatchConsumer {
  reset(): void;
}

/** How long a client may take to read a response while other watches wait for memory. */
const STALLED_MS = 2_000;

/**
 * Bounds the large responses that watches have encoded and their clients have not read. It is separate from the
 * `BufferBudget` of operations, so a stalled watch never closes a connection.
 *
 * Beyond the limit, a watch waits before it encodes its response. Until then its changes are mostly shared with other
 * watches. While any watch waits, those that have held a response for long are reset, and resume from a cursor.
 */
export class WatchBudget {
  readonly #bytesMax: number;
  readonly #clock: Clock;
  readonly #logger: Logger;
  /** Both are in the order of arrival. */
  readonly #held = new Map<WatchConsumer, { readonly bytes: number; readonly sinceMs: number }>();
  readonly #waiting = new Map<WatchConsumer, { readonly bytes: number; readonly resume: () => void }>();
  #heldBytes = 0;
  #sweep: TimerHandle | undefined;

  constructor(bytesMax: number, clock: Clock, logger: Logger) {
    this.#bytesMax = bytesMax;
    this.#clock = clock;
    this.#logger = logger;
  }

  /** Resolves when the bytes are granted, or at {@link release}. A consumer has one grant at a time. */
  acquire(consumer: WatchConsumer, bytes: number): Promise<void> {
    return new Promise((resume) => {
      this.#waiting.set(consumer, { bytes, resume });
      this.#grant();
    });
  }

  /** Returns the consumer's grant, or ends its wait. Idempotent. */
  release(consumer: WatchConsumer): void {
    this.#waiting.get(consumer)?.resume();
    this.#waiting.delete(consumer);
    this.#heldBytes -= this.#held.get(consumer)?.bytes ?? 0;
    if (this.#held.delete(consumer)) this.#grant();
  }

  #grant(): void {
    for (const [consumer, { bytes, resume }] of this.#waiting) {
      if (this.#heldBytes > 0 && this.#heldBytes + bytes > this.#bytesMax) {
        this.#sweep ??= this.#clock.setTimer(STALLED_MS / 10, () => this.#resetStalled(), { unref: true });
        return;
      }
      this.#waiting.delete(consumer);
      this.#held.set(consumer, { bytes, sinceMs: this.#clock.monotonic() });
      this.#heldBytes += bytes;
      resume();
    }
  }

  #resetStalled(): void {
    const stalledBeforeMs = this.#clock.monotonic() - STALLED_MS;
    let watches = 0;
    for (const [consumer, { sinceMs }] of this.#held) {
      if (this.#waiting.size === 0 || sinceMs > stalledBeforeMs) break;
      watches++;
      consumer.reset();
      this.release(consumer);
    }
    if (watches > 0) this.#logger.warn({ watches }, 'Reset stalled watch streams to free their unread responses');
    this.#sweep = undefined;
    this.#grant();
  }
}
