import type { Clock } from 'nori-io';
import { asNodeError, NodeError } from '../../domain/node-error.js';
import type { PeerCalls, PeerMethod } from '../../ports/peer-calls.js';
import type { PeerRelay } from '../../ports/peer-relay.js';
import { type LinkMonitor, SLOW_CALL_MS } from '../cluster/link-monitor.js';

/**
 * Calls each peer directly, or through the relay that {@link LinkMonitor} has found. A call that is slow or fails has
 * its route checked. When a route is given up, its calls in flight fail, so that their callers retry at once.
 */
export class PeerRoutes implements PeerCalls {
  readonly #calls: PeerCalls;
  readonly #relay: PeerRelay;
  readonly #links: LinkMonitor;
  readonly #clock: Clock;
  readonly #rerouteListeners = new Set<(nodeId: string) => void>();

  constructor(calls: PeerCalls, relay: PeerRelay, links: LinkMonitor, clock: Clock) {
    this.#calls = calls;
    this.#relay = relay;
    this.#links = links;
    this.#clock = clock;
    links.subscribe({ onRerouted: (nodeId) => this.#giveUp(nodeId) });
  }

  reachable(): readonly string[] {
    return this.#calls.reachable();
  }

  /** Undefined: the node is called directly. */
  relayOf(nodeId: string): string | undefined {
    return this.#links.relayTo(nodeId);
  }

  async call(target: string, method: PeerMethod, body: Uint8Array, timeoutMs: number): Promise<Uint8Array> {
    const via = this.relayOf(target);
    // A relay that has frozen may still have calls when the direct link returns.
    const onSlow = (): unknown => (this.relayOf(target) === via ? this.#links.check(target) : this.#giveUp(target));
    const timer = this.#clock.setTimer(SLOW_CALL_MS, onSlow, { unref: true });
    try {
      return await this.poll(target, method, body, timeoutMs);
    } catch (error) {
      if (asNodeError(error).code === 'UNAVAILABLE') void this.#links.check(target, via);
      else if (via !== undefined) void this.#links.check(target);
      throw error;
    } finally {
      timer.cancel();
    }
  }

  /** A call whose duration says nothing about its route. @throws NodeError */
  poll(target: string, method: PeerMethod, body: Uint8Array, timeoutMs: number): Promise<Uint8Array> {
    const via = this.relayOf(target);
    const response =
      via === undefined
        ? this.#calls.call(target, method, body, timeoutMs)
        : this.#relay.call(via, { target, method, body, timeoutMs });
    return this.unlessRerouted(response, target);
  }

  /** Fails with `UNAVAILABLE` as soon as the route to a node is given up. @param target default: any node */
  unlessRerouted<T>(work: Promise<T>, target?: string): Promise<T> {
    return new Promise((resolve, reject) => {
      const listener = (nodeId: string): void => {
        if (nodeId === (target ?? nodeId)) reject(new NodeError('UNAVAILABLE', `The link to node ${nodeId} is down.`));
      };
      this.#rerouteListeners.add(listener);
      void work.then(resolve, reject).then(() => this.#rerouteListeners.delete(listener));
    });
  }

  #giveUp(nodeId: string): void {
    for (const listener of this.#rerouteListeners) listener(nodeId);
  }
}
