import type { DriverClock, NodeId } from '../ports.js';
import type { CatchUpLimiter } from './catch-up-limiter.js';

/** Bounds of the catch-up limit, as fractions of the window. */
const CATCH_UP_SHARE_MIN = 1 / 8;
const CATCH_UP_SHARE_MAX = 1 / 2;
/** After this fraction of the window in live appends, one catch-up append goes first. It prevents starvation. */
const LIVE_RUN_SHARE = 1 / 8;
/** How often windows are recounted and catch-up limits adjusted. */
const REVIEW_MS = 500;
/** Pause when the budget for reading old entries is used up. */
const READ_PAUSE_MS = 5;
/** While catch-up appends wait, a peer gets at most one new snapshot in this time. */
const SNAPSHOT_SPACING_MS = 30_000;

/** The leader of one group. */
export interface WindowUser {
  /** The window has room: send to this replica. */
  resume(replicaId: number): void;
  forEachInflight(visit: (node: NodeId, bytes: number) => void): void;
}

class Window {
  inflightBytes = 0;
  /** Since the last review. */
  acknowledgedBytes = 0;
  /** Live bytes sent since the last catch-up append. */
  liveRunBytes = 0;
  catchUpBytesMax: number;
  snapshotStartedMs = Number.NEGATIVE_INFINITY;
  /** The waiting groups in order, each with the replica that it wants to send to. */
  readonly live = new Map<WindowUser, number>();
  readonly catchUp = new Map<WindowUser, number>();
  /** The queue whose head is being resumed. Its next append does not queue again. */
  granted: Map<WindowUser, number> | undefined;

  constructor(catchUpBytesMax: number) {
    this.catchUpBytesMax = catchUpBytesMax;
  }
}

/**
 * Limits the bytes of appends in flight to each peer, over all groups, so that the transport's queue never overflows
 * and drops them.
 *
 * Appends are of two classes. *Live* appends carry entries that the leader has not applied yet, and may fill the whole
 * window. *Catch-up* appends carry older entries, and only get about what the peer acknowledges in a second, so live
 * appends and snapshots do not queue behind a long backlog. Groups that find no room are queued and served round-robin,
 * one append each.
 *
 * Acknowledgements free the window. Appends that will never be acknowledged (lost, or of a past term) are not tracked
 * individually: the window is recounted from the groups instead.
 */
export class SendWindows {
  readonly #clock: DriverClock;
  readonly #bytesMax: number;
  readonly #catchUpLimiter: CatchUpLimiter;
  readonly #groups: ReadonlyMap<number, { readonly followers: WindowUser }>;
  readonly #windows = new Map<NodeId, Window>();
  #hasWaiters = false;
  #isPausing = false;
  #reviewedMs: number;

  constructor(
    { clock, peerInflightBytesMax }: { readonly clock: DriverClock; readonly peerInflightBytesMax: number },
    catchUpLimiter: CatchUpLimiter,
    groups: ReadonlyMap<number, { readonly followers: WindowUser }>,
  ) {
    this.#clock = clock;
    this.#bytesMax = peerInflightBytesMax;
    this.#catchUpLimiter = catchUpLimiter;
    this.#groups = groups;
    this.#reviewedMs = clock.monotonic();
  }

  /** Whether one append may be sent now. If not, `user` is queued and resumed later. */
  admit(node: NodeId, user: WindowUser, replicaId: number, isCatchUp: boolean): boolean {
    const window = this.#windowOf(node);
    const queue = isCatchUp ? window.catchUp : window.live;
    const isGranted = window.granted === queue;
    window.granted = undefined;
    if (isGranted || (queue.size === 0 && this.#hasRoom(window, isCatchUp ? 'catch-up' : 'live'))) return true;
    queue.set(user, replicaId);
    this.#hasWaiters = true;
    return false;
  }

  sent(node: NodeId, bytes: number, isCatchUp: boolean): void {
    const window = this.#windowOf(node);
    window.inflightBytes += bytes;
    window.liveRunBytes = isCatchUp || window.catchUp.size === 0 ? 0 : window.liveRunBytes + bytes;
  }

  acknowledged(node: NodeId, bytes: number): void {
    const window = this.#windowOf(node);
    window.inflightBytes = Math.max(0, window.inflightBytes - bytes);
    window.acknowledgedBytes += bytes;
  }

  /** Whether another snapshot should wait: it would take bandwidth from replicas that already cannot keep up. */
  defersSnapshots(node: NodeId): boolean {
    const { catchUp, snapshotStartedMs } = this.#windowOf(node);
    return catchUp.size > 0 && this.#clock.monotonic() - snapshotStartedMs < SNAPSHOT_SPACING_MS;
  }

  snapshotStarted(node: NodeId): void {
    this.#windowOf(node).snapshotStartedMs = this.#clock.monotonic();
  }

  /** Resumes waiting groups as far as there is room. Must not be called from within a core. */
  serve(): void {
    if (!this.#hasWaiters) return;
    this.#hasWaiters = false;
    for (const window of this.#windows.values()) {
      for (let queue = this.#nextQueue(window); queue !== undefined; queue = this.#nextQueue(window)) {
        const [user, replicaId] = queue.entries().next().value!;
        queue.delete(user);
        window.granted = queue;
        user.resume(replicaId);
        window.granted = undefined;
      }
      if (window.live.size + window.catchUp.size > 0) this.#hasWaiters = true;
    }
  }

  tick(): void {
    const nowMs = this.#clock.monotonic();
    const isReviewDue = nowMs - this.#reviewedMs >= REVIEW_MS;
    if (isReviewDue) this.#adjustCatchUpLimits(nowMs);
    if (isReviewDue || this.#hasWaiters) this.#recount();
    this.serve();
  }

  #adjustCatchUpLimits(nowMs: number): void {
    for (const window of this.#windows.values()) {
      const bytesPerSecond = (1000 * window.acknowledgedBytes) / (nowMs - this.#reviewedMs);
      // It falls by half at most, because acknowledgements come in bursts.
      const wanted = Math.max(bytesPerSecond, window.catchUpBytesMax / 2, this.#bytesMax * CATCH_UP_SHARE_MIN);
      window.catchUpBytesMax = Math.min(wanted, this.#bytesMax * CATCH_UP_SHARE_MAX);
      window.acknowledgedBytes = 0;
    }
    this.#reviewedMs = nowMs;
  }

  #recount(): void {
    let isEmpty = true;
    for (const window of this.#windows.values()) {
      isEmpty &&= window.inflightBytes === 0;
      window.inflightBytes = 0;
    }
    if (isEmpty) return;
    const count = (node: NodeId, bytes: number): void => {
      this.#windowOf(node).inflightBytes += bytes;
    };
    for (const { followers } of this.#groups.values()) followers.forEachInflight(count);
  }

  #nextQueue(window: Window): Map<WindowUser, number> | undefined {
    const mayCatchUp = window.catchUp.size > 0 && this.#hasRoom(window, 'catch-up');
    if (mayCatchUp && this.#isStarving(window)) return window.catchUp;
    if (window.live.size > 0 && this.#hasRoom(window, 'live')) return window.live;
    return mayCatchUp ? window.catchUp : undefined;
  }

  #isStarving(window: Window): boolean {
    return window.liveRunBytes >= this.#bytesMax * LIVE_RUN_SHARE;
  }

  #hasRoom(window: Window, traffic: 'catch-up' | 'live'): boolean {
    const bytesMax = traffic === 'catch-up' && !this.#isStarving(window) ? window.catchUpBytesMax : this.#bytesMax;
    return window.inflightBytes < bytesMax && (traffic === 'live' || this.#mayRead());
  }

  #mayRead(): boolean {
    if (this.#catchUpLimiter.mayRead(this.#clock.monotonic())) return true;
    if (!this.#isPausing) {
      this.#isPausing = true;
      this.#clock.setTimer(READ_PAUSE_MS, this.#endPause, { unref: true });
    }
    return false;
  }

  readonly #endPause = (): void => {
    this.#isPausing = false;
    this.serve();
  };

  #windowOf(node: NodeId): Window {
    let window = this.#windows.get(node);
    if (window === undefined) {
      window = new Window(this.#bytesMax * CATCH_UP_SHARE_MIN);
      this.#windows.set(node, window);
    }
    return window;
  }
}
