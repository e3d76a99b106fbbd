import type { Clock, TimerHandle } from 'nori-io';
import type { Gauge, Meter } from 'nori-observe';
import { mustAscend } from 'nori-observe/invariants';
import type { GroupId } from '../../domain/cluster/groups.js';
import type { SharedByUsers } from '../../domain/holders.js';
import type { TxnResult } from '../../domain/kv/txn.js';
import type { SplitTxn } from '../../domain/txn/parts.js';
import { nameOf } from '../../domain/txn/step.js';
import type { PreparedPart } from '../../domain/txn/txn-table.js';
import type { GroupPeers } from '../../ports/group-peers.js';
import type { TxnRequest } from '../../ports/kv.js';
import type { LockInDoubt, MemberTxnCalls, Resolution, TxnCalls } from '../../ports/txn-calls.js';
import type { LeaderLocator } from '../leaders/leader-locator.js';
import type { TxnStore } from '../store/store.js';
import { ContentionMonitor } from './contention-monitor.js';
import { type CommitInView, Coordinator } from './coordinator.js';
import { LeaderCalls } from './leader-calls.js';
import { INQUIRE_AFTER_MS, Participant } from './participant.js';
import { PreparedRoom } from './prepared-room.js';
import { Resolver } from './resolver.js';
import { RunningRequests } from './running-requests.js';
import { resolveGroups, SharedResolveCalls } from './shared-resolve-calls.js';

const TICK_MS = 100;
/** After a change of leader, until the locks of that time are old enough for an inquiry anyway. */
const FAILOVER_TICK_MS = 10;

export interface CrossGroupTxnsDependencies extends SharedByUsers {
  readonly peers: Pick<GroupPeers, 'nodeId' | 'reachable'>;
  readonly leaders: LeaderLocator;
  readonly store: TxnStore;
  readonly clock: Clock;
  readonly meter: Meter;
  /** The calls of another node. */
  readonly remote: (nodeId: string) => MemberTxnCalls;
  /** Takes a transaction to the leader of its home, which may be this node. */
  readonly forwardTxn: (request: TxnRequest) => Promise<TxnResult>;
}

/**
 * A node's part in transactions over several Raft groups. {@link Coordinator} describes the protocol.
 *
 * While any replica has prepared parts or commit records, a timer lets those that lead finish what a failure has left:
 * the {@link Participant} asks about old locks, and the {@link Resolver} repeats resolves and forgets records.
 * A change of leader runs it at once, and then faster for a moment, because the new leader is still applying its log.
 */
export class CrossGroupTxns {
  /** What this node serves to itself and to its peers. */
  readonly calls: MemberTxnCalls;
  /** Reaches the leader of each group, which may be this node. */
  readonly leaderCalls: TxnCalls;
  readonly contention: ContentionMonitor;
  readonly #store: TxnStore;
  readonly #clock: Clock;
  readonly #coordinator: Coordinator;
  readonly #participant: Participant;
  readonly #room: PreparedRoom;
  readonly #resolver: Resolver;
  readonly #ageGauge: Gauge;
  /** The groups that may have prepared parts or commit records, and the size of their parts. */
  readonly #groups = new Map<GroupId, number>();
  #preparedBytes = 0;
  #timer: TimerHandle | undefined;
  #failoverUntilMs = Number.NEGATIVE_INFINITY;
  #isClosed = false;
  #onCommitted: ((group: GroupId, part: PreparedPart) => void) | undefined;

  constructor(deps: CrossGroupTxnsDependencies) {
    const { store, clock, meter, peers, remote, leaders, memoryLimits, holders } = deps;
    const members = new Map<string, TxnCalls>();
    const callsOf = (nodeId: string): TxnCalls => {
      if (nodeId === peers.nodeId) return this.calls;
      if (!members.has(nodeId)) members.set(nodeId, new SharedResolveCalls(remote(nodeId)));
      return members.get(nodeId)!;
    };
    const calls = new LeaderCalls(leaders, callsOf);
    const preparedBytes = (): number => this.#preparedBytes;
    const requests = new RunningRequests();
    this.leaderCalls = calls;
    this.#store = store;
    this.#clock = clock;
    this.#resolver = new Resolver({ store, leaders, participants: calls });
    this.#coordinator = new Coordinator({
      store,
      clock,
      participants: calls,
      resolver: this.#resolver,
      requests,
      forwardTxn: deps.forwardTxn,
      memoryLimits,
      holders,
    });
    this.#room = new PreparedRoom({ store, preparedBytes, memoryLimits, holders });
    this.#participant = new Participant({ store, clock, homes: calls, leaders, room: this.#room, requests });
    this.contention = new ContentionMonitor(deps);
    this.calls = {
      prepare: (request) => this.#participant.prepare(request),
      resolve: (group, resolutions) => this.#resolve(group, resolutions),
      resolveGroups: (all) => resolveGroups(this.calls, clock, all),
      inquire: (home, inquiries) => this.#coordinator.inquire(home, inquiries),
      recordRange: (group, range, timeoutMs) =>
        new Promise((resolve, reject) => {
          const settled = (error: unknown): void => (error === undefined ? resolve() : reject(error));
          store.writes.propose(group, { kind: 'range', range }, settled, clock.monotonic() + timeoutMs);
        }),
      contendedKeys: async () => this.contention.recentKeys,
    };
    this.#ageGauge = meter.gauge('norikv_txn_oldest_lock_age_seconds', undefined, {
      help: 'Age of the oldest key lock of a transaction, in the Raft groups that this node leads.',
    });
    leaders.onChange(() => {
      this.#failoverUntilMs = clock.monotonic() + INQUIRE_AFTER_MS;
      this.#timer?.cancel();
      if (!this.#isClosed) this.#tick();
    });
    store.subscribe({ onTxnState: (group) => this.#track(group) });
    for (const group of store.activeGroups()) if (!store.tableOf(group)!.isEmpty) this.#track(group);
  }

  /** See {@link Coordinator.run}. */
  run(request: TxnRequest, split: SplitTxn, inView?: CommitInView): Promise<TxnResult> {
    return this.#coordinator.run(request, split, inView);
  }

  /** Sets the listener that learns of a part's commit before its resolve is applied. */
  onCommitted(listener: (group: GroupId, part: PreparedPart) => void): void {
    this.#onCommitted = listener;
  }

  #resolve(group: GroupId, resolutions: readonly Resolution[]): Promise<void> {
    for (const { attempt, index, commits } of resolutions) {
      const part = commits ? this.#store.tableOf(group)?.parts.get(nameOf(attempt)) : undefined;
      if (part?.index === index) this.#onCommitted?.(group, part);
    }
    return this.#participant.resolve(group, resolutions);
  }

  /** The lock that has been in doubt the longest, in the groups that this node leads. A follower may only be behind. */
  get lockInDoubt(): LockInDoubt | undefined {
    const store = this.#store;
    let longest: LockInDoubt | undefined;
    for (const group of this.#groups.keys()) {
      if (!store.leads(group)) continue;
      const nowMs = store.reads.groupNowMs(group);
      for (const part of store.tableOf(group)?.parts.values() ?? []) {
        const inDoubtMs = store.waits.lockers.inDoubtMs(part, nowMs);
        if (inDoubtMs <= (longest?.inDoubtMs ?? 0)) continue;
        longest = { group, home: part.attempt.home, ageMs: nowMs - part.timeMs, inDoubtMs };
      }
    }
    return longest;
  }

  close(): void {
    this.#isClosed = true;
    this.#timer?.cancel();
  }

  #track(group: GroupId): void {
    const bytes = this.#store.tableOf(group)?.partBytes ?? 0;
    this.#preparedBytes += bytes - (this.#groups.get(group) ?? 0);
    this.#groups.set(group, bytes);
    globalThis.NORI_CHECKS && mustAscend("a node's prepared bytes include each group's", bytes, this.#preparedBytes);
    if (this.#isClosed || this.#timer !== undefined) return;
    const delayMs = this.#clock.monotonic() < this.#failoverUntilMs ? FAILOVER_TICK_MS : TICK_MS;
    this.#timer = this.#clock.setTimer(delayMs, () => this.#tick(), { unref: true });
  }

  #tick(): void {
    this.#timer = undefined;
    this.#room.releaseResolved();
    let ageMs = 0;
    for (const [group, bytes] of this.#groups) {
      if (this.#store.tableOf(group)?.isEmpty !== false) {
        this.#preparedBytes -= bytes;
        this.#groups.delete(group);
        continue;
      }
      this.#track(group);
      if (!this.#store.leads(group)) continue;
      const { oldest } = this.#store.tableOf(group)!;
      if (oldest !== undefined) ageMs = Math.max(ageMs, this.#store.reads.groupNowMs(group) - oldest.timeMs);
      this.#participant.inquire(group);
      this.#resolver.run(group);
    }
    this.#ageGauge.set(ageMs / 1000);
  }
}
