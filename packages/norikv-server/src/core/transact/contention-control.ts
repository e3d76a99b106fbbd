import type { Clock } from 'nori-io';
import type { Counter, Meter } from 'nori-observe';
import { LIMITS } from 'norikv-protocol';
import type { MemberId } from '../../domain/cluster/hosts.js';
import { NO_VALUE } from '../../domain/kv/read.js';
import type { KeyRange } from '../../domain/kv/scan-range.js';
import { compareKeys } from '../../domain/kv/scan-range.js';
import type { Txn } from '../../domain/kv/txn.js';
import type { OpenTransactionView } from '../../domain/kv/txn-message.js';
import { NotYetAdmitted } from '../../domain/node-error.js';
import { openingMemberOf, type QueuePlace, type RunEnd, type RunReport, type TxnView } from '../../domain/txn/view.js';
import type { ContendedKey } from '../../ports/contention.js';
import type { GroupPeers } from '../../ports/group-peers.js';
import type { EnterRequest, QueueCalls } from '../../ports/view-calls.js';
import type { ActivitySampler } from '../activity/activity-sampler.js';
import type { LeaderLocator } from '../leaders/leader-locator.js';
import type { Router } from '../requests/router.js';
import { ContentionQueues } from './contention-queues.js';
import { QueueAnnouncements } from './queue-announcements.js';
import { hashOf } from './ranges.js';
import { WaitingRuns } from './waiting-runs.js';

/** Of a request's keys, only this many are considered. */
const KEYS_MAX = 16;
const RECENT_WRITES_MAX = 8_192;
/** Longer than any queue holds a run. */
const TIMEOUT_MS_MAX = 15_000;

export interface ContentionControlDependencies {
  readonly clock: Clock;
  readonly meter: Meter;
  readonly router: Pick<Router, 'groupOf'>;
  readonly leaders: Pick<LeaderLocator, 'leaderOf' | 'unlessReplaced'>;
  readonly peers: Pick<GroupPeers, 'nodeId' | 'reachable'>;
  readonly remote: (member: MemberId) => QueueCalls;
  readonly sampler?: Pick<ActivitySampler, 'running'>;
}

const contains = ({ start, end }: KeyRange, key: Uint8Array): boolean =>
  compareKeys(key, start) >= 0 && (end.length === 0 || compareKeys(key, end) < 0);

/** The starts of the ranges that a commit has read and writes into. A start is usually the scan's prefix. */
const writtenRangesOf = ({ writes, unchanged = [] }: Txn): Uint8Array[] => {
  const first = writes.slice(0, KEYS_MAX);
  const written = unchanged.filter((range) => first.some(({ key }) => contains(range, key)));
  return written.slice(0, KEYS_MAX).map(({ start }) => start);
};

/** The keys and prefixes whose queues a commit concerns. */
const writtenKeysOf = (txn: Txn): Uint8Array[] => {
  const keys = txn.writes.slice(0, KEYS_MAX).map(({ key }) => key);
  return txn.unchanged === undefined ? keys : keys.concat(writtenRangesOf(txn));
};

const writesQueueKey = (txn: Txn, { queue }: QueuePlace): boolean =>
  txn.writes.some(({ key }) => hashOf(key) === queue) || writtenRangesOf(txn).some((start) => hashOf(start) === queue);

/**
 * Contention control for callback transactions (docs/rules.md, 21).
 *
 * They are optimistic: a conflict is found only after the work is done, and the client then runs its function again.
 * Of ten runs that update one counter at once, one commits and nine are wasted. Backing off in the clients is the
 * obvious answer, but it starves the oldest calls, while the fastest client wins every time. This class makes the runs
 * wait in the counter's {@link ContentionQueues | contention queue} instead.
 *
 * Those ten may open their views on different members and commit on yet others, because the other keys of a transaction
 * decide which leader serves it. They must still meet in one queue, so the queue's *owner* is the leader of the
 * contended key. The steps are:
 *
 *  1. The member that finds a conflict reports it to the owner, which creates the queue and announces it to all members
 *     ({@link QueueAnnouncements}).
 *  2. The client's rerun names the key of the conflict. The member that opens its view first gets a *permit* from the
 *     owner, which may mean waiting.
 *  3. A commit that writes the key without a permit *gives way*: it waits briefly, so that the run with the permit can
 *     commit first.
 *  4. The member that commits reports the result to the owner, which admits the next run.
 *
 * A transaction whose keys have no queue causes no RPC. Safety depends on none of this: if an RPC fails, the
 * transaction proceeds, and a permit that is not returned expires.
 */
export class ContentionControl {
  /** What this member serves to its peers. */
  readonly calls: QueueCalls;
  readonly #deps: ContentionControlDependencies;
  readonly #queues: ContentionQueues;
  readonly #announcements: QueueAnnouncements;
  /**
   * When this member last committed a transaction's write of each key, by the key's hash. Commits are reported only to
   * queues that exist, so this tells a new queue whether its first conflicts were with transactions or plain writes.
   */
  readonly #recentWrites = new Map<number, number>();
  readonly #waiting: WaitingRuns;
  readonly #queued: Counter;

  constructor(deps: ContentionControlDependencies) {
    this.#deps = deps;
    this.#announcements = new QueueAnnouncements(deps);
    this.#queues = new ContentionQueues(deps.clock, (status) => this.#announcements.send(status));
    this.#waiting = new WaitingRuns(deps.clock);
    this.#queued = deps.meter.counter('norikv_txn_views_queued_total', undefined, {
      help: 'Runs of callback transactions that first waited for conflicting ones.',
    });
    this.calls = {
      enter: async (request) => this.#enterHere(request),
      giveWay: async (queues, openedMs) => this.#queues.giveWay(queues, openedMs),
      finish: async (report, end) => this.#queues.finish(report, end),
      announce: async (queues) => this.#announcements.receive(queues),
    };
  }

  /**
   * Returns once a run may open its view. Rejects with {@link NotYetAdmitted}.
   *
   *  - A rerun joins the queue of the key that its client names as the conflict.
   *  - A first run joins a queue only if its client has just had a conflict, and it begins by reading a key whose queue
   *    is limiting. Each call on a busy key would otherwise waste a run.
   *  - REST clients neither count their runs nor name conflicts, so `run` is 0. Such a run joins the
   *    queue of its first read, if that is limiting or is on this member. A view that is opened with neither a key nor
   *    a prefix uses this member's queue for the empty key, so that unrelated clients elsewhere cause no RPCs.
   */
  admit(open: OpenTransactionView, deadlineMs: number): QueuePlace | Promise<QueuePlace> {
    const { clock, peers } = this.#deps;
    const { reads, scanPrefix = NO_VALUE, run = 0, contended, pool } = open;
    const firstKeys = reads.length > 0 ? reads.slice(0, KEYS_MAX) : [scanPrefix];
    const conflictKey = run > 1 ? (contended?.subarray(0, LIMITS.keyBytesMax) ?? NO_VALUE) : undefined;
    // In a first run, `contended` only says that the client has just had a conflict.
    const mayJoin = run !== 1 || contended !== undefined;
    const contendedKey = conflictKey ?? (mayJoin ? firstKeys.find((key) => this.isLimiting(hashOf(key))) : undefined);
    const key = contendedKey ?? firstKeys[0]!;
    const queue = hashOf(key);
    const joins = contendedKey !== undefined || (run === 0 && this.#queues.has(queue));
    // The run of a REST client reports its end to this queue even without a permit, so it always needs the owner.
    const needsOwner = run === 0 ? key.length > 0 : joins;
    const owner = needsOwner ? this.#ownerOf(key, peers.nodeId) : peers.nodeId;
    const admitted = (permit: number): QueuePlace => ({
      queue,
      owner,
      permit,
      openedMs: clock.now(),
      namesConflicts: run > 0,
    });
    if (!joins) return admitted(0);
    const timeoutMs = Math.max(1, Math.ceil(Math.min(TIMEOUT_MS_MAX, deadlineMs - clock.monotonic())));
    const request = { queue, run, pool, timeoutMs };
    const permit = owner === peers.nodeId ? this.#enterHere(request) : this.#enterAt(owner, key, request);
    if (typeof permit === 'number') return admitted(permit);
    this.#waiting.add(queue, key, permit);
    return permit.then(admitted);
  }

  /** The keys and prefixes for which runs wait on this member. */
  waitingRuns(): ContendedKey[] {
    return this.#waiting.byKey().map((queue) => ({ group: this.#deps.router.groupOf(queue.key), ...queue }));
  }

  /** Resolves when a commit may begin. Undefined: it may begin now. */
  giveWay(view: TxnView, txn: Txn): Promise<unknown> | undefined {
    const { place } = view;
    if (place.permit > 0) return undefined;
    const keys = writtenKeysOf(txn).filter((key) => this.isLimiting(hashOf(key)));
    if (keys.length === 0) return undefined;
    const owners = keys.map((key) => this.#ownerOf(key, openingMemberOf(view)));
    const waits = [...new Set(owners)].flatMap((owner) => {
      const owned = keys.filter((_, at) => owners[at] === owner);
      return this.#giveWayAt(owner, owned, place.openedMs) ?? [];
    });
    return waits.length > 0 ? Promise.all(waits) : undefined;
  }

  /** Reports the commit to the run's own queue, and to the queues of the other contended keys that it writes. */
  onCommit(view: TxnView, txn: Txn): void {
    const { place } = view;
    const { queue, permit, openedMs, namesConflicts } = place;
    const isInQueue = permit > 0 || (!namesConflicts && this.#exists(queue));
    let writesContendedKey = false;
    if (this.#recentWrites.size >= RECENT_WRITES_MAX) this.#recentWrites.clear();
    for (const key of writtenKeysOf(txn)) {
      const name = hashOf(key);
      this.#recentWrites.set(name, this.#deps.clock.now());
      if ((isInQueue && name === queue) || !this.#exists(name)) continue;
      writesContendedKey = true;
      this.#report(this.#ownerOf(key, openingMemberOf(view)), { queue: name, permit: 0, openedMs }, 'write');
    }
    if (!isInQueue) return;
    const otherEnd = writesContendedKey || writtenRangesOf(txn).length > 0 ? 'commit' : 'unrelated';
    this.#report(place.owner, place, writesQueueKey(txn, place) ? 'write' : otherEnd);
  }

  /**
   * A commit has failed a condition that no rerun would repair, such as the bounds of a counter. For the queue, that
   * run has ended like one that committed.
   */
  onRejected({ place }: TxnView): void {
    if (place.permit > 0) this.#report(place.owner, place, 'commit');
  }

  /**
   * Reports the conflict to the run's own queue and to the key's queue. The report creates a queue that does not exist.
   * @param key the key or prefix of the conflict, if it is known
   */
  onConflict(view: TxnView, key: Uint8Array | undefined): void {
    const { place } = view;
    const { openedMs } = place;
    const endFor = (name: number): RunEnd =>
      (this.#recentWrites.get(name) ?? Number.NEGATIVE_INFINITY) >= openedMs ? 'overtaken' : 'conflict';
    const isInQueue = place.permit > 0 || !place.namesConflicts;
    if (isInQueue) this.#report(place.owner, place, endFor(place.queue));
    if (key === undefined) return;
    const running = this.#deps.sampler?.running;
    if (running !== undefined) for (const sample of running) sample.addConflict(key);
    const name = hashOf(key);
    if (isInQueue && name === place.queue) return;
    this.#report(this.#ownerOf(key, openingMemberOf(view)), { queue: name, permit: 0, openedMs }, endFor(name));
  }

  /** Whether this queue limits how many transactions run at once. */
  isLimiting(name: number): boolean {
    return this.#queues.isLimiting(name) || this.#announcements.statusOf(name)?.isLimiting === true;
  }

  close(): void {
    this.#announcements.close();
  }

  #exists(name: number): boolean {
    return this.#queues.has(name) || this.#announcements.statusOf(name) !== undefined;
  }

  /**
   * A prefix without a hash tag has keys in all groups. It is routed like a key, so that all members agree.
   * @param fallback the member that has opened the view
   */
  #ownerOf(key: Uint8Array, fallback: MemberId): MemberId {
    const { leaders, router } = this.#deps;
    return leaders.leaderOf(router.groupOf(key))?.nodeId ?? fallback;
  }

  #enterHere({ queue, run, pool, timeoutMs }: EnterRequest): number | Promise<number> {
    const permit = this.#queues.enter(queue, { run, pool, deadlineMs: this.#deps.clock.monotonic() + timeoutMs });
    if (typeof permit !== 'number') this.#queued.inc();
    return permit;
  }

  async #enterAt(owner: MemberId, key: Uint8Array, request: EnterRequest): Promise<number> {
    try {
      return (await this.#call(owner, key, (calls) => calls.enter(request))) ?? 0;
    } catch (error) {
      if (error instanceof NotYetAdmitted) throw error;
      return 0;
    }
  }

  #giveWayAt(owner: MemberId, keys: readonly Uint8Array[], openedMs: number): Promise<void> | undefined {
    const names = keys.map(hashOf);
    if (owner === this.#deps.peers.nodeId) return this.#queues.giveWay(names, openedMs);
    return this.#call(owner, keys[0]!, (calls) => calls.giveWay(names, openedMs))?.catch(() => {});
  }

  /** The call fails once the key has another leader, because the owner may hang. Undefined: it is unreachable. */
  #call<T>(owner: MemberId, key: Uint8Array, send: (calls: QueueCalls) => Promise<T>): Promise<T> | undefined {
    const { leaders, router, peers, remote } = this.#deps;
    if (!peers.reachable().includes(owner)) return undefined;
    return leaders.unlessReplaced(router.groupOf(key), owner, send(remote(owner)));
  }

  #report(owner: MemberId, report: RunReport, end: RunEnd): void {
    const { peers, remote } = this.#deps;
    if (owner === peers.nodeId) this.#queues.finish(report, end);
    else if (peers.reachable().includes(owner)) {
      remote(owner)
        .finish(report, end)
        .catch(() => {});
    }
  }
}
