import type { Clock } from 'nori-io';
import { NodeError } from '../../domain/node-error.js';
import { PEER_METHOD, type PeerCalls } from '../../ports/peer-calls.js';
import type { PeerRelay, RelayedCall } from '../../ports/peer-relay.js';
import { within } from '../time/waiting.js';

/** How long a probe may take before another route is tried. A slower direct link is not returned to. */
const HEDGE_MS = 400;
/** For {@link routedCalls}: how long a call may take before its link is probed, and the least time between probes. */
const PROBE_AFTER_MS = 250;
const PROBE_TIMEOUT_MS = 1_000;

interface Route {
  /** The relaying node. Undefined: direct. */
  via: string | undefined;
  /** Counts the relays that were tried, so that each peer gets its turn. */
  attempts: number;
  isCheckingLink: boolean;
}

/**
 * Reaches each peer directly, or through a third node while the link to it is down in either direction.
 *
 * 1. Short, frequent calls serve as probes. If one fails or is slow, it is repeated through the next other peer.
 * 2. If that response comes first, all calls take its route. Those in flight fail, so that their callers retry at once.
 * 3. Probes keep checking the direct link, and return to it when it responds promptly.
 *
 * A relay only copies bytes, so the target may run an older release. An older relay refuses, and is skipped.
 */
export class PeerRoutes {
  readonly #calls: PeerCalls;
  readonly #relay: PeerRelay;
  readonly #clock: Clock;
  readonly #routes = new Map<string, Route>();
  readonly #rerouteListeners = new Set<(nodeId: string) => void>();

  constructor(calls: PeerCalls, relay: PeerRelay, clock: Clock) {
    this.#calls = calls;
    this.#relay = relay;
    this.#clock = clock;
  }

  /** Undefined: the node is called directly. */
  relayOf(nodeId: string): string | undefined {
    return this.#routes.get(nodeId)?.via;
  }

  /** @throws NodeError */
  call(call: RelayedCall): Promise<Uint8Array> {
    return this.unlessRerouted(this.#send(this.relayOf(call.target), call), call.target);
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

  /** Makes a call to which the target responds quickly, and which may arrive more than once. @throws NodeError */
  async probe(call: RelayedCall): Promise<Uint8Array> {
    const route = this.#routes.get(call.target) ?? { via: undefined, attempts: 0, isCheckingLink: false };
    this.#routes.set(call.target, route);
    const { via } = route;
    if (via !== undefined) void this.#checkLink(route, call);
    const usual = this.#send(via, call);
    const prompt = await within(this.#clock, HEDGE_MS, usual).catch(() => undefined);
    if (prompt !== undefined) return prompt;
    const others = [undefined, ...this.#calls.reachable()].filter((each) => each !== via && each !== call.target);
    if (others.length === 0) return usual;
    const other = others[route.attempts++ % others.length];
    const winner = await Promise.any([
      usual.then((response) => ({ via, response })),
      this.#send(other, call).then((response) => ({ via: other, response })),
    ]).catch(() => undefined);
    if (winner === undefined) return usual;
    if (winner.via !== via) {
      if (route.via === via) route.via = winner.via;
      for (const listener of this.#rerouteListeners) listener(call.target);
    }
    return winner.response;
  }

  async #checkLink(route: Route, call: RelayedCall): Promise<void> {
    if (route.isCheckingLink) return;
    route.isCheckingLink = true;
    const sentMs = this.#clock.monotonic();
    const response = await this.#send(undefined, call).catch(() => undefined);
    if (response !== undefined && this.#clock.monotonic() - sentMs < HEDGE_MS) route.via = undefined;
    route.isCheckingLink = false;
  }

  #send(via: string | undefined, call: RelayedCall): Promise<Uint8Array> {
    const { target, method, body, timeoutMs } = call;
    return via === undefined ? this.#calls.call(target, method, body, timeoutMs) : this.#relay.call(via, call);
  }
}

/** {@link PeerRoutes} for a caller without frequent calls. A link is probed when a call is slow, lost or relayed. */
export const routedCalls = (calls: PeerCalls, relay: PeerRelay, clock: Clock): PeerCalls => {
  const routes = new PeerRoutes(calls, relay, clock);
  const probedMs = new Map<string, number>();
  const probe = (target: string): void => {
    if (clock.monotonic() - (probedMs.get(target) ?? Number.NEGATIVE_INFINITY) < PROBE_AFTER_MS) return;
    probedMs.set(target, clock.monotonic());
    const call = { target, method: PEER_METHOD.readClock, body: new Uint8Array(0), timeoutMs: PROBE_TIMEOUT_MS };
    routes.probe(call).catch(() => {});
  };
  return {
    reachable: () => calls.reachable(),
    call: async (target, method, body, timeoutMs) => {
      if (routes.relayOf(target) !== undefined) probe(target);
      const timer = clock.setTimer(PROBE_AFTER_MS, () => probe(target), { unref: true });
      try {
        return await routes.call({ target, method, body, timeoutMs });
      } catch (error) {
        if (error instanceof NodeError && error.code === 'UNAVAILABLE') probe(target);
        throw error;
      } finally {
        timer.cancel();
      }
    },
  };
};
