// What callers hold open: snapshots and cursors. A hold is what the database knows of one: what it keeps from being reclaimed. The handle
// is what the caller has. The database must not keep handles, so that one that is dropped without having been closed is collected,
// reported as a leak, and what it held is let go:
//
//   opened ─► young: handle kept ─ within half a second ─► watched: a FinalizationRegistry has the handle ─ collected ─► leaked
//     └─ closed ◄─┴──────────────────────────────────────────┘
//
// Watching costs more than opening and closing a snapshot, and most are closed at once. So handles are watched from the next sweep on.
// Holds are linked in the order of their opening: the first is the oldest, and the young ones are at the end.
import type { Clock, TimerHandle } from 'nori-io';

/** Handles are kept for no longer than this. */
const REGISTER_AFTER_MS = 500;

/** One open snapshot or cursor; see the top of the file. Must not refer to its handle but for {@link Hold.handle}. */
export abstract class Pin {
  abstract readonly kind: 'snapshot' | 'cursor';
  readonly seq: number;
  readonly sinceMs: number;
  isOpen = true;
  /** While it is young. */
  handle: object | undefined;
  isRegistered = false;
  previous: Pin | undefined;
  next: Pin | undefined;
  readonly #list: PinList;

  constructor(list: PinList, seq: number) {
    this.#list = list;
    this.seq = seq;
    this.sinceMs = list.nowMs();
  }

  /** Lets go of what it holds; again does nothing. */
  close(): void {
    if (!this.isOpen) return;
    this.isOpen = false;
    this.#list.remove(this);
    this.releaseResources();
  }

  /** What closing it means. */
  protected abstract releaseResources(): void;
}

/** The holds of one database. */
export class PinList {
  readonly #clock: Clock;
  readonly #registry: FinalizationRegistry<Pin>;
  #first: Pin | undefined;
  #last: Pin | undefined;
  #timer: TimerHandle | undefined;
  #isStopped = false;
  #newestSeq = 0;

  /** @param leaked told of a hold whose handle was collected */
  constructor(clock: Clock, leaked: (pin: Pin, openMs: number) => void) {
    this.#clock = clock;
    this.#registry = new FinalizationRegistry((pin) => {
      if (!pin.isOpen || this.#isStopped) return;
      const openMs = this.ageMs(pin);
      pin.close();
      leaked(pin, openMs);
    });
  }

  /** No open hold asks for what is newer than this sequence number; 0 if none is open. */
  get newestSeq(): number {
    return this.#newestSeq;
  }

  nowMs(): number {
    return this.#clock.monotonic();
  }

  ageMs(pin: Pin): number {
    return Math.max(0, this.nowMs() - pin.sinceMs);
  }

  /** From the oldest on. */
  *[Symbol.iterator](): Iterator<Pin> {
    for (let pin = this.#first; pin !== undefined; ) {
      const next: Pin | undefined = pin.next;
      yield pin;
      pin = next;
    }
  }

  /** Takes a hold that was just opened for `handle`. */
  add(pin: Pin, handle: object): void {
    if (pin.seq > this.#newestSeq) this.#newestSeq = pin.seq;
    pin.handle = handle;
    pin.previous = this.#last;
    if (this.#last === undefined) this.#first = pin;
    else this.#last.next = pin;
    this.#last = pin;
    this.#timer ??= this.#clock.setTimer(REGISTER_AFTER_MS, () => this.#sweep(), { unref: true });
  }

  /** Forgets a hold that is closed. */
  remove(pin: Pin): void {
    const { previous, next } = pin;
    if (previous === undefined) this.#first = next;
    else previous.next = next;
    if (next === undefined) this.#last = previous;
    else next.previous = previous;
    if (this.#first === undefined) this.#newestSeq = 0;
    pin.previous = pin.next = pin.handle = undefined;
    if (pin.isRegistered) this.#registry.unregister(pin);
  }

  /** Ends watching: the database closes. */
  stop(): void {
    this.#isStopped = true;
    this.#timer?.cancel();
    for (const pin of this) pin.handle = undefined;
  }

  #sweep(): void {
    this.#timer = undefined;
    for (let pin = this.#last; pin?.handle !== undefined; pin = pin.previous) {
      this.#registry.register(pin.handle, pin, pin);
      pin.isRegistered = true;
      pin.handle = undefined;
    }
  }
}
