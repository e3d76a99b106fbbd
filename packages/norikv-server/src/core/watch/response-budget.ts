import type { Clock } from 'nori-io';
import { FairQueue } from '../../domain/fair-queue.js';
import type { Holder } from '../../domain/holders.js';

const BATCH_BYTES = 512 * 1024;
const SCARCE_BATCH_BYTES = 16 * 1024;
/** The paced rate, at most 8 MiB/s. It is less than `StalledClients` frees by resetting streams. */
const PACED = { bytesPerMsMax: 8 * 1024, partPerMs: 1 / 8192 };
const BURST_BYTES = 1024 * 1024;
/** A user who holds less is not limited. That is enough for one watch at full speed. */
const RESERVE_BYTES = 2 * 1024 * 1024;
/** Waiting readers are woken in turn, so many at each interval. */
const WAKE_INTERVAL_MS = 20;
const WAKES_MAX = 64;

export interface PacedReader {
  readonly holder?: Holder;
  wake(): void;
}

/** Bytes by user, and their total. It has no entry for a user without bytes. */
class UserBytes {
  readonly byHolder = new Map<Holder, number>();
  total = 0;

  of(holder: Holder): number {
    return this.byHolder.get(holder) ?? 0;
  }

  /** A user's bytes never fall below 0. */
  add(holder: Holder, bytes: number): void {
    if (bytes === 0) return;
    const before = this.of(holder);
    const after = Math.max(0, before + bytes);
    this.total += after - before;
    if (after === 0) this.byHolder.delete(holder);
    else this.byHolder.set(holder, after);
  }
}

/**
 * Counts the changes that wait for the consumers of one node, and limits their growth in two steps:
 *
 * 1. Batches become small. A batch still has at least one log entry or key, which may be large.
 * 2. Reads for a single watch are paced: those of its initial state, and those with which it catches up. They never
 *    stop, because stalled consumers may hold their batches indefinitely. The live tail is shared, and is not paced.
 *
 * One user's stalled watches must not delay another's (docs/rules.md, 28). So neither step applies to a user within
 * the reserve. The other users get equal shares of the paced rate, and their readers take turns.
 */
export class ResponseBudget {
  readonly #clock: Clock;
  readonly #pacedBytes: number;
  readonly #bytesPerMs: number;
  readonly #waiting = new FairQueue<PacedReader>();
  readonly #held = new UserBytes();
  readonly #reserved = new UserBytes();
  /** What has been read ahead of the paced rate, as of `#repaidMs`. */
  readonly #debts = new UserBytes();
  #repaidMs = 0;

  /** @param pacedBytes where step 2 begins. Step 1 begins at half of it */
  constructor(clock: Clock, pacedBytes: number) {
    this.#pacedBytes = pacedBytes;
    this.#bytesPerMs = Math.min(PACED.bytesPerMsMax, pacedBytes * PACED.partPerMs);
    this.#clock = clock;
  }

  /** Whether reads over a long link may exceed `bytesMax`. */
  get isAmple(): boolean {
    return this.#held.total < this.#pacedBytes / 4;
  }

  isScarce(holder: Holder): boolean {
    return this.#held.total >= this.#pacedBytes / 2 && this.#held.of(holder) >= RESERVE_BYTES;
  }

  /** The size of the next read or batch. A single log entry may exceed it. */
  bytesMax(holder: Holder): number {
    return this.isScarce(holder) ? SCARCE_BATCH_BYTES : BATCH_BYTES;
  }

  hold(holder: Holder, bytes: number): void {
    this.#held.add(holder, bytes);
  }

  release(holder: Holder, bytes: number): void {
    this.#held.add(holder, -bytes);
  }

  /** Whether a read may start now. If not, the reader is woken later to ask again. */
  mayRead(reader: PacedReader): boolean {
    if (this.#hasRoom(reader.holder)) return true;
    if (this.#waiting.isEmpty) this.#scheduleWakes();
    this.#waiting.add(reader.holder, reader);
    return false;
  }

  /** Counts a read in flight with its largest size. Returns the function to call when it has ended. */
  reserve(holder: Holder, bytes: number): () => void {
    this.#reserved.add(holder, bytes);
    this.countRead(holder, bytes);
    return () => {
      this.countRead(holder, -bytes);
      this.#reserved.add(holder, -bytes);
    };
  }

  /** Counts the result of a read towards the paced rate. */
  countRead(holder: Holder, bytes: number): void {
    if (!this.#isPaced(holder)) return;
    this.#repay();
    this.#debts.add(holder, bytes);
  }

  #isPaced(holder: Holder): boolean {
    return (
      this.#held.total + this.#reserved.total >= this.#pacedBytes &&
      this.#held.of(holder) + this.#reserved.of(holder) >= RESERVE_BYTES
    );
  }

  #hasRoom(holder: Holder): boolean {
    if (!this.#isPaced(holder)) return true;
    this.#repay();
    return this.#debts.of(holder) < BURST_BYTES;
  }

  #repay(): void {
    const nowMs = this.#clock.monotonic();
    const { byHolder } = this.#debts;
    const bytes = ((nowMs - this.#repaidMs) * this.#bytesPerMs) / byHolder.size;
    this.#repaidMs = nowMs;
    for (const holder of byHolder.keys()) this.#debts.add(holder, -bytes);
  }

  #scheduleWakes(): void {
    this.#clock.setTimer(WAKE_INTERVAL_MS, () => this.#wakeSome(), { unref: true });
  }

  #wakeSome(): void {
    const due: PacedReader[] = [];
    while (due.length < WAKES_MAX) {
      const reader = this.#waiting.take((holder) => this.#hasRoom(holder));
      if (reader === undefined) break;
      due.push(reader);
    }
    if (!this.#waiting.isEmpty) this.#scheduleWakes();
    for (const reader of due) reader.wake();
  }
}
