// Decides how fast a leader may write to the groups that it shares with one peer node.
//
// A majority commits writes without the slowest node, so a node that has fallen behind under full load has no spare
// capacity to catch up. The leader therefore admits only a fraction of what that peer acknowledges:
//
//   unpaced    the peer's debt (committed bytes that it lacks) is small, or shrinks anyway, or the peer is silent
//   paced      rate = max(floor, gain x acknowledged rate); the gain falls from 1.1 to 0.5 as the lag grows
//   at floor   the debt has not shrunk during one trend window: rate = floor
//   abandoned  nor during a window at the floor: unpaced, with occasional retries if the peer is faster than the floor
//
// A peer may also request a limit, when its disk is short of space for its log (snapshot-rate-controller.ts).
//
// The floor is a share of the write rate before pacing began. Rates are bytes per second.
import { ELECTION_MS } from '../../domain/timing.js';

const MIB = 1024 * 1024;

/**
 * A peer is far behind when both its debt and its lag, the time that it needs for the debt, exceed these. The lag is
 * what matters, because readiness is judged in seconds. The bytes keep one large write from counting.
 */
const START_DEBT_BYTES = 2 * MIB;
const START_LAG_S = 1;
/** The peer has caught up when either has been below these for `SETTLED_MS`. */
const CAUGHT_UP_BYTES = MIB / 4;
const CAUGHT_UP_LAG_S = 0.25;
const SETTLED_MS = 2_000;

/** The gain is 1 at a lag of 0.5 s, where a permanently slow peer settles and still counts as ready. */
const GAIN_MAX = 1.1;
const GAIN_PER_LAG_S = 0.2;
/** Lower values shorten the catch-up and slow clients more. Debt D is paid in D / ((1 - gain) x acknowledged rate). */
const GAIN_MIN = 0.5;
/** Applies when there were few writes before pacing began. */
const FLOOR_RATE_MIN = MIB / 4;

/** A peer that acknowledges nothing for this long is down or frozen, and slowing writes would not help it. */
const SILENT_MS = ELECTION_MS;
const STALLED_MS = 10_000;
const STALLED_DEBT_BYTES = 16 * MIB;
/** Pacing that has held no write for this long ends, so that the floor follows a later, higher load. */
const UNUSED_MS = 5_000;
const TREND_WINDOW_MS = 10_000;
/** One window is not enough: the debt also drops when the log is truncated and a snapshot takes its place. */
const WINDOWS_TO_RECOVER = 3;
const RETRY_DELAY_MIN_MS = 30_000;
const RETRY_DELAY_MAX_MS = 600_000;
/** A requested limit ends unless the peer repeats it within this time. */
const REQUEST_MS = 3_000;
/** Time constant of the moving averages. */
const SMOOTHING_MS = 1_500;

/** The state of a peer at the end of a sampling interval. */
export interface PeerSample {
  readonly nowMs: number;
  readonly elapsedMs: number;
  readonly debtBytes: number;
  /** During the interval: entries and snapshots. */
  readonly acknowledgedBytes: number;
  /** During the interval, to the groups with a replica on the peer. */
  readonly writtenBytes: number;
  /** How many such groups this node leads. */
  readonly groups: number;
  /** A write has waited for this peer during the interval. */
  readonly hasHeldWrites: boolean;
}

export class CatchUpRateController {
  /** Writes are not slowed for the peer. It is still abandoned if its debt keeps growing. */
  isExempt = false;
  readonly #floorShare: number;
  #acknowledgedRate = 0;
  #writtenRate = 0;
  #floorRate = 0;
  #debtBytes = 0;
  #isPaced = false;
  #isAtFloor = false;
  #isAbandoned = false;
  #isStalled = false;
  /** When the peer last made progress, last was behind, and last held a write back. */
  #progressMs: number;
  #behindMs: number;
  #heldMs = 0;
  #window: PeerSample | undefined;
  #shrinkingWindows = 0;
  #request: { readonly rate: number; readonly untilMs: number } | undefined;
  #retryAtMs = 0;
  #retryDelayMs = RETRY_DELAY_MIN_MS;

  /** @param floorShare of the write rate before pacing, above 0 and at most 1 */
  constructor(floorShare: number, nowMs: number) {
    this.#floorShare = floorShare;
    this.#progressMs = nowMs;
    this.#behindMs = nowMs;
  }

  /** The permitted write rate; Infinity when writes are not paced. */
  get rate(): number {
    const requested = this.#request?.rate ?? Number.POSITIVE_INFINITY;
    if (!this.isPaced) return Math.max(this.#floorRate, requested);
    return this.#isAtFloor ? this.#floorRate : Math.max(this.#floorRate, Math.min(requested, this.#earnedRate));
  }

  /** Whether writes are paced because of the peer's debt. */
  get isPaced(): boolean {
    return this.#isPaced && this.#floorShare < 1 && !this.isExempt;
  }

  requestLimit(rate: number, nowMs: number): void {
    if (this.#floorShare >= 1 || !(rate >= 0)) return;
    this.#setFloor(this.#writtenRate);
    this.#request = { rate, untilMs: nowMs + REQUEST_MS };
  }

  /** Does nothing while writes are paced, so that the floor is never a share of a paced rate. */
  #setFloor(writtenRate: number): void {
    if (this.#isPaced || this.#request !== undefined) return;
    this.#floorRate = Math.max(FLOOR_RATE_MIN, this.#floorShare * writtenRate);
  }

  /** Its debt did not shrink even at the floor. */
  get isAbandoned(): boolean {
    return this.#isAbandoned;
  }

  /** It is far behind and acknowledges nothing. */
  get isStalled(): boolean {
    return this.#isStalled;
  }

  get #lagS(): number {
    return this.#debtBytes / Math.max(1, this.#acknowledgedRate);
  }

  get #isFarBehind(): boolean {
    return this.#debtBytes > START_DEBT_BYTES && this.#lagS > START_LAG_S;
  }

  get #earnedRate(): number {
    return Math.max(GAIN_MIN, GAIN_MAX - GAIN_PER_LAG_S * this.#lagS) * this.#acknowledgedRate;
  }

  update(sample: PeerSample): void {
    const { nowMs, elapsedMs, debtBytes, acknowledgedBytes } = sample;
    if (this.#request !== undefined && nowMs >= this.#request.untilMs) this.#request = undefined;
    // A peer that froze during this interval has acknowledged something too, but it was not behind before.
    const isCatchingUp = this.#isFarBehind && acknowledgedBytes > 0;
    const weight = 1 - Math.exp(-elapsedMs / SMOOTHING_MS);
    const writtenRate = (sample.writtenBytes * 1000) / elapsedMs;
    this.#acknowledgedRate += weight * ((acknowledgedBytes * 1000) / elapsedMs - this.#acknowledgedRate);
    this.#writtenRate += weight * (writtenRate - this.#writtenRate);
    this.#debtBytes = debtBytes;
    if (acknowledgedBytes > 0 || debtBytes === 0) this.#progressMs = nowMs;
    if (debtBytes > CAUGHT_UP_BYTES && this.#lagS > CAUGHT_UP_LAG_S) this.#behindMs = nowMs;
    if (sample.hasHeldWrites) this.#heldMs = nowMs;

    const silentMs = nowMs - this.#progressMs;
    this.#isStalled = silentMs >= STALLED_MS && debtBytes > STALLED_DEBT_BYTES;
    if (silentMs >= STALLED_MS || nowMs - this.#behindMs >= SETTLED_MS) {
      this.#reset();
      return;
    }
    const isOutpaced = this.#writtenRate > this.#earnedRate;
    if (this.#isPaced) {
      this.#isPaced = silentMs < SILENT_MS && (isOutpaced || nowMs - this.#heldMs < UNUSED_MS);
    } else if (isCatchingUp && isOutpaced && this.#mayStart(nowMs)) {
      // The average is too low if the load has only just begun.
      this.#setFloor(Math.max(this.#writtenRate, writtenRate));
      this.#isPaced = true;
      this.#heldMs = nowMs;
      if (this.#isAbandoned) this.#window = sample;
    }
    this.#followTrend(sample);
  }

  #mayStart(nowMs: number): boolean {
    if (!this.#isFarBehind) return false;
    const floorRate = Math.max(FLOOR_RATE_MIN, this.#floorShare * this.#writtenRate);
    return !this.#isAbandoned || (nowMs >= this.#retryAtMs && this.#acknowledgedRate > floorRate);
  }

  #followTrend(sample: PeerSample): void {
    const start = this.#window;
    const next = this.#isPaced || this.#isAbandoned ? sample : undefined;
    // A group that this node has begun to lead, or that has moved to the peer, brings debt of its own.
    if (start === undefined || sample.groups > start.groups) {
      this.#window = next;
      return;
    }
    if (sample.nowMs - start.nowMs < TREND_WINDOW_MS) return;
    this.#window = next;
    if (sample.debtBytes < start.debtBytes || !this.#isFarBehind) {
      this.#isAtFloor = false;
      if (++this.#shrinkingWindows >= WINDOWS_TO_RECOVER) this.#isAbandoned = false;
      return;
    }
    this.#shrinkingWindows = 0;
    if (!this.#isPaced) return;
    if (this.#isAtFloor) this.#abandon(sample.nowMs);
    else this.#isAtFloor = true;
  }

  #abandon(nowMs: number): void {
    this.#isPaced = false;
    this.#isAtFloor = false;
    this.#isAbandoned = true;
    this.#retryAtMs = nowMs + this.#retryDelayMs;
    this.#retryDelayMs = Math.min(RETRY_DELAY_MAX_MS, 2 * this.#retryDelayMs);
  }

  /** The peer has caught up, or is gone and starts without a record when it returns. */
  #reset(): void {
    this.#isPaced = false;
    this.#isAtFloor = false;
    this.#isAbandoned = false;
    this.#window = undefined;
    this.#shrinkingWindows = 0;
    this.#retryDelayMs = RETRY_DELAY_MIN_MS;
  }
}
