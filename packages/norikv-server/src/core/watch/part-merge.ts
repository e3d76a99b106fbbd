import { type GroupId, groupIndexOf } from '../../domain/cluster/groups.js';
import type { TimedPosition } from '../../domain/kv/timed-position.js';
import type { Change } from '../../domain/watch/change.js';
import type { LeaderProgress } from './leader-progress.js';

/** An entry that a stream must pass. */
interface Awaited {
  readonly group: GroupId;
  readonly index: number;
}

/**
 * Orders the entries of all groups so that one watch delivers transactions whole (docs/rules.md, 32).
 *
 * A transaction over several groups takes effect in several logs: at its decision in the home's, and at a resolve in
 * each participant's. A watch that reads the logs independently shows half a transfer. So the decision has a copy of
 * each participant's changes. A part thus appears twice, and the watch delivers one of the two:
 *
 * 1. A decision waits until the stream has passed the prepare of each of its watched parts.
 * 2. A resolve waits until the stream has passed its decision.
 * 3. A part is delivered at its decision, if both its prepare and its decision are after the *starts*: the indexes at
 *    which the watch began to merge. Otherwise it is delivered at its resolve.
 *
 * For example, group 3 prepares a debit at index 40, group 7 decides at 90 with the credit, and group 3 resolves at 42.
 * The stream stops before 90 until it has passed 40. It then delivers the debit and the credit together, and skips 42.
 *
 * Invariants:
 * - Exactly once: both entries evaluate step 3 on the same numbers.
 * - Key order: the part's keys are locked from its prepare to its resolve, and the decision is passed between them.
 * - Progress: an entry waits only for entries that were committed before it was proposed, so there is no cycle.
 * - Closure: transactions that write a common watched key therefore arrive in their order.
 */
export class PartMerge {
  readonly starts: readonly number[];
  readonly #positions: readonly TimedPosition[];
  /** By the group whose next entry waits. */
  readonly #waits = new Map<GroupId, Awaited>();
  /** For each group: the latest progress that the stream has reached, and an early one that it has not. */
  readonly #reached: (LeaderProgress | undefined)[] = [];
  readonly #unreached: (LeaderProgress | undefined)[] = [];

  /** @param positions the stream's own list, with one for every group of the cluster */
  constructor(positions: readonly TimedPosition[], starts: readonly number[] = positions.map(({ index }) => index)) {
    this.#positions = positions;
    this.starts = starts;
  }

  get isWaiting(): boolean {
    return this.#waits.size > 0;
  }

  /** Call it before visiting the groups again. */
  forgetWaits(): void {
    if (this.isWaiting) this.#waits.clear();
  }

  /** Whether the entry with these watched changes must wait. If so, its group is noted for {@link takeReady}. */
  mustWait(changes: readonly Change[]): boolean {
    for (const { part } of changes) {
      if (part === undefined) continue;
      const { group, prepareIndex, home, decisionIndex, isCopy } = part;
      const awaited = isCopy ? { group, index: prepareIndex } : { group: home, index: decisionIndex };
      if (this.#hasPassed(awaited)) continue;
      this.#waits.set(isCopy ? home : group, awaited);
      return true;
    }
    return false;
  }

  /** Returns a group whose wait has ended. */
  takeReady(): GroupId | undefined {
    for (const [group, awaited] of this.#waits) if (this.#hasPassed(awaited) && this.#waits.delete(group)) return group;
    return undefined;
  }

  /** Whether a change of an entry that need not wait is delivered there. */
  delivers({ part }: Change): boolean {
    if (part === undefined) return true;
    const isPreparedLater = part.prepareIndex > this.starts[groupIndexOf(part.group)]!;
    const isDecidedLater = part.decisionIndex > this.starts[groupIndexOf(part.home)]!;
    return part.isCopy === (isPreparedLater && isDecidedLater);
  }

  /**
   * The latest progress of a group that the stream has reached. Under load, the stream often waits a moment before the
   * end of a window, which does not make it stale.
   * @param latest what the group's window has reached
   */
  reached(at: number, latest: LeaderProgress): LeaderProgress | undefined {
    const { index } = this.#positions[at]!;
    const unreached = this.#unreached[at];
    if (index >= latest.index) {
      this.#reached[at] = latest;
      this.#unreached[at] = undefined;
    } else if (unreached === undefined || index >= unreached.index) {
      this.#reached[at] = unreached ?? this.#reached[at];
      this.#unreached[at] = latest;
    }
    return this.#reached[at];
  }

  #hasPassed({ group, index }: Awaited): boolean {
    return this.#positions[groupIndexOf(group)]!.index >= index;
  }
}
