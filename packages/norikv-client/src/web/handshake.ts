import { LIMITS } from 'norikv-protocol';
import { toConsistency } from '../common/checks.js';
import { oldNodeProblem } from '../common/node-version.js';
import type { Endpoint } from './endpoints.js';
import type { Exchange, Reply } from './exchange.js';
import { getRequest, responses } from './messages.js';
import type { RequestLimiter } from './request-limiter.js';
import type { Failure } from './response.js';

/** How long the first operation waits for the other endpoints after its own has responded. */
const SURVEY_WAIT_MS = 250;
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

const mismatch = ({ url }: Endpoint, what: string): Failure => ({
  code: 'CLUSTER_MISMATCH',
  message: `${url} ${what}`,
});

/**
 * Makes sure that one attempt deals with the client's own cluster.
 *
 * - A node checks the ID in each request and names its own in the response, so a read needs no extra request.
 * - A write first needs one response from the endpoint, and sends a probe if there has been none. A failed `fetch` does
 *   not reveal whether it was sent, so a blocked origin would otherwise look like an unknown outcome.
 * - So do transactions and watches.
 * - If a response names no revision, the node may be older than 0.7.0. `WatchCluster` shows that once per endpoint,
 *   before a write is sent or a result is used.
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
    return this.#clusterOf(endpoint, await this.#exchange.kv(endpoint, 'Get', probeFor(key)));
  }

  async #clusterOf(endpoint: Endpoint, { result, clusterId, hasRevision }: Reply): Promise<string | Failure> {
    if (clusterId === undefined) {
      if (!(result instanceof Uint8Array)) return result;
      return mismatch(
        endpoint,
        'hides its cluster ID. Let any proxy pass norikv-cluster-id. Upgrade the nodes first if they are older than 0.7.0',
      );
    }
    const isAccepted = (): boolean => hasRevision === true || endpoint.clusterId !== undefined;
    const refusal = isAccepted()
      ? undefined
      : await this.#limiter.unless(isAccepted, `watch ${endpoint.url}`, () => this.#checkRelease(endpoint, clusterId));
    if (refusal === undefined) endpoint.clusterId = clusterId;
    return refusal ?? clusterId;
  }

  async #checkRelease(endpoint: Endpoint, clusterId: string): Promise<Failure | undefined> {
    const { result } = await this.#exchange.firstView(endpoint, WATCH_MS * this.#attempt);
    if (!(result instanceof Uint8Array)) {
      return result.isRefusal ? mismatch(endpoint, 'hides its version. Let the proxy pass Meta/WatchCluster') : result;
    }
    const releases = responses.releases(result);
    if (releases === undefined) return { code: 'UNAVAILABLE', message: `${endpoint.url} has not reported its cluster` };
    const problem = oldNodeProblem(releases);
    if (problem !== undefined) return mismatch(endpoint, problem);
    // The calls that wait for this one test it.
    endpoint.clusterId = clusterId;
    return undefined;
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
