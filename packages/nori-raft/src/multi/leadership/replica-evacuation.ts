import type { GroupDriver } from '../group-driver.js';
import type { DriverClock } from '../ports.js';
import type { NodeFitness } from './group-candidacy.js';
import { type LeaderTransfers, nextBackoffMs } from './leader-transfers.js';

interface Offer {
  readonly delayMs: number;
  /** The target gets no other offer before this time. */
  readonly untilMs: number;
}

/** The latest offer to each target, since the replica began to lead or became less fit. */
interface Offers {
  unfitness: number;
  readonly byTarget: Map<number, Offer>;
}

type Transfers = Pick<LeaderTransfers, 'candidates' | 'penaltyOf'>;

/**
 * Moves the leadership of each unfit replica to a fitter one (docs/rules.md, 34).
 *
 * A leader knows the penalties of the other nodes, but not the rest of their unfitness. So the target decides:
 *
 * 1. Each target gets an ordinary transfer in turn, which only an eligible replica accepts.
 * 2. Later offers state the leader's unfitness, and any replica with a lower one accepts. It may pass the leadership
 *    on in the same way.
 *
 * Offers are repeated with exponential backoff, because a target may recover. The backoff is per group and target, not
 * per node as in {@link LeaderTransfers}: a node that declines one group may accept the others.
 */
export class ReplicaEvacuation {
  readonly #clock: DriverClock;
  readonly #node: NodeFitness;
  readonly #transfers: Transfers;
  readonly #offers = new Map<GroupDriver, Offers>();

  constructor(clock: DriverClock, node: NodeFitness, transfers: Transfers) {
    this.#clock = clock;
    this.#node = node;
    this.#transfers = transfers;
  }

  /** Called when a single replica may have begun to avoid leading. */
  note(group: GroupDriver): void {
    if (!group.candidacy.avoidsLeading) return;
    this.#track(group);
    // Do not wait for the next tick, because requests may be failing. The caller may be inside the core.
    this.#clock.nextTurn(() => this.#offer(group));
  }

  /** @param groups all of this node */
  tick(groups: ReadonlyMap<number, GroupDriver>): void {
    if (this.#node.severity > 0 || this.#node.penalty > 0) {
      for (const group of groups.values()) if (group.role === 'leader') this.#track(group);
    }
    for (const group of this.#offers.keys()) this.#offer(group);
  }

  #track(group: GroupDriver): void {
    if (!this.#offers.has(group)) this.#offers.set(group, { unfitness: 0, byTarget: new Map() });
  }

  #offer(group: GroupDriver): void {
    const { avoidsLeading } = group.candidacy;
    const { penalty } = this.#node;
    if ((!avoidsLeading && penalty === 0) || group.failure !== undefined) this.#offers.delete(group);
    const offers = this.#offers.get(group);
    if (offers === undefined) return;
    const { byTarget } = offers;
    if (group.role !== 'leader') {
      byTarget.clear();
      return;
    }
    const { unfitness } = group.candidacy;
    if (unfitness > offers.unfitness) byTarget.clear();
    offers.unfitness = unfitness;
    if (group.quiescence.peek.transferee !== 0) return;
    const nowMs = this.#clock.monotonic();
    const mayBeFitter = (id: number): boolean => avoidsLeading || this.#transfers.penaltyOf(group.nodeOf(id)) < penalty;
    const isDue = (id: number): boolean => nowMs >= (byTarget.get(id)?.untilMs ?? nowMs);
    const due = this.#transfers.candidates(group).filter((id) => mayBeFitter(id) && isDue(id));
    // An ignored offer outlasts its backoff, so prefer a target that has had fewer.
    const [target] = due.sort((a, b) => (byTarget.get(a)?.delayMs ?? 0) - (byTarget.get(b)?.delayMs ?? 0));
    if (target === undefined) return;
    const last = byTarget.get(target);
    const delayMs = nextBackoffMs(last?.delayMs);
    byTarget.set(target, { delayMs, untilMs: nowMs + delayMs });
    group.offerLeadership(target, last === undefined ? 0 : unfitness);
  }
}
