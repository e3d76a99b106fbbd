import type { ClientClock } from '../clock.js';

/** The period of {@link ChannelHealth.tick}. */
export const TICK_MS = 50;

const QUIET_MS = 200;
const PROBE_TIMEOUT_MS = 400;
const PROBE_ROUND_TRIPS = 4;
const AVOID_MS = 1_000;
/** How long the result of a health check is used. */
const READINESS_MS = 1_000;
const UNREADINESS_MS = 200;
/** How long a connection may return no result, and the most that uploads add to that. */
const STALL_MS = 2_000;
const STALL_UPLOAD_MS = 2_000;
/** The time between two refusals counts as a stall if it is shorter than this. */
const REFUSAL_GAP_MS = 1_500;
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
 * A proxy may send health checks to other nodes. So the connection is also *stalled* if it has owed a result for two
 * seconds and returned none.
 *
 * Time is counted in ticks, so a pause of this process counts as one tick, however long it is.
 */
export class ChannelHealth {
  /** Operations bypass the node, even if it is their leader. */
  isFrozen = false;
  /** The node gets only the operations for which it is the leader, while there is a better one. */
  isAvoided = false;
  /** The node's latest notice says that it cannot reach a quorum. */
  lacksQuorum = false;
  /** An operation that needs a quorum has been sent since the last result. Stale reads then prove nothing. */
  needsQuorum = false;
  readonly #clock: ClientClock;
  #isStalled = false;
  #hasOwed = false;
  /** How long a result has been owed since the last one. */
  #owedMs = 0;
  #refusedAtMs = Number.NEGATIVE_INFINITY;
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

  get roundTripMs(): number {
    return this.#roundTripMs;
  }

  /** The connection should be replaced. */
  get isSuspect(): boolean {
    return this.isFrozen || this.#isStalled;
  }

  /** The node has failed a health check, and has returned no result for a while. */
  get isHoldingUnready(): boolean {
    return this.#owedMs > QUIET_MS && this.#lastCheck?.isReady === false;
  }

  /** Starts watching a new connection, or with undefined stops. Avoidance continues across connections. */
  attach(connection: Probed | undefined, handshakeMs = 0): void {
    this.#connection = connection;
    this.#roundTripMs = handshakeMs;
    this.#quietMs = 0;
    this.#frozenAfterMs = undefined;
    this.#lastCheck = undefined;
    this.isFrozen = this.lacksQuorum = this.#isStalled = false;
    this.#owedMs = 0;
  }

  /** A result has arrived, or an error that is the operation's own. */
  answered(isStale: boolean): void {
    if (isStale && this.needsQuorum) return;
    this.needsQuorum = this.#isStalled = false;
    this.#owedMs = 0;
    this.#refusedAtMs = Number.NEGATIVE_INFINITY;
  }

  /** A large request or response has made progress. */
  transferred(): void {
    this.#isStalled = false;
    this.#owedMs = 0;
  }

  /** The node could not serve an operation. */
  refused(): void {
    const nowMs = this.#clock.monotonic();
    if (nowMs - this.#refusedAtMs < REFUSAL_GAP_MS) this.#owedMs += nowMs - this.#refusedAtMs;
    this.#refusedAtMs = nowMs;
    this.#isStalled ||= this.#owedMs >= STALL_MS;
  }

  /** Counts a tick during which a result was due. */
  owe(inFlightBytes: number): void {
    this.#owedMs += TICK_MS;
    this.#hasOwed = true;
    this.#isStalled ||= this.#owedMs >= STALL_MS + Math.min(uploadMs(inFlightBytes), STALL_UPLOAD_MS);
  }

  /** Whether the connection is stalled. True only once, until a result is due again. */
  takeStall(): boolean {
    const isNew = this.#isStalled && this.#hasOwed;
    this.#hasOwed = false;
    return isNew;
  }

  /** Declares the connection stalled until its next result. */
  stall(): void {
    this.#isStalled = true;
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
    if (this.lacksQuorum) return false;
    const last = this.#lastCheck;
    const validMs = last?.isReady ? READINESS_MS : UNREADINESS_MS;
    if (last !== undefined && this.#clock.monotonic() - last.atMs < validMs) return last.isReady;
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
