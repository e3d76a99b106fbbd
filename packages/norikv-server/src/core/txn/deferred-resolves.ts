import type { Clock, TimerHandle } from 'nori-io';
import type { GroupId } from '../../domain/cluster/groups.js';
import type { PreparedPart } from '../../domain/txn/txn-table.js';
import type { LockedKeyQueue } from '../contention/locked-key-queue.js';
import type { Proposer } from '../proposals/proposal-queue.js';

/** How long a lock that nobody waits for may outlast its transaction. Watches and stale reads lag by as much. */
const DEFER_MS = 5;

/**
 * Lets a resolve join the node's next batch, because alone it would cost a round of replication. A resolve starts a
 * batch only when a request needs keys of its group, or after {@link DEFER_MS}.
 */
export class DeferredResolves {
  readonly #clock: Clock;
  readonly #waits: LockedKeyQueue;
  readonly #byGroup = new Map<GroupId, (() => void)[]>();
  #timer: TimerHandle | undefined;

  constructor(clock: Clock, waits: LockedKeyQueue, writes: Proposer) {
    this.#clock = clock;
    this.#waits = waits;
    waits.onDemand((group) => this.#flush(group));
    writes.beforeBatch = () => this.#flushAll();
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
    if (this.#timer === undefined) return;
    this.#timer.cancel();
    this.#timer = undefined;
    for (const group of this.#byGroup.keys()) this.#flush(group);
  }
}
