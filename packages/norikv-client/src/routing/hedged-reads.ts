import { clearTimeout, setTimeout } from 'nori-observe/time';
import type { Operation } from '../operation.js';
import type { Channel } from '../transport/channel.js';

/** After this many other replicas, a read waits for the leader however long that takes. */
const HEDGES_MAX = 2;
const CHECK_EVERY_MS = 10;

/** The dispatcher, as seen by {@link HedgedReads}. */
export interface HedgeHost {
  now(): number;
  channels(): Iterable<Channel>;
  /** The existing channel to an address, if any. */
  channelAt(address: string): Channel | undefined;
  /** The known replica addresses for a shard. */
  replicasOf(shard: number): readonly string[];
  /** Takes a token from the retry budget. False if the budget is exhausted. */
  takeRetry(): boolean;
  /** Dispatches an operation again after it was removed from the channel `from`. */
  resend(operation: Operation, from: Channel): void;
}

const isResponsive = (channel: Channel): boolean => channel.state === 'ready' && !channel.isUnresponsive;

/**
 * Hedges `stale_ok` reads. They normally go to the leader, which has the freshest data. If it exceeds its usual latency
 * (it is paused, partitioned or down), pending reads move to another replica, and new reads go there directly until the
 * leader responds again. Unlike classic hedging, the first request is cancelled.
 */
export class HedgedReads {
  readonly #host: HedgeHost;
  /** Unsettled stale reads. The timer runs only while there are any. */
  #pending = 0;
  #timer: NodeJS.Timeout | undefined;
  #dueMs = 0;

  constructor(host: HedgeHost) {
    this.#host = host;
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
    if (isResponsive(leader) && this.#host.replicasOf(operation.shard).includes(leader.address)) return leader;
    const other = this.#otherThan(leader, operation);
    if (other === undefined) return leader;
    operation.hedges++;
    return other;
  }

  close(): void {
    clearTimeout(this.#timer);
  }

  #otherThan(channel: Channel, { shard, hedges }: Operation): Channel | undefined {
    if (hedges >= HEDGES_MAX) return undefined;
    const others: Channel[] = [];
    for (const address of this.#host.replicasOf(shard)) {
      const other = this.#host.channelAt(address);
      if (other !== undefined && other !== channel && isResponsive(other)) others.push(other);
    }
    // Use a different replica for each hedge, and spread shards over the replicas.
    return others[(shard + hedges) % others.length];
  }

  #schedule(): void {
    this.#dueMs = this.#host.now() + CHECK_EVERY_MS;
    this.#timer = setTimeout(this.#check, CHECK_EVERY_MS);
    this.#timer.unref();
  }

  readonly #check = (): void => {
    this.#timer = undefined;
    if (this.#pending === 0) return;
    // Do not count time during which this process was blocked: responses may be waiting unread.
    const nowMs = Math.min(this.#host.now(), this.#dueMs + 1);
    this.#schedule();
    for (const channel of this.#host.channels()) {
      if (!channel.isQuiet(nowMs)) continue;
      const late = channel.takeHedgeable(
        nowMs,
        (operation) => this.#otherThan(channel, operation) !== undefined && this.#host.takeRetry(),
      );
      for (const operation of late) this.#host.resend(operation, channel);
    }
  };
}
