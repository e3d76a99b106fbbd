import type { Clock, TimerHandle } from 'nori-io';
import type { PooledCaller } from '../../domain/kv/txn.js';
import { NotYetAdmitted } from '../../domain/node-error.js';
import type { QueueStatus, RunEnd, RunReport } from '../../domain/txn/view.js';
import { within } from '../time/waiting.js';

/** The window of a queue before its first conflict. */
const WINDOW_AT_START = 48;
/** A wider window does not limit. */
const WINDOW_LIMITING_MAX = 32;
/** A queue whose window grows beyond this is dropped. */
const WINDOW_MAX = 96;
/**
 * The steps by which the end of a run moves the window. It is stable at one conflict per ten commits. A conflict is
 * `unavoidable` if no transaction of the queue has committed during the run, as when a plain write has caused it.
 */
const STEPS = { conflict: -1, unavoidable: 0, commit: 0.1, unrelated: 0.1, expiry: 1 } as const;
/** A permit expires after a few times the usual duration of the queue's runs, within these bounds. */
const PERMIT_FACTOR = 3;
const PERMIT_MS_MIN = 20;
const PERMIT_MS_MAX = 1_000;
const PERMIT_MS_AT_START = 250;
/** A waiter that is admitted beyond the window mostly conflicts, so it first waits for this share of its time. */
const WAIT_SHARE = 0.8;
const WAIT_MS_MAX = 10_000;
/** A transaction that has not conflicted waits only for runs up to this duration. */
const QUICK_RUN_MS = 80;
/** Behind runs from this duration on, a transaction waits for a limited time, which doubles with each conflict. */
const SLOW_RUN_MS = 500;
const SLOW_WAIT_MS = 2_000;
/** The longest wait of a first run. */
const FIRST_WAIT_MS = 1_000;
/** After so long a queue is dropped if nobody has used it, and does not limit if none of its runs has committed. */
export const IDLE_MS = 2_000;
export const ANNOUNCE_EVERY_MS = 1_000;
const QUEUES_MAX = 1_024;
const EXPIRED_MAX = 64;
const WAITERS_MAX = 10_000;
/** For so long after the last sign that held requests block their own pool, a queue holds almost none. */
const CONGESTED_MS = 10_000;
/** So many expired permits in a row are such a sign. After a false alarm, plain callers run without permits. */
const EXPIRIES_WHEN_CONGESTED = { retrying: 1, plain: 3 } as const;
/** Callers that are turned away return at this multiple of the rate at which permits become free. */
const RETURNS_PER_PERMIT = 2;
const RETURN_GAP_MS_MIN = 2;
const RETURN_MS_MAX = 1_000;
/** A caller is told to wait for at most this share of its time, and with less than the minimum it is admitted. */
const RETURN_SHARE = 0.25;
const RETURN_LEFT_MS_MIN = 400;

interface Permit {
  readonly sinceMs: number;
  readonly timer: TimerHandle;
  readonly pool: PooledCaller | undefined;
}

export interface Caller {
  readonly deadlineMs: number;
  readonly pool?: PooledCaller | undefined;
  /** Which run of the function it is, from 1. Undefined or 0: the client does not say. */
  readonly run?: number | undefined;
}

interface Waiter extends Caller {
  /** Removes it from the queue, and responds with a permit or an error. */
  readonly release: (outcome: number | NotYetAdmitted) => void;
}

interface Queue {
  readonly name: number;
  /** How many transactions may run at once. */
  window: number;
  /** A moving average of the time from admission to commit. */
  durationMs: number;
  usedMs: number;
  /** The last commit of a transaction of this queue, or of one that wrote its key. */
  committedMs: number;
  /** The last commit of a transaction that shares only its first read with the others. */
  unrelatedMs: number;
  announcedMs: number;
  wasLimiting: boolean;
  /** By number. */
  readonly permits: Map<number, Permit>;
  /** The latest permits that have expired without a report. */
  readonly expired: Map<number, Permit>;
  /** Oldest first. */
  readonly waiters: Set<Waiter>;
  /** The waiters that have conflicted more than once. They go first. */
  readonly priorityWaiters: Set<Waiter>;
  /** Ends the waits of the commits that give way. */
  readonly onPermitEnd: (() => void)[];
  /** The permits of pooled callers that have expired since one was reported in time. */
  expiriesInARow: number;
  congestedUntilMs: number;
  /** The only pooled waiter of a congested queue. It goes first, because its pool has waited outside. */
  next: Waiter | undefined;
  /** When the last caller that was turned away returns. */
  returnMs: number;
}

/**
 * The contention queues that this member owns. admission-control.ts decides which run joins which queue.
 *
 * A key or prefix has a queue only after a conflict. The queue gives out *permits* in order of arrival, and at most a
 * *window* of them at a time. As in TCP's congestion control, commits widen the window and conflicts narrow it: to one
 * for a counter that every run updates, but hardly at all for a prefix in which few runs collide. A conflict counts
 * only if another transaction has committed meanwhile, because no order of runs prevents one with a plain write.
 *
 * A permit is no lock, and safety does not depend on it. A run that only reads, throws or stalls reports no end: its
 * permit soon expires, which widens the window. A waiter is admitted regardless before its deadline.
 *
 * A *pooled* caller may have few connections, as a browser has six. If its waiters occupy them all, the commit that
 * they wait for cannot be sent. So when pooled permits expire beside pooled waiters, the queue becomes *congested* and
 * turns them away. It then holds only one of them, and only while none has a permit. Only the web client, which names
 * its cluster in a header, is known to ask again: it gets `RESOURCE_EXHAUSTED` with a delay. Others run without one.
 */
export class ContentionQueues {
  readonly #clock: Clock;
  readonly #announce: (status: QueueStatus) => void;
  readonly #queues = new Map<number, Queue>();
  #lastPermit = 0;
  #waiterCount = 0;

  /** @param announce gets the status of a queue when it changes, and regularly while the queue is in use */
  constructor(clock: Clock, announce: (status: QueueStatus) => void) {
    this.#clock = clock;
    this.#announce = announce;
  }

  get hasWaiters(): boolean {
    return this.#waiterCount > 0;
  }

  has(name: number): boolean {
    return this.#find(name) !== undefined;
  }

  isLimiting(name: number): boolean {
    const queue = this.#find(name);
    return queue !== undefined && isLimiting(queue, this.#clock.monotonic());
  }

  /** Returns a permit, or 0 if the run begins without one. Rejects with {@link NotYetAdmitted}. */
  enter(name: number, { deadlineMs, pool, run = 0 }: Caller): number | Promise<number> {
    const queue = this.#find(name) ?? (run > 1 ? this.#create(name) : undefined);
    if (queue === undefined) return 0;
    const nowMs = this.#clock.monotonic();
    // A permit would let it overtake the waiters again and again.
    if (run === 1 && queue.durationMs > QUICK_RUN_MS) return 0;
    if (hasRoom(queue, nowMs) || this.#waiterCount >= WAITERS_MAX) return this.#grant(queue, pool);
    const isCongested = pool !== undefined && nowMs < queue.congestedUntilMs;
    if (isCongested && (queue.next !== undefined || [...queue.permits.values()].some((permit) => permit.pool))) {
      const outcome = this.#turnAway(queue, { deadlineMs, pool });
      return typeof outcome === 'number' ? outcome : Promise.reject(outcome);
    }
    return new Promise((resolve, reject) => {
      const release: Waiter['release'] = (outcome) => {
        timer.cancel();
        if (queue.next === waiter) queue.next = undefined;
        queue.waiters.delete(waiter);
        queue.priorityWaiters.delete(waiter);
        this.#waiterCount--;
        if (typeof outcome === 'number') resolve(outcome);
        else reject(outcome);
      };
      const waiter: Waiter = { deadlineMs, pool, release };
      const waitMs = Math.max(0, Math.min(WAIT_MS_MAX, (deadlineMs - nowMs) * WAIT_SHARE));
      const firstCheckMs = run === 1 ? FIRST_WAIT_MS : SLOW_WAIT_MS * 2 ** Math.max(0, run - 2);
      const check = (waitedMs: number): void => {
        if (waitedMs >= waitMs) release(this.#grant(queue, pool));
        else if (run === 1 || queue.durationMs >= SLOW_RUN_MS) release(0);
        else timer = checkAfter(waitedMs, FIRST_WAIT_MS);
      };
      const checkAfter = (waitedMs: number, delayMs: number): TimerHandle =>
        this.#clock.setTimer(Math.min(delayMs, waitMs - waitedMs), () => check(waitedMs + delayMs));
      let timer = checkAfter(0, firstCheckMs);
      if (run > 2) queue.priorityWaiters.add(waiter);
      if (isCongested) queue.next = waiter;
      queue.waiters.add(waiter);
      this.#waiterCount++;
    });
  }

  /**
   * Holds a commit without a permit until an admitted run of one of these queues ends, for at most as long as its own
   * run has taken. A client that is a little faster than the others would otherwise always win, and so never queue.
   */
  giveWay(names: readonly number[], openedMs: number): Promise<void> | undefined {
    const nowMs = this.#clock.monotonic();
    const queue = names.map((name) => this.#find(name)).find((each) => each?.permits.size && !hasRoom(each, nowMs));
    if (queue === undefined) return undefined;
    const waitMs = Math.max(PERMIT_MS_MIN, Math.min(PERMIT_MS_MAX, this.#ageOf(openedMs)));
    return within(this.#clock, waitMs, new Promise<void>((resolve) => queue.onPermitEnd.push(resolve)));
  }

  finish({ queue: name, permit, openedMs }: RunReport, end: RunEnd): void {
    const isConflict = end === 'conflict' || end === 'overtaken';
    const queue = this.#find(name) ?? (isConflict ? this.#create(name) : undefined);
    if (queue === undefined) return;
    const nowMs = this.#clock.monotonic();
    if (end === 'unrelated') queue.unrelatedMs = nowMs;
    else if (end !== 'conflict') queue.committedMs = nowMs;
    if (!isConflict) this.#end(queue, permit, end === 'unrelated' ? end : 'commit');
    else {
      const beganMs = queue.permits.get(permit)?.sinceMs ?? nowMs - this.#ageOf(openedMs);
      this.#end(queue, permit, queue.committedMs < beganMs ? 'unavoidable' : 'conflict');
    }
  }

  /** The duration of a run so far. If the opener's clock is clearly ahead of this one, the run counts as long. */
  #ageOf(openedMs: number): number {
    const ageMs = this.#clock.now() - openedMs;
    return ageMs >= 0 ? ageMs : PERMIT_MS_MAX;
  }

  #find(name: number): Queue | undefined {
    const queue = this.#queues.get(name);
    if (queue === undefined || this.#clock.monotonic() - queue.usedMs < IDLE_MS) return queue;
    this.#queues.delete(name);
    return undefined;
  }

  #create(name: number): Queue {
    // The waiters of a dropped queue are admitted as its permits expire.
    if (this.#queues.size >= QUEUES_MAX) this.#queues.delete(this.#queues.keys().next().value!);
    const queue: Queue = {
      name,
      window: WINDOW_AT_START,
      durationMs: PERMIT_MS_AT_START / PERMIT_FACTOR,
      usedMs: this.#clock.monotonic(),
      committedMs: Number.NEGATIVE_INFINITY,
      unrelatedMs: Number.NEGATIVE_INFINITY,
      announcedMs: Number.NEGATIVE_INFINITY,
      wasLimiting: false,
      permits: new Map(),
      expired: new Map(),
      waiters: new Set(),
      priorityWaiters: new Set(),
      onPermitEnd: [],
      expiriesInARow: 0,
      congestedUntilMs: Number.NEGATIVE_INFINITY,
      next: undefined,
      returnMs: Number.NEGATIVE_INFINITY,
    };
    this.#queues.set(name, queue);
    return queue;
  }

  /** A caller that would not retry, or has no time for that, runs without a permit. */
  #turnAway(queue: Queue, { deadlineMs, pool }: Caller): 0 | NotYetAdmitted {
    const nowMs = this.#clock.monotonic();
    if (pool !== 'retrying' || deadlineMs - nowMs < RETURN_LEFT_MS_MIN) return 0;
    const gapMs = Math.max(RETURN_GAP_MS_MIN, queue.durationMs / queue.window / RETURNS_PER_PERMIT);
    queue.returnMs = Math.min(Math.max(queue.returnMs, nowMs) + gapMs, nowMs + RETURN_MS_MAX);
    return new NotYetAdmitted(Math.ceil(Math.min(queue.returnMs - nowMs, (deadlineMs - nowMs) * RETURN_SHARE)));
  }

  #releasePooled(queue: Queue): void {
    for (const waiter of queue.waiters) {
      if (waiter.pool === undefined) continue;
      queue.congestedUntilMs = this.#clock.monotonic() + CONGESTED_MS;
      waiter.release(this.#turnAway(queue, waiter));
    }
  }

  #grant(queue: Queue, pool: PooledCaller | undefined): number {
    const number = (this.#lastPermit = (this.#lastPermit % 0xffff_ffff) + 1);
    const permitMs = Math.max(PERMIT_MS_MIN, Math.min(PERMIT_MS_MAX, PERMIT_FACTOR * queue.durationMs));
    const timer = this.#clock.setTimer(permitMs, () => this.#end(queue, number, 'expiry'), { unref: true });
    queue.usedMs = this.#clock.monotonic();
    queue.permits.set(number, { sinceMs: queue.usedMs, timer, pool });
    return number;
  }

  /** Takes back the run's permit if it has one, moves the window, and admits the waiters that then fit. */
  #end(queue: Queue, number: number, end: keyof typeof STEPS): void {
    const nowMs = this.#clock.monotonic();
    const permit = queue.permits.get(number);
    queue.permits.delete(number);
    permit?.timer.cancel();
    if (permit !== undefined) for (const resume of queue.onPermitEnd.splice(0)) resume();
    queue.usedMs = nowMs;
    const late = queue.expired.get(number);
    queue.expired.delete(number);
    if (end === 'expiry') queue.expired.set(number, permit!);
    if (queue.expired.size > EXPIRED_MAX) queue.expired.delete(queue.expired.keys().next().value!);
    const timed = end === 'unrelated' ? undefined : (late ?? (end === 'commit' ? permit : undefined));
    if (timed) queue.durationMs += (Math.min(nowMs - timed.sinceMs, PERMIT_MS_MAX) - queue.durationMs) / 8;
    // A run that was only slow takes back the step of its expiry.
    const step = STEPS[end] - (late ? STEPS.expiry : 0);
    queue.window = Math.max(1, queue.window + step * (0.5 + queue.window / 10));
    if (permit?.pool !== undefined) {
      queue.expiriesInARow = end === 'expiry' ? queue.expiriesInARow + 1 : 0;
      if (queue.expiriesInARow >= EXPIRIES_WHEN_CONGESTED[permit.pool]) this.#releasePooled(queue);
    }
    while (hasRoom(queue, nowMs) && queue.waiters.size > 0) {
      const candidates = queue.priorityWaiters.size > 0 ? queue.priorityWaiters : queue.waiters;
      const waiter = queue.next ?? candidates.values().next().value!;
      waiter.release(this.#grant(queue, waiter.pool));
    }
    if (this.#queues.get(queue.name) !== queue) return;
    this.#announceIfDue(queue, nowMs);
    if (queue.window > WINDOW_MAX) this.#queues.delete(queue.name);
  }

  #announceIfDue(queue: Queue, nowMs: number): void {
    const limits = isLimiting(queue, nowMs);
    if (limits === queue.wasLimiting && nowMs - queue.announcedMs < ANNOUNCE_EVERY_MS) return;
    queue.wasLimiting = limits;
    queue.announcedMs = nowMs;
    this.#announce({ name: queue.name, isLimiting: limits });
  }
}

const isLimiting = ({ window, committedMs }: Queue, nowMs: number): boolean =>
  window <= WINDOW_LIMITING_MAX && nowMs - committedMs < IDLE_MS;

/** Clients that do not count runs bring unrelated transactions into a queue, which must not wait for slow ones. */
const hasRoom = (queue: Queue, nowMs: number): boolean =>
  !isLimiting(queue, nowMs) ||
  queue.permits.size + 1 <= queue.window ||
  (queue.durationMs > QUICK_RUN_MS && nowMs - queue.unrelatedMs < IDLE_MS);
