import { NoriError } from '../common/errors.js';
import { ALL_SHARDS, ANY_SHARD } from '../operation.js';
import { Channel, type ChannelHost, type ChannelListener, isMismatch } from '../transport/channel.js';
import type { ClusterMap } from './cluster-map.js';

/**
 * Owns the channels and chooses one for each operation. In order of preference:
 *
 * 1. The leader's advertised address.
 * 2. An endpoint that turned out to be the same node.
 * 3. A proxy connection: a separate channel to a reachable node, which forwards operations to the leader. It is opened
 *    on demand when the leader is frozen or unreachable, as behind published ports, NAT, a tunnel or a load balancer.
 * 4. Any connected node, which can at least name the leader.
 */
export class Routes {
  readonly #host: ChannelHost;
  readonly #listener: ChannelListener;
  readonly #map: ClusterMap;
  readonly #endpoints: readonly string[];
  readonly #channels = new Map<string, Channel>();
  /** Proxy connections by address. One that has failed stays here and reconnects with backoff. */
  readonly #proxies = new Map<string, Channel>();
  /** By shard, a leader's advertised address at which a different node responded, as behind a load balancer. */
  readonly misrouted = new Map<number, string>();

  constructor(host: ChannelHost, listener: ChannelListener, map: ClusterMap, endpoints: readonly string[]) {
    this.#host = host;
    this.#listener = listener;
    this.#map = map;
    this.#endpoints = endpoints;
  }

  /** The direct channels, without proxy connections. */
  get channels(): Iterable<Channel> {
    return this.#channels.values();
  }

  /** The existing direct channel to an address, if any. */
  get(address: string): Channel | undefined {
    return this.#channels.get(address);
  }

  /** Opens a channel to each configured endpoint that has none. */
  openEndpoints(): void {
    for (const address of this.#endpoints) this.open(address);
  }

  /** Opens a channel to each node of the cluster map that has none. */
  openAdvertised(): void {
    for (const address of this.#map.addresses()) if (this.#map.has(address)) this.open(address);
  }

  close(): void {
    for (const channel of this.all()) channel.close();
    this.#proxies.clear();
    this.#channels.clear();
  }

  /** All channels, including proxy connections. */
  all(): Channel[] {
    return [...this.#channels.values(), ...this.#proxies.values()];
  }

  /** Returns the direct channel to an address, opening it if necessary. */
  open(address: string): Channel {
    let channel = this.#channels.get(address);
    if (channel === undefined) {
      channel = new Channel(address, this.#host, this.#listener);
      this.#channels.set(address, channel);
    }
    return channel;
  }

  /**
   * Returns a usable channel to the node that advertises `address`, or undefined. If the advertised address is
   * unreachable, falls back to an endpoint that reported the same node ID.
   */
  channelTo(address: string): Channel | undefined {
    const channel = this.open(address);
    if (channel.isUsable || channel.isInGracePeriod) return channel;
    for (const other of this.#channels.values()) {
      if (other.isUsable && other.nodeId !== '' && this.#map.addressOf(other.nodeId) === address) return other;
    }
    return undefined;
  }

  /** Returns a channel to the leader for a shard, or undefined if the leader is unknown or unreachable. */
  channelToLeader(shard: number): Channel | undefined {
    const leader = this.#map.leaderOf(shard);
    if (leader === undefined || (this.misrouted.size > 0 && this.misrouted.get(shard) === leader)) return undefined;
    return this.channelTo(leader);
  }

  /** The advertised address of the node that is connected at `address`. */
  advertisedAddress(address: string): string {
    const nodeId = this.#channels.get(address)?.nodeId ?? '';
    return (nodeId === '' ? undefined : this.#map.addressOf(nodeId)) ?? address;
  }

  /** Whether an advertised address keeps failing. A configured endpoint may still reach that node. */
  isUnreachable({ address, state, failures }: Channel): boolean {
    return state !== 'ready' && failures > 1 && this.#map.has(address);
  }

  get isConnected(): boolean {
    for (const channel of this.#channels.values()) if (channel.state === 'ready') return true;
    return false;
  }

  /**
   * The error to report instead of waiting, if a token or certificate keeps the client from every node. It is undefined
   * while another node may still accept the client. All nodes judge a token alike, so a refusal waits only briefly for
   * the others. A certificate belongs to one node, so the client waits for any that has worked or has not failed twice.
   */
  get credentialError(): NoriError | undefined {
    const all = this.all();
    const refused = all.find(({ credentialError }) => credentialError?.code === 'UNAUTHENTICATED');
    const failed = refused ?? all.find(({ credentialError }) => credentialError !== undefined);
    if (failed === undefined) return undefined;
    const mayAccept = ({ state, credentialError, failures, hasConnected, isInGracePeriod }: Channel): boolean => {
      if (state === 'ready') return true;
      if (credentialError !== undefined) return false;
      return refused === undefined ? hasConnected || failures <= 1 : isInGracePeriod || (hasConnected && failures <= 1);
    };
    return all.some(mayAccept) ? undefined : credentialErrorOf(failed);
  }

  /** The same for one shard: a token or certificate prevents new connections, both to its leader and for a proxy. */
  credentialErrorAt(shard: number): NoriError | undefined {
    const leader = this.#channels.get(this.#map.leaderOf(shard) ?? '');
    if (leader?.credentialError === undefined || this.channelToLeader(shard) !== undefined) return undefined;
    if (this.proxy() !== undefined) return undefined;
    const isBlocked = [...this.#proxies.values()].every(({ credentialError }) => credentialError !== undefined);
    return isBlocked ? credentialErrorOf(leader) : undefined;
  }

  /** Avoids the node at `address` until a health check finds it ready. */
  avoid(address: string): void {
    this.#channels.get(address)?.health.avoid();
    this.#proxies.get(address)?.health.avoid();
  }

  /** Chooses the channel for an operation on `shard`. */
  route(shard: number): Channel {
    if (shard === ANY_SHARD) return this.#anyChannel();
    if (shard === ALL_SHARDS) return this.#anyChannel(this.#channelsToLeadingNode());
    const direct = this.channelToLeader(shard);
    if (direct !== undefined) return direct;
    const leader = this.#map.leaderOf(shard);
    const proxy = leader === undefined ? undefined : this.proxy();
    if (proxy !== undefined) return proxy;
    // A slow leader is better than a node that can only name it.
    const own = leader === undefined ? undefined : this.open(leader);
    if (own?.health.isFrozen) return own;
    const any = this.#anyChannel();
    return own === undefined || any.state === 'ready' || (isMismatch(own.lastError) && any.isOpening) ? any : own;
  }

  /** The healthy channels to the node that leads most shards, or to its workers. Undefined if there are none. */
  #channelsToLeadingNode(): Channel[] | undefined {
    const healthy: Channel[] = [];
    for (const address of this.#map.leadingNode) {
      const channel = this.channelTo(address);
      if (channel !== undefined && rankOf(channel) === 0) healthy.push(channel);
    }
    return healthy.length > 0 ? healthy : undefined;
  }

  /**
   * Picks the less loaded of two random candidates among the best channels, so that slow nodes get less work and
   * clients do not all choose the same node (Mitzenmacher, The Power of Two Choices in Randomized Load Balancing).
   */
  #anyChannel(choice: readonly Channel[] = best([...this.#channels.values()])): Channel {
    if (choice.length === 0) return this.open(this.#endpoints[0]!);
    const { random } = this.#host.options;
    const at = Math.floor(random() * choice.length);
    const other = (at + 1 + Math.floor(random() * (choice.length - 1))) % choice.length;
    return choice[choice[other]!.pending < choice[at]!.pending ? other : at]!;
  }

  /**
   * Returns a usable proxy connection, opening one if necessary. It goes to an avoided node only if there is no other.
   * Undefined if no node could forward.
   */
  proxy(): Channel | undefined {
    let avoided: Channel | undefined;
    for (const proxy of this.#proxies.values()) {
      if (!proxy.isInGracePeriod && (!proxy.isUsable || proxy.isDraining)) continue;
      if (!proxy.health.isAvoided) return proxy;
      avoided ??= proxy;
    }
    const isCandidate = ({ address, isUsable, isDraining, health }: Channel): boolean =>
      isUsable && !isDraining && !this.#proxies.has(address) && !(health.isAvoided && avoided !== undefined);
    const candidates = best([...this.#channels.values()].filter(isCandidate));
    // Choose at random, so that clients spread over the nodes.
    const direct = candidates[Math.floor(this.#host.options.random() * candidates.length)];
    if (direct === undefined) return avoided;
    const proxy = new Channel(direct.address, this.#host, this.#listener, { isProxy: true });
    if (direct.health.isAvoided) proxy.health.avoid();
    this.#proxies.set(direct.address, proxy);
    return proxy;
  }

  /** Closes the proxy connections that have no pending operations. Returns whether none is left. */
  closeIdleProxies(): boolean {
    for (const [address, proxy] of [...this.#proxies]) {
      if (!proxy.isIdle) continue;
      proxy.close();
      this.#proxies.delete(address);
    }
    return this.#proxies.size === 0;
  }

  /** Whether some node is frozen, or unreachable at its advertised address. */
  get needsProxy(): boolean {
    if (this.misrouted.size > 0) return true;
    for (const { address, isUsable } of this.#channels.values()) if (!isUsable && this.#map.has(address)) return true;
    return false;
  }

  /**
   * Closes idle channels to addresses that are not in the map, provided that the advertised addresses work. A first
   * connection attempt is left to finish, because it reveals an endpoint of another cluster.
   */
  prune(): void {
    const named = [...this.#channels.values()].filter(({ address }) => this.#map.has(address));
    if (!named.some((channel) => channel.state === 'ready') || named.some((channel) => this.isUnreachable(channel)))
      return;
    for (const channel of [...this.#channels.values()]) {
      if (this.#map.has(channel.address) || !channel.isIdle || channel.isOpening) continue;
      channel.close();
      this.#channels.delete(channel.address);
    }
  }
}

/** From 0 for a healthy connection to 6 for a node of another cluster. */
const rankOf = ({ state, isDraining, isUnresponsive, isOpening, health, lastError }: Channel): number => {
  if (state !== 'ready' || isDraining) return isOpening ? 4 : isMismatch(lastError) && !isDraining ? 6 : 5;
  if (health.isAvoided) return health.isFrozen ? 3 : 2;
  return isUnresponsive ? 1 : 0;
};

const best = (channels: readonly Channel[]): Channel[] => {
  const rank = Math.min(...channels.map(rankOf));
  return channels.filter((channel) => rankOf(channel) === rank);
};

/** Adds the address to a channel's credential error. */
const credentialErrorOf = ({ address, credentialError }: Channel): NoriError => {
  const { code, message, cause } = credentialError!;
  return new NoriError(code, `Cannot connect to ${address}. ${message}`, {}, cause === undefined ? {} : { cause });
};
