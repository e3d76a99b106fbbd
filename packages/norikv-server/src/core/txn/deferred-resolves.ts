import type { Clock, TimerHandle } from 'nori-io';
import type { GroupId } from '../../domain/cluster/groups.js';
import type { PreparedPart } from '../../domain/txn/txn-table.js';
import type { LockedKeyQueue } from '../contention/locked-key-queue.js';

/** How long a lock that nobody waits for may outlast its transaction. Watches and stale reads lag by as much. */
const DEFER_MS = 5;

/**
 * Lets a resolve share an entry with its group's next step, because an entry of its own would cost a round of
 * replication. A resolve is proposed as soon as a request needs keys of the group, or after {@link DEFER_MS}.
 */
export class DeferredResolves {
  readonly #clock: Clock;
  readonly #waits: LockedKeyQueue;
  readonly #byGroup = new Map<GroupId, (() => void)[]>();
  #timer: TimerHandle | undefined;

  constructor(clock: Clock, waits: LockedKeyQueue) {
    this.#clock = clock;
    this.#waits = waits;
    waits.onDemand((group) => this.#flush(group));
  }

  add(group: GroupId, part: PreparedPart, propose: () => void): void {
    if (this.#waits.areAwaited(group, part.keys)) {
      propose();
      return;
    }
    if (this.#byGroup.get(group)?.push(propose) === undefined) this.#byGroup.set(group, [propose]);
    this.#timer ??= this.#clock.setTimer(DEFER_MS, () => this.#flushAll(), { unref: true });
  }

  #flush(group: GroupId): void {
    const deferred = this.#byGroup.get(group);
    if (deferred === undefined) return;
    this.#byGroup.delete(group);
    for (const propose of deferred) propose();
  }

  #flushAll(): void {
    this.#timer = undefined;
    for (const group of this.#byGroup.keys()) this.#flush(group);
  }
}
