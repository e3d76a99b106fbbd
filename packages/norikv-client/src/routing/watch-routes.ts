import { hashTagOf, type KeyHasher } from 'norikv-protocol';
import type { ClusterLink } from '../cluster-link.js';
import type { StreamOpener } from '../common/change-feed.js';
import type { NoriError } from '../common/errors.js';
import type { WatchRequest } from '../common/watch-request.js';
import { ANY_SHARD } from '../operation.js';
import type { ResolvedOptions } from '../options.js';
import { type Channel, isMismatch } from '../transport/channel.js';
import { WatchConnections } from '../transport/watch-connections.js';
import { GrpcWatchStream, type WatchTarget } from '../transport/watch-stream.js';

const isHealthy = ({ isUsable, isDraining, health }: Channel): boolean => isUsable && !isDraining && !health.isAvoided;

/**
 * Chooses the node for each stream of a watch. Any node can serve any watch. One that covers a single shard prefers the
 * shard's leader, which saves a hop; the others take turns among the nodes that the client's channels find healthy.
 *
 * A stream leaves a node that is found frozen, and an address whose connection for operations is replaced. An idle
 * client sends no health checks, so each new cluster map causes one for the nodes that serve its watches.
 */
export class WatchRoutes {
  readonly #link: ClusterLink;
  readonly #options: ResolvedOptions;
  readonly #hasher: KeyHasher;
  readonly #started: () => Promise<void> | undefined;
  readonly #connections: WatchConnections;
  readonly #synced = new Set<GrpcWatchStream>();
  /** Starts at random, so that clients with one watch each spread over the nodes too. */
  #turn: number | undefined;
  #isClosed = false;

  /** @param started waits for the first connection of a lazy client */
  constructor(
    link: ClusterLink,
    options: ResolvedOptions,
    hasher: KeyHasher,
    started: () => Promise<void> | undefined,
  ) {
    this.#started = started;
    this.#link = link;
    this.#options = options;
    this.#hasher = hasher;
    this.#connections = new WatchConnections(options);
    link.map.onChange(() => {
      for (const { address } of this.#synced) {
        const channel = link.routes.get(address);
        channel?.health.check(channel.inFlightBytes);
      }
      if (this.#synced.size > 0) link.failover.watchHealth();
    });
    link.failover.onFrozen = ({ address }) => {
      if (![...link.routes.channels].some((other) => other.isUsable && other.address !== address)) return;
      for (const stream of this.#synced)
        if (stream.address === address) stream.leave('the node does not respond to a health check');
    };
    link.failover.onReplaced = ({ address }) => {
      this.#connections.retireAll(address);
      for (const stream of this.#synced)
        if (stream.address === address) stream.leave('the endpoint has returned no results');
    };
  }

  readonly open: StreamOpener<GrpcWatchStream> = (request, previous) =>
    new GrpcWatchStream(
      this.#options.clock,
      this.#connections,
      this.#target(request, previous?.address),
      request,
      this.#mismatch,
      this.#synced,
      Math.ceil(this.#options.timeoutMs / 2),
    );

  readonly #mismatch = (): NoriError | undefined => {
    const error = this.#link.blockingError;
    return isMismatch(error) ? error : undefined;
  };

  close(): void {
    this.#isClosed = true;
    this.#connections.close();
  }

  async #target(request: WatchRequest, avoided: string | undefined): Promise<WatchTarget> {
    const starting = this.#started();
    if (starting !== undefined) await starting;
    const shard = this.#shardOf(request);
    const leader = (): Channel | undefined => {
      const channel = shard === ANY_SHARD ? undefined : this.#link.routes.channelToLeader(shard);
      return channel !== undefined && isHealthy(channel) && channel.address !== avoided ? channel : undefined;
    };
    if (leader() === undefined) await this.#link.openAll();
    // Routing would open a channel again.
    if (this.#isClosed) throw new Error('The client was closed');
    const address = leader()?.address ?? this.#nextAddress(avoided);
    return { address, clusterId: this.#link.clusterId, token: await this.#options.credentials.token?.() };
  }

  #nextAddress(avoided: string | undefined): string {
    const all = [...this.#link.routes.channels];
    const own = all.filter(({ state, lastError }) => state === 'ready' || !isMismatch(lastError));
    if (own.length === 0) throw all[0]?.lastError ?? new Error('No node is known');
    const others = own.filter(({ address }) => address !== avoided);
    const choices = [others.filter(isHealthy), own.filter(({ isUsable }) => isUsable), others, own];
    const choice = choices.find(({ length }) => length > 0)!;
    this.#turn = (this.#turn ?? Math.floor(this.#options.random() * choice.length)) + 1;
    return choice[this.#turn % choice.length]!.address;
  }

  /** A prefix selects one shard if it contains a complete hash tag. */
  #shardOf({ keys, prefixes }: WatchRequest): number {
    if (prefixes.some((prefix) => hashTagOf(prefix) === prefix)) return ANY_SHARD;
    const { shardCount } = this.#link.map;
    const shards = new Set([...keys, ...prefixes].map((key) => this.#hasher.shardOf(key, shardCount)));
    return shards.size === 1 ? [...shards][0]! : ANY_SHARD;
  }
}
