import { mustAscend } from 'nori-observe/invariants';
import type { DriverClock, NodeId, SnapshotSource } from '../ports.js';

/** Delay after a refusal. */
const RETRY_MS = 50;
/** Delay after a failure. It doubles with each further failure. */
const RETRY_FAILED_MS = 500;
const RETRY_FAILED_MAX_MS = 10_000;
/** A snapshot of this size takes seconds to send. */
const LARGE_BYTES = 64 * 1024 * 1024;

/** How a transfer ended. `failed`: the snapshot could not be read, or the receiver could not store it. */
export type SnapshotEnd = 'arrived' | 'refused' | 'failed' | 'given-up';

/** Notified when a slot is free. */
export interface SlotWaiter {
  retrySnapshots(): void;
}

/** Permission to open and send one snapshot. */
export interface SnapshotSlot {
  readonly node: NodeId;
  /** Must be called exactly once. */
  release(end: SnapshotEnd): void;
}

/** An open snapshot and the slot in which it will be sent. */
export interface OpenedSnapshot {
  readonly source: SnapshotSource;
  readonly slot: SnapshotSlot;
}

interface Receiver {
  inflight: number;
  /** Current limit of `inflight`. */
  max: number;
  /** Number of backoff timers that are running. */
  pauses: number;
  /** Failures since the last success. */
  failures: number;
  readonly waiting: Set<SlotWaiter>;
}

/**
 * Limits the snapshots that are open or in flight, per node and per receiver. Each snapshot costs the leader a copy of
 * its state, which is wasted if the receiver is busy. A new node usually is, because all others send to it.
 *
 * - Large snapshots are sent one at a time, alongside small ones. In parallel they would all finish late, and the log
 *   after each must be retained until then.
 * - After a refusal, the receiver's limit drops and it is retried shortly. Each success raises the limit by one.
 * - After a failure, such as a full disk, the receiver is retried with exponential backoff.
 * - Groups that got no slot are notified when one is free.
 */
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

  /** Takes a slot for a snapshot of about `bytes` to `node`. If none is free, `group` is notified later. */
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
    globalThis.NORI_CHECKS && mustAscend('0 <= snapshots in flight', 0, this.#inflight);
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

  /** Notifies waiters while slots are free. */
  #notifyWaiters(): void {
    for (const receiver of this.#receivers.values()) {
      // A waiter that gets no slot goes to the end of the queue.
      for (let left = receiver.waiting.size; left > 0 && this.#hasRoom(receiver); left--) {
        const [group] = receiver.waiting;
        receiver.waiting.delete(group!);
        group!.retrySnapshots();
      }
    }
  }
}
