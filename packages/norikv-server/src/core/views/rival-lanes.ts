import type { Clock, TimerHandle } from 'nori-io';

/** The window of a lane before its first conflict. */
const WINDOW_AT_START = 48;
/** A wider window holds nobody back. */
const WINDOW_ENFORCED_MAX = 32;
/** A lane whose window grows beyond this is dropped. */
const WINDOW_MAX = 96;
/** The steps by which each end of a transaction moves the window. It is stable at one conflict per ten commits. */
const STEPS = { conflict: -1, commit: 0.1, silence: 1 } as const;
/** A slot is held for a few times the usual duration of the lane's transactions, within these bounds. */
const HOLD_FACTOR = 3;
const HOLD_MS_MIN = 20;
const HOLD_MS_MAX = 250;
const WAIT_MS_MAX = 2_000;
const IDLE_MS = 2_000;
const LANES_MAX = 1_024;
const WAITERS_MAX = 10_000;

interface Slot {
  readonly sinceMs: number;
  readonly timer: TimerHandle;
}

interface Lane {
  readonly name: number;
  /** How many transactions may run at once. */
  window: number;
  /** A moving average of the time from admission to commit. */
  durationMs: number;
  usedMs: number;
  /** By ticket. */
  readonly slots: Map<number, Slot>;
  /** Each function admits one, oldest first. */
  readonly waiters: Set<() => void>;
}

/**
 * Paces transactions that conflict with each other. Of many rivals that run at once only one commits, and the others
 * slow it down.
 *
 * Transactions that begin with the same key or prefix share a *lane*, which exists only after a conflict. A lane admits
 * a *window* of them at a time, in order of arrival, before their views are opened. Conflicts narrow the window and
 * commits widen it, so transactions that only share a key which they read are not held back.
 *
 * A slot is no lock, and safety does not depend on it. A transaction that only reads, throws or stalls reports no end:
 * its slot soon expires, which widens the window. A waiter is admitted regardless after half of its time.
 */
export class RivalLanes {
  readonly #clock: Clock;
  readonly #lanes = new Map<number, Lane>();
  #lastTicket = 0;
  #waiterCount = 0;

  constructor(clock: Clock) {
    this.#clock = clock;
  }

  /** Returns the ticket of a slot, or 0 if the transaction needs none. */
  enter(name: number, deadlineMs: number): number | Promise<number> {
    const lane = this.#find(name);
    if (lane === undefined) return 0;
    if (hasRoom(lane) || this.#waiterCount >= WAITERS_MAX) return this.#occupy(lane);
    return new Promise((resolve) => {
      const admit = (): void => {
        timer.cancel();
        lane.waiters.delete(admit);
        this.#waiterCount--;
        resolve(this.#occupy(lane));
      };
      const waitMs = Math.max(0, Math.min(WAIT_MS_MAX, (deadlineMs - this.#clock.monotonic()) / 2));
      const timer = this.#clock.setTimer(waitMs, admit);
      lane.waiters.add(admit);
      this.#waiterCount++;
    });
  }

  /** A transaction has met a conflict, or has committed. */
  finish(name: number, ticket: number, hasConflict: boolean): void {
    const lane = this.#find(name) ?? (hasConflict ? this.#create(name) : undefined);
    if (lane !== undefined) this.#vacate(lane, ticket, hasConflict ? 'conflict' : 'commit');
  }

  #find(name: number): Lane | undefined {
    const lane = this.#lanes.get(name);
    if (lane === undefined || this.#clock.monotonic() - lane.usedMs < IDLE_MS) return lane;
    this.#lanes.delete(name);
    return undefined;
  }

  #create(name: number): Lane {
    // The waiters of a dropped lane are admitted as its slots expire.
    if (this.#lanes.size >= LANES_MAX) this.#lanes.delete(this.#lanes.keys().next().value!);
    const durationMs = HOLD_MS_MAX / HOLD_FACTOR;
    const lane: Lane = { name, window: WINDOW_AT_START, durationMs, usedMs: 0, slots: new Map(), waiters: new Set() };
    this.#lanes.set(name, lane);
    return lane;
  }

  #occupy(lane: Lane): number {
    const ticket = (this.#lastTicket = (this.#lastTicket % 0xffff_ffff) + 1);
    const holdMs = Math.max(HOLD_MS_MIN, Math.min(HOLD_MS_MAX, HOLD_FACTOR * lane.durationMs));
    const timer = this.#clock.setTimer(holdMs, () => this.#vacate(lane, ticket, 'silence'), { unref: true });
    lane.usedMs = this.#clock.monotonic();
    lane.slots.set(ticket, { sinceMs: lane.usedMs, timer });
    return ticket;
  }

  #vacate(lane: Lane, ticket: number, end: keyof typeof STEPS): void {
    const slot = lane.slots.get(ticket);
    lane.slots.delete(ticket);
    slot?.timer.cancel();
    lane.usedMs = this.#clock.monotonic();
    // A report after the slot's expiry shows that the slot was too short.
    const tookMs = slot === undefined ? HOLD_FACTOR * lane.durationMs : lane.usedMs - slot.sinceMs;
    if (end === 'commit') lane.durationMs += (Math.min(tookMs, HOLD_MS_MAX) - lane.durationMs) / 8;
    lane.window = Math.max(1, lane.window + STEPS[end] * (0.5 + lane.window / 10));
    for (const admit of lane.waiters) {
      if (!hasRoom(lane)) break;
      admit();
    }
    if (lane.window > WINDOW_MAX && this.#lanes.get(lane.name) === lane) this.#lanes.delete(lane.name);
  }
}

const hasRoom = ({ window, slots }: Lane): boolean => window > WINDOW_ENFORCED_MAX || slots.size + 1 <= window;
