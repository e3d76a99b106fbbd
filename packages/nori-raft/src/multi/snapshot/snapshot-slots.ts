// How many snapshots may be open or on their way: so many of a node, and to each receiver no more than it has shown room for. Each costs its
// leader a copy of the state, which is for nothing if the receiver is full, as one that has just come is: all others send to it.
//
// Large ones go one after another, beside small ones: together they would all arrive late, and the log behind each of them is kept until then.
//
// A receiver that refuses is asked again a little later, with one snapshot; each that arrives lets one more follow. After a
// failure, for want of space for example, it is left alone for longer and longer. Groups that got no room are called when there is some.
import { mustAscend } from 'nori-observe/invariants';
import type { DriverClock, NodeId, SnapshotSource } from '../ports.js';

/** Between a refusal and the next snapshot to that receiver. */
const RETRY_MS = 50;
/** After a failure; doubled by each that follows, up to the most. */
const RETRY_FAILED_MS = 500;
const RETRY_FAILED_MAX_MS = 10_000;
/** From here on a snapshot is a large one: it takes seconds. */
const LARGE_BYTES = 64 * 1024 * 1024;

/** What became of a snapshot. `failed`: it could not be read, or its receiver could not store it. */
export type SnapshotEnd = 'arrived' | 'refused' | 'failed' | 'given-up';

/** Who is called when there is room. */
export interface SlotWaiter {
  retrySnapshots(): void;
}

/** Room for one snapshot. */
export interface SnapshotSlot {
  readonly node: NodeId;
  /** Gives it back, once. */
  release(end: SnapshotEnd): void;
}

/** An open snapshot and the slot in which it will be sent. */
export interface OpenedSnapshot {
  readonly source: SnapshotSource;
  readonly slot: SnapshotSlot;
}

interface Receiver {
  inflight: number;
  /** How many may be under way. */
  max: number;
  /** Refusals and failures after which it is not asked yet. */
  pauses: number;
  /** Failures since a snapshot arrived. */
  failures: number;
  readonly waiting: Set<SlotWaiter>;
}

export class SnapshotSlots {
  readonly #clock: DriverClock;
  readonly #max: number;
  readonly #receivers = new Map<NodeId, Receiver>();
  #inflight = 0;
  #hasLarge = false;
  #isNotifying = false;

  constructor({ clock, snapshotsMax }: { readonly clock: DriverClock; readonly snapshotsMax: number }) {
    this.#clock = clock;
    this.#max = snapshotsMax;
  }

  /** Takes room for a snapshot of about `bytes` to `node`; without room `group` is called later. */
  take(node: NodeId, group: SlotWaiter, bytes = 0): SnapshotSlot | undefined {
    let receiver = this.#receivers.get(node);
    if (receiver === undefined) {
      receiver = { inflight: 0, max: this.#max, pauses: 0, failures: 0, waiting: new Set() };
      this.#receivers.set(node, receiver);
    }
    const isLarge = bytes >= LARGE_BYTES;
    if (!this.#hasRoom(receiver) || (isLarge && this.#hasLarge)) {
      receiver.waiting.add(group);
      return undefined;
    }
    receiver.inflight++;
    this.#inflight++;
    if (isLarge) this.#hasLarge = true;
    return { node, release: (end) => this.#release(receiver, isLarge, end) };
  }

  #hasRoom({ inflight, max, pauses }: Receiver): boolean {
    return this.#inflight < this.#max && inflight < max && pauses === 0;
  }

  #release(receiver: Receiver, isLarge: boolean, end: SnapshotEnd): void {
    receiver.inflight--;
    this.#inflight--;
    if (isLarge) this.#hasLarge = false;
    globalThis.NORI_CHECKS && mustAscend('0 <= snapshots under way', 0, this.#inflight);
    if (end === 'arrived') {
      receiver.max = Math.min(this.#max, receiver.max + 1);
      receiver.failures = 0;
    } else if (end === 'refused') {
      receiver.max = Math.max(1, receiver.inflight);
      this.#pause(receiver, RETRY_MS);
    } else if (end === 'failed') {
      this.#pause(receiver, Math.min(RETRY_FAILED_MS * 2 ** receiver.failures++, RETRY_FAILED_MAX_MS));
    }
    if (this.#isNotifying) return;
    this.#isNotifying = true;
    this.#clock.nextTurn(() => {
      this.#isNotifying = false;
      this.#notifyWaiters();
    });
  }

  #pause(receiver: Receiver, forMs: number): void {
    receiver.pauses++;
    const resume = () => {
      receiver.pauses--;
      this.#notifyWaiters();
    };
    this.#clock.setTimer(forMs, resume, { unref: true });
  }

  /** Calls as many as there is room for. */
  #notifyWaiters(): void {
    for (const receiver of this.#receivers.values()) {
      // Who is called and gets no room waits again, behind the others.
      for (let left = receiver.waiting.size; left > 0 && this.#hasRoom(receiver); left--) {
        const [group] = receiver.waiting;
        receiver.waiting.delete(group!);
        group!.retrySnapshots();
      }
    }
  }
}
