import type { Clock, TimerHandle } from 'nori-io';
import { countHosts, hostOf, isMainWorker, type MemberId, mainWorkerOf } from '../../domain/cluster/hosts.js';
import type { ClockReading } from '../../domain/peer-calls/clock-reading.js';
import type { ClusterTime } from '../../ports/cluster-time.js';
import type { PeerCalls } from '../../ports/peer-calls.js';
import { fallbackTime, majorityTime, type PeerClock } from './clock-vote.js';
import { OwnClock } from './own-clock.js';
import { readPeerClock } from './read-peer-clock.js';

/** The interval between rounds while the clocks agree. */
const HEALTHY_INTERVAL_MS = 5_000;
/** The interval between rounds otherwise. */
const RETRY_INTERVAL_MS = 500;
/** The longest round trip of a reading, unless the tolerated skew is smaller. */
const READ_TIMEOUT_MS = 2_000;
/** How long writes wait for a confirmation after a start or a jump. */
const CONFIRM_WAIT_MS = 1_000;

/** How this node's wall clock compares with the others. */
export type ClockStatus =
  | { readonly state: 'agreed' | 'unconfirmed' }
  /** `aheadMs` is negative for a clock that is behind. */
  | { readonly state: 'skewed'; readonly aheadMs: number }
  /** The clock of the only host has jumped. The node follows it if it still differs after `adoptsInMs`. */
  | { readonly state: 'jumped'; readonly aheadMs: number; readonly adoptsInMs: number }
  /** The clock differs from that of `nodeId`, and too few nodes respond to decide which is right. */
  | { readonly state: 'disputed'; readonly aheadMs: number; readonly nodeId: MemberId };

export interface ClusterClockOptions {
  readonly nodeId: MemberId;
  readonly clock: Clock;
  /** Elapsed time that includes the suspensions of the machine. Default: the monotonic clock. */
  readonly uptimeMs?: (() => number) | undefined;
  /** The largest tolerated difference from the majority's time. 0: the node trusts its own clock. */
  readonly maxSkewMs: number;
  /** All members, this node included. Empty while they are unknown. */
  readonly members: () => readonly MemberId[];
  /** Undefined: the node has no peers. */
  readonly calls: () => PeerCalls | undefined;
  /** Called after each round. */
  readonly onStatus: (status: ClockStatus) => void;
}

/**
 * The time that a majority of the cluster's nodes has.
 *
 * Each log entry carries a timestamp, by which keys expire, and a group's time never decreases. If leaders used their
 * own wall clocks, one wrong clock would do lasting damage. For example, the clock of a leader jumps a day ahead. Its
 * next entry would expire every key of the group that had less than a day left, on all replicas. With this class, the
 * node notices that its wall clock has left its monotonic clock, and continues from the time that it last agreed with
 * the others.
 *
 * In each round the node reads the wall clocks of the reachable members, picks a time (clock-vote.ts), and holds it as
 * an offset from its monotonic clock. Rounds run every few seconds, and at once after a start or a jump.
 *
 * Invariants:
 * - `now()` never returns a wall clock that is more than `maxSkewMs` from the held time. It compares the two on every
 *   call, so a jump cannot reach an entry or a read, not even before the next round.
 * - The held time moves only by readings of one round, during which the local wall clock did not jump.
 * - The time is unconfirmed from a start or a jump until a round picks one. A jump cannot be told from a suspended
 *   machine, whose monotonic clock has paused, so the held time is only a lower bound meanwhile.
 * - A host has one vote, because its workers share a clock. The only host of a cluster asks {@link OwnClock}.
 */
export class ClusterClock implements ClusterTime {
  readonly #options: ClusterClockOptions;
  readonly #clock: Clock;
  readonly #trustsOwnClock: boolean;
  /** Set while this host is the only one. */
  #own: OwnClock | undefined;
  /** The cluster's time minus the monotonic clock. Undefined until the first confirmation. */
  #heldMs: number | undefined;
  /** The wall clock minus the monotonic clock, at the last confirmation. */
  #checkedMs = 0;
  #dispute: PeerClock | undefined;
  /** Set while the time is unconfirmed. `done` is undefined once the confirmation is overdue. */
  #wait: { done: Promise<void> | undefined; readonly end: () => void } | undefined;
  #timer: TimerHandle | undefined;
  #isClosed = false;

  constructor(options: ClusterClockOptions) {
    this.#options = options;
    this.#clock = options.clock;
    this.#trustsOwnClock = options.maxSkewMs === 0;
  }

  now(): number {
    const wallMs = this.#clock.now();
    if (this.#trustsOwnClock) return wallMs;
    if (this.#heldMs === undefined) return 0;
    const heldMs = this.#clock.monotonic() + this.#heldMs;
    if (this.#isNear(wallMs, heldMs)) return wallMs;
    if (!this.isConfirmed()) void this.confirming();
    // The only host has just finished a round, which may have found a suspension.
    return Math.floor(this.#clock.monotonic() + this.#heldMs);
  }

  isConfirmed(): boolean {
    if (this.#trustsOwnClock) return true;
    if (this.#heldMs === undefined) return false;
    const wallMs = this.#wallOffsetMs();
    return this.#isNear(wallMs, this.#heldMs) || this.#isNear(wallMs, this.#checkedMs);
  }

  confirming(): Promise<void> | undefined {
    if (this.#isClosed || this.isConfirmed()) return undefined;
    if (this.#own !== undefined) {
      void this.synchronize();
      if (this.isConfirmed()) return undefined;
    }
    if (this.#wait !== undefined) return this.#wait.done;
    const { promise: done, resolve } = Promise.withResolvers<void>();
    const end = (): void => {
      timer.cancel();
      wait.done = undefined;
      resolve();
    };
    const timer = this.#clock.setTimer(CONFIRM_WAIT_MS, end);
    const wait: { done: Promise<void> | undefined; readonly end: () => void } = { done, end };
    this.#wait = wait;
    void this.synchronize();
    return done;
  }

  /** This node's response to a peer. */
  reading(): ClockReading {
    return { wallMs: this.#clock.now(), confirmedMs: this.isConfirmed() ? this.now() : undefined };
  }

  get status(): ClockStatus {
    if (this.#trustsOwnClock) return { state: 'agreed' };
    const wallMs = this.#wallOffsetMs();
    const isConfirmed = this.isConfirmed();
    if (isConfirmed && !this.#isNear(wallMs, this.#heldMs!)) {
      const aheadMs = wallMs - this.#heldMs!;
      return this.#own ? { state: 'jumped', aheadMs, adoptsInMs: this.#own.adoptsInMs } : { state: 'skewed', aheadMs };
    }
    const peer = this.#dispute;
    if (peer !== undefined) return { state: 'disputed', aheadMs: wallMs - peer.wallMs, nodeId: peer.nodeId };
    return { state: isConfirmed ? 'agreed' : 'unconfirmed' };
  }

  /** Runs a round now. Later rounds follow by themselves. */
  async synchronize(): Promise<void> {
    if (this.#isClosed || this.#options.maxSkewMs === 0) return;
    this.#timer?.cancel();
    await this.#compare();
    this.#endRound();
  }

  /** A peer has connected. A round in flight may be waiting for a response that this peer could not send. */
  onPeerConnected(): void {
    if (!this.isConfirmed()) void this.synchronize();
  }

  /** A node that was the only member compares its clock as soon as another one has joined. */
  onMembersChanged(): void {
    if (this.#own !== undefined && countHosts(this.#options.members()) > 1) void this.synchronize();
  }

  close(): void {
    this.#isClosed = true;
    this.#timer?.cancel();
    this.#wait?.end();
  }

  async #compare(): Promise<void> {
    const { maxSkewMs, uptimeMs = () => this.#clock.monotonic() } = this.#options;
    const members = this.#options.members();
    const hosts = countHosts(members);
    const calls = this.#options.calls();
    const reachable = calls?.reachable() ?? [];
    if (calls !== undefined && !members.includes(this.#options.nodeId)) return;
    const beganMs = this.#wallOffsetMs();
    if (calls === undefined || hosts === 1) {
      this.#own ??= new OwnClock(this.#clock, uptimeMs, maxSkewMs);
      this.#hold(this.#own.choose(beganMs, this.#heldMs), undefined);
      return;
    }
    this.#own = undefined;
    const majorityOf = (peers: readonly PeerClock[]): number | undefined =>
      majorityTime(beganMs, peers, hosts, maxSkewMs);
    const ownMain = mainWorkerOf(hostOf(this.#options.nodeId));
    const voters = reachable.filter((nodeId) => members.includes(nodeId) && isMainWorker(nodeId) && nodeId !== ownMain);
    const peers = await this.#read(calls, voters, (read) => majorityOf(read) !== undefined);
    if (!this.#isNear(this.#wallOffsetMs(), beganMs)) return;
    const agreedMs = majorityOf(peers);
    if (agreedMs !== undefined) {
      this.#hold(agreedMs, undefined);
      return;
    }
    const own = { wallMs: beganMs, heldMs: this.#heldMs, hasJumped: !this.isConfirmed() };
    const fallbackMs = fallbackTime(own, peers, hosts);
    const dispute = peers.find((peer) => !this.#isNear(peer.confirmedMs ?? peer.wallMs, beganMs));
    if (fallbackMs === undefined) this.#dispute = dispute;
    else this.#hold(fallbackMs, dispute);
  }

  /** Collects readings until they are enough, so that a frozen peer does not delay a round. */
  #read(
    calls: PeerCalls,
    nodeIds: readonly MemberId[],
    isEnough: (peers: readonly PeerClock[]) => boolean,
  ): Promise<readonly PeerClock[]> {
    const timeoutMs = Math.min(READ_TIMEOUT_MS, this.#options.maxSkewMs);
    const peers: PeerClock[] = [];
    return new Promise((resolve) => {
      const reads = nodeIds.map(async (nodeId) => {
        const peer = await readPeerClock(calls, this.#clock, nodeId, timeoutMs);
        if (peer !== undefined) peers.push(peer);
        if (isEnough(peers)) resolve([...peers]);
      });
      void Promise.all(reads).then(() => resolve(peers));
    });
  }

  #hold(offsetMs: number, dispute: PeerClock | undefined): void {
    this.#heldMs = offsetMs;
    this.#checkedMs = this.#wallOffsetMs();
    this.#dispute = dispute;
  }

  #endRound(): void {
    if (this.#isClosed) return;
    if (this.isConfirmed()) {
      this.#wait?.end();
      this.#wait = undefined;
    }
    const { status } = this;
    const delayMs = status.state === 'agreed' ? HEALTHY_INTERVAL_MS : RETRY_INTERVAL_MS;
    this.#timer?.cancel();
    this.#timer = this.#clock.setTimer(delayMs, () => void this.synchronize(), { unref: true });
    this.#options.onStatus(status);
  }

  #wallOffsetMs(): number {
    return this.#clock.now() - this.#clock.monotonic();
  }

  #isNear(oneMs: number, otherMs: number): boolean {
    return Math.abs(oneMs - otherMs) <= this.#options.maxSkewMs;
  }
}
