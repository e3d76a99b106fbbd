import type { Clock, TimerHandle } from 'nori-io';
import type { GroupId } from '../../domain/cluster/groups.js';
import { asNodeError, NodeError } from '../../domain/node-error.js';
import type { PreparedPart, TxnTable } from '../../domain/txn/txn-table.js';
import type { ReplicatedLog } from '../../ports/replicated-log.js';

/** A waiter fails at most this long after its time is up, its cancellation or the end of the leadership. */
const CHECK_MS = 50;
/** A waiter gives up this long before its deadline, so that its caller still learns why, and that it wrote nothing. */
const RESPONSE_MS = 3 * CHECK_MS;
/** Well below the margin within which the deduplication table recognizes a delayed write. */
const WAIT_MS_MAX = 20_000;
export const KEY_WAITERS_MAX = 10_000;
const WAITERS_MAX = 100_000;
const BYTES_MAX = 64 * 1024 * 1024;
const RETRY_AFTER_MS = 50;
/** How long a lock that nobody waits for may outlast its transaction. Watches and stale reads lag by as much. */
const DEFER_MS = 5;

/** A request that needs keys which a transaction may have locked. */
export interface KeyWaiter {
  readonly group: GroupId;
  readonly mode: 'read' | 'write' | 'prepare';
  /** As `keyText`, each once. */
  readonly keys: readonly string[];
  /** In place of `keys`, for the read of a range. */
  readonly covers?: (key: string) => boolean;
  readonly bytes: number;
  readonly deadlineMs: number;
  /** After this long, it fails with a retryable error. Default: 20 s. */
  readonly waitMsMax?: number;
  isCancelled?(): boolean;
  /** Must not throw. A prepare keeps its place until {@link LockedKeyQueue.leave}. */
  run(): void;
  fail(error: NodeError): void;
}

interface Place {
  /** The order of arrival. */
  readonly number: number;
  /** The term in which this node led the group at the arrival, if it did. */
  readonly term: number | undefined;
  readonly untilMs: number;
  /** Whether the deadline sets `untilMs`. */
  readonly isDeadline: boolean;
  /** A prepare that is on its way through the log. */
  isRunning: boolean;
}

interface GroupQueues {
  readonly byKey: Map<string, Set<KeyWaiter>>;
  readonly ranges: Set<KeyWaiter>;
  /** The keys whose waiters must be looked at. */
  readonly changed: Set<string>;
  isWaking: boolean;
}

export interface LockedKeyQueueDependencies {
  readonly clock: Clock;
  readonly log: Pick<ReplicatedLog, 'leaderTerm'>;
  readonly tableOf: (group: GroupId) => TxnTable | undefined;
}

const firstOf = (queue: ReadonlySet<KeyWaiter> | undefined): KeyWaiter | undefined => queue?.values().next().value;

export const leaderChanged = (group: GroupId): NodeError =>
  new NodeError('UNAVAILABLE', `Raft group ${group} has changed its leader. The request was not applied. Retry it.`, {
    retryAfterMs: RETRY_AFTER_MS,
  });

/**
 * The requests that wait for keys which transactions over several groups have locked (docs/rules.md, 18). Each key has
 * a FIFO queue, and a waiter is in the queues of all its keys.
 *
 *  - A *read* runs as soon as none of its keys is locked: right after the entry that unlocks the last one, and before
 *    the next entry is applied.
 *  - A *write* holds no lock, so it runs as soon as no prepare is ahead of it in the log.
 *  - A *prepare* runs when it is the first in all its queues. Every prepare passes through here and keeps its place
 *    until it is applied, so each unlocking proposes one prepare per key.
 *
 * A write or a prepare follows the holder's resolve into the log without waiting for its commit.
 *
 * Invariants:
 *
 *  - No prepare overtakes a waiter, so none starves. The order of arrival is total, so the queues have no cycle.
 *  - The queues only decide when a request is proposed. The state machine refuses one that meets a lock.
 */
export class LockedKeyQueue {
  readonly #deps: LockedKeyQueueDependencies;
  readonly #places = new Map<KeyWaiter, Place>();
  readonly #groups = new Map<GroupId, GroupQueues>();
  /** The parts whose resolve is on its way to the log. */
  readonly #releasing = new WeakSet<PreparedPart>();
  /** The resolves that wait to share an entry with their group's next step. */
  readonly #deferred = new Map<GroupId, (() => void)[]>();
  #deferTimer: TimerHandle | undefined;
  #arrivals = 0;
  #bytes = 0;
  #timer: TimerHandle | undefined;
  #closed: NodeError | undefined;

  constructor(deps: LockedKeyQueueDependencies) {
    this.#deps = deps;
  }

  get size(): number {
    return this.#places.size;
  }

  /** Whether a prepare of these keys would run at once. */
  areFree(group: GroupId, keys: readonly string[]): boolean {
    this.#runDeferred(group);
    const queues = this.#groups.get(group);
    const table = this.#deps.tableOf(group);
    const isTaken = (key: string): boolean => this.#isHeld(table, key) || queues?.byKey.has(key) === true;
    return !keys.some(isTaken) && !this.#followsRange(queues, keys, Number.POSITIVE_INFINITY);
  }

  /** Runs the waiter now or later, or fails it. */
  add(waiter: KeyWaiter): void {
    const { clock, log } = this.#deps;
    const { group, keys } = waiter;
    this.#runDeferred(group);
    const refusal = this.#closed ?? this.#refusalOf(waiter);
    if (refusal !== undefined) {
      waiter.fail(refusal);
      return;
    }
    let queues = this.#groups.get(group);
    if (queues === undefined) {
      queues = { byKey: new Map(), ranges: new Set(), changed: new Set(), isWaking: false };
      this.#groups.set(group, queues);
    }
    const nowMs = clock.monotonic();
    const lastMs = waiter.deadlineMs - Math.min(RESPONSE_MS, (waiter.deadlineMs - nowMs) / 4);
    const untilMs = Math.min(lastMs, nowMs + (waiter.waitMsMax ?? WAIT_MS_MAX));
    const [term, isDeadline] = [log.leaderTerm(group), untilMs === lastMs];
    this.#places.set(waiter, { number: ++this.#arrivals, term, untilMs, isDeadline, isRunning: false });
    this.#bytes += waiter.bytes;
    if (waiter.covers !== undefined) queues.ranges.add(waiter);
    for (const key of keys) queues.byKey.set(key, (queues.byKey.get(key) ?? new Set()).add(waiter));
    this.#timer ??= clock.setTimer(CHECK_MS, () => this.#check(), { unref: true });
    this.#runIfReady(waiter, queues);
    this.#wake(group, []);
  }

  /** Resolves with what `read` returns at a moment when none of the keys is locked. @throws NodeError */
  read<T>(need: Pick<KeyWaiter, 'group' | 'keys' | 'covers' | 'deadlineMs' | 'waitMsMax'>, read: () => T): Promise<T> {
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

  /** Resolves when the parts with writes that are prepared now have been resolved, or after the timeout. */
  async untilResolved(group: GroupId, timeoutMs: number): Promise<void> {
    const deadlineMs = this.#deps.clock.monotonic() + timeoutMs;
    const parts = [...(this.#deps.tableOf(group)?.parts.values() ?? [])].filter(({ writes }) => writes.length > 0);
    await Promise.allSettled(parts.map(({ keys }) => this.read({ group, keys: [keys[0]!], deadlineMs }, () => {})));
  }

  /** A prepare has its result. */
  leave(waiter: KeyWaiter): void {
    this.#remove(waiter);
    this.#wake(waiter.group, []);
  }

  /** A prepare has met a lock after all, and waits again at its place. */
  requeue(waiter: KeyWaiter): void {
    this.#places.get(waiter)!.isRunning = false;
    this.#wake(waiter.group, waiter.keys);
  }

  /**
   * Calls `resolve` now if a request waits for the part. Otherwise it waits for the next request that asks for keys of
   * the group, or {@link DEFER_MS}, because an entry of its own would cost a round of replication.
   */
  deferResolve(group: GroupId, part: PreparedPart, resolve: () => void): void {
    const queues = this.#groups.get(group);
    if (queues !== undefined && (queues.ranges.size > 0 || part.keys.some((key) => queues.byKey.has(key)))) {
      resolve();
      return;
    }
    if (this.#deferred.get(group)?.push(resolve) === undefined) this.#deferred.set(group, [resolve]);
    this.#deferTimer ??= this.#deps.clock.setTimer(DEFER_MS, () => this.#runAllDeferred(), { unref: true });
  }

  /** The resolve of a part has been queued for the log, or has ended. */
  setReleasing(group: GroupId, part: PreparedPart, isReleasing: boolean): void {
    if (!isReleasing) this.#releasing.delete(part);
    else {
      this.#releasing.add(part);
      this.#wake(group, part.keys);
    }
  }

  /** Call it right after the entry that has resolved the part. */
  onUnlocked(group: GroupId, part: PreparedPart): void {
    const queues = this.#groups.get(group);
    if (queues === undefined) return;
    for (const waiter of queues.ranges) this.#runIfReady(waiter, queues);
    this.#wake(group, part.keys);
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
    this.#runAllDeferred();
    this.#failWhere(() => this.#closed);
  }

  #runDeferred(group: GroupId): void {
    const resolves = this.#deferred.get(group);
    if (resolves === undefined) return;
    this.#deferred.delete(group);
    for (const resolve of resolves) resolve();
  }

  #runAllDeferred(): void {
    this.#deferTimer?.cancel();
    this.#deferTimer = undefined;
    for (const group of this.#deferred.keys()) this.#runDeferred(group);
  }

  #refusalOf({ group, keys, mode }: KeyWaiter): NodeError | undefined {
    const byKey = this.#groups.get(group)?.byKey;
    const isFull =
      this.#places.size >= WAITERS_MAX ||
      this.#bytes > BYTES_MAX ||
      keys.some((key) => (byKey?.get(key)?.size ?? 0) >= KEY_WAITERS_MAX);
    if (!isFull || (mode === 'prepare' && this.areFree(group, keys))) return undefined;
    const message =
      `Too many requests are waiting for keys of Raft group ${group} that transactions have locked. ` +
      'The request was not applied. Retry later.';
    return new NodeError('RESOURCE_EXHAUSTED', message, { retryAfterMs: RETRY_AFTER_MS });
  }

  /** Whether a command that is proposed now would find the key locked. */
  #isHeld(table: TxnTable | undefined, key: string): boolean {
    const holder = table?.locks.get(key);
    return holder !== undefined && !this.#releasing.has(holder);
  }

  #followsRange(queues: GroupQueues | undefined, keys: readonly string[], number: number): boolean {
    if (queues === undefined) return false;
    for (const range of queues.ranges)
      if (this.#places.get(range)!.number < number && keys.some(range.covers!)) return true;
    return false;
  }

  #holderFor({ group, keys, covers }: KeyWaiter): PreparedPart | undefined {
    const locks = this.#deps.tableOf(group)?.locks;
    if (locks === undefined) return undefined;
    if (covers !== undefined) for (const [key, part] of locks) if (covers(key)) return part;
    for (const key of keys) if (locks.has(key)) return locks.get(key);
    return undefined;
  }

  #isReady(waiter: KeyWaiter, { number }: Place, queues: GroupQueues): boolean {
    if (waiter.mode === 'read') return this.#holderFor(waiter) === undefined;
    const table = this.#deps.tableOf(waiter.group);
    for (const key of waiter.keys) {
      const first = firstOf(queues.byKey.get(key))!;
      const isBehind = waiter.mode === 'prepare' ? first !== waiter : this.#places.get(first)!.isRunning;
      if (isBehind || this.#isHeld(table, key)) return false;
    }
    return waiter.mode === 'write' || !this.#followsRange(queues, waiter.keys, number);
  }

  #runIfReady(waiter: KeyWaiter, queues: GroupQueues): void {
    const place = this.#places.get(waiter);
    if (place === undefined || place.isRunning || !this.#isReady(waiter, place, queues)) return;
    if (waiter.mode === 'prepare') place.isRunning = true;
    else this.#remove(waiter);
    waiter.run();
  }

  #remove(waiter: KeyWaiter): void {
    if (!this.#places.delete(waiter)) return;
    const { byKey, ranges, changed } = this.#groups.get(waiter.group)!;
    this.#bytes -= waiter.bytes;
    if (ranges.delete(waiter)) for (const key of byKey.keys()) changed.add(key);
    for (const key of waiter.keys) {
      const queue = byKey.get(key)!;
      queue.delete(waiter);
      if (queue.size === 0) byKey.delete(key);
      else changed.add(key);
    }
  }

  /** A waiter that runs can free or add others, so this loops instead of recursing. */
  #wake(group: GroupId, keys: readonly string[]): void {
    const queues = this.#groups.get(group);
    if (queues === undefined) return;
    const { byKey, changed } = queues;
    for (const key of keys) if (byKey.has(key)) changed.add(key);
    if (queues.isWaking) return;
    queues.isWaking = true;
    for (const key of changed) {
      changed.delete(key);
      for (const waiter of [...(byKey.get(key) ?? [])]) this.#runIfReady(waiter, queues);
    }
    queues.isWaking = false;
  }

  #check(): void {
    const { clock, log } = this.#deps;
    const nowMs = clock.monotonic();
    this.#failWhere((waiter, { term, untilMs, isDeadline }) => {
      if (log.leaderTerm(waiter.group) !== term) return leaderChanged(waiter.group);
      if (waiter.isCancelled?.()) return new NodeError('CANCELLED', 'The request was cancelled. It was not applied.');
      return untilMs <= nowMs ? this.#timedOut(waiter, isDeadline) : undefined;
    });
    this.#timer = this.#places.size === 0 ? undefined : clock.setTimer(CHECK_MS, () => this.#check(), { unref: true });
  }

  #timedOut(waiter: KeyWaiter, isDeadline: boolean): NodeError {
    const home = this.#holderFor(waiter)?.attempt.home;
    const advice = home === undefined ? '' : ` If this persists, check that Raft group ${home} has a quorum.`;
    const message =
      `The request timed out waiting for a key of Raft group ${waiter.group} that a transaction has locked. ` +
      `It was not applied.${advice}`;
    if (isDeadline) return new NodeError('DEADLINE_EXCEEDED', message);
    return new NodeError('UNAVAILABLE', message, { retryAfterMs: RETRY_AFTER_MS });
  }

  #failWhere(errorOf: (waiter: KeyWaiter, place: Place) => NodeError | undefined): void {
    const failed = new Map<KeyWaiter, NodeError>();
    for (const [waiter, place] of this.#places) {
      const error = place.isRunning ? undefined : errorOf(waiter, place);
      if (error !== undefined) failed.set(waiter, error);
    }
    for (const waiter of failed.keys()) this.#remove(waiter);
    for (const [waiter, error] of failed) waiter.fail(error);
    for (const { group } of failed.keys()) this.#wake(group, []);
  }
}
