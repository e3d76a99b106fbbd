import type { Clock } from 'nori-io';
import type { ContendedKey } from '../../ports/contention.js';

interface WaitingRun {
  readonly queue: number;
  readonly key: Uint8Array;
  readonly sinceMs: number;
}

/** The runs that wait on this member for a permit, for monitoring. A queue's owner knows only the hash of its key. */
export class WaitingRuns {
  readonly #clock: Clock;
  /** Oldest first. */
  readonly #runs = new Set<WaitingRun>();

  constructor(clock: Clock) {
    this.#clock = clock;
  }

  add(queue: number, key: Uint8Array, permit: Promise<unknown>): void {
    const run = { queue, key, sinceMs: this.#clock.monotonic() };
    const remove = (): void => void this.#runs.delete(run);
    this.#runs.add(run);
    permit.then(remove, remove);
  }

  byKey(): Omit<ContendedKey, 'group'>[] {
    const nowMs = this.#clock.monotonic();
    const queues = new Map<number, { key: Uint8Array; waiters: number; waitMs: number }>();
    for (const { queue, key, sinceMs } of this.#runs) {
      const known = queues.get(queue);
      if (known !== undefined) known.waiters++;
      else queues.set(queue, { key: new Uint8Array(key), waiters: 1, waitMs: Math.round(nowMs - sinceMs) });
    }
    return [...queues.values()];
  }
}
