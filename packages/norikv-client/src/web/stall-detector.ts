import type { Exchange } from './exchange.js';
import type { Failure } from './response.js';

/** Silence after which a health check is sent, or two round trips if that is longer. */
const QUIET_MS = 200;
/** How long a health check may take, or four round trips if that is longer. */
const PROBE_MS = 400;
/** How long an operation may make no progress on a node that responds to other requests. */
const SLOW_MS = 2_000;
/** The same after this much silence, during which the connection may have been dropped. */
const IDLE_MS = 3_000;
/** `fetch` reports no progress for uploads. These are the slowest links on which a request is not sent twice. */
const UPLOAD_BYTES_PER_MS = 64;
/** The same, if a health check waits behind the uploads. */
const SHARED_UPLOAD_BYTES_PER_MS = 500;
/**
 * Browsers open six HTTP/1.1 connections per host, and Cloudflare Workers six in all. Beyond this many requests to a
 * frozen node, small ones are aborted so that the retries find a connection.
 */
const FROZEN_REQUESTS_KEPT = 3;
const SMALL_BYTES_MAX = 16 * 1024;
/** A timer this late means that the client was paused, or that its tab is in the background. */
export const LATE_MS = 100;

/**
 * Decides when an attempt should be repeated, on another endpoint or connection. It stays in flight, and may succeed.
 *
 * - Frozen: nothing has arrived from the endpoint, not even for a health check. Concurrent attempts share one check.
 * - Slow: this attempt makes no progress, whatever else arrives. Its copy needs a token of the client's budget.
 * - Isolated: a health check has found the node without a quorum.
 *
 * Both limits double with each stall of the call, and grow with the bytes being uploaded. After a late timer, one
 * verdict is postponed so that waiting responses are read first. Only one is, because a background tab's timers are
 * always late.
 */
export class StallDetector {
  readonly #exchange: Exchange;
  readonly #factor: number;
  readonly #slowMs: number;
  /** The most that uploads may delay the verdict "frozen". */
  readonly #uploadMsMax: number;
  readonly #onStall: (failure: Failure) => void;
  #timer: ReturnType<typeof setTimeout> | undefined;
  #wasLate = false;
  /** The last health check that this attempt waited for: when it was sent, and when the silence before it began. */
  #probe: { readonly sentMs: number; readonly silentSinceMs: number } | undefined;

  /**
   * @param stalls how many attempts of the call have stalled
   * @param untried how many endpoints the call has yet to try. A short deadline is shared with them
   * @param queuedMs the attempt is not slow for this long, because the node may have queued it
   */
  constructor(exchange: Exchange, stalls: number, untried: number, onStall: (failure: Failure) => void, queuedMs = 0) {
    const leftMs = exchange.sender.timeLeftMs();
    this.#exchange = exchange;
    this.#factor = 2 ** stalls;
    const { heardMs, roundTripMs } = exchange.endpoint;
    const wasIdle = stalls === 0 && roundTripMs > 0 && exchange.progressMs - heardMs > IDLE_MS;
    const limitMs = wasIdle ? Math.max(QUIET_MS + PROBE_MS, 6 * roundTripMs) : SLOW_MS * this.#factor;
    const slowMs = Math.min(limitMs, untried > 0 ? leftMs / (untried + 1) : Number.POSITIVE_INFINITY);
    this.#slowMs = Math.max(slowMs, queuedMs);
    this.#uploadMsMax = leftMs / 2;
    this.#onStall = onStall;
    this.#check({ isLate: false });
  }

  /** Stops watching. A silent endpoint is demoted, or callers that cancel early would never leave a frozen node. */
  stop(): void {
    if (this.#timer === undefined) return;
    clearTimeout(this.#timer);
    this.#timer = undefined;
    const { endpoint, context } = this.#exchange;
    if (performance.now() - this.#silentSinceMs >= this.#quietMs) context.endpoints.demote(endpoint);
  }

  get #silentSinceMs(): number {
    return Math.max(this.#exchange.progressMs, this.#exchange.endpoint.heardMs);
  }

  get #quietMs(): number {
    return Math.max(QUIET_MS, 2 * this.#exchange.endpoint.roundTripMs);
  }

  /** With one endpoint, a health check may have reached another node than the attempt. */
  get #isIsolated(): boolean {
    const { endpoint, context, progressMs } = this.#exchange;
    return endpoint.noQuorumMs > progressMs + QUIET_MS - 1 && context.endpoints.all.length > 1;
  }

  #check({ isLate }: { readonly isLate: boolean }): void {
    const nowMs = performance.now();
    const { endpoint, context, progressMs } = this.#exchange;
    const patienceMs = this.#isIsolated ? 0 : this.#slowMs + endpoint.attemptBytes / UPLOAD_BYTES_PER_MS;
    const slowAtMs = progressMs + patienceMs;
    const frozenAtMs = this.#frozenAtMs(nowMs);
    let waitMs = Math.floor(Math.min(slowAtMs - nowMs, frozenAtMs - nowMs, QUIET_MS));
    if (waitMs <= 0) {
      if (isLate && !this.#wasLate) this.#wasLate = true;
      else if (frozenAtMs < nowMs + 1 || this.#isIsolated || context.copies.take()) {
        this.#report({ isFrozen: frozenAtMs < nowMs + 1 }, Math.round(nowMs - progressMs));
        return;
      } else context.endpoints.demote(endpoint);
      waitMs = QUIET_MS;
    }
    this.#timer = setTimeout(() => this.#check({ isLate: performance.now() > nowMs + waitMs + LATE_MS }), waitMs);
  }

  /** Returns when the endpoint will count as frozen if it stays silent. Sends a health check if one is due. */
  #frozenAtMs(nowMs: number): number {
    const { endpoint, context } = this.#exchange;
    const silentSinceMs = this.#silentSinceMs;
    // With one endpoint, a health check would take another connection. Timers may fire a millisecond early.
    if (context.endpoints.all.length === 1 || nowMs + 1 < silentSinceMs + this.#quietMs)
      return Number.POSITIVE_INFINITY;
    const probeMs = Math.max(PROBE_MS, 4 * endpoint.roundTripMs);
    if (this.#probe?.silentSinceMs !== silentSinceMs) {
      // An older check may have been aborted with its call.
      if (endpoint.probedMs <= Math.max(endpoint.heardMs, silentSinceMs - probeMs)) void this.#checkHealth();
      this.#probe = { sentMs: Math.max(endpoint.probedMs, silentSinceMs), silentSinceMs };
    }
    const uploadMs = Math.min(endpoint.attemptBytes / SHARED_UPLOAD_BYTES_PER_MS, this.#uploadMsMax);
    return this.#probe.sentMs + probeMs * this.#factor + uploadMs;
  }

  async #checkHealth(): Promise<void> {
    await this.#exchange.checkHealth();
    if (this.#timer === undefined || !this.#isIsolated) return;
    clearTimeout(this.#timer);
    this.#check({ isLate: false });
  }

  #report({ isFrozen }: { readonly isFrozen: boolean }, waitedMs: number): void {
    const { endpoint, sender, context, progressMs } = this.#exchange;
    const isHeld = !isFrozen && (endpoint.heardMs > progressMs || context.endpoints.all.length === 1);
    this.#timer = undefined;
    if (isFrozen) {
      endpoint.forget();
      for (const stream of endpoint.watches) stream.leaveFrozen();
      if (endpoint.attempts > FROZEN_REQUESTS_KEPT && sender.bytes <= SMALL_BYTES_MAX) this.#exchange.abort();
    }
    const message = `No response from ${endpoint.url} for ${waitedMs} ms${isFrozen ? ', nor to a health check' : ''}`;
    const isIsolated = this.#isIsolated;
    this.#onStall({ code: 'DEADLINE_EXCEEDED', message, isStall: true, isHeld, isIsolated, isUnreachable: isFrozen });
  }
}
