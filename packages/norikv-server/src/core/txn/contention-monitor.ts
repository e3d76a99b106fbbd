import type { Clock } from 'nori-io';
import type { Gauge, Meter } from 'nori-observe';
import { type GroupId, groupIdAt } from '../../domain/cluster/groups.js';
import type { ContendedKey, Contention, ContentionReport } from '../../ports/contention.js';
import type { GroupPeers } from '../../ports/group-peers.js';
import type { MemberTxnCalls } from '../../ports/txn-calls.js';
import type { TxnStore } from '../store/store.js';

/** A key is contended if this many requests wait for it, and the oldest has waited this long. */
const WAITERS_MIN = 8;
const WAIT_MS_MIN = 100;
/** Longer than the health problem outlasts its cause, so that an operator who sees it still finds the key. */
const REMEMBER_MS = 60_000;

export interface ContentionMonitorDependencies {
  readonly store: TxnStore;
  readonly clock: Clock;
  readonly meter: Meter;
  readonly peers: Pick<GroupPeers, 'reachable'>;
  /** The calls of another node. */
  readonly remote: (nodeId: string) => MemberTxnCalls;
}

/**
 * Samples the queues for locked keys, and those of callback transactions. Health and metrics get the group, and only a
 * survey returns the key.
 */
export class ContentionMonitor {
  /** The callback transactions that wait on this member. Their subsystem starts later, and sets this. */
  waitingRuns: () => ContendedKey[] = () => [];
  readonly #deps: ContentionMonitorDependencies;
  readonly #gauges = new Map<GroupId, Gauge>();
  readonly #latest = new Map<GroupId, { readonly contended: ContendedKey; readonly atMs: number }>();

  constructor(deps: ContentionMonitorDependencies) {
    this.#deps = deps;
    // One series always exists, so that queries find the metric. The others appear with their first contended key.
    this.#gaugeOf(groupIdAt(0)).set(0);
  }

  /** The keys that requests wait for now. */
  queues(): ContendedKey[] {
    const { store } = this.#deps;
    return [...store.waits.longestQueues((group) => store.reads.groupNowMs(group)), ...this.waitingRuns()];
  }

  /** Updates the metrics, and returns the groups that have a contended key now. */
  sample(): Contention[] {
    const { clock } = this.#deps;
    const long = this.queues().filter(({ waiters, waitMs }) => waiters >= WAITERS_MIN && waitMs >= WAIT_MS_MIN);
    // The last queue of each group remains, which is its longest.
    const all = [...new Map(long.sort((a, b) => a.waiters - b.waiters).map((each) => [each.group, each])).values()];
    for (const gauge of this.#gauges.values()) gauge.set(0);
    for (const contended of all) {
      this.#gaugeOf(contended.group).set(contended.waiters);
      this.#latest.set(contended.group, { contended, atMs: clock.monotonic() });
    }
    return all.map(({ group, waiters, waitMs }) => ({ group, waiters, waitMs }));
  }

  /** For each group, the last contended key that this member has recently sampled. */
  get recentKeys(): ContendedKey[] {
    const sinceMs = this.#deps.clock.monotonic() - REMEMBER_MS;
    return [...this.#latest.values()].flatMap(({ contended, atMs }) => (atMs > sinceMs ? contended : []));
  }

  async survey(): Promise<ContentionReport> {
    const { peers, remote } = this.#deps;
    const members = peers.reachable();
    const results = await Promise.allSettled(members.map((member) => remote(member).contendedKeys()));
    const theirs = results.flatMap((result) => (result.status === 'fulfilled' ? result.value : []));
    return {
      keys: [...this.recentKeys, ...theirs].sort((a, b) => b.waiters - a.waiters),
      missing: members.filter((_, at) => results[at]!.status === 'rejected'),
    };
  }

  #gaugeOf(group: GroupId): Gauge {
    let gauge = this.#gauges.get(group);
    if (gauge === undefined) {
      gauge = this.#deps.meter.gauge(
        'norikv_txn_contended_key_waiters',
        { group: String(group) },
        {
          help: 'Requests that wait for the busiest key of a Raft group, while that key is contended.',
        },
      );
      this.#gauges.set(group, gauge);
    }
    return gauge;
  }
}
