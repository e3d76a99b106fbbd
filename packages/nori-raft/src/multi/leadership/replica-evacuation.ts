import type { GroupDriver } from '../group-driver.js';
import type { DriverClock } from '../ports.js';
import { type LeaderTransfers, nextBackoffMs } from './leader-transfers.js';

interface Offer {
  readonly delayMs: number;
  /** The target gets no other offer before this time. */
  readonly untilMs: number;
}

/**
 * Transfers the leaderships of single replicas that avoid leading: those that are ineligible, replaying or suspended.
 *
 * Each target is offered the leadership in turn, and again with exponential backoff. The backoff is per group and
 * target, not per node as in {@link LeaderTransfers}: a node that declines one group usually accepts the others.
 */
export class ReplicaEvacuation {
  readonly #clock: DriverClock;
  readonly #transfers: Pick<LeaderTransfers, 'candidates'>;
  /** The replicas that avoid leading, each with its latest offer to each target in this term. */
  readonly #offers = new Map<GroupDriver, Map<number, Offer>>();

  constructor(clock: DriverClock, transfers: Pick<LeaderTransfers, 'candidates'>) {
    this.#clock = clock;
    this.#transfers = transfers;
  }

  /** Called when a replica may have begun to avoid leading. */
  note(group: GroupDriver): void {
    if (!group.avoidsLeading || this.#offers.has(group)) return;
    this.#offers.set(group, new Map());
    // Do not wait for the next tick, because requests may be failing. The caller may be inside the core.
    this.#clock.nextTurn(() => this.#offer(group));
  }

  tick(): void {
    for (const group of this.#offers.keys()) this.#offer(group);
  }

  #offer(group: GroupDriver): void {
    if (!group.avoidsLeading || group.failure !== undefined) this.#offers.delete(group);
    const offers = this.#offers.get(group);
    if (offers === undefined) return;
    if (group.role !== 'leader') {
      offers.clear();
      return;
    }
    if (group.quiescence.peek.transferee !== 0) return;
    const nowMs = this.#clock.monotonic();
    const due = this.#transfers.candidates(group).filter((id) => nowMs >= (offers.get(id)?.untilMs ?? nowMs));
    // An ignored offer outlasts its backoff, so prefer a target that has had fewer.
    const [target] = due.sort((a, b) => (offers.get(a)?.delayMs ?? 0) - (offers.get(b)?.delayMs ?? 0));
    if (target === undefined) return;
    const delayMs = nextBackoffMs(offers.get(target)?.delayMs);
    offers.set(target, { delayMs, untilMs: nowMs + delayMs });
    group.transferLeader(target);
  }
}
