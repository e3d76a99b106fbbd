import type { RaftError } from '../../errors.js';
import type { Role } from '../../types.js';
import type { LogQueue } from '../log/log-queue.js';
import type { DriverClock, GroupWrite } from '../ports.js';
import type { Outbox } from '../wire/outbox.js';
import { SlicedWork } from './sliced-work.js';
import { type Ticking, TickWheel } from './tick-wheel.js';

/** The work collected in one Ready cycle. */
export interface ReadyCycle {
  readonly writes: GroupWrite[];
  /** The group of each element of `writes`, notified when the write is durable. */
  readonly groups: ScheduledGroup[];
  /** Groups with committed entries to apply. */
  readonly applies: ScheduledGroup[];
}

export interface ScheduledGroup extends Ticking {
  readonly role: Role;
  readonly failure: RaftError | undefined;
  /** Owned by the scheduler: the group is queued for the next cycle. */
  isQueued: boolean;
  /** Owned by the scheduler: the group is in the list of those with pending requests. */
  hasRequests: boolean;
  readonly requests: { readonly isEmpty: boolean };
  readonly applier: { run(): void };
  readonly mayCompact: boolean;
  collect(cycle: ReadyCycle): void;
  stored(): void;
  compact(): void;
  tick(tick: number, nowMs: number, leaseNowMs: number): void;
  expire(nowMs: number): void;
}

/**
 * Runs the Ready cycles of a node. Each event (a frame, a tick, a proposal, a completed write) schedules the groups
 * that it affects. At the end of the event loop iteration, one cycle processes all of them:
 *
 *     collect Readys → flush one frame per peer and lane → queue one log write → apply while the disk works
 *
 * Appends and heartbeats are sent before the write. Votes and acknowledgements are sent once it is durable. Leaders
 * apply within the cycle, because clients are waiting. Followers apply in time slices afterwards.
 */
export class ReadyScheduler {
  readonly #clock: DriverClock;
  readonly #outbox: Outbox;
  readonly #log: LogQueue;
  readonly #wheel = new TickWheel<ScheduledGroup>();
  /** Groups that have pending requests, or had some at the last tick. */
  readonly #withRequests: ScheduledGroup[] = [];
  #queued: ScheduledGroup[] = [];
  /** Groups to apply at the end of the next cycle. */
  #applies: ScheduledGroup[] = [];
  /** Followers with entries to apply in the background. */
  readonly #followers: SlicedWork<ScheduledGroup>;
  /** Groups whose logs are due for compaction. */
  readonly #compacting: SlicedWork<ScheduledGroup>;
  /** Callers of {@link ReadyScheduler.whenCollected}. */
  readonly #waiters: (() => void)[] = [];
  #isScheduled = false;
  #hasEnded = false;
  /** Number of cycles so far. */
  count = 0;

  constructor(clock: DriverClock, outbox: Outbox, log: LogQueue) {
    this.#clock = clock;
    this.#outbox = outbox;
    this.#log = log;
    const nowMs = () => clock.monotonic();
    this.#followers = new SlicedWork(nowMs, (group) => group.applier.run(), 0.1);
    this.#compacting = new SlicedWork(nowMs, (group) => group.compact(), 0.05);
  }

  /** Queues the group for the next cycle. */
  wake(group: ScheduledGroup): void {
    if (group.isQueued || this.#hasEnded) return;
    group.isQueued = true;
    this.#queued.push(group);
    this.schedule();
  }

  /** Queues a group that has a new request, and starts checking its deadlines. */
  addRequest(group: ScheduledGroup): void {
    this.checkDeadlines(group);
    this.wake(group);
  }

  /** Starts checking the deadlines of a group's requests, without waking it. */
  checkDeadlines(group: ScheduledGroup): void {
    if (!group.hasRequests) this.#withRequests.push(group);
    group.hasRequests = true;
  }

  /** Applies the group's committed entries in the next cycle, after its write has been queued. */
  applyNext(group: ScheduledGroup): void {
    this.#applies.push(group);
  }

  /** Moves the group's next tick forward. */
  dueEarlier(group: ScheduledGroup, tick: number): void {
    group.dueTick = tick;
    this.#wheel.add(group);
  }

  /** Schedules a cycle, even if no group is queued. */
  schedule(): void {
    if (this.#isScheduled) return;
    this.#isScheduled = true;
    this.#clock.nextTurn(this.#scheduled);
  }

  /** Resolves once a cycle has processed the groups that are queued now, or the scheduler has ended. */
  whenCollected(): Promise<void> {
    if (this.#hasEnded) return Promise.resolve();
    this.schedule();
    return new Promise((resolve) => this.#waiters.push(resolve));
  }

  /** The waiters continue after the current cycle, because promises resolve asynchronously. */
  #resolveWaiters(): void {
    for (const resolve of this.#waiters.splice(0)) resolve();
  }

  readonly #scheduled = (): void => {
    this.#isScheduled = false;
    const wasWriting = this.#log.isWriting;
    this.#runCycle();
    // A storage may start the write in a microtask. The leader waits for that write, but not for the background work.
    if (!wasWriting && this.#log.isWriting) void Promise.resolve().then(this.#runBackground);
    else this.#runBackground();
  };

  readonly #runBackground = (): void => {
    this.#followers.run();
    this.#compacting.run();
    if (!this.#followers.isEmpty || !this.#compacting.isEmpty) this.schedule();
  };

  /** Runs a cycle without waiting for the end of the event loop iteration. Followers still apply later. */
  runNow(): void {
    if (this.#queued.length > 0 || this.#applies.length > 0) this.#runCycle();
    if (!this.#followers.isEmpty) this.schedule();
  }

  #runCycle(): void {
    if (this.#hasEnded) return;
    this.count++;
    if (this.#waiters.length > 0) this.#resolveWaiters();
    const groups = this.#queued;
    this.#queued = [];
    const cycle: ReadyCycle = { writes: [], groups: [], applies: this.#applies };
    this.#applies = [];
    for (let i = 0; i < groups.length; i++) {
      const group = groups[i]!;
      group.isQueued = false;
      group.collect(cycle);
    }
    this.#outbox.flush();
    if (cycle.writes.length > 0) {
      this.#log.push({
        writes: cycle.writes,
        groups: cycle.groups,
        done: () => {
          for (let i = 0; i < cycle.groups.length; i++) cycle.groups[i]!.stored();
        },
        failed: () => {},
      });
    }
    for (let i = 0; i < cycle.applies.length; i++) {
      const group = cycle.applies[i]!;
      if (group.role === 'leader') group.applier.run();
      else this.#followers.add(group);
    }
  }

  /** Ticks the groups that are due, and expires requests that are past their deadline. */
  tick(tick: number, nowMs: number, leaseNowMs: number): void {
    this.#wheel.advance(tick, (group) => {
      if (group.failure !== undefined) return false;
      group.tick(tick, nowMs, leaseNowMs);
      return true;
    });
    // A rejected caller may add a request synchronously, so the list can grow during this loop.
    const addRequest = this.#withRequests;
    let kept = 0;
    for (let i = 0; i < addRequest.length; i++) {
      const group = addRequest[i]!;
      group.expire(nowMs);
      if (group.requests.isEmpty) group.hasRequests = false;
      else addRequest[kept++] = group;
    }
    addRequest.length = kept;
  }

  /** Compacts the groups' logs: one slice now, the rest after later cycles. */
  compact(groups: Iterable<ScheduledGroup>): void {
    for (const group of groups) if (group.mayCompact) this.#compacting.add(group);
    this.#compacting.run();
    if (!this.#compacting.isEmpty) this.schedule();
  }

  /** Stops running cycles. */
  end(): void {
    this.#hasEnded = true;
    this.#resolveWaiters();
  }
}
