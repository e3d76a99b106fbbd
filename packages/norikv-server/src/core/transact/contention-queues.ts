import type { Clock, TimerHandle } from 'nori-io';
import type { PooledCaller } from '../../domain/kv/txn.js';
import { NotYetAdmitted } from '../../domain/node-error.js';
import type { QueueStatus, RunEnd, RunReport } from '../../domain/txn/view.js';
import { within } from '../time/waiting.js';

// The window: how many runs a queue admits at once.

/** A new queue starts wide, because a single conflict is no reason to make anybody wait. */
const WINDOW_AT_START = 48;
/** A queue with a wider window only counts conflicts and commits, and admits every run. */
const WINDOW_LIMITING_MAX = 32;
/** A queue whose window grows beyond this is dropped. */
const WINDOW_MAX = 96;
/**
 * The steps by which the end of a run moves the window. It is stable at one conflict per ten commits. A conflict is
 * `unavoidable` if no transaction of the queue has committed during the run, as when a plain write has caused it.
 */
const STEPS = { conflict: -1, unavoidable: 0, commit: 0.1, unrelated: 0.1, expiry: 1 } as const;

// How long a permit lasts.

/** A permit expires after this multiple of the average duration of the queue's runs, within the following bounds. */
const PERMIT_FACTOR = 3;
const PERMIT_MS_MIN = 20;
const PERMIT_MS_MAX = 1_000;
const PERMIT_MS_AT_START = 250;
/** The weight of the latest run in the average duration. */
const DURATION_WEIGHT = 1 / 8;

// How long a run waits for a permit.

/**
 * After this share of the time until its deadline, a waiter gets a permit beyond the window. That leaves time for about
 * one run.
 */
const WAIT_SHARE = 0.8;
/** The longest wait. The SDKs are told to allow for it when they open a view (clients/views.md). */
const WAIT_MS_MAX = 10_000;
/** A transaction that has not conflicted itself waits only in a queue whose runs take at most this long. */
const QUICK_RUN_MS = 80;
/** In a queue whose runs take at least this long, a waiter gives up early and runs without a permit. */
const SLOW_RUN_MS = 500;
/** How long a waiter in a slow queue waits. The time doubles with each further conflict of its transaction. */
const SLOW_WAIT_MS = 2_000;
/** How often a waiter then checks whether the queue's runs have become slow. */
const SLOW_CHECK_MS = 1_000;

// The life of a queue, and the bounds on memory.

/** After this long a queue is dropped if nobody has used it, and stops limiting if none of its runs has committed. */
export const IDLE_MS = 2_000;
export const ANNOUNCE_EVERY_MS = 1_000;
const QUEUES_MAX = 1_024;
const EXPIRED_MAX = 64;
const WAITERS_MAX = 10_000;

// Callers with a small pool of connections.

/** How long a queue stays congested after the last sign that its waiters block their own pool. */
const CONGESTED_MS = 10_000;
/**
 * This many consecutive expired permits mark a queue as congested. A false alarm costs `plain` callers more, which do
 * not retry and so run without permits. They therefore need more evidence.
 */
const EXPIRIES_WHEN_CONGESTED = { retrying: 1, plain: 3 } as const;
/** Refused callers are told to retry one after another, at this multiple of the rate at which permits become free. */
const RETRIES_PER_PERMIT = 2;
const RETRY_MS_MAX = 1_000;
/** The delay is at most this share of the caller's remaining time. */
const RETRY_SHARE = 0.25;
/** A caller with less time left is not refused, but runs without a permit. */
const RETRY_LEFT_MS_MIN = 400;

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
  /** The hash of its key or prefix. */
  readonly name: number;
  /** How many transactions may run at once. */
  window: number;
  /** A moving average of the time from a permit to the commit. */
  durationMs: number;
  usedMs: number;
  /** The last commit of a transaction of this queue, or of one that wrote its key. */
  committedMs: number;
  /** The last commit of a run that had joined this queue, but wrote nothing that its transactions compete for. */
  unrelatedMs: number;
  announcedMs: number;
  wasLimiting: boolean;
  /** The permits in use, by number. */
  readonly permits: Map<number, Permit>;
  /** The latest expired permits, in case their runs still report an end. */
  readonly expired: Map<number, Permit>;
  /** Oldest first. */
  readonly waiters: Set<Waiter>;
  /** The waiters that have conflicted more than once. They go first. */
  readonly priorityWaiters: Set<Waiter>;
  /** Resumes the commits that wait in `giveWay`. */
  readonly onPermitEnd: (() => void)[];
  /** How many permits of pooled callers have expired since one of them was returned in time. */
  expiriesInARow: number;
  congestedUntilMs: number;
  /**
   * The only pooled waiter of a congested queue. It goes first, because the other requests of its pool were turned
   * away.
   */
  pooledWaiter: Waiter | undefined;
  /** When the last refused caller will retry. */
  lastRetryMs: number;
}

/**
 * The contention queues that this member owns. contention-control.ts decides which run joins which queue.
 *
 * A queue must decide how many transactions on its key or prefix may run at once. A mutex would be the obvious answer,
 * but it fails twice. First, the right number is not always one: 64 transactions that increment one counter should run
 * one at a time, whereas 64 that read one settings key and seldom collide should all run together. Second, the server
 * is not told when a function throws, only reads, or stalls in its client, so such a run would never unlock.
 *
 * A queue is therefore a semaphore with an adaptive limit, whose permits expire:
 *
 *  - A key or prefix gets a queue at its first conflict. The queue gives out *permits*, at most a *window* of them at a
 *    time. Waiters get them in order of arrival, but those that have conflicted repeatedly go first.
 *  - As in TCP's congestion control, commits widen the window and conflicts narrow it. For the counter it falls to one,
 *    and for the settings key it stays wide. A conflict counts only if another transaction has committed meanwhile,
 *    because no order of runs prevents a conflict with a plain write.
 *  - If a run does not report its end in time, its permit expires, which widens the window. Near its deadline, a waiter
 *    is admitted even if the window is full. So a permit is no lock, and safety does not depend on it.
 *
 * Waiting can deadlock a *pooled* caller, which has few connections. A browser has six: if six of its requests wait
 * here, it cannot send the commit that they are waiting for. The queue notices that from the expiry of pooled callers'
 * permits, and becomes *congested*. It then keeps at most one pooled waiter, and only while no pooled caller has a
 * permit. The web client gets `RESOURCE_EXHAUSTED` with a delay, after which it asks again. Other pooled callers are
 * not known to retry, so they run without a permit.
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
    // The conflict of a scan may have been reported under the start of a page, while its rerun names the prefix.
    const queue = this.#find(name) ?? (run > 1 ? this.#create(name) : undefined);
    if (queue === undefined) return 0;
    const nowMs = this.#clock.monotonic();
    // A first run does not wait in a slow queue. It gets no permit either, or it would overtake the waiters every time.
    if (run === 1 && queue.durationMs > QUICK_RUN_MS) return 0;
    if (hasRoom(queue, nowMs) || this.#waiterCount >= WAITERS_MAX) return this.#grant(queue, pool);
    const isCongested = pool !== undefined && nowMs < queue.congestedUntilMs;
    if (isCongested && (queue.pooledWaiter !== undefined || queue.permits.values().some((permit) => permit.pool))) {
      const outcome = this.#refuse(queue, { deadlineMs, pool });
      return typeof outcome === 'number' ? outcome : Promise.reject(outcome);
    }
    return new Promise((resolve, reject) => {
      const release: Waiter['release'] = (outcome) => {
        timer.cancel();
        if (queue.pooledWaiter === waiter) queue.pooledWaiter = undefined;
        queue.waiters.delete(waiter);
        queue.priorityWaiters.delete(waiter);
        this.#waiterCount--;
        if (typeof outcome === 'number') resolve(outcome);
        else reject(outcome);
      };
      const waiter: Waiter = { deadlineMs, pool, release };
      const waitMs = Math.max(0, Math.min(WAIT_MS_MAX, (deadlineMs - nowMs) * WAIT_SHARE));
      const firstCheckMs = SLOW_WAIT_MS * 2 ** Math.max(0, run - 2);
      const check = (waitedMs: number): void => {
        if (waitedMs >= waitMs) release(this.#grant(queue, pool));
        else if (queue.durationMs >= SLOW_RUN_MS) release(0);
        else timer = checkAfter(waitedMs, SLOW_CHECK_MS);
      };
      const checkAfter = (waitedMs: number, delayMs: number): TimerHandle =>
        this.#clock.setTimer(Math.min(delayMs, waitMs - waitedMs), () => check(waitedMs + delayMs));
      let timer = checkAfter(0, firstCheckMs);
      if (run > 2) queue.priorityWaiters.add(waiter);
      if (isCongested) queue.pooledWaiter = waiter;
      queue.waiters.add(waiter);
      this.#waiterCount++;
    });
  }

  /**
   * Delays the commit of a run without a permit until a run with one ends, if one of these queues is full. The delay is
   * at most as long as the delayed run has taken. Without it, a client that is a little faster than the others would
   * win every time, never join the queue, and starve those in it.
   */
  giveWay(names: readonly number[], openedMs: number): Promise<void> | undefined {
    const nowMs = this.#clock.monotonic();
    const queue = names.map((name) => this.#find(name)).find((each) => each?.permits.size && !hasRoom(each, nowMs));
    if (queue === undefined) return undefined;
    const waitMs = Math.min(PERMIT_MS_MAX, this.#ageOf(openedMs));
    return within(this.#clock, waitMs, new Promise<void>((resolve) => queue.onPermitEnd.push(resolve)));
  }

  /** Records how a run has ended. The run need not have a permit. */
  finish({ queue: name, permit, openedMs }: RunReport, end: RunEnd): void {
    const isConflict = end === 'conflict' || end === 'overtaken';
    const queue = this.#find(name) ?? (isConflict ? this.#create(name) : undefined);
    if (queue === undefined) return;
    const nowMs = this.#clock.monotonic();
    if (end === 'unrelated') queue.unrelatedMs = nowMs;
    // A run that was `overtaken` has lost to another transaction, so it proves a commit too.
    else if (end !== 'conflict') queue.committedMs = nowMs;
    if (!isConflict) this.#end(queue, permit, end === 'unrelated' ? end : 'commit');
    else {
      const beganMs = nowMs - this.#ageOf(openedMs);
      this.#end(queue, permit, queue.committedMs < beganMs ? 'unavoidable' : 'conflict');
    }
  }

  /** The duration of a run so far. If the clock that dated its start is ahead of this one, the run counts as long. */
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
      pooledWaiter: undefined,
      lastRetryMs: Number.NEGATIVE_INFINITY,
    };
    this.#queues.set(name, queue);
    return queue;
  }

  /** Tells a pooled caller when to retry. One that would not, or has no time for that, runs without a permit. */
  #refuse(queue: Queue, { deadlineMs, pool }: Caller): 0 | NotYetAdmitted {
    const nowMs = this.#clock.monotonic();
    if (pool !== 'retrying' || deadlineMs - nowMs < RETRY_LEFT_MS_MIN) return 0;
    const gapMs = queue.durationMs / queue.window / RETRIES_PER_PERMIT;
    queue.lastRetryMs = Math.min(Math.max(queue.lastRetryMs, nowMs) + gapMs, nowMs + RETRY_MS_MAX);
    const delayMs = Math.min(queue.lastRetryMs - nowMs, (deadlineMs - nowMs) * RETRY_SHARE);
    // Between members, a delay of 0 would mean that the run is admitted.
    return new NotYetAdmitted(Math.max(1, Math.ceil(delayMs)));
  }

  #releasePooled(queue: Queue): void {
    for (const waiter of queue.waiters) {
      if (waiter.pool === undefined) continue;
      queue.congestedUntilMs = this.#clock.monotonic() + CONGESTED_MS;
      waiter.release(this.#refuse(queue, waiter));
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
    const expiredPermit = queue.expired.get(number);
    queue.expired.delete(number);
    if (end === 'expiry') queue.expired.set(number, permit!);
    if (queue.expired.size > EXPIRED_MAX) queue.expired.delete(queue.expired.keys().next().value!);
    // Only runs that compete count towards the average duration, including those that have outlasted their permits.
    const measured = end === 'unrelated' ? undefined : (expiredPermit ?? (end === 'commit' ? permit : undefined));
    if (measured)
      queue.durationMs += (Math.min(nowMs - measured.sinceMs, PERMIT_MS_MAX) - queue.durationMs) * DURATION_WEIGHT;
    // A report after the expiry shows that the run was only slow, so the widening by its expiry is undone.
    const step = STEPS[end] - (expiredPermit ? STEPS.expiry : 0);
    // Steps grow with the window, so that a wide one narrows after few conflicts and a narrow one moves gently.
    queue.window = Math.max(1, queue.window + step * (0.5 + queue.window / 10));
    if (permit?.pool !== undefined) {
      queue.expiriesInARow = end === 'expiry' ? queue.expiriesInARow + 1 : 0;
      if (queue.expiriesInARow >= EXPIRIES_WHEN_CONGESTED[permit.pool]) this.#releasePooled(queue);
    }
    while (hasRoom(queue, nowMs) && queue.waiters.size > 0) {
      const candidates = queue.priorityWaiters.size > 0 ? queue.priorityWaiters : queue.waiters;
      const waiter = queue.pooledWaiter ?? candidates.values().next().value!;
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

/**
 * Whether the queue admits another run now. The last case is for clients that do not name their conflicts, and so queue
 * by their first read. Transactions that merely begin with the same read then share a queue, and must not wait for each
 * other's slow runs.
 */
const hasRoom = (queue: Queue, nowMs: number): boolean =>
  !isLimiting(queue, nowMs) ||
  queue.permits.size + 1 <= queue.window ||
  (queue.durationMs > QUICK_RUN_MS && nowMs - queue.unrelatedMs < IDLE_MS);
