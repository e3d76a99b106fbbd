import type { Clock } from 'nori-io';

/** A TLS handshake costs several milliseconds of CPU, and a plaintext session with its first request about one. */
const STARTS_PER_TURN = 4;
const ACTIVE_MAX = 128;
/** After this long, a handshake no longer counts as active, so that stalled clients do not block the others. */
const ACTIVE_MS = 1_000;

/**
 * Admits new connections in order of arrival. Their TLS handshakes and HTTP sessions start on the event loop, so a
 * thousand at once would delay Raft heartbeats for longer than an election timeout.
 *
 * - Only a few connections start in one event loop iteration. Timers and other sockets are served in between.
 * - Only so many handshakes are active, which bounds the work when all their clients respond at once.
 * - Stalled handshakes accumulate at no more than `ACTIVE_MAX` per `ACTIVE_MS` until they time out. That bounds
 *   OpenSSL's memory; a waiting connection has none of it.
 */
export class HandshakeLimiter {
  readonly #clock: Clock;
  readonly #waiting = new Set<() => void>();
  #active = 0;
  #isScheduled = false;
  /** Connections that have skipped the queue in this event loop iteration. */
  #passed = 0;

  constructor(clock: Clock) {
    this.#clock = clock;
  }

  get hasWaiting(): boolean {
    return this.#waiting.size > 0;
  }

  /** Admits a connection that needs no handshake. Outside a storm, `start` runs before this returns. */
  pass(start: () => void): void {
    if (this.#waiting.size > 0 || this.#passed === STARTS_PER_TURN) {
      this.#waiting.add(start);
      this.#schedule();
      return;
    }
    if (this.#passed++ === 0) {
      this.#clock.nextTurn(() => {
        this.#passed = 0;
      });
    }
    start();
  }

  /** Queues a handshake. Call the result when the handshake ends, whether or not it has started. It is idempotent. */
  add(start: () => void): () => void {
    let release: (() => void) | undefined;
    const admit = (): void => {
      this.#active++;
      const timer = this.#clock.setTimer(ACTIVE_MS, () => release?.(), { unref: true });
      release = () => {
        release = undefined;
        timer.cancel();
        this.#active--;
        this.#schedule();
      };
      start();
    };
    this.#waiting.add(admit);
    this.#schedule();
    return () => {
      this.#waiting.delete(admit);
      release?.();
    };
  }

  #schedule(): void {
    if (this.#isScheduled || this.#waiting.size === 0 || this.#active >= ACTIVE_MAX) return;
    this.#isScheduled = true;
    this.#clock.nextTurn(() => {
      let started = 0;
      for (const admit of this.#waiting) {
        if (started++ === STARTS_PER_TURN || this.#active >= ACTIVE_MAX) break;
        this.#waiting.delete(admit);
        admit();
      }
      this.#isScheduled = false;
      this.#schedule();
    });
  }
}
