import type { Clock, TimerHandle } from 'nori-io';

/** The window of a queue before its first conflict. */
const WINDOW_AT_START = 48;
/** A wider window holds nobody back. */
const WINDOW_ENFORCED_MAX = 32;
/** A queue whose window grows beyond this is dropped. */
const WINDOW_MAX = 96;
/** The steps by which each end of a transaction moves the window. It is stable at one conflict per ten commits. */
const STEPS = { conflict: -1, commit: 0.1, silence: 1 } as const;
/** A slot is held for a few times the usual duration of the queue's transactions, within these bounds. */
const HOLD_FACTOR = 3;
const HOLD_MS_MIN = 20;
const HOLD_MS_MAX = 1_000;
const HOLD_MS_AT_START = 250;
/** Waiters that are admitted out of turn mostly conflict, so each uses most of its time first. */
const WAIT_SHARE = 0.8;
const WAIT_MS_MAX = 10_000;
const IDLE_MS = 2_000;
const QUEUES_MAX = 1_024;
const EXPIRED_MAX = 64;
const WAITERS_MAX = 10_000;

interface Slot {
  readonly sinceMs: number;
  readonly timer: TimerHandle;
}

interface Queue {
  readonly name: number;
  /** How many transactions may run at once. */
  window: number;
  /** A moving average of the time from admission to commit. */
  durationMs: number;
  usedMs: number;
  /** By ticket. */
  readonly slots: Map<number, Slot>;
  /** The latest slots that have expired without a report. */
  readonly expired: Map<number, Slot>;
  /** Each function admits one, oldest first. */
  readonly waiters: Set<() => void>;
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
 */
export class RivalQueues {
  readonly #clock: Clock;
  readonly #queues = new Map<number, Queue>();
  #lastTicket = 0;
  #waiterCount = 0;

  constructor(clock: Clock) {
    this.#clock = clock;
  }

  /** Returns the ticket of a slot, or 0 if the transaction needs none. */
  enter(name: number, deadlineMs: number): number | Promise<number> {
    const queue = this.#find(name);
    if (queue === undefined) return 0;
    if (hasRoom(queue) || this.#waiterCount >= WAITERS_MAX) return this.#occupy(queue);
    return new Promise((resolve) => {
      const admit = (): void => {
        timer.cancel();
        queue.waiters.delete(admit);
        this.#waiterCount--;
        resolve(this.#occupy(queue));
      };
      const waitMs = Math.max(0, Math.min(WAIT_MS_MAX, (deadlineMs - this.#clock.monotonic()) * WAIT_SHARE));
      const timer = this.#clock.setTimer(waitMs, admit);
      queue.waiters.add(admit);
      this.#waiterCount++;
    });
  }

  /** A transaction has met a conflict, or has committed. */
  finish(name: number, ticket: number, hasConflict: boolean): void {
    const queue = this.#find(name) ?? (hasConflict ? this.#create(name) : undefined);
    if (queue !== undefined) this.#vacate(queue, ticket, hasConflict ? 'conflict' : 'commit');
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
    const durationMs = HOLD_MS_AT_START / HOLD_FACTOR;
    const queue: Queue = {
      name,
      window: WINDOW_AT_START,
      durationMs,
      usedMs: 0,
      slots: new Map(),
      expired: new Map(),
      waiters: new Set(),
    };
    this.#queues.set(name, queue);
    return queue;
  }

  #occupy(queue: Queue): number {
    const ticket = (this.#lastTicket = (this.#lastTicket % 0xffff_ffff) + 1);
    const holdMs = Math.max(HOLD_MS_MIN, Math.min(HOLD_MS_MAX, HOLD_FACTOR * queue.durationMs));
    const timer = this.#clock.setTimer(holdMs, () => this.#vacate(queue, ticket, 'silence'), { unref: true });
    queue.usedMs = this.#clock.monotonic();
    queue.slots.set(ticket, { sinceMs: queue.usedMs, timer });
    return ticket;
  }

  #vacate(queue: Queue, ticket: number, end: keyof typeof STEPS): void {
    const slot = queue.slots.get(ticket);
    queue.slots.delete(ticket);
    slot?.timer.cancel();
    queue.usedMs = this.#clock.monotonic();
    const late = queue.expired.get(ticket);
    queue.expired.delete(ticket);
    if (end === 'silence') queue.expired.set(ticket, slot!);
    if (queue.expired.size > EXPIRED_MAX) queue.expired.delete(queue.expired.keys().next().value!);
    const timed = late ?? (end === 'commit' ? slot : undefined);
    if (timed) queue.durationMs += (Math.min(queue.usedMs - timed.sinceMs, HOLD_MS_MAX) - queue.durationMs) / 8;
    // A transaction that was only slow takes back the step of its expiry.
    const step = STEPS[end] - (late ? STEPS.silence : 0);
    queue.window = Math.max(1, queue.window + step * (0.5 + queue.window / 10));
    for (const admit of queue.waiters) {
      if (!hasRoom(queue)) break;
      admit();
    }
    if (queue.window > WINDOW_MAX && this.#queues.get(queue.name) === queue) this.#queues.delete(queue.name);
  }
}

const hasRoom = ({ window, slots }: Queue): boolean => window > WINDOW_ENFORCED_MAX || slots.size + 1 <= window;
