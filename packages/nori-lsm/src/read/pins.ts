import type { Clock, TimerHandle } from 'nori-io';

/** Maximum delay until a handle is registered for leak detection. */
const REGISTER_AFTER_MS = 500;

/**
 * The database's record of an open snapshot or cursor. The caller's object is its handle. A pin must not refer to its
 * handle except through {@link Pin.handle}, or the handle could never be garbage-collected.
 */
export abstract class Pin {
  abstract readonly kind: 'snapshot' | 'cursor';
  readonly seq: number;
  readonly sinceMs: number;
  isOpen = true;
  /** Set until the handle is registered for leak detection. */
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

  /** Releases the pinned resources. Idempotent. */
  close(): void {
    if (!this.isOpen) return;
    this.isOpen = false;
    this.#list.remove(this);
    this.releaseResources();
  }

  protected abstract releaseResources(): void;
}

/**
 * The pins of a database, linked from oldest to newest, with leak detection.
 *
 * If a handle is garbage-collected without being closed, a FinalizationRegistry closes its pin and reports the leak.
 * Registering costs more than opening and closing a snapshot, and most are closed immediately. So a timer registers
 * only those handles that are still open, within half a second.
 */
export class PinList {
  readonly #clock: Clock;
  readonly #registry: FinalizationRegistry<Pin>;
  #first: Pin | undefined;
  #last: Pin | undefined;
  #timer: TimerHandle | undefined;
  #isStopped = false;
  #newestSeq = 0;

  /** @param leaked called for a pin whose handle was garbage-collected */
  constructor(clock: Clock, leaked: (pin: Pin, openMs: number) => void) {
    this.#clock = clock;
    this.#registry = new FinalizationRegistry((pin) => {
      if (!pin.isOpen || this.#isStopped) return;
      const openMs = this.ageMs(pin);
      pin.close();
      leaked(pin, openMs);
    });
  }

  /** An upper bound of the sequence numbers of all open pins; 0 if none is open. */
  get newestSeq(): number {
    return this.#newestSeq;
  }

  nowMs(): number {
    return this.#clock.monotonic();
  }

  ageMs(pin: Pin): number {
    return Math.max(0, this.nowMs() - pin.sinceMs);
  }

  /** Oldest first. */
  *[Symbol.iterator](): Iterator<Pin> {
    for (let pin = this.#first; pin !== undefined;) {
      const next: Pin | undefined = pin.next;
      yield pin;
      pin = next;
    }
  }

  /** Adds the pin of a newly opened `handle`. */
  add(pin: Pin, handle: object): void {
    if (pin.seq > this.#newestSeq) this.#newestSeq = pin.seq;
    pin.handle = handle;
    pin.previous = this.#last;
    if (this.#last === undefined) this.#first = pin;
    else this.#last.next = pin;
    this.#last = pin;
    this.#timer ??= this.#clock.setTimer(REGISTER_AFTER_MS, () => this.#sweep(), { unref: true });
  }

  /** Removes a closed pin. */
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

  /** Stops leak detection when the database closes. */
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
