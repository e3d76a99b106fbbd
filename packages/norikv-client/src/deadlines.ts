import type { ClientClock, ClientTimer } from './clock.js';

/** An entry of the timer wheel. The wheel owns the `wheel*` fields. */
export interface DeadlineEntry {
  /** When to fire, in whole milliseconds of the wheel's `now`. */
  dueMs: number;
  wheelPrevious: DeadlineEntry | undefined;
  wheelNext: DeadlineEntry | undefined;
  /** -1 if the entry is not on the wheel. */
  wheelSlot: number;
}

const SLOT_MS = 10;
const SLOTS = 2048;
/** A tick this late means that the event loop was blocked. Responses waiting in sockets are then read first. */
const LATE_MS = 100;

/**
 * A hashed timer wheel that serves all deadlines of a client with one timer. Each 10 ms slot is an intrusive doubly
 * linked list, so adding and removing need no allocation or search. Entries fire at most one slot late.
 */
export class Deadlines<Entry extends DeadlineEntry> {
  readonly #heads: (DeadlineEntry | undefined)[] = new Array(SLOTS).fill(undefined);
  readonly #clock: ClientClock;
  readonly #now: () => number;
  readonly #onDue: (entry: Entry) => void;
  #size = 0;
  /** All slots up to this time have been swept. */
  #sweptMs = 0;
  #timer: ClientTimer | undefined;
  #armedMs = 0;

  /**
   * @param clock provides the timer
   * @param now monotonic milliseconds, on the scale of `dueMs`
   * @param onDue called with each due entry, after it has been removed
   */
  constructor(clock: ClientClock, now: () => number, onDue: (entry: Entry) => void) {
    this.#clock = clock;
    this.#now = now;
    this.#onDue = onDue;
  }

  get size(): number {
    return this.#size;
  }

  /** Schedules an entry for its `dueMs`. */
  add(entry: Entry): void {
    const slot = Math.floor(Math.max(entry.dueMs, this.#sweptMs) / SLOT_MS) % SLOTS;
    const head = this.#heads[slot];
    entry.wheelSlot = slot;
    entry.wheelPrevious = undefined;
    entry.wheelNext = head;
    if (head !== undefined) head.wheelPrevious = entry;
    this.#heads[slot] = entry;
    this.#size++;
    if (this.#timer === undefined) {
      if (this.#size === 1) this.#sweptMs = Math.min(Math.floor(this.#now()), entry.dueMs);
      this.#arm();
    }
  }

  /** Removes an entry if it is scheduled. */
  remove(entry: Entry): void {
    if (entry.wheelSlot < 0) return;
    const { wheelPrevious: previous, wheelNext: next } = entry;
    if (previous === undefined) this.#heads[entry.wheelSlot] = next;
    else previous.wheelNext = next;
    if (next !== undefined) next.wheelPrevious = previous;
    entry.wheelPrevious = entry.wheelNext = undefined;
    entry.wheelSlot = -1;
    this.#size--;
  }

  /** All scheduled entries, in no particular order. */
  entries(): Entry[] {
    const all: Entry[] = [];
    for (const head of this.#heads) {
      for (let entry = head; entry !== undefined; entry = entry.wheelNext) all.push(entry as Entry);
    }
    return all;
  }

  /** Stops the timer and drops all entries. */
  clear(): void {
    this.#timer?.cancel();
    this.#timer = undefined;
    this.#heads.fill(undefined);
    this.#size = 0;
  }

  #arm(): void {
    this.#armedMs = this.#now();
    this.#timer = this.#clock.setTimer(SLOT_MS, this.#tick);
  }

  readonly #tick = (): void => {
    if (this.#now() - this.#armedMs > LATE_MS) this.#clock.nextTurn(this.#sweep);
    else this.#sweep();
  };

  readonly #sweep = (): void => {
    if (this.#timer === undefined) return;
    const now = this.#now();
    const first = Math.floor(this.#sweptMs / SLOT_MS);
    const last = Math.min(Math.floor(now / SLOT_MS), first + SLOTS - 1);
    for (let slot = first; slot <= last; slot++) this.#sweepSlot(slot % SLOTS, now);
    this.#sweptMs = now;
    this.#timer = undefined;
    if (this.#size > 0) this.#arm();
  };

  #sweepSlot(slot: number, now: number): void {
    let due: Entry[] | undefined;
    for (let entry = this.#heads[slot]; entry !== undefined; entry = entry.wheelNext) {
      if (entry.dueMs <= now) (due ??= []).push(entry as Entry);
    }
    if (due === undefined) return;
    for (const entry of due) {
      // Firing one entry may remove or move another.
      if (entry.wheelSlot !== slot || entry.dueMs > now) continue;
      this.remove(entry);
      this.#onDue(entry);
    }
  }
}
