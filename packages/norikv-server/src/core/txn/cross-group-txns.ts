import type { Clock, TimerHandle } from 'nori-io';
import type { Gauge, Meter } from 'nori-observe';
import type { GroupId } from '../../domain/cluster/groups.js';
import type { TxnResult } from '../../domain/kv/txn.js';
import type { SplitTxn } from '../../domain/txn/parts.js';
import type { TxnRequest } from '../../ports/kv.js';
import type { OldestLock, TxnCalls } from '../../ports/txn-calls.js';
import type { Store } from '../store/store.js';
import { Coordinator } from './coordinator.js';
import { LeaderCalls, type LeaderCallsDependencies } from './leader-calls.js';
import { Participant } from './participant.js';
import { Resolver } from './resolver.js';

const TICK_MS = 100;

export interface CrossGroupTxnsDependencies extends Omit<LeaderCallsDependencies, 'callsOf'> {
  readonly store: Store;
  readonly clock: Clock;
  readonly meter: Meter;
  /** The calls of another node. */
  readonly remote: (nodeId: string) => TxnCalls;
}

/**
 * A node's part in transactions over several Raft groups. {@link Coordinator} describes the protocol.
 *
 * While any replica has prepared parts or commit records, a timer lets those that lead finish what a failure has left:
 * the {@link Participant} asks about old locks, and the {@link Resolver} repeats resolves and forgets records.
 */
export class CrossGroupTxns {
  /** What this node serves to itself and to its peers. */
  readonly calls: TxnCalls;
  readonly #store: Store;
  readonly #clock: Clock;
  readonly #coordinator: Coordinator;
  readonly #participant: Participant;
  readonly #resolver: Resolver;
  readonly #ageGauge: Gauge;
  /** The groups that may have prepared parts or commit records, and the size of their parts. */
  readonly #groups = new Map<GroupId, number>();
  #preparedBytes = 0;
  #timer: TimerHandle | undefined;
  #isClosed = false;

  constructor(deps: CrossGroupTxnsDependencies) {
    const { store, clock, meter, peers, remote, leaderOf } = deps;
    const callsOf = (nodeId: string): TxnCalls => (nodeId === peers.nodeId ? this.calls : remote(nodeId));
    const leaders = new LeaderCalls({ ...deps, callsOf });
    const preparedBytes = (): number => this.#preparedBytes;
    this.#store = store;
    this.#clock = clock;
    this.#resolver = new Resolver({ store, clock, participants: leaders });
    this.#coordinator = new Coordinator({ store, clock, participants: leaders, resolver: this.#resolver });
    this.#participant = new Participant({ store, clock, homes: leaders, leaderOf, preparedBytes });
    this.calls = {
      prepare: (request) => this.#participant.prepare(request),
      resolve: (group, resolutions) => this.#participant.resolve(group, resolutions),
      inquire: (home, inquiries) => this.#coordinator.inquire(home, inquiries),
    };
    this.#ageGauge = meter.gauge('norikv_txn_oldest_lock_age_seconds', undefined, {
      help: 'Age of the oldest key lock of a transaction, in the Raft groups that this node leads.',
    });
    store.subscribe({ onTxnState: (group) => this.#track(group) });
    for (const group of store.activeGroups()) if (!store.tableOf(group)!.isEmpty) this.#track(group);
  }

  /** See {@link Coordinator.run}. */
  run(request: TxnRequest, split: SplitTxn): Promise<TxnResult> {
    return this.#coordinator.run(request, split);
  }

  /** In the groups that this node leads. A follower may only be behind. */
  get oldestLock(): OldestLock | undefined {
    let oldest: OldestLock | undefined;
    for (const group of this.#groups.keys()) {
      const part = this.#store.tableOf(group)?.oldest;
      if (part === undefined || !this.#store.leads(group)) continue;
      const ageMs = Math.max(0, this.#store.reads.groupNowMs(group) - part.timeMs);
      if (oldest === undefined || ageMs > oldest.ageMs) oldest = { group, home: part.attempt.home, ageMs };
    }
    return oldest;
  }

  close(): void {
    this.#isClosed = true;
    this.#timer?.cancel();
  }

  #track(group: GroupId): void {
    const bytes = this.#store.tableOf(group)?.partBytes ?? 0;
    this.#preparedBytes += bytes - (this.#groups.get(group) ?? 0);
    this.#groups.set(group, bytes);
    if (!this.#isClosed) this.#timer ??= this.#clock.setTimer(TICK_MS, () => this.#tick(), { unref: true });
  }

  #tick(): void {
    this.#timer = undefined;
    for (const [group, bytes] of this.#groups) {
      if (this.#store.tableOf(group)?.isEmpty !== false) {
        this.#preparedBytes -= bytes;
        this.#groups.delete(group);
        continue;
      }
      this.#track(group);
      if (!this.#store.leads(group)) continue;
      this.#participant.inquire(group);
      this.#resolver.run(group);
    }
    this.#ageGauge.set((this.oldestLock?.ageMs ?? 0) / 1000);
  }
}
