import { FOLLOWER_STALENESS_MS } from 'norikv-protocol';
import { type ClientTimer, UNREF } from '../clock.js';
import type { RetryBudget } from '../common/retry.js';
import type { Operation } from '../operation.js';
import type { Channel } from '../transport/channel.js';
import type { ClusterMap } from './cluster-map.js';
import type { Resender } from './failover.js';
import { isCurrentFollower, nearReplica } from './near-replicas.js';
import type { Routes } from './routes.js';

/** After this many other replicas, a read waits for the leader however long that takes. */
const HEDGES_MAX = 2;
const CHECK_EVERY_MS = 10;
/** With at most this many stale reads pending, a near leader gets all, because it has the freshest data. */
const LIGHT_READS = 64;

const suitsFollower = ({ failures, maxStalenessMs }: Operation): boolean =>
  failures === 0 && (maxStalenessMs === 0 || maxStalenessMs >= FOLLOWER_STALENESS_MS);

const isResponsive = ({ state, isUnresponsive, health }: Channel): boolean =>
  state === 'ready' && !isUnresponsive && !health.isAvoided;

/**
 * Routes and hedges `stale_ok` reads. A first attempt goes to a current replica near the client ({@link nearReplica}).
 * If that exceeds its usual latency (it is paused, partitioned or down), pending reads move to another replica, and new
 * reads avoid it until it responds again. Unlike classic hedging, the first request is cancelled.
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
    const canServe = isResponsive(leader) && this.#map.replicasOf(operation.shard).includes(leader.address);
    const direct = canServe && !leader.isProxy && !leader.isDraining ? leader : undefined;
    const near = suitsFollower(operation) ? this.#nearest(operation, direct) : undefined;
    if (near !== undefined || canServe) return near ?? leader;
    const other = this.#otherThan(leader, operation);
    if (other === undefined) return leader;
    operation.hedges++;
    return other;
  }

  close(): void {
    this.#timer?.cancel();
  }

  #nearest({ shard, startedMs }: Operation, leader: Channel | undefined): Channel | undefined {
    const replicas = this.#map.replicasOf(shard);
    if (replicas.length < 2) return leader;
    const followers: Channel[] = [];
    for (const address of replicas) {
      const channel = address === leader?.address ? leader : this.#responsiveAt(address);
      if (channel === undefined || channel.isDraining) continue;
      channel.distance.refresh(startedMs);
      if (channel !== leader && channel.distance.isKnown && isCurrentFollower(channel)) followers.push(channel);
    }
    return nearReplica(leader, followers, this.#pending > LIGHT_READS);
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
