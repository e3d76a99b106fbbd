import { LIMITS } from 'norikv-protocol';
import { toConsistency } from '../common/checks.js';
import type { Endpoint } from './endpoints.js';
import type { Exchange, Reply } from './exchange.js';
import { getRequest, responses } from './messages.js';
import type { RequestLimiter } from './request-limiter.js';
import type { Failure } from './response.js';

/** How long the first operation waits for the other endpoints after its own has responded. */
const SURVEY_WAIT_MS = 250;
/** `fetch` hides reconnects. A node that ignores the header is asked for its ID again after this much silence. */
const ID_IDLE_MS = 1_000;
/** Ends `WatchCluster`, because a buffering proxy may hold back the view until then. It grows with each attempt. */
const WATCH_MS = 100;

/**
 * A read that tests whether an endpoint is reachable. Its key extends the operation's key, so the same grant covers it,
 * and it is unlikely to have a value.
 */
const probeFor = (key: Uint8Array): Uint8Array<ArrayBuffer> => {
  const longer = new Uint8Array(Math.min(key.length + 1, LIMITS.keyBytesMax));
  longer.set(key);
  return getRequest(longer, toConsistency('stale'), 0);
};

/** Whether a response without the header shows that the node ignores it. Any node omits it for these two errors. */
const isServed = (result: Uint8Array | Failure): boolean =>
  result instanceof Uint8Array ||
  (result.isFromNode === true && result.code !== 'UNAUTHENTICATED' && result.code !== 'UNAVAILABLE');

/**
 * Makes sure that one attempt deals with the client's own cluster.
 *
 * - A node checks the ID in each request and names its own in the response, so a read needs no extra request.
 * - A write first needs one response from the endpoint, and sends a probe if there has been none. A failed `fetch` does
 *   not reveal whether it was sent, so a blocked origin would otherwise look like an unknown outcome.
 * - So do transactions and watches, to distinguish an older node's 404 from that of an unrelated server.
 * - An older node ignores the header. Its ID comes from `WatchCluster`, before a write is sent or a result is used.
 * - A client without an ID probes all endpoints first, so that a mixed list fails instead of splitting the data.
 */
export class Handshake {
  readonly #exchange: Exchange;
  readonly #limiter: RequestLimiter;
  readonly #attempt: number;

  /** @param attempt the attempt's number in its call, from 1 */
  constructor(exchange: Exchange, limiter: RequestLimiter, attempt: number) {
    this.#exchange = exchange;
    this.#limiter = limiter;
    this.#attempt = attempt;
  }

  /** Returns the failure if the operation on `key` must not be sent to the endpoint. */
  async prepare(key: Uint8Array, needsProbe: boolean): Promise<Failure | undefined> {
    const { endpoint, context } = this.#exchange;
    const { cluster, endpoints } = context;
    const isIdle = performance.now() - endpoint.heardMs > ID_IDLE_MS;
    if (endpoint.ignoresClusterId && isIdle) endpoint.clusterId = undefined;
    const needsSurvey = cluster.id === undefined && endpoints.all.length > 1;
    if (!needsProbe && !needsSurvey) return undefined;
    return this.#limiter.unless(
      () => cluster.accepts(endpoint.clusterId),
      `probe ${endpoint.url}`,
      async () => {
        const others = needsSurvey ? endpoints.all.filter((other) => other !== endpoint && !other.isAvoided) : [];
        const survey = Promise.all(others.map((other) => this.#probe(other, key)));
        const id = await this.#probe(endpoint, key);
        if (typeof id !== 'string') return id;
        if (others.length > 0) await this.#awaitBriefly(survey);
        return cluster.choose(endpoints.all) ?? cluster.admit(endpoint, id);
      },
    );
  }

  /** Returns the result of the operation, or the failure if it does not come from the client's cluster. */
  async verify(reply: Reply): Promise<Uint8Array | Failure> {
    const { endpoint, context } = this.#exchange;
    const id = await this.#clusterOf(endpoint, reply);
    return typeof id === 'string' ? (context.cluster.admit(endpoint, id) ?? reply.result) : id;
  }

  async #probe(endpoint: Endpoint, key: Uint8Array): Promise<string | Failure> {
    if (endpoint.ignoresClusterId) return this.#watch(endpoint);
    return this.#clusterOf(endpoint, await this.#exchange.kv(endpoint, 'Get', probeFor(key)));
  }

  async #clusterOf(endpoint: Endpoint, { result, clusterId }: Reply): Promise<string | Failure> {
    if (clusterId !== undefined) {
      endpoint.ignoresClusterId = false;
      endpoint.clusterId = clusterId;
      return clusterId;
    }
    if (!isServed(result)) return result as Failure;
    if (!endpoint.ignoresClusterId) endpoint.clusterId = undefined;
    endpoint.ignoresClusterId = true;
    const isKnown = (): boolean => endpoint.clusterId !== undefined;
    const id = await this.#limiter.unless(isKnown, `watch ${endpoint.url}`, () => this.#watch(endpoint));
    return id ?? endpoint.clusterId ?? this.#watch(endpoint);
  }

  async #watch(endpoint: Endpoint): Promise<string | Failure> {
    const { result } = await this.#exchange.firstView(endpoint, WATCH_MS * this.#attempt);
    let id: string | undefined;
    if (result instanceof Uint8Array) id = responses.clusterId(result);
    // A proxy that passes only the methods of `Kv` refuses this one.
    else if (result.isRefusal) id = '';
    else return result;
    endpoint.clusterId = id;
    return id ?? { code: 'UNAVAILABLE', message: `${endpoint.url} has not reported its cluster` };
  }

  async #awaitBriefly(survey: Promise<unknown>): Promise<void> {
    let timer: ReturnType<typeof setTimeout> | undefined;
    await new Promise((resolve) => {
      timer = setTimeout(resolve, Math.max(0, Math.min(SURVEY_WAIT_MS, this.#exchange.sender.timeLeftMs() / 4)));
      survey.then(resolve, resolve);
    });
    clearTimeout(timer);
  }
}
