import type { Clock, TimerHandle } from 'nori-io';
import type { PooledCaller } from '../../domain/kv/txn.js';
import { NotYetAdmitted } from '../../domain/node-error.js';

/** The window of a queue before its first conflict. */
const WINDOW_AT_START = 48;
/** A wider window holds nobody back. */
const WINDOW_ENFORCED_MAX = 32;
/** A queue whose window grows beyond this is dropped. */
const WINDOW_MAX = 96;
/** The steps by which each end of a transaction moves the window. It is stable at one conflict per ten commits. */
const STEPS = { conflict: -1, commit: 0.1, silence: 1 } as const;
/** A slot is held for a few times the usual duration of the queue's transactions, within these bounds. */
const PERMIT_FACTOR = 3;
const PERMIT_MS_MIN = 20;
const PERMIT_MS_MAX = 1_000;
const PERMIT_MS_AT_START = 250;
/** Waiters that are admitted out of turn mostly conflict, so each uses most of its time first. */
const WAIT_SHARE = 0.8;
const WAIT_MS_MAX = 10_000;
const IDLE_MS = 2_000;
const QUEUES_MAX = 1_024;
const EXPIRED_MAX = 64;
const WAITERS_MAX = 10_000;
/** For so long after the last sign that held requests block their own pool, a queue holds almost none. */
const CONGESTED_MS = 10_000;
/** The expired slots in a row that are such a sign. A false alarm costs plain callers their turns, so it takes more. */
const LOST_TURNS = { retrying: 1, plain: 3 } as const;
/** Callers that are turned away return at this multiple of the rate at which slots become free. */
const RETURNS_PER_SLOT = 2;
const RETURN_GAP_MS_MIN = 2;
const RETURN_MS_MAX = 1_000;
/** A caller is told to wait for at most this share of its time, and with less than the minimum it is admitted. */
const RETURN_SHARE = 0.25;
const RETURN_LEFT_MS_MIN = 400;

interface Slot {
  readonly sinceMs: number;
  readonly timer: TimerHandle;
  readonly pool: PooledCaller | undefined;
}

interface Caller {
  readonly deadlineMs: number;
  readonly pool: PooledCaller | undefined;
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
  /** By permit. */
  readonly slots: Map<number, Slot>;
  /** The latest slots that have expired without a report. */
  readonly expired: Map<number, Slot>;
  /** Oldest first. */
  readonly waiters: Set<Waiter>;
  /** The slots of pooled callers that have expired since one reported in time. */
  lostTurns: number;
  congestedUntilMs: number;
  /** The only pooled waiter of a congested queue. It goes first, because its pool has waited outside. */
  next: Waiter | undefined;
  /** When the last caller that was turned away returns. */
  returnMs: number;
}

/**
 * Paces transactions that conflict with each other. Of many rivals that run at once only one commits, and the others
 * slow it down.
 *
 * Transactions that begin with the same key or prefix share a *queue*, which exists only after a conflict. It admits
 * a *window* of them at a time, in order of arrival, before their views are opened. Conflicts narrow the window and
 * commits widen it, so transactions that only share a key which they read are not held back.
 *
 * A slot is no lock, and safety does not depend on it. A transaction that only reads, throws or stalls reports no end:
 * its slot soon expires, which widens the window. A waiter is admitted regardless before its deadline.
 *
 * A *pooled* caller may have few connections, as a browser has six. If its waiters occupy them all, the commit that
 * they wait for cannot be sent. So when pooled slots expire beside pooled waiters, the queue becomes *congested* and
 * turns them away. It then holds only one of them, and only while none has a slot.
 */
export class RivalQueues {
  readonly #clock: Clock;
  readonly #queues = new Map<number, Queue>();
  #lastPermit = 0;
  #waiterCount = 0;

  constructor(clock: Clock) {
    this.#clock = clock;
  }

  /** Returns the permit for a slot, or 0 if the transaction gets none. Rejects with {@link NotYetAdmitted}. */
  enter(name: number, deadlineMs: number, pool?: PooledCaller): number | Promise<number> {
    const queue = this.#find(name);
    if (queue === undefined) return 0;
    if (hasRoom(queue) || this.#waiterCount >= WAITERS_MAX) return this.#occupy(queue, pool);
    const nowMs = this.#clock.monotonic();
    const isCongested = pool !== undefined && nowMs < queue.congestedUntilMs;
    if (isCongested && (queue.next !== undefined || [...queue.slots.values()].some((slot) => slot.pool))) {
      const outcome = this.#turnAway(queue, { deadlineMs, pool });
      return typeof outcome === 'number' ? outcome : Promise.reject(outcome);
    }
    return new Promise((resolve, reject) => {
      const release: Waiter['release'] = (outcome) => {
        timer.cancel();
        if (queue.next === waiter) queue.next = undefined;
        queue.waiters.delete(waiter);
        this.#waiterCount--;
        if (typeof outcome === 'number') resolve(outcome);
        else reject(outcome);
      };
      const waiter: Waiter = { deadlineMs, pool, release };
      const waitMs = Math.max(0, Math.min(WAIT_MS_MAX, (deadlineMs - nowMs) * WAIT_SHARE));
      const timer = this.#clock.setTimer(waitMs, () => release(this.#occupy(queue, pool)));
      if (isCongested) queue.next = waiter;
      queue.waiters.add(waiter);
      this.#waiterCount++;
    });
  }

  /** A transaction has met a conflict, or has committed. */
  finish(name: number, permit: number, hasConflict: boolean): void {
    const queue = this.#find(name) ?? (hasConflict ? this.#create(name) : undefined);
    if (queue !== undefined) this.#vacate(queue, permit, hasConflict ? 'conflict' : 'commit');
  }

  #find(name: number): Queue | undefined {
    const queue = this.#queues.get(name);
    if (queue === undefined || this.#clock.monotonic() - queue.usedMs < IDLE_MS) return queue;
    this.#queues.delete(name);
    return undefined;
  }

  #create(name: number): Queue {
    // The waiters of a dropped queue are admitted as its slots expire.
    if (this.#queues.size >= QUEUES_MAX) this.#queues.delete(this.#queues.keys().next().value!);
    const durationMs = PERMIT_MS_AT_START / PERMIT_FACTOR;
    const queue: Queue = {
      name,
      window: WINDOW_AT_START,
      durationMs,
      usedMs: 0,
      slots: new Map(),
      expired: new Map(),
      waiters: new Set(),
      lostTurns: 0,
      congestedUntilMs: Number.NEGATIVE_INFINITY,
      next: undefined,
      returnMs: Number.NEGATIVE_INFINITY,
    };
    this.#queues.set(name, queue);
    return queue;
  }

  /** A caller that would not retry, or has no time for that, runs without a slot. */
  #turnAway(queue: Queue, { deadlineMs, pool }: Caller): 0 | NotYetAdmitted {
    const nowMs = this.#clock.monotonic();
    if (pool !== 'retrying' || deadlineMs - nowMs < RETURN_LEFT_MS_MIN) return 0;
    const gapMs = Math.max(RETURN_GAP_MS_MIN, queue.durationMs / queue.window / RETURNS_PER_SLOT);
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

  #occupy(queue: Queue, pool: PooledCaller | undefined): number {
    const permit = (this.#lastPermit = (this.#lastPermit % 0xffff_ffff) + 1);
    const permitMs = Math.max(PERMIT_MS_MIN, Math.min(PERMIT_MS_MAX, PERMIT_FACTOR * queue.durationMs));
    const timer = this.#clock.setTimer(permitMs, () => this.#vacate(queue, permit, 'silence'), { unref: true });
    queue.usedMs = this.#clock.monotonic();
    queue.slots.set(permit, { sinceMs: queue.usedMs, timer, pool });
    return permit;
  }

  #vacate(queue: Queue, permit: number, end: keyof typeof STEPS): void {
    const slot = queue.slots.get(permit);
    queue.slots.delete(permit);
    slot?.timer.cancel();
    queue.usedMs = this.#clock.monotonic();
    const late = queue.expired.get(permit);
    queue.expired.delete(permit);
    if (end === 'silence') queue.expired.set(permit, slot!);
    if (queue.expired.size > EXPIRED_MAX) queue.expired.delete(queue.expired.keys().next().value!);
    const timed = late ?? (end === 'commit' ? slot : undefined);
    if (timed) queue.durationMs += (Math.min(queue.usedMs - timed.sinceMs, PERMIT_MS_MAX) - queue.durationMs) / 8;
    // A transaction that was only slow takes back the step of its expiry.
    const step = STEPS[end] - (late ? STEPS.silence : 0);
    queue.window = Math.max(1, queue.window + step * (0.5 + queue.window / 10));
    if (slot?.pool !== undefined) {
      queue.lostTurns = end === 'silence' ? queue.lostTurns + 1 : 0;
      if (queue.lostTurns >= LOST_TURNS[slot.pool]) this.#releasePooled(queue);
    }
    while (hasRoom(queue) && queue.waiters.size > 0) {
      const waiter = queue.next ?? queue.waiters.values().next().value!;
      waiter.release(this.#occupy(queue, waiter.pool));
    }
    if (queue.window > WINDOW_MAX && this.#queues.get(queue.name) === queue) this.#queues.delete(queue.name);
  }
}

const hasRoom = ({ window, slots }: Queue): boolean => window > WINDOW_ENFORCED_MAX || slots.size + 1 <= window;
