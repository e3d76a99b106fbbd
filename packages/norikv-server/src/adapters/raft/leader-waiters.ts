import type { Clock, TimerHandle } from 'nori-io';
import type { GroupId } from '../../domain/cluster/groups.js';
import { LEADER_WAIT_MS } from '../../domain/timing.js';

interface Waiting {
  readonly promise: Promise<void>;
  readonly resolve: () => void;
  readonly timer: TimerHandle;
}

/** Lets requests wait until their group has a leader, up to a timeout. */
export class LeaderWaiters {
  readonly #clock: Clock;
  readonly #waiting = new Map<GroupId, Waiting>();

  constructor(clock: Clock) {
    this.#clock = clock;
  }

  /** Resolves when the group has a leader, or on timeout. All callers share one promise. */
  wait(group: GroupId): Promise<void> {
    const waiting = this.#waiting.get(group);
    if (waiting !== undefined) return waiting.promise;
    let resolve!: () => void;
    const promise = new Promise<void>((settle) => {
      resolve = settle;
    });
    const timer = this.#clock.setTimer(LEADER_WAIT_MS, () => this.settle(group), { unref: true });
    this.#waiting.set(group, { promise, resolve, timer });
    return promise;
  }

  settle(group: GroupId): void {
    const waiting = this.#waiting.get(group);
    if (waiting === undefined) return;
    this.#waiting.delete(group);
    waiting.timer.cancel();
    waiting.resolve();
  }

  settleAll(): void {
    for (const group of [...this.#waiting.keys()]) this.settle(group);
  }
}
