import { FOLLOWER_STALENESS_MS, NodeRole } from 'norikv-protocol';
import { type ClientTimer, UNREF } from '../clock.js';
import type { RetryBudget } from '../common/retry.js';
import type { Operation } from '../operation.js';
import type { Channel } from '../transport/channel.js';
import type { ClusterMap } from './cluster-map.js';
import type { Resender } from './failover.js';
import type { Routes } from './routes.js';

/** After this many other replicas, a read waits for the leader however long that takes. */
const HEDGES_MAX = 2;
const CHECK_EVERY_MS = 10;
/** With at most this many stale reads pending, all go to the leader. */
const LIGHT_READS = 64;
/** A channel's load is counted in steps of this many operations, so that consecutive reads share a frame. */
const LOAD_STEP = 32;

const loadOf = ({ pending }: Channel): number => Math.floor(pending / LOAD_STEP);

const isResponsive = ({ state, isUnresponsive, health }: Channel): boolean =>
  state === 'ready' && !isUnresponsive && !health.isAvoided;

/**
 * Hedges `stale_ok` reads. They normally go to the leader, which has the freshest data. If it exceeds its usual latency
 * (it is paused, partitioned or down), pending reads move to another replica, and new reads go there directly until the
 * leader responds again. Unlike classic hedging, the first request is cancelled.
 *
 * A node that leads every group would limit the reads of the whole cluster to one event loop. So while many reads are
 * pending, they are spread over that node and the followers that report to be current.
 */
export class HedgedReads {
  readonly #host: Resender;
  readonly #routes: Routes;
  readonly #map: ClusterMap;
  readonly #budget: RetryBudget;
  /** Unsettled stale reads. The timer runs only while there are any. */
  #pending = 0;
  #timer: ClientTimer | undefined;
  #dueMs = 0;

  constructor(host: Resender, routes: Routes, map: ClusterMap, budget: RetryBudget) {
    this.#host = host;
    this.#routes = routes;
    this.#map = map;
    this.#budget = budget;
  }

  /** Counts a newly accepted stale read. */
  begin(): void {
    this.#pending++;
    if (this.#timer === undefined) this.#schedule();
  }

  /** Counts a settled stale read. */
  end(): void {
    this.#pending--;
  }

  /**
   * Chooses the channel for a stale read.
   *
   * @param leader the channel that other reads of the shard would use
   */
  route(operation: Operation, leader: Channel): Channel {
    // If the leader is unreachable, `leader` is an arbitrary node that may have no replica.
    if (isResponsive(leader) && this.#map.replicasOf(operation.shard).includes(leader.address)) {
      return this.#maySpread(operation, leader) ? this.#leastLoaded(operation.shard, leader) : leader;
    }
    const other = this.#otherThan(leader, operation);
    if (other === undefined) return leader;
    operation.hedges++;
    return other;
  }

  close(): void {
    this.#timer?.cancel();
  }

  #maySpread({ failures, maxStalenessMs }: Operation, leader: Channel): boolean {
    if (this.#pending <= LIGHT_READS || failures > 0 || leader.role !== NodeRole.LEADER) return false;
    return maxStalenessMs === 0 || maxStalenessMs >= FOLLOWER_STALENESS_MS;
  }

  #leastLoaded(shard: number, leader: Channel): Channel {
    let best = leader;
    for (const address of this.#map.replicasOf(shard)) {
      const other = this.#responsiveAt(address);
      if (other?.role === NodeRole.FOLLOWER && loadOf(other) < loadOf(best)) best = other;
    }
    return best;
  }

  /** This also connects to the replica, for a client that has needed only the leader so far. */
  #responsiveAt(address: string): Channel | undefined {
    const channel = this.#map.has(address) ? this.#routes.channelTo(address) : undefined;
    return channel !== undefined && isResponsive(channel) ? channel : undefined;
  }

  #otherThan(channel: Channel, { shard, hedges }: Operation): Channel | undefined {
    if (hedges >= HEDGES_MAX) return undefined;
    const others: Channel[] = [];
    for (const address of this.#map.replicasOf(shard)) {
      const other = this.#responsiveAt(address);
      if (other !== undefined && other !== channel) others.push(other);
    }
    // Use a different replica for each hedge, and spread shards over the replicas.
    return others[(shard + hedges) % others.length];
  }

  #schedule(): void {
    this.#dueMs = this.#host.now() + CHECK_EVERY_MS;
    this.#timer = this.#host.options.clock.setTimer(CHECK_EVERY_MS, this.#check, UNREF);
  }

  readonly #check = (): void => {
    this.#timer = undefined;
    if (this.#pending === 0) return;
    // Do not count time during which this process was blocked: responses may be waiting unread.
    const nowMs = Math.min(this.#host.now(), this.#dueMs + 1);
    this.#schedule();
    for (const channel of this.#routes.channels) {
      if (!channel.isQuiet(nowMs)) continue;
      const late = channel.takeHedgeable(
        nowMs,
        (operation) => this.#otherThan(channel, operation) !== undefined && this.#budget.take(),
      );
      for (const operation of late) this.#host.resend(operation, channel, 'No response yet; hedged to another replica');
    }
  };
}
