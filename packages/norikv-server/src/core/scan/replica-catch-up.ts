import type { Clock } from 'nori-io';
import type { GroupId } from '../../domain/cluster/groups.js';
import type { ReadIndex } from '../../domain/peer-calls/read-indexes.js';
import type { Store } from '../store/store.js';
import { within } from '../time/waiting.js';

/** How long a scan waits for local replicas to apply their read indexes. */
const CATCH_UP_MS_MAX = 50;

/** Whether the local replica contains every write that a read index covers. */
const hasApplied = (store: Store, { group, index }: ReadIndex): boolean =>
  store.isActive(group) && store.position(group)!.index >= index;

/** The read indexes of the groups that this member may read as a follower, if it opens its cursor now. */
export const followable = (store: Store, indexes: readonly ReadIndex[]): ReadIndex[] =>
  indexes.filter(
    (each) => hasApplied(store, each) && !store.log.mayLead(each.group) && store.damage.of(each.group) === undefined,
  );

/**
 * Brings local replicas up to their read indexes. A follower learns of a commit only with the next append or heartbeat,
 * so a replica that is behind makes a ReadIndex request, which triggers a heartbeat.
 */
export class ReplicaCatchUp {
  readonly #store: Store;
  readonly #clock: Clock;
  /** The one ReadIndex request that each group may have in flight. */
  readonly #requests = new Map<GroupId, { readonly sentMs: number; readonly settled: Promise<unknown> }>();

  constructor(store: Store, clock: Clock) {
    this.#store = store;
    this.#clock = clock;
  }

  /** Waits briefly and never fails, so a replica may still be behind afterwards. Undefined: none is behind. */
  wait(indexes: readonly ReadIndex[]): Promise<unknown> | undefined {
    const behind = indexes.filter((each) => this.#store.isActive(each.group) && !hasApplied(this.#store, each));
    if (behind.length === 0) return undefined;
    return within(this.#clock, CATCH_UP_MS_MAX, Promise.all(behind.map((each) => this.#reach(each))));
  }

  async #reach(readIndex: ReadIndex): Promise<void> {
    const { group } = readIndex;
    const earlier = this.#requests.get(group);
    if (earlier !== undefined) {
      const isFarBehind = this.#clock.monotonic() - earlier.sentMs >= CATCH_UP_MS_MAX;
      if (isFarBehind) return;
      await earlier.settled;
      if (hasApplied(this.#store, readIndex)) return;
    }
    if (!this.#requests.has(group)) {
      const done = (): boolean => this.#requests.delete(group);
      const settled = this.#store.reads.followerBarrier(group).then(done, done);
      this.#requests.set(group, { sentMs: this.#clock.monotonic(), settled });
    }
    await this.#requests.get(group)!.settled;
  }
}
