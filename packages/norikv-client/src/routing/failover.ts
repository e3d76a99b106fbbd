import { type ClientTimer, UNREF } from '../clock.js';
import type { RetryBudget } from '../common/retry.js';
import { ANY_SHARD, type Operation, STATE } from '../operation.js';
import type { ResolvedOptions } from '../options.js';
import type { Channel } from '../transport/channel.js';
import { TICK_MS, uploadMs } from '../transport/channel-health.js';
import type { ClusterMap } from './cluster-map.js';
import { isCurrentFollower } from './near-replicas.js';
import type { Routes } from './routes.js';

/** How long a deposed leader has to return `NOT_LEADER` before its operations fail over. */
const DEPOSED_DELAY_MS = 100;
/** How long a responsive node may hold an operation. It doubles with each attempt. */
const OVERDUE_MS = 2_000;
/** After so long, the client connects to the other nodes. Only their maps show that an isolated leader is deposed. */
const SLOW_MS = 500;
const OVERDUE_CHECK_TICKS = 5;
/** How long a node without a quorum may hold an operation. It still serves some reads. */
const UNREADY_MS = 200;

/** The dispatcher, as seen by the components that move operations between channels. */
export interface Resender {
  readonly options: ResolvedOptions;
  now(): number;
  /** Sends an operation again after it was removed from the channel `from`: on `via`, or else by its usual route. */
  resend(operation: Operation, from: Channel, why: string, via?: Channel): void;
}

/**
 * Moves operations away from a channel that will not serve them soon.
 *
 * Waiting for the connection to fail is not enough. For example, the process of a leader is paused. Its sockets stay
 * open, and a put would wait there until its deadline, long after the other nodes have elected a new leader. A short
 * timeout would not help either, because it would repeat every slow commit. So operations leave a channel for these
 * reasons:
 *
 * - It is not connected, and another channel is.
 * - A cluster map shows that its node is no longer the leader.
 * - Its node is frozen (`ChannelHealth`). The client then connects to the other nodes, which provide maps and forward
 *   the operations. This also works if only the client has lost contact with the node, so that no election follows.
 * - Its node responds to health checks but not to an operation, or says that it is not ready or has no quorum. A node
 *   that is ready then forwards a copy of that operation.
 *
 * The address may also lead to another node, so a frozen or stalled channel opens a new connection (`Replacer`).
 *
 * Resending is safe, because reads have no effect and writes keep their sequence. An operation stays where it is unless
 * a better node is connected, so a slow node causes no failure.
 */
export class Failover {
  /** Called at each tick while a node is frozen. */
  onFrozen: (channel: Channel) => void = () => {};
  /** Called when a new connection has taken over from a frozen or stalled one. */
  onReplaced: (channel: Channel) => void = () => {};
  readonly #host: Resender;
  readonly #routes: Routes;
  readonly #map: ClusterMap;
  readonly #budget: RetryBudget;
  #leaderTimer: ClientTimer | undefined;
  /** Runs only while operations are in flight or a node is avoided. */
  #healthTimer: ClientTimer | undefined;
  #ticks = 0;
  #closed = false;

  constructor(host: Resender, routes: Routes, map: ClusterMap, budget: RetryBudget) {
    this.#host = host;
    this.#routes = routes;
    this.#map = map;
    this.#budget = budget;
  }

  /** Reroutes the operations queued on disconnected channels, if any channel is ready. */
  reroute(): void {
    const channels = this.#routes.all();
    if (this.#closed || !channels.some(({ state }) => state === 'ready')) return;
    for (const channel of channels) {
      if (channel.state === 'ready') continue;
      // An operation that any node can serve does not wait out the grace period.
      const waiting = channel.isInGracePeriod
        ? channel.takeWhere(({ shard }) => shard === ANY_SHARD)
        : channel.takeQueued();
      for (const operation of waiting) this.#host.resend(operation, channel, 'Not connected');
    }
  }

  /** Called when a cluster map or a new connection may have changed the route to a leader. */
  onRoutesChanged(): void {
    this.#routes.prune();
    this.reroute();
    this.#checkLeadersSoon();
    this.watchHealth();
  }

  /** Replaces the connection of a stalled channel, unless another address can take its operations. */
  replaceIfLast(channel: Channel): void {
    const isAlternative = ({ address, isUsable, health }: Channel): boolean =>
      address !== channel.address && isUsable && !health.isAvoided && !health.isSuspect;
    if (channel.health.isSuspect && ![...this.#routes.channels].some(isAlternative)) channel.replace();
  }

  /** Starts the health ticks, which stop by themselves. */
  watchHealth(): void {
    if (this.#healthTimer !== undefined || this.#closed) return;
    this.#healthTimer = this.#host.options.clock.setTimer(TICK_MS, this.#tick, UNREF);
  }

  close(): void {
    this.#closed = true;
    this.#leaderTimer?.cancel();
    this.#healthTimer?.cancel();
  }

  #checkLeadersSoon(): void {
    if (this.#leaderTimer !== undefined || this.#closed) return;
    this.#leaderTimer = this.#host.options.clock.setTimer(DEPOSED_DELAY_MS, this.#checkLeaders, UNREF);
  }

  /** Operations on proxy connections stay there: the forwarding node follows the leader itself. */
  readonly #checkLeaders = (): void => {
    this.#leaderTimer = undefined;
    const sentBeforeMs = this.#host.now() - DEPOSED_DELAY_MS / 2;
    for (const channel of [...this.#routes.channels]) {
      this.#move(channel, 'No response, and the leader has changed', (operation) => {
        const { state, attemptMs, shard, noQuorum, mayBeStale } = operation;
        if (mayBeStale && isCurrentFollower(channel)) return false;
        if (state === STATE.sent && attemptMs > sentBeforeMs) return false;
        const leader = this.#map.leaderOf(shard);
        if (leader === undefined || leader === this.#routes.advertisedAddress(channel.address)) return false;
        return !noQuorum?.addresses.has(leader) && this.#routes.channelToLeader(shard)?.state === 'ready';
      });
    }
    if (!this.#routes.needsProxy && !this.#routes.closeIdleProxies()) this.#checkLeadersSoon();
  };

  readonly #tick = (): void => {
    this.#healthTimer = undefined;
    const channels = this.#routes.all();
    for (const { health, inFlightBytes, pending } of channels) {
      const wasFrozen = health.isFrozen;
      if (health.tick(inFlightBytes, this.#host.options.expectedSilenceMs?.())) this.watchHealth();
      if (health.isAvoided && pending > 0) this.#routes.openAdvertised();
      // The proxy connections that bypassed the node can be closed.
      if (wasFrozen && !health.isFrozen) this.#checkLeadersSoon();
    }
    const checksOverdue = ++this.#ticks % OVERDUE_CHECK_TICKS === 0;
    for (const channel of channels) {
      if (channel.health.isFrozen) this.onFrozen(channel);
      this.#replaceIfSuspect(channel);
      if (channel.pending === 0) continue;
      if (channel.health.isFrozen) this.#leaveFrozen(channel);
      else if (channel.health.lacksQuorum || channel.health.isHoldingUnready) this.#leaveUnready(channel);
      else if (checksOverdue) this.#resendOverdue(channel);
    }
  };

  /** A stalled node may accept a new connection too, so its operations go to another node first if there is one. */
  #replaceIfSuspect(channel: Channel): void {
    const nowMs = this.#host.now();
    const { health, inFlightBytes } = channel;
    if (channel.hasInFlight(({ attemptMs, queuedMs }) => health.isFrozen || nowMs - attemptMs >= queuedMs)) {
      health.owe(inFlightBytes);
      if (health.isFrozen) channel.replace();
      else this.replaceIfLast(channel);
    } else if (channel.pending === 0 && health.takeStall()) channel.replace();
  }

  #leaveUnready(channel: Channel): void {
    const nowMs = this.#host.now();
    const { health } = channel;
    const isHeld = ({ attemptMs, queuedMs }: Operation): boolean =>
      nowMs - attemptMs >= UNREADY_MS + (health.lacksQuorum ? 0 : queuedMs);
    if (!channel.hasInFlight(isHeld)) return;
    this.#routes.openAdvertised();
    const proxy = this.#readyProxy(channel);
    if (typeof proxy === 'object') channel.copyWhere(isHeld, 'The node is not ready, or has no quorum', proxy);
    else if (proxy === undefined) {
      health.stall();
      channel.replace();
    }
  }

  /** Avoids a channel, and returns a proxy connection to a node that is ready, or `later` if that is not known yet. */
  #readyProxy(channel: Channel): Channel | 'later' | undefined {
    this.#routes.avoid(channel.address);
    // Without a quorum no node is ready, and this one is about to report that the operation was not applied.
    const direct = [...this.#routes.channels];
    const others = direct.filter(({ isUsable, health }) => isUsable && !health.isAvoided);
    const readiness = others.map(({ health }) => health.readiness());
    if (!readiness.includes(true)) {
      return readiness.includes(undefined) || direct.some(({ isInGracePeriod }) => isInGracePeriod)
        ? 'later'
        : undefined;
    }
    const proxy = this.#routes.proxy();
    return proxy === undefined || proxy.health.isAvoided ? undefined : proxy;
  }

  #leaveFrozen(channel: Channel): void {
    if (!this.#routes.all().some(({ isUsable }) => isUsable)) return;
    this.#move(channel, 'No response, not even to a health check', ({ shard }) => this.#routes.route(shard).isUsable);
  }

  #resendOverdue(channel: Channel): void {
    // A large response on a slow link would take as long from another node.
    if (channel.isReceiving) return;
    const nowMs = this.#host.now() - uploadMs(channel.inFlightBytes);
    const isSlow = ({ attemptMs, queuedMs }: Operation): boolean => nowMs - attemptMs > Math.max(queuedMs, SLOW_MS);
    if (!channel.hasInFlight(isSlow)) return;
    this.#routes.openAdvertised();
    const isOverdue = ({ state, attemptMs, failures, queuedMs }: Operation): boolean =>
      state === STATE.sent &&
      nowMs - Math.max(attemptMs, channel.uploadProgressMs) > Math.max(queuedMs, OVERDUE_MS * 2 ** failures);
    if (!channel.hasInFlight(isOverdue)) return;
    const proxy = this.#readyProxy(channel);
    if (typeof proxy !== 'object') return;
    // The budget keeps an overloaded leader from getting all its operations a second time.
    channel.copyWhere((each) => isOverdue(each) && this.#budget.take(), 'No response in time', proxy);
  }

  #move(channel: Channel, why: string, matches: (operation: Operation) => boolean): void {
    for (const operation of channel.takeWhere(matches)) this.#host.resend(operation, channel, why);
  }
}
