import { invalid } from '../base/errors.js';
import type { Snapshot } from '../base/read-types.js';
import { Pin, type PinList } from './pins.js';

/** The open snapshots of a database. Flushes and compactions must keep the versions that they can see. */
export class SnapshotList {
  readonly #pins: PinList;
  readonly #counts = new Map<number, number>();
  #size = 0;
  /** Called when the last snapshot at some sequence number closes. */
  closed: () => void = () => {};

  constructor(pins: PinList) {
    this.#pins = pins;
  }

  /** How many are open. */
  get size(): number {
    return this.#size;
  }

  /** Opens a snapshot of everything up to `seq`. */
  open(seq: number): Snapshot {
    this.#counts.set(seq, (this.#counts.get(seq) ?? 0) + 1);
    this.#size++;
    const pin = new SnapshotPin(this.#pins, seq, this);
    const handle = new SnapshotHandle(pin);
    this.#pins.add(pin, handle);
    return handle;
  }

  /** @throws LsmError `LSM_INVALID_ARGUMENT` if the snapshot is closed or belongs to another database */
  seqOf(snapshot: Snapshot): number {
    if (snapshot instanceof SnapshotHandle && snapshot.isOpenIn(this)) return snapshot.seq;
    throw invalid('The snapshot is closed or belongs to another database');
  }

  /** How long the oldest has been open, in milliseconds; 0 if none is. */
  get oldestMs(): number {
    if (this.#size === 0) return 0;
    for (const pin of this.#pins) if (pin.kind === 'snapshot') return this.#pins.ageMs(pin);
    return 0;
  }

  /** The smallest sequence number; infinite if no snapshot is open. */
  get oldest(): number {
    let oldest = Number.POSITIVE_INFINITY;
    for (const seq of this.#counts.keys()) oldest = Math.min(oldest, seq);
    return oldest;
  }

  /** Their distinct sequence numbers, ascending. */
  sequences(): number[] {
    return [...this.#counts.keys()].sort((a, b) => a - b);
  }

  /** Called when a snapshot at `seq` closes. */
  release(seq: number): void {
    this.#size--;
    const left = this.#counts.get(seq)! - 1;
    if (left > 0) {
      this.#counts.set(seq, left);
      return;
    }
    this.#counts.delete(seq);
    this.closed();
  }
}

class SnapshotPin extends Pin {
  readonly kind = 'snapshot';
  readonly snapshots: SnapshotList;

  constructor(list: PinList, seq: number, snapshots: SnapshotList) {
    super(list, seq);
    this.snapshots = snapshots;
  }

  protected releaseResources(): void {
    this.snapshots.release(this.seq);
  }
}

/** The caller's object. */
class SnapshotHandle implements Snapshot {
  readonly seq: number;
  readonly #pin: SnapshotPin;

  constructor(pin: SnapshotPin) {
    this.seq = pin.seq;
    this.#pin = pin;
  }

  isOpenIn(snapshots: SnapshotList): boolean {
    return this.#pin.isOpen && this.#pin.snapshots === snapshots;
  }

  close(): void {
    this.#pin.close();
  }

  [Symbol.dispose](): void {
    this.#pin.close();
  }
}
