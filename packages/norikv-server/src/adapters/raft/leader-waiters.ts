import type { Clock, TimerHandle } from 'nori-io';
import type { GroupId } from '../../domain/cluster/groups.js';
import type { MemoryLimits } from '../../domain/memory-limits.js';
import { LEADER_WAIT_MS } from '../../domain/timing.js';

interface Waiting {
  readonly promise: Promise<void>;
  readonly resolve: () => void;
  readonly timer: TimerHandle;
}

interface Usage {
  operations: number;
  bytes: number;
}

/**
 * Lets requests wait until their group has a leader, up to a timeout.
 *
 * Waiting requests hold their part of admission's budgets. During a failover that is brief, but a group without a
 * quorum would keep its clients' streams full, and so hold up the other groups. So once a wait has timed out, the group
 * is *overdue* until it has a leader, and only a few requests of all overdue groups may wait (docs/rules.md, 13).
 */
export class LeaderWaiters {
  readonly #clock: Clock;
  readonly #limits: MemoryLimits;
  readonly #waiting = new Map<GroupId, Waiting>();
  /** What waits for each overdue group, and for all. */
  readonly #overdue = new Map<GroupId, Usage>();
  readonly #total: Usage = { operations: 0, bytes: 0 };

  constructor(clock: Clock, limits: MemoryLimits) {
    this.#clock = clock;
    this.#limits = limits;
  }

  /** Whether a request may join the group's present wait, for which it is then charged. */
  admits(group: GroupId, operations: number, bytes: number): boolean {
    const own = this.#waiting.has(group) ? this.#overdue.get(group) : undefined;
    if (own === undefined) return true;
    const { leaderlessOperations, leaderlessBytes } = this.#limits;
    if (this.#total.operations >= leaderlessOperations || this.#total.bytes >= leaderlessBytes) return false;
    for (const usage of [own, this.#total]) {
      usage.operations += operations;
      usage.bytes += bytes;
    }
    return true;
  }

  /** Resolves when the group has a leader, or on timeout. All callers share one promise. */
  wait(group: GroupId): Promise<void> {
    const waiting = this.#waiting.get(group);
    if (waiting !== undefined) return waiting.promise;
    const { promise, resolve } = Promise.withResolvers<void>();
    const timer = this.#clock.setTimer(LEADER_WAIT_MS, () => this.#timeOut(group), { unref: true });
    this.#waiting.set(group, { promise, resolve, timer });
    return promise;
  }

  #timeOut(group: GroupId): void {
    this.settle(group);
    this.#overdue.set(group, { operations: 0, bytes: 0 });
  }

  /** The group has a leader, or the log has closed. */
  settle(group: GroupId): void {
    this.#total.operations -= this.#overdue.get(group)?.operations ?? 0;
    this.#total.bytes -= this.#overdue.get(group)?.bytes ?? 0;
    this.#overdue.delete(group);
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
