// Confirms that this member may read the groups that it leads.
import type { Clock } from 'nori-io';
import type { GroupId } from '../../domain/cluster/groups.js';
import type { NodeError } from '../../domain/node-error.js';
import { ELECTION_TIMEOUT_MS, HEARTBEAT_ROUND_MS } from '../../domain/timing.js';
import type { ReadConsistency } from '../../ports/kv.js';
import type { BarrierBatch } from '../store/shared-barriers.js';
import type { Store } from '../store/store.js';
import { patienceMs, within } from '../time/waiting.js';

/** How long a page waits for a group's read barrier, unless barriers have been slow. It then leaves the group out. */
export const BARRIER_WAIT_MS = HEARTBEAT_ROUND_MS;

export const barrierWaitMs = (store: Store, minMs: number = BARRIER_WAIT_MS): number =>
  patienceMs(store.reads.shared.lastMs, minMs, ELECTION_TIMEOUT_MS);

/** The read barriers of one request, which begin after it has arrived. They may end long before it reads. */
export class OwnGroups {
  /** Resolves when all barriers have ended or the time is up. Undefined: no group needs one. */
  readonly confirmed: Promise<unknown> | undefined;
  readonly #store: Store;
  readonly #groups: readonly GroupId[];
  readonly #isStale: boolean;
  /** By group that needs no barrier: its term. */
  readonly #leased = new Map<GroupId, number | undefined>();
  readonly #batch: BarrierBatch | undefined;
  #isPending = false;

  constructor(store: Store, groups: readonly GroupId[], consistency: ReadConsistency, timeoutMs: number, clock: Clock) {
    this.#store = store;
    this.#groups = groups;
    this.#isStale = consistency === 'stale_ok';
    if (this.#isStale || groups.length === 0) return;
    const needsNoBarrier = store.reads.withoutBarrier(consistency);
    const others: GroupId[] = [];
    for (const group of groups) {
      if (needsNoBarrier(group)) this.#leased.set(group, store.log.leaderTerm(group));
      else others.push(group);
    }
    if (others.length === 0) return;
    this.#batch = store.reads.shared.join(others);
    this.#isPending = true;
    this.confirmed = within(clock, timeoutMs, this.#batch.settled).then(() => {
      this.#isPending = false;
    });
  }

  get isPending(): boolean {
    return this.#isPending;
  }

  get failure(): NodeError | undefined {
    return this.#batch?.failure;
  }

  /**
   * Those of the groups whose applied state now contains every write that was acknowledged before the request. A
   * replica that has left its term may have been removed since, and then has no data to read.
   */
  readable(groups: readonly GroupId[] = this.#groups): readonly GroupId[] {
    if (this.#isStale) return groups;
    return groups.filter((group) => {
      const term = this.#batch?.terms.get(group) ?? this.#leased.get(group);
      return term !== undefined && term === this.#store.log.leaderTerm(group);
    });
  }
}
