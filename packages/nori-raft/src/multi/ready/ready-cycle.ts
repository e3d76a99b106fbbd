// Which groups of a node have something to do, and when it is done.
//
// Work is done in turns. Everything that happens (a frame, a tick, a proposal, a finished write) wakes the groups it
// concerns; at the end of the current turn of the event loop all that are awake are asked what there is to do, together:
//
//   collect from all → one frame a peer and lane → one write → apply what is committed, while the disk works
//
// Messages that promise nothing go out before the write; votes and acknowledgements go out in the turn after it is durable.
// One write is under way at a time; what turns bring meanwhile is the next one.
import type { RaftError } from '../../errors.js';
import type { Role } from '../../types.js';
import type { LogQueue } from '../log/log-queue.js';
import type { DriverClock, GroupWrite } from '../ports.js';
import type { Outbox } from '../wire/outbox.js';
import { SlicedWork } from './sliced-work.js';
import { type Ticking, TickWheel } from './tick-wheel.js';

/** What a turn gathers. */
export interface ReadyCycle {
  readonly writes: GroupWrite[];
  /** Groups to be told when the turn's write is durable, once for each entry in `writes`. */
  readonly groups: ScheduledGroup[];
  /** Groups with committed entries to apply. */
  readonly applies: ScheduledGroup[];
}

/** What turns need of a group. */
export interface ScheduledGroup extends Ticking {
  readonly role: Role;
  readonly failure: RaftError | undefined;
  /** For the turns: among the groups with work. */
  isQueued: boolean;
  /** For the turns: among the groups at which calls wait. */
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

export class ReadyScheduler {
  readonly #clock: DriverClock;
  readonly #outbox: Outbox;
  readonly #log: LogQueue;
  readonly #wheel = new TickWheel<ScheduledGroup>();
  /** Groups at which calls wait, or did at the last tick. */
  readonly #withRequests: ScheduledGroup[] = [];
  #queued: ScheduledGroup[] = [];
  /** Groups with something to apply at the end of the next turn. */
  #applies: ScheduledGroup[] = [];
  /** Followers with something to apply, when others are served. */
  readonly #followers: SlicedWork<ScheduledGroup>;
  /** Groups whose logs may have entries that can be dropped. */
  readonly #compacting: SlicedWork<ScheduledGroup>;
  #isScheduled = false;
  #hasEnded = false;
  /** Turns so far. */
  count = 0;

  constructor(clock: DriverClock, outbox: Outbox, log: LogQueue) {
    this.#clock = clock;
    this.#outbox = outbox;
    this.#log = log;
    const nowMs = () => clock.monotonic();
    this.#followers = new SlicedWork(nowMs, (group) => group.applier.run(), 0.1);
    this.#compacting = new SlicedWork(nowMs, (group) => group.compact(), 0.05);
  }

  /** The group has work for the next turn. */
  wake(group: ScheduledGroup): void {
    if (group.isQueued || this.#hasEnded) return;
    group.isQueued = true;
    this.#queued.push(group);
    this.schedule();
  }

  /** Somebody has called, and waits. */
  addRequest(group: ScheduledGroup): void {
    if (!group.hasRequests) this.#withRequests.push(group);
    group.hasRequests = true;
    this.wake(group);
  }

  /** The group has committed entries to apply, once what waits to be written is on its way. */
  applyNext(group: ScheduledGroup): void {
    this.#applies.push(group);
  }

  /** The group is due at this tick, which is earlier than it was. */
  dueEarlier(group: ScheduledGroup, tick: number): void {
    group.dueTick = tick;
    this.#wheel.add(group);
  }

  /** There will be a turn, whether groups are awake or not. */
  schedule(): void {
    if (this.#isScheduled) return;
    this.#isScheduled = true;
    this.#clock.nextTurn(this.#scheduled);
  }

  readonly #scheduled = (): void => {
    this.#isScheduled = false;
    this.#runCycle();
    this.#followers.run();
    this.#compacting.run();
    if (!this.#followers.isEmpty || !this.#compacting.isEmpty) this.schedule();
  };

  /** Does what somebody waits for before the event loop's turn ends. Followers apply then, when answers have gone out. */
  runNow(): void {
    if (this.#queued.length > 0 || this.#applies.length > 0) this.#runCycle();
    if (!this.#followers.isEmpty) this.schedule();
  }

  /** Takes out of the groups what there is to do; leaders apply what is committed. */
  #runCycle(): void {
    if (this.#hasEnded) return;
    this.count++;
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

  /** Tick number `tick` has come: for groups that have something to do by themselves, and for calls that are past their deadline. */
  tick(tick: number, nowMs: number, leaseNowMs: number): void {
    this.#wheel.advance(tick, (group) => {
      if (group.failure !== undefined) return false;
      group.tick(tick, nowMs, leaseNowMs);
      return true;
    });
    // Whoever is told may call again at once.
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

  /** Has logs drop what they need no longer, a few now, the others after the next turns. */
  compact(groups: Iterable<ScheduledGroup>): void {
    for (const group of groups) if (group.mayCompact) this.#compacting.add(group);
    this.#compacting.run();
    if (!this.#compacting.isEmpty) this.schedule();
  }

  /** There are no more turns. */
  end(): void {
    this.#hasEnded = true;
  }
}
