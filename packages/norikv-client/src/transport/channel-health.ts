import type { ClientClock } from '../clock.js';

/** The period of {@link ChannelHealth.tick}. */
export const TICK_MS = 50;

const QUIET_MS = 200;
const PROBE_TIMEOUT_MS = 400;
const PROBE_ROUND_TRIPS = 4;
const AVOID_MS = 1_000;
/** How long the result of a health check is used. */
const READINESS_MS = 1_000;
/** A probe waits behind the requests that were written before it. This rate, 1 Mbit/s, allows for a slow link. */
const UPLOAD_BYTES_PER_MS = 125;

/** How long the upload of `bytes` may take before silence counts against the node. */
export const uploadMs = (bytes: number): number => bytes / UPLOAD_BYTES_PER_MS;

/** The part of a connection that health checks use. */
export interface Probed {
  /** When anything last arrived. */
  readonly receivedMs: number;
  /** Resolves to whether the node is ready. Never rejects. */
  checkHealth(): Promise<boolean>;
}

/**
 * Detects that the node of one channel is frozen, and remembers that it should be avoided.
 *
 * 1. While operations are in flight and nothing arrives for 200 ms, it sends a health check.
 * 2. If still nothing arrives, the node is *frozen* until anything does, and *avoided*.
 *    A node that reports that it is not ready is avoided too.
 * 3. An avoided node gets a health check every second, until one finds it ready.
 *
 * Time is counted in ticks, so a pause of this process counts as one tick, however long it is.
 */
export class ChannelHealth {
  /** Operations bypass the node, even if it is their leader. */
  isFrozen = false;
  /** The node gets only the operations for which it is the leader, while there is a better one. */
  isAvoided = false;
  readonly #clock: ClientClock;
  #connection: Probed | undefined;
  #receivedMs = 0;
  #quietMs = 0;
  #avoidedMs = 0;
  /** The silence after which the node is frozen. Undefined while no probe is in flight. */
  #frozenAfterMs: number | undefined;
  /** The fastest response on this connection. */
  #roundTripMs = 0;
  #lastCheck: { readonly isReady: boolean; readonly atMs: number } | undefined;

  constructor(clock: ClientClock) {
    this.#clock = clock;
  }

  /** How long a frozen node has been silent. 0 unless it is frozen. */
  get silentMs(): number {
    return this.isFrozen ? this.#quietMs : 0;
  }

  /** Starts watching a new connection, or with undefined stops. Avoidance continues across connections. */
  attach(connection: Probed | undefined, handshakeMs = 0): void {
    this.#connection = connection;
    this.#roundTripMs = handshakeMs;
    this.#quietMs = 0;
    this.#frozenAfterMs = undefined;
    this.#lastCheck = undefined;
    this.isFrozen = false;
  }

  observe(responseMs: number): void {
    if (responseMs < this.#roundTripMs) this.#roundTripMs = responseMs;
  }

  avoid(): void {
    this.isAvoided = true;
    this.#avoidedMs = 0;
  }

  /** Whether the node is ready, by a recent health check. Without one, starts one and returns undefined. */
  readiness(): boolean | undefined {
    const last = this.#lastCheck;
    if (last !== undefined && this.#clock.monotonic() - last.atMs < READINESS_MS) return last.isReady;
    this.check();
    return undefined;
  }

  /** Sends a health check, unless one is in flight. */
  check(inFlightBytes = 0): void {
    if (this.#connection !== undefined && this.#frozenAfterMs === undefined)
      void this.#probe(this.#connection, inFlightBytes);
  }

  /** Returns whether further ticks are needed. */
  tick(inFlightBytes: number, expectedSilenceMs = 0): boolean {
    const connection = this.#connection;
    if (connection === undefined) return false;
    const isWaiting = inFlightBytes > 0 || this.#frozenAfterMs !== undefined;
    this.#quietMs = isWaiting && connection.receivedMs === this.#receivedMs ? this.#quietMs + TICK_MS : 0;
    this.#receivedMs = connection.receivedMs;
    this.isFrozen = this.#frozenAfterMs !== undefined && this.#quietMs >= this.#frozenAfterMs;
    if (this.isFrozen) this.avoid();
    else if (this.isAvoided) this.#avoidedMs += TICK_MS;
    const isDue = this.#quietMs > QUIET_MS + expectedSilenceMs || this.#avoidedMs >= AVOID_MS;
    if (isDue) this.check(inFlightBytes);
    return isWaiting || this.isAvoided;
  }

  async #probe(connection: Probed, inFlightBytes: number): Promise<void> {
    const timeoutMs = Math.max(PROBE_TIMEOUT_MS, PROBE_ROUND_TRIPS * this.#roundTripMs) + uploadMs(inFlightBytes);
    this.#frozenAfterMs = this.#quietMs + timeoutMs;
    const isReady = await connection.checkHealth();
    if (connection !== this.#connection) return;
    this.#frozenAfterMs = undefined;
    this.#quietMs = 0;
    this.#lastCheck = { isReady, atMs: this.#clock.monotonic() };
    if (isReady && this.#avoidedMs < AVOID_MS) return;
    this.#avoidedMs = 0;
    this.isAvoided = !isReady;
  }
}
