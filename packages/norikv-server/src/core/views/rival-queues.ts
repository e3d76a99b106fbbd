import type { Clock, TimerHandle } from 'nori-io';
import type { PooledCaller } from '../../domain/kv/txn.js';
import { NotYetAdmitted } from '../../domain/node-error.js';
import type { TurnEnd, TurnReport } from '../../domain/txn/view.js';
import { within } from '../time/waiting.js';

/** The window of a queue before its first conflict. */
const WINDOW_AT_START = 48;
/** A wider window holds nobody back. */
const WINDOW_ENFORCED_MAX = 32;
/** A queue whose window grows beyond this is dropped. */
const WINDOW_MAX = 96;
/**
 * The steps by which each end of a transaction moves the window. It is stable at one conflict per ten commits. A `loss`
 * is a conflict during which no rival has committed.
 */
const STEPS = { conflict: -1, loss: 0, commit: 0.1, bystander: 0.1, silence: 1 } as const;
/** A slot is held for a few times the usual duration of the queue's transactions, within these bounds. */
const PERMIT_FACTOR = 3;
const PERMIT_MS_MIN = 20;
const PERMIT_MS_MAX = 1_000;
const PERMIT_MS_AT_START = 250;
/** Waiters that are admitted out of turn mostly conflict, so each uses most of its time first. */
const WAIT_SHARE = 0.8;
const WAIT_MS_MAX = 10_000;
/** Only turns up to this duration hold up a transaction that has not conflicted. */
const QUICK_TURN_MS = 80;
/** Turns from this duration on hold up a transaction for a limited time, which doubles with each turn that it loses. */
const SLOW_TURN_MS = 500;
const SLOW_WAIT_MS = 2_000;
/** The longest wait of a first run. */
const FIRST_WAIT_MS = 1_000;
/** After so long a queue is dropped if nobody has used it, and holds nobody back if no rival has committed. */
const IDLE_MS = 2_000;
/** A transaction that needs so many runs is starving. */
const STARVING_RUN = 4;
const WRITTEN_MAX = 8_192;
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
  /** The last commit of a transaction that wrote its key. */
  writtenMs: number;
  /** The last commit of a transaction that only shares its first read with the rivals. */
  bystanderMs: number;
  /** By permit. */
  readonly slots: Map<number, Slot>;
  /** The latest slots that have expired without a report. */
  readonly expired: Map<number, Slot>;
  /** Oldest first. */
  readonly waiters: Set<Waiter>;
  /** The waiters that have conflicted more than once. They go first. */
  readonly seniors: Set<Waiter>;
  /** Ends the waits of the commits that give way to the present turn. */
  readonly onTurnEnd: (() => void)[];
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
 * A key or prefix has a *queue* only after a conflict. It admits a *window* of transactions at a time, in order of
 * arrival, before their views are opened. turns.ts decides who joins which queue. Commits widen the window. A conflict
 * narrows it only if a rival has committed meanwhile, because no order of turns prevents a loss to a plain write.
 *
 * A slot is no lock, and safety does not depend on it. A transaction that only reads, throws or stalls reports no end:
 * its slot soon expires, which widens the window. A waiter is admitted regardless before its deadline.
 *
 * A *pooled* caller may have few connections, as a browser has six. If its waiters occupy them all, the commit that
 * they wait for cannot be sent. So when pooled slots expire beside pooled waiters, the queue becomes *congested* and
 * turns them away. It then holds only one of them, and only while none has a slot. Only the web client, which names
 * its cluster in a header, is known to ask again: it gets `RESOURCE_EXHAUSTED` with a delay. Others run without a slot.
 */
export class RivalQueues {
  readonly #clock: Clock;
  readonly #queues = new Map<number, Queue>();
  /** The names that commits have written lately, and when. A new queue starts from this. */
  readonly #written = new Map<number, number>();
  #lastPermit = 0;
  #waiterCount = 0;
  #starvingMs = Number.NEGATIVE_INFINITY;

  constructor(clock: Clock) {
    this.#clock = clock;
  }

  /** Returns the permit for a slot, or 0 if the transaction gets none. Rejects with {@link NotYetAdmitted}. */
  enter(name: number, { deadlineMs, pool, run = 0 }: Caller): number | Promise<number> {
    const queue = this.#find(name) ?? (run > 1 ? this.#create(name) : undefined);
    if (queue === undefined) return 0;
    const nowMs = this.#clock.monotonic();
    if (run >= STARVING_RUN) this.#starvingMs = nowMs;
    // A slot would let it overtake the waiters again and again.
    if (run === 1 && queue.durationMs > QUICK_TURN_MS) return 0;
    if (hasRoom(queue, nowMs) || this.#waiterCount >= WAITERS_MAX) return this.#occupy(queue, pool);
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
        queue.seniors.delete(waiter);
        this.#waiterCount--;
        if (typeof outcome === 'number') resolve(outcome);
        else reject(outcome);
      };
      const waiter: Waiter = { deadlineMs, pool, release };
      const waitMs = Math.max(0, Math.min(WAIT_MS_MAX, (deadlineMs - nowMs) * WAIT_SHARE));
      const patienceMs = run === 1 ? FIRST_WAIT_MS : SLOW_WAIT_MS * 2 ** Math.max(0, run - 2);
      const check = (waitedMs: number): void => {
        if (waitedMs >= waitMs) release(this.#occupy(queue, pool));
        else if (run === 1 || queue.durationMs >= SLOW_TURN_MS) release(0);
        else timer = checkAfter(waitedMs, FIRST_WAIT_MS);
      };
      const checkAfter = (waitedMs: number, delayMs: number): TimerHandle =>
        this.#clock.setTimer(Math.min(delayMs, waitMs - waitedMs), () => check(waitedMs + delayMs));
      let timer = checkAfter(0, patienceMs);
      if (run > 2) queue.seniors.add(waiter);
      if (isCongested) queue.next = waiter;
      queue.waiters.add(waiter);
      this.#waiterCount++;
    });
  }

  /** Whether a transaction has lately lost one turn after another. */
  get hasStarving(): boolean {
    return this.#clock.monotonic() - this.#starvingMs < IDLE_MS;
  }

  /**
   * Holds a commit without a slot until the present turn at one of these keys ends, for at most as long as its run has
   * taken. A caller that is a little faster than its rivals would otherwise always win, and so never join their queue.
   */
  giveWay(names: readonly number[], openedMs: number): Promise<void> | undefined {
    const nowMs = this.#clock.monotonic();
    const queue = names.map((name) => this.#find(name)).find((each) => each?.slots.size && !hasRoom(each, nowMs));
    if (queue === undefined) return undefined;
    const waitMs = Math.max(PERMIT_MS_MIN, Math.min(PERMIT_MS_MAX, nowMs - openedMs || 0));
    return within(this.#clock, waitMs, new Promise<void>((resolve) => queue.onTurnEnd.push(resolve)));
  }

  /** Whether the key or prefix has a queue, and transactions write it. */
  isContended(name: number): boolean {
    const queue = this.#find(name);
    return queue !== undefined && this.#clock.monotonic() - queue.writtenMs < IDLE_MS;
  }

  /** Whether transactions wrote the first key or prefix clearly later than the other. */
  isBusier(name: number, other: number): boolean {
    const writtenMsOf = (each: number): number => this.#written.get(each) ?? Number.NEGATIVE_INFINITY;
    return writtenMsOf(name) - writtenMsOf(other) > QUICK_TURN_MS;
  }

  /** A transaction has committed a write of this key, or within this prefix. Returns whether that has a queue. */
  onWritten(name: number): boolean {
    const nowMs = this.#clock.monotonic();
    const queue = this.#find(name);
    if (queue !== undefined) queue.usedMs = queue.committedMs = queue.writtenMs = nowMs;
    if (this.#written.size >= WRITTEN_MAX) this.#written.clear();
    this.#written.set(name, nowMs);
    return queue !== undefined;
  }

  finish({ queue: name, permit, openedMs }: TurnReport, end: TurnEnd): void {
    if (end === 'write') this.onWritten(name);
    const queue = this.#find(name) ?? (end === 'conflict' ? this.#create(name) : undefined);
    if (queue === undefined) return;
    if (end === 'bystander') queue.bystanderMs = this.#clock.monotonic();
    else if (end !== 'conflict') queue.committedMs = this.#clock.monotonic();
    const isLoss = end === 'conflict' && queue.committedMs < openedMs;
    this.#vacate(queue, permit, isLoss ? 'loss' : end === 'write' ? 'commit' : end);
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
    const writtenMs = this.#written.get(name) ?? Number.NEGATIVE_INFINITY;
    const queue: Queue = {
      name,
      window: WINDOW_AT_START,
      durationMs,
      usedMs: this.#clock.monotonic(),
      committedMs: writtenMs,
      writtenMs,
      bystanderMs: Number.NEGATIVE_INFINITY,
      slots: new Map(),
      expired: new Map(),
      waiters: new Set(),
      seniors: new Set(),
      onTurnEnd: [],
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
    if (slot !== undefined) for (const resume of queue.onTurnEnd.splice(0)) resume();
    queue.usedMs = this.#clock.monotonic();
    const late = queue.expired.get(permit);
    queue.expired.delete(permit);
    if (end === 'silence') queue.expired.set(permit, slot!);
    if (queue.expired.size > EXPIRED_MAX) queue.expired.delete(queue.expired.keys().next().value!);
    const timed = end === 'bystander' ? undefined : (late ?? (end === 'commit' ? slot : undefined));
    if (timed) queue.durationMs += (Math.min(queue.usedMs - timed.sinceMs, PERMIT_MS_MAX) - queue.durationMs) / 8;
    // A transaction that was only slow takes back the step of its expiry.
    const step = STEPS[end] - (late ? STEPS.silence : 0);
    queue.window = Math.max(1, queue.window + step * (0.5 + queue.window / 10));
    if (slot?.pool !== undefined) {
      queue.lostTurns = end === 'silence' ? queue.lostTurns + 1 : 0;
      if (queue.lostTurns >= LOST_TURNS[slot.pool]) this.#releasePooled(queue);
    }
    while (hasRoom(queue, queue.usedMs) && queue.waiters.size > 0) {
      const waiter = queue.next ?? (queue.seniors.size > 0 ? queue.seniors : queue.waiters).values().next().value!;
      waiter.release(this.#occupy(queue, waiter.pool));
    }
    if (queue.window > WINDOW_MAX && this.#queues.get(queue.name) === queue) this.#queues.delete(queue.name);
  }
}

/** The callers that do not count their runs bring bystanders into a queue, which must not wait for slow turns. */
const hasRoom = ({ window, slots, durationMs, committedMs, bystanderMs }: Queue, nowMs: number): boolean =>
  window > WINDOW_ENFORCED_MAX ||
  slots.size + 1 <= window ||
  nowMs - committedMs >= IDLE_MS ||
  (durationMs > QUICK_TURN_MS && nowMs - bystanderMs < IDLE_MS);
