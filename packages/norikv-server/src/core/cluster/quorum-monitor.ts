import type { Clock, TimerHandle } from 'nori-io';
import { META_GROUP } from '../../domain/cluster/groups.js';
import { HEARTBEAT_MS, TWO_HEARTBEATS_MS } from '../../domain/timing.js';
import type { ReplicatedLog } from '../../ports/replicated-log.js';
import type { LinkMonitor } from './link-monitor.js';
import type { QuorumSignal } from './quorum-signal.js';

/** A leader is stale only without a lease. An idle follower is up to two heartbeats behind. */
const STALE_MS = { leader: HEARTBEAT_MS, follower: TWO_HEARTBEATS_MS + 200 };
/** The wait for the probes is counted in steps, so that a node whose event loop was blocked reads their responses. */
const STEP_MS = 100;
const STEPS_MIN = 3;
/** Between the end of that wait and the next probes. */
const PAUSE_MS = 200;

export interface QuorumMonitorDependencies {
  readonly clock: Clock;
  readonly links: Pick<LinkMonitor, 'probeMajority'>;
  readonly log: Pick<ReplicatedLog, 'stalenessMs' | 'mayLead'>;
  readonly signal: QuorumSignal;
}

/**
 * Notices that this node cannot reach a majority of the nodes, by the time that the others have elected new leaders.
 * Readiness takes several seconds longer, because it must not flap.
 *
 * 1. Every member has a replica of the meta group. While that is fresh, a quorum hears this node and is heard by it,
 *    and the monitor sends nothing.
 * 2. A stale replica may only have lost its leader. So the monitor probes all members.
 * 3. The quorum is lost if no majority of the hosts responds within 300 ms, or two of the last round trips.
 * 4. It is back as soon as a majority responds, or the replica hears from a quorum.
 *
 * The result is a hint for clients. No safety rule depends on it.
 */
export class QuorumMonitor {
  readonly #deps: QuorumMonitorDependencies;
  /** How long the majority took, the last two times. The shorter one counts, because a stall can lengthen one. */
  #roundTripsMs: readonly [number, number] = [0, 0];
  #majorities = 0;
  /** The probes that end an outage have waited for it, so their round trip is measured again. */
  #mustMeasure = false;
  #lostMs = 0;
  #timer: TimerHandle | undefined;

  constructor(deps: QuorumMonitorDependencies) {
    this.#deps = deps;
  }

  start(): void {
    this.#after(PAUSE_MS, () => this.#check());
  }

  close(): void {
    this.#timer?.cancel();
  }

  #check(): void {
    const { log, signal } = this.#deps;
    if (signal.isLost && this.#isConfirmedSince(this.#lostMs)) signal.set(false);
    const leftMs = STALE_MS[log.mayLead(META_GROUP) ? 'leader' : 'follower'] - log.stalenessMs(META_GROUP);
    if (leftMs <= 0 || signal.isLost || this.#mustMeasure) this.#probe();
    else this.#after(Math.max(leftMs, STEP_MS), () => this.#check());
  }

  #probe(): void {
    const { clock, links, signal } = this.#deps;
    const sentMs = clock.monotonic();
    const majorities = this.#majorities;
    this.#mustMeasure = false;
    links.probeMajority(() => {
      this.#majorities++;
      this.#roundTripsMs = [this.#roundTripsMs[1], clock.monotonic() - sentMs];
      this.#mustMeasure ||= signal.isLost;
      signal.set(false);
    });
    const wait = (steps: number): void => {
      if (steps > 0) {
        this.#after(STEP_MS, () => wait(steps - 1));
        return;
      }
      if (this.#majorities === majorities && !signal.isLost && !this.#isConfirmedSince(sentMs)) {
        this.#lostMs = clock.monotonic();
        signal.set(true);
      }
      this.start();
    };
    wait(Math.max(STEPS_MIN, Math.ceil((2 * Math.min(...this.#roundTripsMs)) / STEP_MS)));
  }

  #isConfirmedSince(sinceMs: number): boolean {
    const { clock, log } = this.#deps;
    return log.stalenessMs(META_GROUP) < clock.monotonic() - sinceMs;
  }

  #after(delayMs: number, run: () => void): void {
    this.#timer = this.#deps.clock.setTimer(delayMs, run, { unref: true });
  }
}
