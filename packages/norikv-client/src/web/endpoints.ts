import { RedialBackoff } from '../common/retry.js';

/** The weight of a slower response in the estimate of the round-trip time. A faster one replaces the estimate. */
const SLOWER_WEIGHT = 1 / 8;

/**
 * What the client knows about a configured endpoint. It holds no promise or timer, because in an edge runtime those
 * belong to one incoming request. Times are those of `performance.now()`.
 */
export class Endpoint {
  readonly url: string;
  /** The endpoint's most recent request got a response. */
  isReached = false;
  /** The endpoint is down, frozen, isolated or foreign, and is used only after the others have failed. */
  isAvoided = false;
  /** Undefined until a handshake has found it, and has accepted the node's release. */
  clusterId: string | undefined;
  /** When part of a response last arrived. */
  heardMs = Number.NEGATIVE_INFINITY;
  /** When the last health check was sent. */
  probedMs = Number.NEGATIVE_INFINITY;
  /** When a health check last found the node not ready. */
  unreadyMs = Number.NEGATIVE_INFINITY;
  /** When a health check last found it without a quorum. */
  noQuorumMs = Number.NEGATIVE_INFINITY;
  readonly redials = new RedialBackoff();
  /** 0 until a request has been timed. */
  roundTripMs = 0;
  /** The attempts in flight, and the bytes of their keys and values. */
  attempts = 0;
  attemptBytes = 0;
  /** The most attempts at once since connections were last discarded. `fetch` may keep as many open. */
  attemptsMax = 0;
  /** The streams of synced watches. */
  readonly watches = new Set<{ leaveFrozen(): void }>();

  constructor(url: string) {
    this.url = url;
  }

  /** Records the start of a response. */
  responded(durationMs: number): void {
    const excessMs = durationMs - this.roundTripMs;
    this.roundTripMs += excessMs > 0 && this.roundTripMs > 0 ? excessMs * SLOWER_WEIGHT : excessMs;
    this.isReached = true;
  }

  /** Requires a new handshake, because another node may have taken this one's place. */
  forget(): void {
    this.clusterId = undefined;
  }
}

/**
 * Orders the endpoints: a random one first, until it fails and moves to the end. Clients thus spread over the nodes,
 * and each needs only one connection.
 */
export class Endpoints {
  readonly all: readonly Endpoint[];
  /** Created on first use, because edge runtimes forbid random numbers while a module loads. */
  #order: Endpoint[] | undefined;
  /** Whether any endpoint has ever responded. */
  hasResponded = false;

  constructor(urls: readonly string[]) {
    this.all = urls.map((url) => new Endpoint(url));
  }

  /** Returns the best endpoint that is not in `tried`, which must not contain all. */
  pick(tried: ReadonlySet<Endpoint>): Endpoint {
    if (this.#order === undefined) {
      const first = Math.floor(Math.random() * this.all.length);
      this.#order = [...this.all.slice(first), ...this.all.slice(0, first)];
    }
    const untried = this.#order.filter((endpoint) => !tried.has(endpoint));
    return untried.find(({ isAvoided }) => !isAvoided) ?? untried[0]!;
  }

  /** Moves an endpoint behind the others. */
  demote(endpoint: Endpoint): void {
    this.#order = [...this.#order!.filter((other) => other !== endpoint), endpoint];
  }
}
