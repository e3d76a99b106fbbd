// The changes that the local replicas have applied, as far as their logs reach back.
import type { GroupId } from '../domain/cluster/groups.js';
import type { TimedPosition } from '../domain/kv/timed-position.js';
import type { Change } from '../domain/watch/change.js';
import type { KeyRanges } from '../domain/watch/key-ranges.js';
import type { LogPin } from './log-history.js';

/** An applied entry. Raft's own entries, and those without effect, have no changes. */
export interface EntryChanges extends TimedPosition {
  /** Includes the copies in the entry's decisions, which are changes of other entries. */
  readonly changes: readonly Change[];
  /** The size of the entry, as a measure of the work to read it. */
  readonly bytes: number;
}

/**
 * Its methods are called during an apply, so they must be cheap and must not throw. Entries and moves are reported only
 * once the group records its effects: see {@link ChangeHistory.barrier}.
 */
export interface ChangeListener {
  /** The replica has applied this entry. Entries arrive in order, but Raft's own may be left out. */
  onEntry(group: GroupId, entry: EntryChanges): void;
  /** The applied position has passed Raft's own entries. */
  onMoved(group: GroupId, position: TimedPosition): void;
  /** A snapshot has replaced the replica's state, or the replica was removed. */
  onReplaced(group: GroupId): void;
}

export interface Barrier {
  readonly position: TimedPosition;
  /** A transaction that was prepared before the call has yet to write a key of the ranges, or to abort. */
  readonly hasUnresolvedParts: boolean;
}

export interface ChangeHistory {
  /** The replica's applied position. Undefined: there is none, or its state is being replaced. */
  applied(group: GroupId): TimedPosition | undefined;
  /**
   * On the leader: resolves with an applied position after which all replicas record their effects and expiries. It
   * covers every write that was acknowledged before the call, unless `hasUnresolvedParts`. It also covers the keys that
   * were due at the call, unless {@link ChangeHistory.areExpiriesLate}.
   * @param ranges transactions on other keys are not waited for. Default, or if empty: all keys
   * @param withCopies the group's decisions must also have their participants' changes from there on
   * @throws NodeError such as `NOT_LEADER`
   */
  barrier(group: GroupId, deadlineMs: number, ranges?: KeyRanges, withCopies?: boolean): Promise<Barrier>;
  /** The index of the entry after which the group has expiry events. Undefined: the replica has applied none such. */
  expiriesSince(group: GroupId): number | undefined;
  /**
   * On the leader: whether a key that expired over a second ago may still lack its event, because the sweeps are late
   * or a failure keeps a key of the ranges locked.
   */
  areExpiriesLate(group: GroupId, ranges?: KeyRanges): boolean;
  /**
   * The consecutive applied entries after a position that is not beyond the applied one: about `bytesMax` of them, but
   * at least one unless `after` is the applied position.
   * @returns undefined if this replica lacks that history, or has another term at `after`
   * @throws NodeError
   */
  read(group: GroupId, after: TimedPosition, bytesMax: number): Promise<readonly EntryChanges[] | undefined>;
  /** Retains the history after `index`, and after the index given to `advance`. Undefined: no replica is running. */
  pin(group: GroupId, index: number): LogPin | undefined;
  /** Sets or clears the group's one listener. Without a listener, an apply computes no changes. */
  listen(group: GroupId, listener: ChangeListener | undefined): void;
}
