import { LIMITS } from 'norikv-protocol';
import { toConsistency } from '../common/checks.js';
import { oldNodeProblem } from '../common/node-version.js';
import type { Endpoint } from './endpoints.js';
import type { Exchange, Reply } from './exchange.js';
import { getRequest } from './messages.js';
import type { RequestLimiter } from './request-limiter.js';
import type { Failure } from './response.js';

/** How long the first operation waits for the other endpoints after its own has responded. */
const SURVEY_WAIT_MS = 250;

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
 * - Every response also names the node's protocol revision, so no write is sent to a node that is too old.
 * - A client without an ID probes all endpoints first, so that a mixed list fails instead of splitting the data.
 */
export class Handshake {
  readonly #exchange: Exchange;
  readonly #limiter: RequestLimiter;

  constructor(exchange: Exchange, limiter: RequestLimiter) {
    this.#exchange = exchange;
    this.#limiter = limiter;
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
  verify(reply: Reply): Uint8Array | Failure {
    const { endpoint, context } = this.#exchange;
    const id = this.#clusterOf(endpoint, reply);
    return typeof id === 'string' ? (context.cluster.admit(endpoint, id) ?? reply.result) : id;
  }

  async #probe(endpoint: Endpoint, key: Uint8Array): Promise<string | Failure> {
    return this.#clusterOf(endpoint, await this.#exchange.kv(endpoint, 'Get', probeFor(key)));
  }

  #clusterOf(endpoint: Endpoint, { result, clusterId, revision }: Reply): string | Failure {
    if (clusterId === undefined && !(result instanceof Uint8Array)) return result;
    if (clusterId === undefined || !revision) {
      const advice = 'Let any proxy pass norikv-cluster-id and norikv-revision, and upgrade old nodes first';
      return mismatch(endpoint, `hides its cluster ID or its protocol revision. ${advice}`);
    }
    const problem = oldNodeProblem(revision);
    endpoint.clusterId = problem === undefined ? clusterId : undefined;
    return problem === undefined ? clusterId : mismatch(endpoint, problem);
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
