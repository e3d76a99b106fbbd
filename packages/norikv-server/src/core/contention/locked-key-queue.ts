import type { Clock, TimerHandle } from 'nori-io';
import type { GroupId } from '../../domain/cluster/groups.js';
import { type Holdings, holdingsOf, type SharedByUsers } from '../../domain/holders.js';
import { limitsOf } from '../../domain/memory-limits.js';
import { asNodeError, NodeError } from '../../domain/node-error.js';
import type { PreparedPart, TxnTable } from '../../domain/txn/txn-table.js';
import { keyBytes } from '../../domain/watch/key-ranges.js';
import type { ContendedKey } from '../../ports/contention.js';
import type { ReplicatedLog } from '../../ports/replicated-log.js';
import type { Refusals } from '../admission/refusals.js';
import { GroupWaiters, type KeyWaiter } from './group-waiters.js';
import { Lockers } from './lockers.js';

/** A waiter fails at most this long after its time is up, its cancellation or the end of the leadership. */
const CHECK_MS = 50;
/** A waiter gives up this long before its deadline, so that its caller still learns why, and that it wrote nothing. */
const RESPONSE_MS = 3 * CHECK_MS;
/** Well below the margin within which the deduplication table recognizes a delayed write. */
const WAIT_MS_MAX = 20_000;
/** Prepares count separately towards this limit and the worker's, so that they cannot crowd out reads and writes. */
export const KEY_WAITERS_MAX = 10_000;
const RETRY_AFTER_MS = 50;

/** What this class knows about one waiter. */
interface Place {
  readonly sinceMs: number;
  /** The term in which this node led the group at the arrival, if it did. */
  readonly term: number | undefined;
  readonly untilMs: number;
  /** Whether the deadline sets `untilMs`. */
  readonly isDeadline: boolean;
  /** The part that held one of the keys at the arrival. */
  readonly firstLocker: PreparedPart | undefined;
}

interface Usage {
  waiters: number;
  bytes: number;
  readonly heldPlaces: Holdings;
  readonly heldBytes: Holdings;
}

const newUsage = (deps: SharedByUsers): Usage => {
  const heldPlaces = holdingsOf(deps, 'keyWaiters', { used: () => usage.waiters });
  const heldBytes = holdingsOf(deps, 'keyWaiterBytes', { used: () => usage.bytes });
  const usage: Usage = { waiters: 0, bytes: 0, heldPlaces, heldBytes };
  return usage;
};

export interface LockedKeyQueueDependencies extends SharedByUsers {
  readonly clock: Clock;
  readonly refusals: Refusals;
  readonly log: Pick<ReplicatedLog, 'leaderTerm'>;
  readonly tableOf: (group: GroupId) => TxnTable | undefined;
}

export const leaderChanged = (group: GroupId): NodeError =>
  new NodeError('UNAVAILABLE', `Raft group ${group} has changed its leader. The request was not applied. Retry it.`, {
    retryAfterMs: RETRY_AFTER_MS,
  });

const tooManyWaiters = (group: GroupId): string =>
  `Too many requests are waiting for keys of Raft group ${group} that transactions have locked. ` +
  'The request was not applied. Retry later.';

/**
 * The requests that wait for keys which transactions over several groups have locked (docs/rules.md, 18). Every prepare
 * passes through here. {@link GroupWaiters} decides the order. This class bounds the waiters' number, size and time.
 *
 * The queue only decides when a request is proposed. The state machine refuses one that meets a lock.
 */
export class LockedKeyQueue {
  readonly lockers = new Lockers();
  readonly #demandListeners: ((group: GroupId) => void)[] = [];
  readonly #deps: LockedKeyQueueDependencies;
  readonly #places = new Map<KeyWaiter, Place>();
  readonly #groups = new Map<GroupId, GroupWaiters>();
  readonly #prepareUsage: Usage;
  readonly #plainUsage: Usage;
  #timer: TimerHandle | undefined;
  #closed: NodeError | undefined;

  constructor(deps: LockedKeyQueueDependencies) {
    this.#deps = deps;
    this.#prepareUsage = newUsage(deps);
    this.#plainUsage = newUsage(deps);
  }

  get size(): number {
    return this.#places.size;
  }

  /** Calls `listener` before a request asks for keys of a group, and before the queue closes. */
  onDemand(listener: (group: GroupId) => void): void {
    this.#demandListeners.push(listener);
  }

  /** Whether a prepare of these keys would run at once. */
  areFree(group: GroupId, keys: readonly string[], shared?: ReadonlySet<string>): boolean {
    this.#notifyDemand(group);
    return this.#waitersOf(group).areFree({ keys, shared });
  }

  /** Whether a request waits for one of these keys. */
  areAwaited(group: GroupId, keys: readonly string[]): boolean {
    return this.#waitersOf(group).areAwaited(keys);
  }

  /** Runs the waiter now or later, or fails it. */
  add(waiter: KeyWaiter): void {
    const waiters = this.#waitersOf(waiter.group);
    this.#notifyDemand(waiter.group);
    if (this.#closed !== undefined) waiter.fail(this.#closed);
    else if (waiters.admits(waiter)) waiter.run();
    else if (this.#isFull(waiter)) waiter.fail(this.#deps.refusals.full(tooManyWaiters(waiter.group)));
    else {
      this.#takePlace(waiter);
      waiters.add(waiter);
    }
  }

  /** Resolves with what `read` returns at a moment when none of the keys is locked. @throws NodeError */
  read<T>(
    need: Pick<KeyWaiter, 'group' | 'keys' | 'covers' | 'part' | 'deadlineMs' | 'waitMsMax' | 'holder'>,
    read: () => T,
  ): Promise<T> {
    return new Promise((resolve, fail) => {
      const run = (): void => {
        try {
          resolve(read());
        } catch (error) {
          fail(asNodeError(error));
        }
      };
      this.add({ ...need, mode: 'read', bytes: 0, run, fail });
    });
  }

  /** Resolves when these prepared parts have been resolved, or after the timeout. */
  async untilResolved(group: GroupId, parts: readonly PreparedPart[], timeoutMs: number): Promise<void> {
    const deadlineMs = this.#deps.clock.monotonic() + timeoutMs;
    await Promise.allSettled(
      parts.map((part) => this.read({ group, keys: [part.keys[0]!], part, deadlineMs }, () => {})),
    );
  }

  /** The longest queue of each group. One behind an overdue locker is left out: its cause is a failure. */
  longestQueues(groupNowMs: (group: GroupId) => number): ContendedKey[] {
    const { clock, tableOf } = this.#deps;
    return [...this.#groups].flatMap(([group, waiters]) => {
      const longest = waiters.longestQueue((key) => {
        const locker = tableOf(group)?.lockerOf(key);
        return locker === undefined || !this.lockers.isOverdue(locker, groupNowMs(group));
      });
      if (longest === undefined) return [];
      const nowMs = clock.monotonic();
      const sinceMs = longest.waiters.reduce((ms, each) => Math.min(ms, this.#places.get(each)!.sinceMs), nowMs);
      return {
        group,
        key: keyBytes(longest.key),
        waiters: longest.waiters.length,
        waitMs: Math.round(nowMs - sinceMs),
      };
    });
  }

  /** A prepare has its result. */
  leave(waiter: KeyWaiter): void {
    this.#waitersOf(waiter.group).leave(waiter);
  }

  /** A prepare has met a lock, after a failed resolve, an election or an expiry. It waits again. */
  requeue(waiter: KeyWaiter): void {
    const waiters = this.#waitersOf(waiter.group);
    waiters.unreserve(waiter);
    this.add(waiter);
    waiters.wake(waiter.keys);
  }

  /** The resolve of a part has been queued for the log, or has ended. */
  setReleasing(group: GroupId, part: PreparedPart, isReleasing: boolean): void {
    if (!isReleasing) this.lockers.releasing.delete(part);
    else {
      this.lockers.releasing.add(part);
      this.#waitersOf(group).wake(part.keys);
    }
  }

  /** Call it right after the entry that has resolved the part. */
  onUnlocked(group: GroupId, part: PreparedPart): void {
    this.#groups.get(group)?.onUnlocked(part.keys);
  }

  /** Fails the waiters of a group whose state is being replaced or deleted. */
  failGroup(group: GroupId): void {
    this.#failWhere((waiter) => (waiter.group === group ? leaderChanged(group) : undefined));
  }

  /** Fails all waiters, and all later ones. */
  close(): void {
    const message = 'The node is shutting down. The request was not applied. Retry on another node.';
    this.#closed = new NodeError('UNAVAILABLE', message);
    this.#timer?.cancel();
    for (const group of this.#groups.keys()) this.#notifyDemand(group);
    this.#failWhere(() => this.#closed);
  }

  #notifyDemand(group: GroupId): void {
    for (const listener of this.#demandListeners) listener(group);
  }

  #waitersOf(group: GroupId): GroupWaiters {
    let waiters = this.#groups.get(group);
    if (waiters === undefined) {
      waiters = new GroupWaiters({
        table: () => this.#deps.tableOf(group),
        releasing: this.lockers.releasing,
        onReady: (waiter) => {
          this.#freePlace(waiter);
          waiter.run();
        },
      });
      this.#groups.set(group, waiters);
    }
    return waiters;
  }

  #usageOf({ mode }: KeyWaiter): Usage {
    return mode === 'prepare' ? this.#prepareUsage : this.#plainUsage;
  }

  #isFull(waiter: KeyWaiter): boolean {
    const { waiters, bytes, heldPlaces, heldBytes } = this.#usageOf(waiter);
    const length = this.#waitersOf(waiter.group).lengthFor(waiter);
    const { keyWaiters, keyWaiterBytes } = limitsOf(this.#deps);
    if (waiters >= keyWaiters && !heldPlaces.fitsReserve(waiter.holder, 1)) return true;
    if (bytes > keyWaiterBytes && !heldBytes.fitsReserve(waiter.holder, waiter.bytes)) return true;
    return length >= KEY_WAITERS_MAX;
  }

  #takePlace(waiter: KeyWaiter): void {
    const { clock, log } = this.#deps;
    const sinceMs = clock.monotonic();
    const lastMs = waiter.deadlineMs - Math.min(RESPONSE_MS, (waiter.deadlineMs - sinceMs) / 4);
    const untilMs = Math.min(lastMs, sinceMs + (waiter.waitMsMax ?? WAIT_MS_MAX));
    this.#places.set(waiter, {
      sinceMs,
      term: log.leaderTerm(waiter.group),
      untilMs,
      isDeadline: untilMs === lastMs,
      firstLocker: this.#waitersOf(waiter.group).lockerFor(waiter),
    });
    this.#count(waiter, 1);
    this.#timer ??= clock.setTimer(CHECK_MS, () => this.#check(), { unref: true });
  }

  #freePlace(waiter: KeyWaiter): void {
    this.#places.delete(waiter);
    this.#count(waiter, -1);
  }

  #count(waiter: KeyWaiter, change: 1 | -1): void {
    const usage = this.#usageOf(waiter);
    usage.waiters += change;
    usage.bytes += change * waiter.bytes;
    usage.heldPlaces.add(waiter.holder, change);
    usage.heldBytes.add(waiter.holder, change * waiter.bytes);
  }

  #check(): void {
    const { clock, log } = this.#deps;
    const nowMs = clock.monotonic();
    this.#failWhere((waiter, place) => {
      if (log.leaderTerm(waiter.group) !== place.term) return leaderChanged(waiter.group);
      if (waiter.isCancelled?.()) return new NodeError('CANCELLED', 'The request was cancelled. It was not applied.');
      return place.untilMs <= nowMs ? this.#timedOut(waiter, place) : undefined;
    });
    this.#timer = this.#places.size === 0 ? undefined : clock.setTimer(CHECK_MS, () => this.#check(), { unref: true });
  }

  #timedOut(waiter: KeyWaiter, { isDeadline, firstLocker }: Place): NodeError {
    const locker = this.#waitersOf(waiter.group).lockerFor(waiter);
    const advice =
      locker !== undefined && locker === firstLocker
        ? `If this persists, check that Raft group ${locker.attempt.home} has a quorum.`
        : 'Other transactions were ahead of it. If this persists, check the health problems of the cluster.';
    const message =
      `The request timed out waiting for a key of Raft group ${waiter.group} that a transaction has locked. ` +
      `It was not applied. ${advice}`;
    if (isDeadline) return new NodeError('DEADLINE_EXCEEDED', message);
    return new NodeError('UNAVAILABLE', message, { retryAfterMs: RETRY_AFTER_MS });
  }

  #failWhere(errorOf: (waiter: KeyWaiter, place: Place) => NodeError | undefined): void {
    const failed = new Map<KeyWaiter, NodeError>();
    for (const [waiter, place] of this.#places) {
      const error = errorOf(waiter, place);
      if (error !== undefined) failed.set(waiter, error);
    }
    for (const waiter of failed.keys()) {
      this.#freePlace(waiter);
      this.#waitersOf(waiter.group).remove(waiter);
    }
    for (const [waiter, error] of failed) waiter.fail(error);
    for (const { group } of failed.keys()) this.#waitersOf(group).wake([]);
  }
}
