import type { ClusterView as ViewMessage } from 'norikv-protocol';
import { fakeTimerHint } from './clock.js';
import { errorText, NoriError } from './common/errors.js';
import type { RetryBudget } from './common/retry.js';
import { describeChannels } from './diagnostics.js';
import type { Operation } from './operation.js';
import type { ResolvedOptions } from './options.js';
import { ClusterMap, OutdatedNodeError } from './routing/cluster-map.js';
import { Failover, type Resender } from './routing/failover.js';
import { Routes } from './routing/routes.js';
import {
  type Channel,
  type ChannelHost,
  type ChannelListener,
  CONNECT_FAILURES_MAX,
  isMismatch,
} from './transport/channel.js';
import { warn } from './warn.js';

/** How long `connect` waits after the first cluster map for endpoints that may belong to another cluster. */
const OTHER_ENDPOINTS_MS = 250;

/** The dispatcher, as seen by the {@link ClusterLink}. */
export interface LinkHost extends ChannelHost, Resender {
  /** Fails an operation that was removed from its channel. */
  refuse(operation: Operation, error: NoriError): void;
  /** Fails the writes that an earlier attempt may have applied. */
  abandonAmbiguous(message: string): void;
}

/**
 * Keeps a client connected to one cluster. It makes the first connection, and reacts to maps and to channels that
 * become ready or go down.
 *
 * Invariants:
 *
 * - Nothing is sent to a node of another cluster. Once a successor has sent a map, that includes the former cluster.
 * - When the last connection is lost, every known node is tried, not only the configured endpoints.
 * - A refused token or an invalid certificate fails queued operations only if no other node can take them. Channels
 *   keep reconnecting, so the client recovers when the token, the CA file or the certificate is replaced.
 */
export class ClusterLink implements ChannelListener {
  readonly map: ClusterMap;
  readonly routes: Routes;
  readonly failover: Failover;
  readonly #host: LinkHost;
  readonly #options: ResolvedOptions;
  readonly #watchers = new Set<() => void>();
  /** Addresses at which a node of another cluster has been reported. */
  readonly #foreign = new Set<string>();
  /** The first foreign node that responded during `start`. */
  #conflict: NoriError | undefined;
  #isStarted = false;
  #opening: Promise<void> | undefined;

  constructor(host: LinkHost, options: ResolvedOptions, budget: RetryBudget) {
    this.#host = host;
    this.#options = options;
    this.map = new ClusterMap(options.clusterId, (address) => {
      const channel = this.routes.get(address);
      return channel?.isUsable === true && !channel.isDraining && !channel.health.isAvoided;
    });
    this.routes = new Routes(host, this, this.map, options.endpoints);
    this.failover = new Failover(host, this.routes, this.map, budget);
  }

  /** The token, certificate or foreign node that explains why no node is connected, if there is one. */
  get blockingError(): NoriError | undefined {
    if (this.routes.isConnected) return undefined;
    return this.routes.credentialError ?? [...this.routes.channels].map(({ lastError }) => lastError).find(isMismatch);
  }

  /** Why no node is reachable. Undefined while one is or may still be, and after `close`. */
  get connectionError(): NoriError | undefined {
    for (const channel of this.routes.channels) if (!channel.isDown) return undefined;
    const channels = this.routes.all();
    if (channels.length === 0 || channels.some(({ isDown }) => !isDown)) return undefined;
    // Channels are opened on demand, so a node without one has not been tried.
    for (const address of this.map.addresses()) {
      if (this.map.has(address) && this.routes.get(address) === undefined) return undefined;
    }
    return this.blockingError ?? new NoriError('UNAVAILABLE', `No node is reachable (${describeChannels(channels)})`);
  }

  /**
   * Connects to the endpoints. Resolves when one of them has sent a cluster map, and no other has contradicted it.
   *
   * @param skipsForeign a node of another cluster is no reason to fail
   */
  async start(skipsForeign = false): Promise<void> {
    const { routes } = this;
    const { timeoutMs, connectRetryMs, clusterId } = this.#options;
    routes.openEndpoints();
    const hasGivenUp = (): boolean =>
      this.#host.now() >= connectRetryMs && routes.all().every(({ failures }) => failures >= CONNECT_FAILURES_MAX);
    // An outdated node may respond before one that can serve.
    const isBlocked = (error = this.blockingError): boolean =>
      error instanceof OutdatedNodeError ? routes.all().every(({ lastError }) => lastError) : error !== undefined;
    await this.until(() => routes.isConnected || isBlocked() || hasGivenUp(), timeoutMs);
    if (this.map.view === undefined) {
      throw this.blockingError ?? unreachable(routes.all(), Math.round(this.#host.now()), this.#options.clock.now());
    }
    // An endpoint that the cluster map does not list may belong to another cluster.
    const isVerified = ({ address, isOpening }: Channel): boolean => !isOpening || this.map.has(address);
    if (clusterId === undefined) await this.until(() => routes.all().every(isVerified), OTHER_ENDPOINTS_MS);
    if (this.#conflict !== undefined && !skipsForeign) throw this.#conflict;
    this.#isStarted = true;
  }

  /** Connects to every node of the cluster map, and waits briefly for the connections that are new. */
  async openAll(): Promise<void> {
    this.routes.openAdvertised();
    const isSettled = (): boolean => !this.routes.all().some(({ isInGracePeriod }) => isInGracePeriod);
    this.#opening ??= this.until(isSettled, OTHER_ENDPOINTS_MS).finally(() => (this.#opening = undefined));
    await this.#opening;
  }

  /** Waits until `isDone` holds after a change of the channels, or until the timeout. */
  async until(isDone: () => boolean, timeoutMs: number): Promise<void> {
    if (isDone()) return;
    await new Promise<void>((resolve) => {
      const finish = (): void => {
        timer.cancel();
        unsubscribe();
        resolve();
      };
      const timer = this.#options.clock.setTimer(timeoutMs, finish);
      const unsubscribe = this.onChange(() => isDone() && finish());
    });
  }

  /**
   * Calls `listener` when a channel becomes ready or goes down, and when the link closes. Returns a function that
   * unsubscribes.
   */
  onChange(listener: () => void): () => void {
    this.#watchers.add(listener);
    return () => this.#watchers.delete(listener);
  }

  close(): void {
    this.failover.close();
    this.routes.close();
    this.#notifyWatchers();
  }

  // ChannelListener.

  get clusterId(): string {
    return this.map.view!.clusterId;
  }

  isAdvertised(address: string): boolean {
    return this.map.has(address);
  }

  onView(channel: Channel, view: ViewMessage): void {
    const formerId = this.map.view?.clusterId;
    if (!this.map.adopt(view, channel.address)) return;
    if (formerId !== undefined && formerId !== this.clusterId) this.#leaveFormerCluster(formerId);
    this.failover.onRoutesChanged();
  }

  onReady({ isProxy }: Channel): void {
    // Behind a load balancer, the new connection may reach a different node than the previous one.
    if (!isProxy) this.routes.misrouted.clear();
    this.failover.onRoutesChanged();
    this.#notifyWatchers();
  }

  onReplaced(channel: Channel): void {
    // The other connection to this address may lead to the same node, so it does not wait as long.
    for (const other of this.routes.all())
      if (other !== channel && other.address === channel.address) other.health.stall();
    this.failover.onReplaced(channel);
  }

  onIdentified(): void {
    this.failover.reroute();
  }

  onSlowConnect(): void {
    this.failover.reroute();
  }

  onDown(channel: Channel): void {
    const { routes } = this;
    if (!routes.isConnected || routes.isUnreachable(channel)) routes.openEndpoints();
    if (!routes.isConnected) routes.openAdvertised();
    if (isMismatch(channel.lastError)) this.#skipForeign(channel, channel.lastError);
    if (channel.credentialError !== undefined && !routes.isConnected) this.#failIfLockedOut();
    this.failover.reroute();
    this.#notifyWatchers();
  }

  #skipForeign(channel: Channel, error: NoriError): void {
    const { message } = error;
    if (!this.#isStarted) {
      // Applications must be able to start during an upgrade, and while nodes that a restore has replaced still run.
      if (!(error instanceof OutdatedNodeError)) this.#conflict ??= error;
    } else if (!this.#foreign.has(channel.address)) {
      this.#foreign.add(channel.address);
      warn(`NoriKV: ${message}. The client sends nothing to that node`);
    }
    for (const operation of channel.takeQueued()) this.#host.resend(operation, channel, message);
  }

  /**
   * Called for the first map of a successor, when all ready connections still lead to the former cluster. A write that
   * the former cluster may have applied is not resent: the backup may contain its effect without its outcome.
   */
  #leaveFormerCluster(formerId: string): void {
    const message = `Cluster ${formerId} was replaced by the restored cluster ${this.clusterId}`;
    this.routes.misrouted.clear();
    for (const channel of this.routes.all()) channel.reconnect(new Error(message));
    this.#host.abandonAmbiguous(message);
  }

  /** Fails the queued operations with the credential error, once no node is left to try. */
  #failIfLockedOut(): void {
    const error = this.routes.credentialError;
    if (error === undefined) return;
    for (const operation of this.routes.all().flatMap((channel) => channel.takeQueued())) {
      this.#host.refuse(operation, error);
    }
  }

  #notifyWatchers(): void {
    for (const watcher of [...this.#watchers]) watcher();
  }
}

const unreachable = (channels: readonly Channel[], durationMs: number, wallMs: number): NoriError => {
  const attempts = channels.map(({ address, lastError }) => ({
    node: '',
    address,
    shard: -1,
    epoch: 0,
    startedMs: wallMs - durationMs,
    durationMs,
    code: 'UNAVAILABLE' as const,
    message: lastError === undefined ? 'No response yet' : errorText(lastError),
  }));
  const message =
    `No endpoint is reachable (${describeChannels(channels)})${fakeTimerHint()}. Check that endpoints use the client port, 7447 by ` +
    'default. To wait longer for nodes that are starting, set timeoutMs.';
  return new NoriError('UNAVAILABLE', message, { attempts });
};
