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
import { type Prefetchable, prefetch } from '../prefetch.js';
import type { Outbox } from '../wire/outbox.js';
import { SlicedWork } from './sliced-work.js';
import { type Ticking, TickWheel } from './tick-wheel.js';

/** What a turn gathers. */
export interface Turn {
  readonly writes: GroupWrite[];
  /** Groups to be told when the turn's write is durable, once for each entry in `writes`. */
  readonly groups: TurnGroup[];
  /** Groups with committed entries to apply. */
  readonly applies: TurnGroup[];
}

/** What turns need of a group. */
export interface TurnGroup extends Prefetchable, Ticking {
  readonly role: Role;
  readonly failure: RaftError | undefined;
  /** For the turns: among the groups with work. */
  awake: boolean;
  /** For the turns: among the groups at which calls wait. */
  isCalled: boolean;
  readonly calls: { readonly isEmpty: boolean };
  readonly applier: { run(): void };
  readonly mayCompact: boolean;
  collect(turn: Turn): void;
  stored(): void;
  compact(): void;
  tick(tick: number, nowMs: number, leaseNowMs: number): void;
  expire(nowMs: number): void;
}

export class Turns {
  readonly #clock: DriverClock;
  readonly #outbox: Outbox;
  readonly #log: LogQueue;
  readonly #wheel = new TickWheel<TurnGroup>();
  /** Groups at which calls wait, or did at the last tick. */
  readonly #called: TurnGroup[] = [];
  #awake: TurnGroup[] = [];
  /** Groups with something to apply at the end of the next turn. */
  #applies: TurnGroup[] = [];
  /** Followers with something to apply, when others are served. */
  readonly #followers: SlicedWork<TurnGroup>;
  /** Groups whose logs may have entries that can be dropped. */
  readonly #compacting: SlicedWork<TurnGroup>;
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
  wake(group: TurnGroup): void {
    if (group.awake || this.#hasEnded) return;
    group.awake = true;
    this.#awake.push(group);
    this.schedule();
  }

  /** Somebody has called, and waits. */
  called(group: TurnGroup): void {
    if (!group.isCalled) this.#called.push(group);
    group.isCalled = true;
    this.wake(group);
  }

  /** The group has committed entries to apply, once what waits to be written is on its way. */
  applyNext(group: TurnGroup): void {
    this.#applies.push(group);
  }

  /** The group is due at this tick, which is earlier than it was. */
  dueEarlier(group: TurnGroup, tick: number): void {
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
    this.#turn();
    this.#followers.run();
    this.#compacting.run();
    if (!this.#followers.isEmpty || !this.#compacting.isEmpty) this.schedule();
  };

  /** Does what somebody waits for before the event loop's turn ends. Followers apply then, when answers have gone out. */
  now(): void {
    if (this.#awake.length > 0 || this.#applies.length > 0) this.#turn();
    if (!this.#followers.isEmpty) this.schedule();
  }

  /** Takes out of the groups what there is to do; leaders apply what is committed. */
  #turn(): void {
    if (this.#hasEnded) return;
    this.count++;
    const groups = this.#awake;
    this.#awake = [];
    const turn: Turn = { writes: [], groups: [], applies: this.#applies };
    this.#applies = [];
    for (let i = 0; i < groups.length; i++) {
      const group = groups[i]!;
      group.awake = false;
      group.collect(turn);
    }
    this.#outbox.flush();
    if (turn.writes.length > 0) {
      this.#log.push({
        writes: turn.writes,
        groups: turn.groups,
        done: () => {
          prefetch(turn.groups);
          for (let i = 0; i < turn.groups.length; i++) turn.groups[i]!.stored();
        },
        failed: () => {},
      });
    }
    for (let i = 0; i < turn.applies.length; i++) {
      const group = turn.applies[i]!;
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
    const called = this.#called;
    let kept = 0;
    for (let i = 0; i < called.length; i++) {
      const group = called[i]!;
      group.expire(nowMs);
      if (group.calls.isEmpty) group.isCalled = false;
      else called[kept++] = group;
    }
    called.length = kept;
  }

  /** Has logs drop what they need no longer, a few now, the others after the next turns. */
  compact(groups: Iterable<TurnGroup>): void {
    for (const group of groups) if (group.mayCompact) this.#compacting.add(group);
    this.#compacting.run();
    if (!this.#compacting.isEmpty) this.schedule();
  }

  /** There are no more turns. */
  end(): void {
    this.#hasEnded = true;
  }
}
