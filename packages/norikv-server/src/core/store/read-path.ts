import type { GroupId } from '../../domain/cluster/groups.js';
import { keyText } from '../../domain/codec/byte-text.js';
import { asNodeError, NodeError } from '../../domain/node-error.js';
import type { TxnTable } from '../../domain/txn/txn-table.js';
import type { ReadConsistency, ResultSink } from '../../ports/kv.js';
import type { ReplicatedLog } from '../../ports/replicated-log.js';
import { NOT_CACHED, type Storage } from '../../ports/storage.js';
import type { StoredValue } from '../../ports/stored-value.js';
import type { LockedKeyQueue } from '../contention/locked-key-queue.js';
import type { ProposalQueue } from '../proposals/proposal-queue.js';
import type { GroupClocks } from '../state-machine/group-clocks.js';
import type { ReplicaDamage } from './replica-damage.js';
import { SharedBarriers } from './shared-barriers.js';
import { TxnReadPath, type TxnReadPathDependencies } from './txn-read-path.js';
import { type WaitingGet, WaitingGets } from './waiting-gets.js';

/** A promise: the disk is being read. `NOT_CACHED`: it must be read, but too many reads are in flight. */
type Lookup = StoredValue | undefined | Promise<StoredValue | undefined> | typeof NOT_CACHED;

export interface ReadPathDependencies extends TxnReadPathDependencies {
  readonly log: ReplicatedLog;
  readonly storage: Storage;
  readonly clocks: GroupClocks;
  /** Commits the time entries that make an expiry final. */
  readonly writes: Pick<ProposalQueue, 'advanceTime'>;
  readonly damage: ReplicaDamage;
  readonly waits: LockedKeyQueue;
  readonly tableOf: (group: GroupId) => TxnTable | undefined;
}

/**
 * Serves reads from applied state.
 *
 * Being the leader is not enough to read locally, because a node may not know yet that it was replaced. For example, n1
 * is cut off, n2 is elected and acknowledges a put, and n1 would still return the old value. A *read barrier* rules
 * that out by asking a quorum. A *lease* does so without a message, because the followers have promised not to vote for
 * a while. It assumes that the leader's clocks run during a pause, so only a caller can choose it (docs/rules.md, 1).
 *
 *  - `stale_ok` reads storage at once.
 *  - `lease` reads storage at once if this node holds the group's leader lease. Otherwise it acts as `linearizable`.
 *  - `linearizable` first waits for a read barrier (ReadIndex). Gets that arrive together share one, which begins after
 *    the last of them: a barrier that has begun may miss a write that was acknowledged since. A group's sole voter
 *    cannot be replaced, so it needs none.
 *
 * A value may have expired by the clock but not by its group's applied time. Except for `stale_ok`, the read then
 * commits a time entry first, so that the value cannot reappear under another leader (docs/rules.md, 8).
 *
 * Except for `stale_ok`, a read of a locked key waits in {@link LockedKeyQueue} and looks it up once unlocked. It
 * needs no second lease check or barrier, because the applied state is then a newer committed one (docs/rules.md, 18).
 *
 * A deferred disk read waits in {@link WaitingGets}. The wait needs no second lease check or barrier:
 *
 *  - A disk read returns the state, and is judged by the time, of the moment at which it started. The get takes effect
 *    at that moment, so a later write, expiry or change of leader is concurrent with it.
 *  - A queued get starts its read later than its check. The applied state is then the same or a newer committed one,
 *    also after a snapshot installation. Only the removal of the replica sets it back, and that fails the get.
 */
export class ReadPath {
  readonly txns: TxnReadPath;
  readonly shared: SharedBarriers;
  readonly #log: ReplicatedLog;
  readonly #storage: Storage;
  readonly #clocks: GroupClocks;
  readonly #writes: Pick<ProposalQueue, 'advanceTime'>;
  readonly #damage: ReplicaDamage;
  readonly #waiting: WaitingGets;
  readonly #waits: LockedKeyQueue;
  readonly #tableOf: ReadPathDependencies['tableOf'];
  /** The gets that share a group's next barrier, which has not begun. */
  readonly #beforeBarrier = new Map<GroupId, WaitingGet[]>();

  constructor(deps: ReadPathDependencies) {
    const { log, storage, clocks, writes, damage } = deps;
    this.txns = new TxnReadPath(deps, this);
    this.shared = new SharedBarriers(deps, (group) => this.barrier(group));
    this.#log = log;
    this.#storage = storage;
    this.#clocks = clocks;
    this.#writes = writes;
    this.#damage = damage;
    this.#waits = deps.waits;
    this.#tableOf = deps.tableOf;
    this.#waiting = new WaitingGets(deps, ({ group, key, consistency, deadlineMs, sink, tag }) =>
      this.#readAndRespond(group, key, consistency, deadlineMs, sink, tag),
    );
  }

  /** Responds on `sink`, synchronously unless the read needs a barrier, a deferred disk read or a time entry. */
  get(
    group: GroupId,
    key: Uint8Array,
    consistency: ReadConsistency,
    deadlineMs: number,
    sink: ResultSink,
    tag: number,
  ): void {
    const refusal = consistency === 'stale_ok' ? this.#damage.staleRefusal(group) : this.#damage.leaderRefusal(group);
    if (refusal !== undefined) {
      sink.failed(tag, refusal);
      return;
    }
    if (consistency === 'stale_ok') {
      this.#readAndRespond(group, key, consistency, deadlineMs, sink, tag);
      return;
    }
    if (this.#trustsLease(group, consistency)) {
      const isLocked = this.isLocked(group, key);
      let stored: Lookup;
      try {
        const found = this.#log.leaseRead(group, () => {
          if (!isLocked) stored = this.#lookUp(group, key);
        });
        if (found !== undefined) {
          if (isLocked) this.#readAndRespond(group, key, consistency, deadlineMs, sink, tag);
          else this.#respond(stored, group, key, consistency, deadlineMs, sink, tag);
          return;
        }
        if (stored instanceof Promise) this.#waiting.discard(stored);
      } catch (error) {
        sink.failed(tag, this.#damage.explain(group, error));
        return;
      }
    }
    this.#joinBarrier({ group, key, consistency, deadlineMs, sink, tag });
  }

  #joinBarrier(get: WaitingGet): void {
    const gets = this.#beforeBarrier.get(get.group);
    if (gets === undefined) void this.#shareBarrier(get.group, [get]);
    else gets.push(get);
  }

  async #shareBarrier(group: GroupId, gets: WaitingGet[]): Promise<void> {
    this.#beforeBarrier.set(group, gets);
    // The other gets of the frame join here.
    await undefined;
    this.#beforeBarrier.delete(group);
    try {
      await this.barrier(group, gets.length);
    } catch (error) {
      for (const { sink, tag } of gets) sink.failed(tag, asNodeError(error));
      return;
    }
    for (const get of gets) this.#readAndRespond(group, get.key, get.consistency, get.deadlineMs, get.sink, get.tag);
  }

  #readAndRespond(
    group: GroupId,
    key: Uint8Array,
    consistency: ReadConsistency,
    deadlineMs: number,
    sink: ResultSink,
    tag: number,
  ): void {
    if (consistency !== 'stale_ok' && this.isLocked(group, key)) {
      this.#awaitUnlock({ group, key: new Uint8Array(key), consistency, deadlineMs, sink, tag });
      return;
    }
    if (sink.postpone?.(tag, false)) return;
    let stored: Lookup;
    try {
      stored = this.#lookUp(group, key);
    } catch (error) {
      sink.failed(tag, this.#damage.explain(group, error));
      return;
    }
    this.#respond(stored, group, key, consistency, deadlineMs, sink, tag);
  }

  /** Whether a prepared transaction has locked the key exclusively, so that its stored value may be outdated. */
  isLocked(group: GroupId, key: Uint8Array): boolean {
    return this.#tableOf(group)?.isLocked(key) === true;
  }

  #awaitUnlock({ group, key, consistency, deadlineMs, sink, tag }: WaitingGet): void {
    this.#waits.add({
      group,
      mode: 'read',
      keys: [keyText(key)],
      holder: sink.holder,
      bytes: key.length,
      deadlineMs,
      run: () => this.#readAndRespond(group, key, consistency, deadlineMs, sink, tag),
      fail: (error) => sink.failed(tag, error),
    });
  }

  #lookUp(group: GroupId, key: Uint8Array): Lookup {
    return this.#waiting.hasFreeSlot ? this.#storage.read(group, key) : this.#storage.getCached(group, key);
  }

  #respond(
    stored: Lookup,
    group: GroupId,
    key: Uint8Array,
    consistency: ReadConsistency,
    deadlineMs: number,
    sink: ResultSink,
    tag: number,
  ): void {
    if (stored === undefined) sink.absent(tag);
    else if (stored === NOT_CACHED || stored instanceof Promise) {
      this.#wait(stored, { group, key: new Uint8Array(key), consistency, deadlineMs, sink, tag });
    } else if (!this.#isExpired(group, stored))
      sink.value(tag, stored.value, stored.term, stored.index, stored.expiresAtMs);
    else if (consistency === 'stale_ok') sink.absent(tag);
    else {
      this.#commitExpiry(
        group,
        stored.expiresAtMs,
        deadlineMs,
        () => this.#readAndRespond(group, key, consistency, deadlineMs, sink, tag),
        () => sink.absent(tag),
        (error) => sink.failed(tag, asNodeError(error)),
      );
    }
  }

  #wait(read: Promise<StoredValue | undefined> | typeof NOT_CACHED, get: WaitingGet): void {
    if (read === NOT_CACHED) {
      this.#waiting.enqueue(get);
      return;
    }
    const { group, key, consistency, deadlineMs, sink, tag } = get;
    const startedMs = this.#clocks.nowMs(group);
    const complete = (stored: StoredValue | undefined): void => {
      // Evaluate expiry at the start of the read: a concurrent write may replace the value before it expires.
      const wasLive = stored !== undefined && stored.expiresAtMs > startedMs;
      if (wasLive) sink.value(tag, stored.value, stored.term, stored.index, stored.expiresAtMs);
      else this.#respond(stored, group, key, consistency, deadlineMs, sink, tag);
    };
    this.#waiting.reading(get, read, complete, (error) => sink.failed(tag, this.#damage.explain(group, error)));
  }

  /** Fails the waiting reads of a group whose keys are about to be deleted from this node. */
  groupDropped(group: GroupId): void {
    const error = (): NodeError => this.#log.notLeader(group);
    this.#waiting.fail((get) => get.group === group, error);
    this.txns.fail(group, error);
  }

  /** Fails all waiting reads, because the storage is about to close. */
  close(): void {
    const error = () => new NodeError('UNAVAILABLE', 'The node is shutting down. Retry the read on another node.');
    this.#waiting.fail(() => true, error);
    this.txns.fail(undefined, error);
  }

  /**
   * Commits an expiry that {@link GroupClocks.hasReached} has confirmed.
   * @returns false: the log is full and the group has no other replica, so keys count as expired without the commit
   * @throws NodeError
   */
  commitExpiry(group: GroupId, expiresAtMs: number, deadlineMs: number): Promise<boolean> {
    return new Promise((resolve, reject) => {
      this.#commitExpiry(
        group,
        expiresAtMs,
        deadlineMs,
        () => resolve(true),
        () => resolve(false),
        reject,
      );
    });
  }

  #isExpired(group: GroupId, { expiresAtMs }: StoredValue): boolean {
    return expiresAtMs !== 0 && this.#clocks.hasReached(group, expiresAtMs);
  }

  /**
   * Commits a time entry for a value that has expired only by the clock, then calls `again`. The key must be read again
   * because a write in flight may have replaced the value while it was live.
   *
   * If the log has no space for the entry, a sole voter calls `absent`: no later entry of the group gets an earlier
   * time. With other voters the read fails, because the value would reappear under a leader whose clock is behind.
   */
  #commitExpiry(
    group: GroupId,
    expiresAtMs: number,
    deadlineMs: number,
    again: () => void,
    absent: () => void,
    failed: (error: unknown) => void,
  ): void {
    this.#writes.advanceTime(group, expiresAtMs, deadlineMs, (error) => {
      if (error === undefined) again();
      else if (error.code === 'RESOURCE_EXHAUSTED' && this.#mayExpireUnlogged(group)) absent();
      else failed(error);
    });
  }

  /** The lockers of a shared lock may still commit, so their key must not be found absent before that. */
  #mayExpireUnlogged(group: GroupId): boolean {
    return this.#log.isSoleVoter(group) && !this.#tableOf(group)?.sharesExpiringKey;
  }

  /** Returns a test of whether a read that began before this call may be served from a group without a barrier. */
  withoutBarrier(consistency: ReadConsistency = 'linearizable'): (group: GroupId) => boolean {
    const hasLease = this.#log.leases();
    return (group) => this.#trustsLease(group, consistency) && hasLease(group);
  }

  /** The lease of a sole voter depends on no clock. */
  #trustsLease(group: GroupId, consistency: ReadConsistency): boolean {
    return consistency === 'lease' || this.#log.isSoleVoter(group);
  }

  /** Whether the applied state contains every write that was acknowledged `maxStalenessMs` ago. */
  isFresh(group: GroupId, maxStalenessMs: number): boolean {
    return this.#log.stalenessMs(group) <= maxStalenessMs;
  }

  /** Whether the replica is fresh and undamaged. */
  isCurrent(group: GroupId, maxStalenessMs: number): boolean {
    return this.isFresh(group, maxStalenessMs) && this.#damage.of(group) === undefined;
  }

  /**
   * Resolves when the applied state contains every write acknowledged before the call.
   * @param reads how many reads share it
   * @throws NodeError
   */
  async barrier(group: GroupId, reads: number = 1): Promise<void> {
    const leaderKnown = this.#log.awaitLeader(group);
    if (leaderKnown !== undefined && this.#log.admitsLeaderWait(group, reads, 0)) await leaderKnown;
    if (this.#log.leaderTerm(group) === undefined) throw this.#log.notLeader(group);
    const refusal = this.#damage.leaderRefusal(group);
    if (refusal !== undefined) throw refusal;
    await this.#log.readBarrier(group, reads);
  }

  /** Like {@link ReadPath.barrier}, for a replica that need not lead. @throws NodeError */
  followerBarrier(group: GroupId): Promise<void> {
    return this.#log.readBarrier(group);
  }

  /** Whether this node leads the group as its only voter. */
  isSoleVoter(group: GroupId): boolean {
    return this.#log.isSoleVoter(group);
  }

  /** The group's time, rounded up to whole milliseconds. No read on this node has seen a later expiry take effect. */
  groupNowMs(group: GroupId): number {
    return Math.ceil(this.#clocks.nowMs(group));
  }
}
