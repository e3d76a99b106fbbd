// Decides which keys have expired for one page of a scan (docs/rules.md, 8 and 10).
//
// A page reads each group from one cursor, so expiry must be judged at one instant per group, too. A key that had
// expired by the group's applied time when the cursor was opened is absent. A key that has expired only by the clock is
// `due`: a write in flight may still renew it, so the scan commits the group's time and reads again from a new cursor.
// Stale reads commit nothing and judge by the clock. A follower judges by the time that came with its read index, and
// leaves a page that depends on a due key to the leaders.

import type { GroupId } from '../../domain/cluster/groups.js';
import type { ReadIndex } from '../../domain/peer-calls/read-indexes.js';
import type { ReadConsistency } from '../../ports/kv.js';
import type { Store } from '../store/store.js';

export type ExpiryVerdict = 'live' | 'expired' | 'due';

/** The expiry decisions for one group. They do not contradict each other while the clock moves on. */
export class GroupExpiry {
  readonly #store: Store;
  readonly #group: GroupId;
  /** Whether the clock alone may expire a key. */
  #usesClock: boolean;
  /** Keys that expire up to this time were judged expired by the clock. */
  #expiredToMs = 0;
  /** Keys that expire from this time on were live at some moment of the call, so the clock is not asked again. */
  #liveFromMs = Number.POSITIVE_INFINITY;

  /** The group's time as its leader reported it. Undefined: this node's clock applies. */
  readonly leaderTimeMs: number | undefined;

  constructor(store: Store, group: GroupId, usesClock: boolean, leaderTimeMs: number | undefined) {
    this.leaderTimeMs = leaderTimeMs;
    this.#store = store;
    this.#group = group;
    this.#usesClock = usesClock;
  }

  /** @param expiresAtMs an expiry after the applied time of the state that is read */
  judge(expiresAtMs: number): ExpiryVerdict {
    if (this.leaderTimeMs !== undefined) return expiresAtMs > this.leaderTimeMs ? 'live' : 'due';
    if (expiresAtMs <= this.#expiredToMs) return 'expired';
    if (expiresAtMs >= this.#liveFromMs) return 'live';
    if (!this.#store.hasReached(this.#group, expiresAtMs)) {
      this.#liveFromMs = expiresAtMs;
      return 'live';
    }
    if (!this.#usesClock) return 'due';
    this.#expiredToMs = expiresAtMs;
    return 'expired';
  }

  /** Commits the time of a due key. No key of the group is due afterwards. @throws NodeError */
  async commit(dueMs: number, deadlineMs: number): Promise<void> {
    // The entry is stamped after the call began, so the applied time now covers all that had expired by then.
    if (await this.#store.reads.commitExpiry(this.#group, dueMs, deadlineMs)) this.#liveFromMs = 0;
    else this.#usesClock = true;
  }

  /** Keeps later entries from being stamped before an expiry that was reported without being committed. */
  pin(deadlineMs: number): void {
    if (this.#expiredToMs > 0) this.#store.writes.advanceTime(this.#group, this.#expiredToMs, deadlineMs, () => {});
  }
}

/** The expiry decisions for all local groups of a page. */
export class ScanExpiry {
  readonly #store: Store;
  readonly #isStale: boolean;
  readonly #deadlineMs: number;
  readonly #followed: readonly ReadIndex[];
  readonly #groups = new Map<GroupId, GroupExpiry>();
  readonly #due = new Map<GroupExpiry, number>();
  #leaderTimesMs: ReadonlyMap<GroupId, number> | undefined;

  /** @param followed the read indexes of the groups that are read as a follower */
  constructor(store: Store, consistency: ReadConsistency, deadlineMs: number, followed: readonly ReadIndex[]) {
    this.#followed = followed;
    this.#store = store;
    this.#isStale = consistency === 'stale_ok';
    this.#deadlineMs = deadlineMs;
  }

  of(group: GroupId): GroupExpiry {
    let expiry = this.#groups.get(group);
    if (expiry === undefined) {
      this.#leaderTimesMs ??= new Map(this.#followed.map((each) => [each.group, each.timeMs]));
      expiry = new GroupExpiry(this.#store, group, this.#isStale, this.#leaderTimesMs.get(group));
      this.#groups.set(group, expiry);
    }
    return expiry;
  }

  /** Records that the page depends on a due key. */
  noteDue(expiry: GroupExpiry, expiresAtMs: number): void {
    this.#due.set(expiry, expiresAtMs);
  }

  /** Whether what was read must be discarded and read again after {@link ScanExpiry.commitDue}. */
  get hasDue(): boolean {
    return this.#due.size > 0;
  }

  /** Whether a due key is in a group whose time this node cannot commit. */
  get needsLeader(): boolean {
    return this.#due.keys().some(({ leaderTimeMs }) => leaderTimeMs !== undefined);
  }

  /** @throws NodeError */
  async commitDue(): Promise<void> {
    const due = [...this.#due];
    this.#due.clear();
    await Promise.all(due.map(([expiry, dueMs]) => expiry.commit(dueMs, this.#deadlineMs)));
  }

  /** Called before the page is returned. */
  finish(): void {
    if (!this.#isStale) for (const expiry of this.#groups.values()) expiry.pin(this.#deadlineMs);
  }
}
