import type { ClientTimer } from '../clock.js';
import type { ResolvedOptions } from '../options.js';

/** The connection that a {@link Keepalive} watches. */
export interface Pinged {
  /** When anything last arrived, in monotonic milliseconds. */
  receivedMs(): number;
  /** Calls `onReply` if a reply arrives, after it has updated `receivedMs`. */
  ping(onReply: () => void): void;
  onSilent(error: Error): void;
}

/** Pings a connection that has been silent for `pingIntervalMs`, and reports it if it stays so for `pingTimeoutMs`. */
export class Keepalive {
  readonly #options: ResolvedOptions;
  readonly #connection: Pinged;
  #timer: ClientTimer | undefined;
  #isStopped = false;

  constructor(options: ResolvedOptions, connection: Pinged) {
    this.#options = options;
    this.#connection = connection;
    this.#schedule(options.pingIntervalMs);
  }

  stop(): void {
    this.#isStopped = true;
    this.#timer?.cancel();
  }

  #schedule(delayMs: number): void {
    if (this.#isStopped) return;
    const { clock, pingIntervalMs } = this.#options;
    this.#timer?.cancel();
    this.#timer = clock.setTimer(delayMs, () => {
      const leftMs = pingIntervalMs - (clock.monotonic() - this.#connection.receivedMs());
      if (leftMs > 0) this.#schedule(leftMs);
      else this.#ping();
    });
  }

  #ping(): void {
    const { clock, pingIntervalMs, pingTimeoutMs } = this.#options;
    const sentMs = clock.monotonic();
    this.#timer = clock.setTimer(pingTimeoutMs, () => {
      // If this process was paused, the reply may be waiting in the socket. Let I/O run first.
      clock.nextTurn(() => {
        if (this.#isStopped) return;
        if (this.#connection.receivedMs() >= sentMs) this.#schedule(pingIntervalMs);
        else this.#connection.onSilent(new Error(`No reply to a ping within ${pingTimeoutMs} ms`));
      });
    });
    this.#connection.ping(() => this.#schedule(pingIntervalMs));
  }
}
